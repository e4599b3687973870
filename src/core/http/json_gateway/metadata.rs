//! Converts headers of HTTP requests to metadata of gRPC calls, as the library grpc-gateway does in
//! etcd.
//!
//! | header | metadata |
//! |---|---|
//! | `Authorization: TOKEN` or `Bearer TOKEN` | `authorization` |
//! | `Grpc-Metadata-NAME` | `NAME`, such as `hasleader` |
//! | `traceparent`, `tracestate` | the same |
//! | `Grpc-Timeout: 500m` | the time limit of the call |

use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue, header::AUTHORIZATION};
use quorate_listener::grpc::timeout::parse_timeout;
use quorate_proto::metadata::{CLIENT_URLS, VOTERS};
use tonic::Status;

/// The metadata for a call.
pub(crate) fn of(headers: &HeaderMap) -> HeaderMap {
    let mut metadata = HeaderMap::new();
    for (name, value) in headers {
        if name == AUTHORIZATION || name == "traceparent" || name == "tracestate" {
            metadata.append(name, value.clone());
        } else if let Some(name) = name.as_str().strip_prefix("grpc-metadata-")
            && let Ok(name) = HeaderName::from_bytes(name.as_bytes())
        {
            metadata.append(name, value.clone());
        }
    }
    metadata
}

/// Adds what clients of the gateway need in a call of `method`, unless the request has its own value.
pub(crate) fn add_defaults(metadata: &mut HeaderMap, method: &str) {
    // These clients use each URL of the list, and a learner would refuse them.
    if method == "/etcdserverpb.Cluster/MemberList" {
        let voters = HeaderValue::from_static(VOTERS);
        metadata.entry(CLIENT_URLS).or_insert(voters);
    }
}

/// The time limit of a call, if the client has set one.
///
/// # Errors
/// The header is malformed.
pub(crate) fn timeout(headers: &HeaderMap) -> Result<Option<Duration>, Status> {
    let Some(value) = headers.get("grpc-timeout") else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(value.as_bytes());
    parse_timeout(&text)
        .map(Some)
        .ok_or_else(|| Status::invalid_argument(format!("invalid grpc-timeout: {text}")))
}

/// The error for a call that took longer than its limit.
pub(crate) fn deadline_exceeded() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_credentials_and_explicit_metadata_are_passed_on() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("authorization", "Bearer t"),
            ("grpc-metadata-hasleader", "true"),
            ("grpc-metadata-", "x"),
            ("accept", "*/*"),
            ("token", "other"),
        ] {
            headers.insert(name, value.parse().unwrap());
        }
        let metadata = of(&headers);
        assert_eq!(metadata.len(), 2, "{metadata:?}");
        assert_eq!(
            (&metadata["authorization"], &metadata["hasleader"]),
            (&headers["authorization"], &"true".parse().unwrap())
        );
    }
}
