//! The bidirectional streams of watches and lease renewals.
//!
//! tonic would keep two growing buffers for each stream. Here an idle stream has none, and responses
//! are encoded once, into a buffer of their exact size.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use bytes::{Buf, Bytes, BytesMut};
use futures_util::{Stream, StreamExt};
use http::{HeaderMap, Response};
use http_body::{Body, Frame};
use prost::Message;
use tonic::{Status, codegen::StdError};

use super::framing::{
    PREFIX_BYTES, announced_length, check_encoding, decode_message, next_data, prefix, response_with, trailers,
};

/// Responses that are ready at the same time are joined up to this size.
const JOINED_BYTES: usize = 32 * 1024;

/// Reads the messages of a request.
pub(crate) struct Requests<B> {
    body: B,
    bytes_max: usize,
    /// What has arrived and is not decoded yet.
    buffer: BytesMut,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> Requests<B> {
    /// Accepts messages of up to `bytes_max`. Fails like [`check_encoding`].
    pub(crate) fn new(headers: &HeaderMap, body: B, bytes_max: usize) -> Result<Self, Status> {
        check_encoding(headers).map(|()| Self { body, bytes_max, buffer: BytesMut::new() })
    }

    /// Returns the next message, or `None` if the client has sent all. Cancelling the wait loses nothing.
    ///
    /// # Errors
    /// The message is too large, invalid or incomplete, or the stream has broken.
    pub(crate) async fn next<Q: Message + Default>(&mut self) -> Result<Option<Q>, Status> {
        loop {
            if let Some(length) = announced_length(&self.buffer, self.bytes_max)?
                && let Some(message) = self.buffer.get(..PREFIX_BYTES + length)
            {
                let message = decode_message(message)?;
                self.buffer.advance(PREFIX_BYTES + length);
                if self.buffer.is_empty() {
                    self.buffer = BytesMut::new();
                }
                return Ok(Some(message));
            }
            match next_data(&mut self.body).await? {
                Some(data) => self.buffer.extend_from_slice(&data),
                None if self.buffer.is_empty() => return Ok(None),
                None => return Err(Status::internal("unexpected EOF")),
            }
        }
    }
}

/// A message of a response.
pub(crate) trait StreamMessage {
    /// Returns the number of bytes that [`Self::append_to`] writes.
    fn bytes(&self) -> usize;
    fn append_to(&self, out: &mut Vec<u8>);
}

/// Builds the HTTP response of a call. It ends with the first error in `messages`.
pub(crate) fn respond_with_stream<M: StreamMessage>(
    messages: Result<impl Stream<Item = Result<M, Status>> + Send + Unpin + 'static, Status>,
) -> Response<tonic::body::Body> {
    response_with(messages.map(|messages| tonic::body::Body::new(Responses { messages: Some(messages), end: None })))
}

struct Responses<S> {
    /// `None` after the last one.
    messages: Option<S>,
    /// The result of the call, until it is sent.
    end: Option<Result<(), Status>>,
}

impl<M: StreamMessage, S: Stream<Item = Result<M, Status>> + Unpin> Body for Responses<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let (mut ready, mut bytes) = (Vec::new(), 0);
        while bytes < JOINED_BYTES
            && let Some(Poll::Ready(next)) = self.messages.as_mut().map(|messages| messages.poll_next_unpin(cx))
        {
            let added = next.map(|message| {
                let message = message?;
                let length = message.bytes();
                ready.push((prefix(length)?, message));
                bytes += PREFIX_BYTES + length;
                Ok(())
            });
            if !matches!(added, Some(Ok(()))) {
                *self = Self { messages: None, end: added.or(Some(Ok(()))) };
            }
        }
        if ready.is_empty() {
            let end = self.end.take().map(|end| trailers(end).map(Frame::trailers));
            return if self.messages.is_some() { Poll::Pending } else { Poll::Ready(end) };
        }
        let mut data = Vec::with_capacity(bytes);
        for (prefix, message) in &ready {
            data.extend_from_slice(prefix);
            message.append_to(&mut data);
        }
        Poll::Ready(Some(Ok(Frame::data(data.into()))))
    }
}
