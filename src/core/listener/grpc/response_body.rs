//! The bodies of gRPC responses.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use futures_util::{StreamExt, stream::BoxStream};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body::{Body, Frame, SizeHint};
use tonic::Status;

/// The rest of a large message.
pub type Parts = BoxStream<'static, Result<Bytes, Status>>;

/// One message, and the trailers of success. Empty if the call failed.
#[derive(Default)]
pub struct UnaryBody {
    first: Bytes,
    rest: Option<Parts>,
    with_trailers: bool,
}

impl UnaryBody {
    /// Creates the body of a message. `first` begins with its prefix.
    pub fn new(first: Bytes, rest: Option<Parts>) -> Self {
        Self {
            first,
            rest,
            with_trailers: true,
        }
    }

    /// Returns the next bytes of the message, or `None` at its end.
    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        if !self.first.is_empty() {
            return Poll::Ready(Some(Ok(std::mem::take(&mut self.first))));
        }
        let Some(rest) = &mut self.rest else {
            return Poll::Ready(None);
        };
        let part = ready!(rest.poll_next_unpin(cx));
        if part.is_none() {
            self.rest = None;
        }
        Poll::Ready(part)
    }
}

impl Body for UnaryBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(data) = ready!(self.poll_data(cx)) {
            return Poll::Ready(Some(data.map(Frame::data)));
        }
        if !self.with_trailers {
            return Poll::Ready(None);
        }
        self.with_trailers = false;
        Poll::Ready(Some(trailers(Ok(())).map(Frame::trailers)))
    }

    fn is_end_stream(&self) -> bool {
        !self.with_trailers
    }

    /// Returns the exact size if the whole body is in memory. The listener then counts it as
    /// unread.
    fn size_hint(&self) -> SizeHint {
        match self.rest {
            Some(_) => SizeHint::default(),
            None => SizeHint::with_exact(self.first.len() as u64),
        }
    }
}

/// The body of a response, from the fast path or from tonic.
pub enum GrpcBody {
    Unary(UnaryBody),
    Tonic(tonic::body::Body),
}

impl Body for GrpcBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        match self.get_mut() {
            Self::Unary(body) => Pin::new(body).poll_frame(cx),
            Self::Tonic(body) => Pin::new(body).poll_frame(cx),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Unary(body) => body.is_end_stream(),
            Self::Tonic(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Unary(body) => body.size_hint(),
            Self::Tonic(body) => body.size_hint(),
        }
    }
}

/// Returns the trailers that end a call with this result.
///
/// # Errors
/// If the details of the status are no valid value of a header field.
pub fn trailers(result: Result<(), Status>) -> Result<HeaderMap, Status> {
    let mut trailers = one_field(
        const { HeaderName::from_static("grpc-status") },
        const { HeaderValue::from_static("0") },
    );
    if let Err(status) = result {
        status.add_header(&mut trailers)?;
    }
    Ok(trailers)
}

/// Returns a map of header fields that has no spare capacity.
pub fn one_field(name: HeaderName, value: HeaderValue) -> HeaderMap {
    let mut fields = HeaderMap::with_capacity(1);
    fields.insert(name, value);
    fields
}
