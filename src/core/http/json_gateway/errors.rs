//! Errors of the JSON gateway: the HTTP status for each gRPC code, and the body. Both are those of
//! the library grpc-gateway, which etcd uses.

use http::{HeaderValue, Response, StatusCode, header::WWW_AUTHENTICATE};
use quorate_listener::http::handler::{Body, JSON, complete};
use serde::Serialize;
use tonic::{Code, Status};

/// The version of grpc-gateway whose errors a client gets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorFormat {
    /// That of etcd 3.5.
    V1,
    V2,
}

/// The body of an error.
#[derive(Serialize)]
struct ErrorBody<'s> {
    /// The message again, in [`ErrorFormat::V1`].
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'s str>,
    code: i32,
    message: &'s str,
}

/// An error in a stream.
#[derive(Serialize)]
struct StreamError<E> {
    error: E,
}

/// The content of a [`StreamError`] in [`ErrorFormat::V1`].
#[derive(Serialize)]
struct StreamErrorV1<'s> {
    grpc_code: i32,
    http_code: u16,
    message: &'s str,
    http_status: &'s str,
}

impl ErrorFormat {
    /// The response to a unary call that failed.
    pub(crate) fn unary_error(self, status: &Status) -> Response<Body> {
        let mut response = complete(
            http_status(status.code()),
            JSON,
            to_json(&self.body(status)),
        );
        if status.code() == Code::Unauthenticated
            && let Ok(text) = HeaderValue::from_str(status.message())
        {
            response.headers_mut().insert(WWW_AUTHENTICATE, text);
        }
        response
    }

    /// The response to a stream that failed before its first message.
    pub(crate) fn stream_error(self, status: &Status) -> Response<Body> {
        complete(
            http_status(status.code()),
            JSON,
            self.stream_error_line(status),
        )
    }

    /// The last line of a stream that failed.
    pub(crate) fn stream_error_line(self, status: &Status) -> Vec<u8> {
        let mut line = match self {
            Self::V1 => {
                let http = http_status(status.code());
                let error = StreamErrorV1 {
                    grpc_code: status.code() as i32,
                    http_code: http.as_u16(),
                    message: status.message(),
                    http_status: http.canonical_reason().unwrap_or_default(),
                };
                to_json(&StreamError { error })
            }
            Self::V2 => to_json(&StreamError {
                error: self.body(status),
            }),
        };
        line.push(b'\n');
        line
    }

    fn body(self, status: &Status) -> ErrorBody<'_> {
        let message = status.message();
        ErrorBody {
            error: (self == Self::V1).then_some(message),
            code: status.code() as i32,
            message,
        }
    }
}

fn to_json(error: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(error).expect("numbers and texts can be written as JSON")
}

fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Cancelled => StatusCode::from_u16(499).expect("it has three digits"),
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
    }
}

/// Returns the error for a response that cannot be decoded. This would be a bug in this program.
pub(crate) fn undecodable(error: impl std::fmt::Display) -> Status {
    Status::internal(format!("quorate: {error}"))
}
