//! The bodies of gRPC responses, and how the response of a unary call is encoded into one.

use std::{
    collections::VecDeque,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{BufMut, Bytes};
use http::Response;
use http_body::{Body, Frame, SizeHint};
use prost::Message;
use tonic::Status;

use super::framing::{PREFIX_BYTES, prefix, response_with, trailers};
use crate::{api::kv::range_parts::RangeParts, server::Reservation};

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
        encode_body(&self)
    }
}

/// A response with the memory that is reserved for it until the client has read it.
pub(crate) struct Reserved<A>(pub A, pub Reservation);

impl<A: UnaryResponse> UnaryResponse for Reserved<A> {
    fn into_body(self) -> Result<UnaryBody, Status> {
        let Self(response, reservation) = self;
        let mut body = response.into_body()?;
        // The reservation ends when the HTTP library drops the largest piece.
        let mut largest = &mut body.first;
        for piece in &mut body.rest {
            if let Piece::Encoded(bytes) = piece
                && bytes.len() > largest.len()
            {
                largest = bytes;
            }
        }
        *largest = reservation.hold(std::mem::take(largest));
        Ok(body)
    }
}

/// Encodes a message into one buffer. Best for all but large messages.
///
/// # Errors
/// See [`UnaryResponse::into_body`].
pub(crate) fn encode_body<A: Message>(message: &A) -> Result<UnaryBody, Status> {
    let length = message.encoded_len();
    // prost writes byte by byte, which is several times faster in a vector than in `BytesMut`.
    let mut data = Vec::with_capacity(PREFIX_BYTES + length);
    data.put_slice(&prefix(length)?);
    message.encode_raw(&mut data);
    Ok(UnaryBody {
        first: data.into(),
        rest: VecDeque::new(),
        with_trailers: true,
    })
}

/// Builds a body from an encoded message in several pieces, without copying them.
///
/// # Errors
/// See [`UnaryResponse::into_body`].
pub(crate) fn body_from_pieces(pieces: [Bytes; 3]) -> Result<UnaryBody, Status> {
    let prefix = prefix(pieces.iter().map(Bytes::len).sum())?;
    Ok(UnaryBody::in_pieces(prefix, pieces.map(Piece::Encoded)))
}

/// Builds a body from an encoded message, whose second piece is empty and is sent in parts.
///
/// # Errors
/// See [`UnaryResponse::into_body`].
pub(crate) fn body_in_parts(
    [before, _, behind]: [Bytes; 3],
    parts: RangeParts,
) -> Result<UnaryBody, Status> {
    let prefix = prefix(before.len() + parts.bytes() + behind.len())?;
    Ok(UnaryBody::in_pieces(
        prefix,
        [
            Piece::Encoded(before),
            Piece::Records(parts),
            Piece::Encoded(behind),
        ],
    ))
}

/// One message, and the trailers of success. Empty if the call failed.
#[derive(Default)]
pub(crate) struct UnaryBody {
    first: Bytes,
    /// The pieces that follow `first`. Only large messages have any, so others allocate no queue.
    rest: VecDeque<Piece>,
    with_trailers: bool,
}

enum Piece {
    Encoded(Bytes),
    /// Records that are read from the store while they are sent.
    Records(RangeParts),
}

impl UnaryBody {
    fn in_pieces(prefix: [u8; PREFIX_BYTES], rest: [Piece; 3]) -> Self {
        Self {
            first: Bytes::copy_from_slice(&prefix),
            rest: rest.into(),
            with_trailers: true,
        }
    }

    /// Returns the next bytes of the message, or `None` at its end.
    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        if !self.first.is_empty() {
            return Poll::Ready(Some(Ok(std::mem::take(&mut self.first))));
        }
        while let Some(piece) = self.rest.front_mut() {
            let data = match piece {
                Piece::Encoded(bytes) if bytes.is_empty() => None,
                Piece::Encoded(bytes) => Some(Ok(std::mem::take(bytes))),
                Piece::Records(parts) => ready!(parts.poll_next(cx)),
            };
            if data.is_some() {
                return Poll::Ready(data);
            }
            self.rest.pop_front();
        }
        Poll::Ready(None)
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
        let mut length = self.first.len();
        for piece in &self.rest {
            match piece {
                Piece::Encoded(bytes) => length += bytes.len(),
                Piece::Records(_) => return SizeHint::default(),
            }
        }
        SizeHint::with_exact(length as u64)
    }
}

/// The body of a response, from the fast path or from tonic.
pub(crate) enum GrpcBody {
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
