//! The HTTP keys API: etcd's v2 API, on the same data as the v3 API. Source: etcd 3.4.
//!
//! ```text
//! PUT /v2/keys/config/a  value=hello
//!   login         which user is it?
//!   request       path and body
//!   parameters    which operation is it?
//!   keys          proposes a write or reads; the rules are in state::tree
//!   response      event → JSON
//! {"action":"set","node":{"key":"/config/a","value":"hello",…}}
//! ```
//!
//! - [`wait`] sends events. [`feed`] notifies it of new revisions.
//! - [`expiry`] deletes nodes whose TTL has passed.
//! - [`members`] and [`stats`] describe the cluster.
//! - [`admin`], [`users`] and [`roles`] serve `/v2/auth` with the users and roles of the v3 API.

mod admin;
mod error;
mod expiry;
mod feed;
mod keys;
mod login;
mod members;
mod parameters;
mod request;
mod response;
mod roles;
mod stats;
mod users;
mod wait;

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderValue, Request, Response, StatusCode, header::ALLOW, request::Parts};

use self::{admin::Admin, error::Error, feed::Feed, stats::Stats};
use super::grpc::{credentials::RequestCredentials, error::read_fault};
use crate::api::grpc::error::ApiError;
use crate::{
    listener::{
        accept::BoxError,
        http::{Body, failure},
        unfinished_requests::UnfinishedRequests,
    },
    server::{ServerHandle, Stop},
};
use quorate_state::{mvcc::View, refusal::Refusal};
use quorate_storage::backend::BackendError;

/// Attempts of a request while users or roles change. After the last one it is refused.
const ATTEMPTS_MAX: usize = 4;

/// Serves the paths below `/v2/`.
pub(crate) struct KeysApi {
    server: ServerHandle,
    unfinished: Arc<UnfinishedRequests>,
    stop: Stop,
    feed: Arc<Feed>,
    stats: Stats,
}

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

/// A request that has arrived completely.
struct Call {
    head: Parts,
    /// The decoded path after that of the service, without a final slash.
    path: Bytes,
    body: Bytes,
}

type Answer = Result<Response<Body>, Error>;

impl KeysApi {
    pub(crate) fn new(server: ServerHandle, unfinished: Arc<UnfinishedRequests>, stop: Stop) -> Arc<Self> {
        let (feed, stats) = (Feed::new(server.clone()), Stats::new(server.clock().unix_millis()));
        Arc::new(Self { server, unfinished, stop, feed, stats })
    }

    /// Whether this API answers requests for the path, at least with an error.
    pub(crate) fn serves(path: &str) -> bool {
        path.starts_with("/v2/")
    }

    /// Runs the background jobs until the member stops. They are needed even if this member does not
    /// serve the API: as the leader it expires the nodes that were written through other members.
    pub(crate) async fn run(self: Arc<Self>) {
        tokio::select! {
            () = self.stop.wait() => {}
            () = expiry::run(&self.server, &self.stats) => {}
            () = self.stats.follow_leaders(&self.server) => {}
        }
    }

    pub(crate) async fn answer<B>(&self, request: Request<B>) -> Response<Body>
    where
        B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Unpin,
    {
        let (head, body) = request.into_parts();
        let Some(path) = request::unescape(head.uri.path().as_bytes()) else { return response::malformed_path() };
        if let Some(redirect) = response::redirect_to_clean(&head, &path) {
            return redirect;
        }
        let Some((service, path, methods)) = route(&path) else { return response::not_found() };
        if !methods.split(',').any(|method| head.method == method) {
            let mut response = failure(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
            response.headers_mut().insert(ALLOW, HeaderValue::from_static(methods));
            return response;
        }
        let answer = match service {
            Service::Machines => Ok(members::machines(&self.server)),
            _ => self.log_in_and_serve(service, head, path, body).await,
        };
        let is_denied = answer.as_ref().is_err_and(Error::is_denied);
        let mut response = answer.unwrap_or_else(if service == Service::Keys { Error::with_code } else { Error::with_message });
        if service == Service::Keys || (matches!(service, Service::Members | Service::Auth) && !is_denied) {
            let id = HeaderValue::try_from(format!("{:x}", self.server.identity().cluster_id)).expect("digits are valid");
            response.headers_mut().insert("x-etcd-cluster-id", id);
        }
        response
    }

    /// Serves a request. Repeats it if it was denied because this member had outdated users or roles.
    async fn log_in_and_serve<B>(&self, service: Service, head: Parts, path: Bytes, body: B) -> Answer
    where
        B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Unpin,
    {
        let server = &self.server;
        let mut users = login::users_version(server);
        // The login may wait long, so the body is read afterwards.
        let mut login = login::log_in(server, &head).await;
        let body = request::read_body(body, server.limits().request_bytes_max, &self.unfinished).await?;
        let call = Call { head, path, body };
        for _ in 0..ATTEMPTS_MAX {
            let answer = async { self.serve(service, &call, &login?).await }.await;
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

    async fn serve(&self, service: Service, call: &Call, credentials: &RequestCredentials) -> Answer {
        let server = &self.server;
        match service {
            Service::Keys => keys::serve(self, call, credentials).await,
            Service::Auth => Admin { server, credentials }.serve(call).await,
            Service::Stats => {
                credentials.require_user(server).await?;
                self.stats.serve(server, &call.path, self.feed.subscribers())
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

/// Reads the store at its current revision. Returns the result and this revision.
fn read_current<T>(server: &ServerHandle, read: impl FnMut(&View) -> Result<T, BackendError>) -> Result<(T, i64), tonic::Status> {
    Ok(server
        .store()
        .read_at(0, read)
        .map_err(|error| read_fault(server, error))?
        .map_err(Refusal::from)
        .map_err(ApiError::from)?)
}
