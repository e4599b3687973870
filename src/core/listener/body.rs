//! Types for the bodies of requests and responses.

use std::{
    error::Error as StdError,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use h2::{Reason, RecvStream};
use http::{HeaderMap, HeaderValue};
use http_body::{Body, Frame};
use http_body_util::{BodyExt, Either, Full, combinators::UnsyncBoxBody};
use tonic::Status;

use crate::http1_body::Http1Body;

/// Each gRPC message begins with a compression flag (1 byte) and its length (4 bytes).
pub const PREFIX_BYTES: usize = 5;

/// A boxed error.
pub type BoxError = Box<dyn StdError + Send + Sync>;

/// The body of a request or a response.
pub trait ByteBody: Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static {}

impl<B: Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static> ByteBody for B {}

/// The body of a request on a client's connection.
pub enum Incoming {
    Http1(Http1Body),
    Http2(RecvStream),
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let stream = match self.get_mut() {
            Self::Http1(body) => return body.poll_frame(cx),
            Self::Http2(stream) => stream,
        };
        Poll::Ready(match ready!(stream.poll_data(cx)) {
            Some(Ok(data)) => match stream.flow_control().release_capacity(data.len()) {
                Ok(()) => Some(Ok(Frame::data(data))),
                Err(error) => Some(Err(error.into())),
            },
            // This only asks to stop reading. Source: RFC 9113, section 8.1.
            Some(Err(error)) if error.reason() == Some(Reason::NO_ERROR) => None,
            Some(Err(error)) => Some(Err(error.into())),
            // No method uses the trailers of a request.
            None => None,
        })
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Http1(body) => body.is_end_stream(),
            Self::Http2(stream) => stream.is_end_stream(),
        }
    }
}

/// The body of a gRPC request: from a connection, or one message or a stream from the JSON gateway.
///
/// It is one type, so that the gRPC services are compiled only once.
pub type CallBody = Either<Incoming, Either<Full<Bytes>, UnsyncBoxBody<Bytes, Status>>>;

/// Creates the body of a call from one encoded message.
pub fn one_message(message: Bytes) -> CallBody {
    Either::Right(Either::Left(Full::new(message)))
}

/// Creates the body of a call from messages that this process produces.
pub fn message_stream(
    messages: impl Body<Data = Bytes, Error = Status> + Send + 'static,
) -> CallBody {
    Either::Right(Either::Right(messages.boxed_unsync()))
}

/// Returns the first value of a header field. `name` is in lower case.
///
/// A call has few fields. Comparing their names costs less than a lookup, which validates and
/// hashes `name`.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a HeaderValue> {
    headers
        .iter()
        .find_map(|(field, value)| (field.as_str() == name).then_some(value))
}
