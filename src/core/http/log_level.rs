//! `PUT /config/local/log` with `{"Level":"DEBUG"}`: changes the log level until the next start.
//!
//! Source: etcd 3.4, `etcdserver/api/etcdhttp/base.go`. Unlike in etcd, it needs the role root
//! while authentication is on.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Limited};
use quorate_config::LogLevel;
use quorate_listener::{
    body::ByteBody,
    http::handler::{Body, JSON, complete, method_not_allowed},
};
use quorate_server::ServerHandle;
use serde::Deserialize;
use tokio::time::timeout;
use tonic::Code;

use quorate_api::grpc::credentials::RequestCredentials;

/// Limits for the body. Larger and slower ones are refused.
const BODY_BYTES_MAX: usize = 1024;
const BODY_WITHIN: Duration = Duration::from_secs(10);

/// Changes the level of the process's log.
pub type SetLogLevel = Arc<dyn Fn(LogLevel) + Send + Sync>;

/// Serves [`Self::PATH`].
#[derive(Clone)]
pub struct LogLevelService {
    pub server: ServerHandle,
    pub set_level: SetLogLevel,
}

#[derive(Deserialize)]
struct LevelChange {
    #[serde(alias = "Level")]
    level: String,
}

impl LogLevelService {
    pub(crate) const PATH: &str = "/config/local/log";

    pub async fn answer(self, request: Request<impl ByteBody>) -> Response<Body> {
        let (head, body) = request.into_parts();
        if head.method != Method::PUT {
            return method_not_allowed("PUT");
        }
        if let Err(refused) = RequestCredentials::of(&self.server, &head.headers, &head.extensions)
            .require_root(&self.server)
            .await
        {
            let status = if refused.code() == Code::PermissionDenied {
                StatusCode::FORBIDDEN
            } else {
                StatusCode::UNAUTHORIZED
            };
            return error(status, refused.message());
        }
        let Some(level) = read_level(body).await else {
            return error(
                StatusCode::BAD_REQUEST,
                r#"the body must be {"Level":"…"} with debug, info, warn, error or fatal"#,
            );
        };
        tracing::warn!(to = ?level, "changing the log level");
        (self.set_level)(level);
        complete(StatusCode::NO_CONTENT, JSON, Bytes::new())
    }
}

async fn read_level(body: impl ByteBody) -> Option<LogLevel> {
    let reading = Limited::new(body, BODY_BYTES_MAX).collect();
    let Ok(Ok(body)) = timeout(BODY_WITHIN, reading).await else {
        return None;
    };
    let change: LevelChange = serde_json::from_slice(&body.to_bytes()).ok()?;
    LogLevel::parse(&change.level)
}

fn error(status: StatusCode, message: &str) -> Response<Body> {
    complete(
        status,
        JSON,
        serde_json::json!({ "message": message }).to_string(),
    )
}
