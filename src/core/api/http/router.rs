//! Passes each HTTP request that is not gRPC to its service, by the beginning of its path.
//!
//! | path | service |
//! |---|---|
//! | `/v3/`, `/v3beta/`, `/openapi.json` | [`gateway`](crate::api::json_gateway): the client API as JSON |
//! | `/v2/` | [`v2`](crate::api::v2): the HTTP keys API |
//! | `/config/local/log` | [`LogLevelService`] |
//! | other | [`HttpService`]: health, metrics and versions |

use std::sync::Arc;

use bytes::Bytes;
use http::{
    Method, Request, Response, StatusCode,
    header::{ORIGIN, UPGRADE},
};

use super::log_level::LogLevelService;
use crate::{
    api::{json_gateway::JsonGateway, v2::KeysApi},
    listener::{
        accept::BoxError,
        http::{Body, HttpHandler, HttpService, failure},
        origins::AllowedOrigins,
    },
};

/// All HTTP services of a port.
#[derive(Clone)]
pub(crate) struct HttpRouter {
    pub endpoints: HttpService,
    /// `None` if it is turned off, and on the port for metrics.
    pub gateway: Option<JsonGateway>,
    /// `None` in the same cases.
    pub keys: Option<Arc<KeysApi>>,
    /// `None` on the port for metrics.
    pub log_level: Option<LogLevelService>,
    pub origins: Arc<AllowedOrigins>,
}

impl<B> HttpHandler<B> for HttpRouter
where
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
{
    async fn handle(self, request: Request<B>) -> Response<Body> {
        let origin = request.headers().get(ORIGIN).cloned();
        let keys = self.keys.filter(|_| KeysApi::serves(request.uri().path()));
        let mut response = if request.method() == Method::OPTIONS {
            // A browser asks which requests are allowed. The response headers list them.
            Response::new(Body::Left(Default::default()))
        } else if (request.headers().contains_key(UPGRADE) || keys.is_some() || JsonGateway::serves(request.uri().path()))
            && !self.origins.allow(request.headers())
        {
            // Browsers send WebSockets and simple requests without asking first.
            failure(StatusCode::FORBIDDEN, "scripts of this web page may not use the server; see --cors")
        } else if let Some(keys) = keys {
            // In a box, so that other requests do not need space for it.
            Box::pin(keys.answer(request)).await
        } else if let Some(log_level) = self.log_level.filter(|_| request.uri().path() == LogLevelService::PATH) {
            log_level.answer(request).await
        } else {
            match self.gateway {
                Some(gateway) if JsonGateway::serves(request.uri().path()) => gateway.answer(request).await,
                _ => self.endpoints.answer(&request.map(drop)).await,
            }
        };
        self.origins.add_headers(origin, response.headers_mut());
        response
    }
}
