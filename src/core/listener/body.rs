//! Types for the bodies of requests and responses.

use std::error::Error as StdError;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue};
use http_body::Body;
use http_body_util::{Either, Full, combinators::UnsyncBoxBody};
use hyper::body::Incoming;
use tonic::Status;

/// A boxed error.
pub(crate) type BoxError = Box<dyn StdError + Send + Sync>;

/// Body of a response.
pub(crate) trait OutgoingBody: Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static {}

impl<B: Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static> OutgoingBody for B {}

/// The body of a gRPC request: from a connection, or one message or a stream from the JSON gateway.
///
/// It is one type, so that the gRPC services are compiled only once.
pub(crate) type CallBody = Either<Incoming, Either<Full<Bytes>, UnsyncBoxBody<Bytes, Status>>>;

/// Returns the first value of a header field. `name` is in lower case.
///
/// A call has few fields. Comparing their names costs less than a lookup, which validates and hashes `name`.
pub(crate) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a HeaderValue> {
    headers.iter().find_map(|(field, value)| (field.as_str() == name).then_some(value))
}
