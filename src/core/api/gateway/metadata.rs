//! Headers of HTTP requests as metadata of gRPC calls. Same as in etcd 3.7.
//!
//! | header | metadata |
//! |---|---|
//! | `Authorization: TOKEN` or `Bearer TOKEN` | `authorization` |
//! | `Grpc-Metadata-NAME` | `NAME`, such as `hasleader` |
//! | `traceparent`, `tracestate` | the same |
//! | `Grpc-Timeout: 500m` | the time limit of the call |

use std::time::Duration;

use http::{HeaderMap, HeaderName, header::AUTHORIZATION};
use tonic::Status;

/// The metadata for a call.
pub fn of(headers: &HeaderMap) -> HeaderMap {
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

/// The time limit of a call, if the client has set one.
///
/// # Errors
/// The header is malformed.
pub fn timeout(headers: &HeaderMap) -> Result<Option<Duration>, Status> {
    let Some(value) = headers.get("grpc-timeout") else { return Ok(None) };
    let text = String::from_utf8_lossy(value.as_bytes());
    match parse_timeout(&text) {
        Some(timeout) => Ok(Some(timeout)),
        None => Err(Status::invalid_argument(format!("invalid grpc-timeout: {text}"))),
    }
}

/// Parses up to 8 digits and a unit.
fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let number: u32 = digits.parse().ok().filter(|_| digits.len() <= 8)?;
    let unit = match unit {
        "H" => Duration::from_secs(3600),
        "M" => Duration::from_secs(60),
        "S" => Duration::from_secs(1),
        "m" => Duration::from_millis(1),
        "u" => Duration::from_micros(1),
        "n" => Duration::from_nanos(1),
        _ => return None,
    };
    Some(unit * number)
}

/// The error for a call that took longer than its limit.
pub fn deadline_exceeded() -> Status {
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
        assert_eq!((&metadata["authorization"], &metadata["hasleader"]), (&headers["authorization"], &"true".parse().unwrap()));
    }

    #[test]
    fn timeouts_have_a_number_and_a_unit() {
        assert_eq!(parse_timeout("500m"), Some(Duration::from_millis(500)));
        assert_eq!(parse_timeout("99999999H"), Some(Duration::from_secs(99_999_999 * 3600)));
        for text in ["", "5", "m", "-5S", "999999999n", "5s", "5é"] {
            assert_eq!(parse_timeout(text), None, "{text}");
        }
    }
}
