//! Errors of the JSON gateway: the HTTP status for each gRPC code, and the body. Both are those of
//! the library grpc-gateway, which etcd uses.

use http::{HeaderValue, Response, StatusCode, header::WWW_AUTHENTICATE};
use serde::Serialize;
use tonic::{Code, Status};

use crate::listener::http::{Body, JSON, complete};

/// The body of an error.
#[derive(Serialize)]
struct ErrorBody<'s> {
    code: i32,
    message: &'s str,
}

/// An error in a stream.
#[derive(Serialize)]
struct StreamError<'s> {
    error: ErrorBody<'s>,
}

impl<'s> From<&'s Status> for ErrorBody<'s> {
    fn from(status: &'s Status) -> Self {
        Self { code: status.code() as i32, message: status.message() }
    }
}

/// The response to a unary call that failed.
pub(crate) fn unary_error(status: &Status) -> Response<Body> {
    let mut response = complete(http_status(status.code()), JSON, to_json(&ErrorBody::from(status)));
    if status.code() == Code::Unauthenticated
        && let Ok(text) = HeaderValue::from_str(status.message())
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, text);
    }
    response
}

/// The response to a stream that failed before its first message.
pub(crate) fn stream_error(status: &Status) -> Response<Body> {
    complete(http_status(status.code()), JSON, stream_error_line(status))
}

/// The last line of a stream that failed.
pub(crate) fn stream_error_line(status: &Status) -> Vec<u8> {
    let mut line = to_json(&StreamError { error: status.into() });
    line.push(b'\n');
    line
}

fn to_json(error: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(error).expect("numbers and texts can be written as JSON")
}

fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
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
