//! Streams of requests and of responses.
//!
//! tonic would keep two growing buffers for each stream. Here an idle stream has none, and
//! responses are encoded once, into a buffer of their exact size. A large one is encoded in pieces,
//! as fast as the client reads.

use quorate_listener::grpc::response_body::trailers;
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
    PREFIX_BYTES, announced_length, check_encoding, decode_message, next_data, prefix,
    response_with,
};

/// Responses that are ready at the same time are joined up to this size.
const JOINED_BYTES: usize = 32 * 1024;
/// A request with more values ends its stream, because no share counts its decoded lists.
const VALUES_MAX: usize = 1000;

/// Reads the messages of a request.
pub(crate) struct Requests<B> {
    body: B,
    bytes_max: usize,
    /// What has arrived and is not decoded yet.
    buffer: BytesMut,
    /// Bytes that were decoded since [`Self::end_long_turn`] was last called.
    bytes_in_turn: usize,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> Requests<B> {
    /// Accepts messages of up to `bytes_max`. Fails like [`check_encoding`].
    pub(crate) fn new(headers: &HeaderMap, body: B, bytes_max: usize) -> Result<Self, Status> {
        check_encoding(headers).map(|()| Self {
            body,
            bytes_max,
            buffer: BytesMut::new(),
            bytes_in_turn: 0,
        })
    }

    /// Lets other connections run after large messages. The body does that too, but not if the wait
    /// for it is cancelled.
    pub(crate) async fn end_long_turn(&mut self) {
        let decoded_bytes = std::mem::take(&mut self.bytes_in_turn);
        if decoded_bytes > JOINED_BYTES {
            tokio::task::yield_now().await;
        }
    }

    /// Returns the next message, or `None` if the client has sent all. Cancelling the wait loses
    /// nothing.
    ///
    /// # Errors
    /// The message is too large, invalid or incomplete, or the stream has broken.
    pub(crate) fn next<Q: Message + Default>(
        &mut self,
    ) -> impl Future<Output = Result<Option<Q>, Status>> {
        self.next_with_lists(|_| 0)
    }

    /// Like [`Self::next`], for a message with lists. `count` returns the number of its values.
    pub(crate) async fn next_with_lists<Q: Message + Default>(
        &mut self,
        count: fn(&[u8]) -> usize,
    ) -> Result<Option<Q>, Status> {
        loop {
            if let Some(length) = announced_length(&self.buffer, self.bytes_max)?
                && let Some(message) = self.buffer.get(..PREFIX_BYTES + length)
            {
                if length > VALUES_MAX && count(&message[PREFIX_BYTES..]) > VALUES_MAX {
                    return Err(Status::resource_exhausted(format!(
                        "quorate: the request has more than {VALUES_MAX} values"
                    )));
                }
                let message = decode_message(message)?;
                self.bytes_in_turn += length;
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
    /// Removes the end of a message that is too large to copy at once.
    fn split_off_end(&mut self) -> Option<Pieces> {
        None
    }
}

impl<M: Message> StreamMessage for M {
    fn bytes(&self) -> usize {
        self.encoded_len()
    }

    fn append_to(&self, out: &mut Vec<u8>) {
        self.encode_raw(out);
    }
}

/// The encoded end of a large message.
pub(crate) type Pieces = Box<dyn Iterator<Item = Bytes> + Send>;

/// Builds the HTTP response of a call. It ends with the first error in `messages`.
pub(crate) fn respond_with_stream<M: StreamMessage>(
    messages: Result<impl Stream<Item = Result<M, Status>> + Send + Unpin + 'static, Status>,
) -> Response<tonic::body::Body> {
    response_with(messages.map(|messages| {
        tonic::body::Body::new(Responses {
            messages: Some(messages),
            pieces: None,
            end: None,
        })
    }))
}

/// The body of a response: the messages, and then the trailers.
struct Responses<S> {
    /// `None` after the last one.
    messages: Option<S>,
    /// What is not sent yet of the last message.
    pieces: Option<Pieces>,
    /// The result of the call, until it is sent.
    end: Option<Result<(), Status>>,
}

impl<S> Responses<S> {
    fn finish(&mut self, result: Result<(), Status>) {
        self.messages = None;
        self.end = Some(result);
    }
}

impl<M: StreamMessage, S: Stream<Item = Result<M, Status>> + Unpin> Body for Responses<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(piece) = self.pieces.as_mut().and_then(Iterator::next) {
            return Poll::Ready(Some(Ok(Frame::data(piece))));
        }
        self.pieces = None;

        let mut ready = Vec::new();
        let mut bytes = 0;
        while bytes < JOINED_BYTES
            && self.pieces.is_none()
            && let Some(messages) = &mut self.messages
        {
            match messages.poll_next_unpin(cx) {
                Poll::Ready(Some(Ok(mut message))) => {
                    let mut length = message.bytes();
                    match prefix(length) {
                        Ok(prefix) => {
                            if let Some(pieces) = message.split_off_end() {
                                self.pieces = Some(pieces);
                                length = message.bytes();
                            }
                            ready.push((prefix, message));
                            bytes += PREFIX_BYTES + length;
                        }
                        Err(too_large) => self.finish(Err(too_large)),
                    }
                }
                Poll::Ready(Some(Err(status))) => self.finish(Err(status)),
                Poll::Ready(None) => self.finish(Ok(())),
                Poll::Pending if ready.is_empty() => return Poll::Pending,
                Poll::Pending => break,
            }
        }
        if ready.is_empty() {
            let end = self.end.take();
            return Poll::Ready(end.map(|end| trailers(end).map(Frame::trailers)));
        }

        let mut data = Vec::with_capacity(bytes);
        for (prefix, message) in &ready {
            data.extend_from_slice(prefix);
            message.append_to(&mut data);
        }
        Poll::Ready(Some(Ok(Frame::data(data.into()))))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, stream};
    use http_body_util::{BodyExt, StreamBody};
    use quorate_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
    use tonic::Code;

    use super::*;

    const TWO_RENEWALS: [u8; 14] = [0, 0, 0, 0, 2, 8, 7, 0, 0, 0, 0, 2, 8, 9];

    fn read(bytes: &[u8], frame_bytes: usize) -> Result<Vec<i64>, Code> {
        let frames = bytes
            .chunks(frame_bytes)
            .map(|part| Ok::<_, Status>(Frame::data(Bytes::copy_from_slice(part))));
        let mut requests = Requests::new(
            &HeaderMap::new(),
            StreamBody::new(stream::iter(frames)),
            100,
        )
        .unwrap();
        let messages = std::iter::from_fn(|| {
            requests
                .next::<LeaseKeepAliveRequest>()
                .now_or_never()
                .unwrap()
                .transpose()
        });
        messages
            .map(|message| {
                message
                    .map(|message| message.id)
                    .map_err(|status| status.code())
            })
            .collect()
    }

    #[test]
    fn messages_may_be_cut_into_frames_anywhere() {
        (1..=14)
            .for_each(|frame_bytes| assert_eq!(read(&TWO_RENEWALS, frame_bytes), Ok(vec![7, 9])));
    }

    #[test]
    fn bad_messages_end_the_stream_with_an_error() {
        assert_eq!(read(&TWO_RENEWALS[..13], 4), Err(Code::Internal));
        assert_eq!(read(&[0, 0, 0, 0, 101], 4), Err(Code::ResourceExhausted));
        quorate_testing::mangle::never_panics(&[TWO_RENEWALS.to_vec()], |bytes| {
            drop(read(bytes, 3));
        });
    }

    #[test]
    fn responses_before_an_error_are_sent_and_later_ones_are_not() {
        let renewed = |id| {
            Ok(LeaseKeepAliveResponse {
                id,
                ..Default::default()
            })
        };
        let response = respond_with_stream(Ok(stream::iter([
            renewed(7),
            Err(Status::not_found("")),
            renewed(9),
        ])));
        let body = response
            .into_body()
            .collect()
            .now_or_never()
            .unwrap()
            .unwrap();
        assert_eq!(body.trailers().unwrap()["grpc-status"], "5");
        assert_eq!(*body.to_bytes(), [0, 0, 0, 0, 2, 16, 7]);
    }
}
