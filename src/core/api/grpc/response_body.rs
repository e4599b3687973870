//! The bodies of gRPC responses, and how the response of a unary call is encoded into one.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{BufMut, Bytes};
use futures_util::{StreamExt, stream::BoxStream};
use http::Response;
use http_body::{Body, Frame, SizeHint};
use prost::Message;
use tonic::Status;

use super::framing::{PREFIX_BYTES, prefix, response_with, trailers};

/// Builds the HTTP response of a call.
pub(crate) fn respond<A: UnaryResponse>(answer: Result<A, Status>) -> Response<UnaryBody> {
    response_with(answer.and_then(UnaryResponse::into_body))
}

/// A response that can be encoded into a [`UnaryBody`].
pub(crate) trait UnaryResponse: Sized {
    /// Encodes the response.
    ///
    /// # Errors
    /// If the message is too large for gRPC.
    fn into_body(self) -> Result<UnaryBody, Status>;
}

/// A response that is always encoded into one buffer.
pub(crate) trait PlainResponse: Message {}

impl<A: PlainResponse> UnaryResponse for A {
    fn into_body(self) -> Result<UnaryBody, Status> {
        let length = self.encoded_len();
        // prost writes byte by byte, which is several times faster in a vector than in `BytesMut`.
        let mut data = Vec::with_capacity(PREFIX_BYTES + length);
        data.put_slice(&prefix(length)?);
        self.encode_raw(&mut data);
        Ok(UnaryBody::new(data.into(), None))
    }
}

impl UnaryResponse for UnaryBody {
    fn into_body(self) -> Result<UnaryBody, Status> {
        Ok(self)
    }
}

/// The rest of a large message.
pub(crate) type Parts = BoxStream<'static, Result<Bytes, Status>>;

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
