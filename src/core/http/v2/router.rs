//! Passes each request below `/v2/` to its service, after the login.

use bytes::Bytes;
use http::{HeaderValue, Request, Response, request::Parts};
use quorate_listener::{
    body::Incoming,
    http::handler::{Body, method_not_allowed},
};

use super::{
    admin::Admin,
    auth,
    error::{Answer, Error},
    keys,
    keys_api::KeysApi,
    login, members,
    request::{self, Call},
    response,
};
use quorate_api::grpc::credentials::RequestCredentials;

/// Attempts of a request while users or roles change. After the last one it is refused.
const ATTEMPTS_MAX: usize = 4;

/// The first name after `/v2/`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Service {
    Keys,
    Machines,
    Members,
    Stats,
    Auth,
}

/// Each service with its path and its methods.
const SERVICES: [(Service, &str, &str); 5] = [
    (Service::Keys, "/v2/keys", "HEAD,GET,PUT,POST,DELETE"),
    (Service::Machines, "/v2/machines", "GET,HEAD"),
    (Service::Members, "/v2/members", "GET,POST,DELETE,PUT"),
    (Service::Stats, "/v2/stats", "GET"),
    (Service::Auth, "/v2/auth", "GET,PUT,DELETE"),
];

impl KeysApi {
    /// Whether this API answers requests for the path, at least with an error.
    pub fn serves(path: &str) -> bool {
        path.starts_with("/v2/")
    }

    pub async fn answer(&self, request: Request<Incoming>) -> Response<Body> {
        let (head, body) = request.into_parts();
        let Some(path) = request::unescape(head.uri.path().as_bytes()) else {
            return response::malformed_path();
        };
        if let Some(redirect) = response::redirect_to_clean(&head, &path) {
            return redirect;
        }
        let Some((service, path, methods)) = route(&path) else {
            return response::not_found();
        };
        if !methods.split(',').any(|method| head.method == method) {
            return method_not_allowed(methods);
        }
        let answer = match service {
            Service::Machines => Ok(members::machines(&self.server)),
            _ => self.log_in_and_serve(service, head, path, body).await,
        };
        let is_denied = answer.as_ref().is_err_and(Error::is_denied);
        let mut response = match answer {
            Ok(response) => response,
            Err(error) if service == Service::Keys => error.with_code(),
            Err(error) => error.with_message(),
        };
        let shows_cluster_id = match service {
            Service::Keys => true,
            Service::Members | Service::Auth => !is_denied,
            Service::Machines | Service::Stats => false,
        };
        if shows_cluster_id {
            let id = HeaderValue::try_from(format!("{:x}", self.server.identity.cluster_id))
                .expect("digits are valid");
            response.headers_mut().insert("x-etcd-cluster-id", id);
        }
        response
    }

    /// Serves a request. Repeats it if it was denied because this member had outdated users or
    /// roles.
    async fn log_in_and_serve(
        &self,
        service: Service,
        head: Parts,
        path: Bytes,
        body: Incoming,
    ) -> Answer {
        let server = &self.server;
        let mut users = login::users_version(server);
        // The login may wait long, so the body is read afterwards.
        let mut login = login::log_in(server, &head).await;
        let body =
            request::read_body(body, server.config.max_request_bytes, &self.unfinished).await?;
        let call = Call { head, path, body };
        for _ in 0..ATTEMPTS_MAX {
            let answer = match login {
                Ok(credentials) => self.serve(service, &call, &credentials).await,
                Err(error) => Err(error),
            };
            if !answer.as_ref().is_err_and(Error::is_denied) {
                return answer;
            }
            server.linearizable().await?;
            if users == login::users_version(server) {
                break;
            }
            users = login::users_version(server);
            login = login::log_in(server, &call.head).await;
        }
        Err(Error::denied())
    }

    async fn serve(
        &self,
        service: Service,
        call: &Call,
        credentials: &RequestCredentials,
    ) -> Answer {
        let server = &self.server;
        match service {
            Service::Keys => keys::serve(self, call, credentials).await,
            Service::Auth => {
                auth::serve(
                    Admin {
                        server,
                        credentials,
                    },
                    call,
                )
                .await
            }
            Service::Stats => {
                credentials.require_user(server).await?;
                self.stats
                    .serve(server, &call.path, self.feed.subscribers())
            }
            Service::Members | Service::Machines => {
                credentials.require_user(server).await?;
                members::serve(server, call)
            }
        }
    }
}

/// Returns the service of a path, the rest of the path, and the allowed methods.
fn route(path: &[u8]) -> Option<(Service, Bytes, &'static str)> {
    let path = path.strip_suffix(b"/").unwrap_or(path);
    SERVICES.into_iter().find_map(|(service, prefix, methods)| {
        let rest = path.strip_prefix(prefix.as_bytes())?;
        let matches = rest.is_empty() || (rest.starts_with(b"/") && service != Service::Machines);
        matches.then(|| (service, Bytes::copy_from_slice(rest), methods))
    })
}
