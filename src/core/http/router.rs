//! Passes each HTTP request that is not gRPC to its service, by the beginning of its path.
//!
//! | path | service |
//! |---|---|
//! | `/v3/`, `/v3beta/`, `/openapi.json` | the [JSON gateway](crate::json_gateway) |
//! | `/v2/` | [`v2`](crate::v2): the HTTP keys API |
//! | `/config/local/log` | [`LogLevelService`] |
//! | other | [`HttpService`]: health, metrics and versions |

use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::{Method, Request, Response, StatusCode, Uri, header::ORIGIN};
use percent_encoding::percent_decode_str;
use quorate_listener::{
    body::Incoming,
    http::{
        handler::{Body, HttpHandler, failure},
        origins::AllowedOrigins,
        paths::{redirect_to_clean, unescaped_path},
    },
};

use super::{log_level::LogLevelService, pages::HttpService};
use crate::{json_gateway::JsonGateway, v2::KeysApi};

/// All HTTP services of a port.
#[derive(Clone)]
pub struct HttpRouter {
    pub endpoints: HttpService,
    /// `None` if it is turned off, and on the port for metrics.
    pub gateway: Option<JsonGateway>,
    /// `None` if it is turned off, and on the port for metrics.
    pub keys: Option<Arc<KeysApi>>,
    /// `None` on the port for metrics.
    pub log_level: Option<LogLevelService>,
    pub origins: Arc<AllowedOrigins>,
}

impl HttpHandler for HttpRouter {
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        Box::pin(self.clone().answer(request))
    }

    fn may_wait(&self, uri: &Uri) -> bool {
        let query = percent_decode_str(uri.query().unwrap_or_default());
        let is_wait = KeysApi::serves(uri.path()) && query.decode_utf8_lossy().contains("wait=");
        is_wait || JsonGateway::may_wait(&unescaped_path(uri))
    }
}

impl HttpRouter {
    async fn answer(self, request: Request<Incoming>) -> Response<Body> {
        let origin = request.headers().get(ORIGIN).cloned();
        let keys = if KeysApi::serves(request.uri().path()) {
            self.keys
        } else {
            None
        };
        let is_for_gateway = JsonGateway::serves(&unescaped_path(request.uri()));
        // Browsers send WebSockets and simple requests without a CORS preflight request.
        let is_allowed = if keys.is_some() {
            self.origins.allow_by_name(&request)
        } else {
            self.origins.allow(&request)
        };
        // A cached response of the keys API must not be readable by any web page.
        let is_private = keys.is_some() && origin.is_none() && request.method() != Method::OPTIONS;
        let mut response = if request.method() == Method::OPTIONS {
            // A browser asks which requests are allowed. The response headers list them.
            Response::new(Body::Left(Default::default()))
        } else if !is_allowed {
            failure(
                StatusCode::FORBIDDEN,
                "scripts of this web page may not use the server; see --cors",
            )
        } else if let Some(keys) = keys {
            // The future is large. It is boxed, so that it does not enlarge that of other requests.
            Box::pin(keys.answer(request)).await
        } else if let Some(redirect) =
            redirect_to_clean(request.uri(), Body::Left(Default::default()))
        {
            redirect
        } else if let Some(log_level) = self.log_level
            && unescaped_path(request.uri()) == LogLevelService::PATH
        {
            log_level.answer(request).await
        } else {
            match self.gateway {
                Some(gateway) if is_for_gateway => gateway.answer(request).await,
                _ => self.endpoints.answer(&request.map(drop)).await,
            }
        };
        if !is_private {
            self.origins.add_headers(origin, response.headers_mut());
        }
        response
    }
}
