//! Decompresses gRPC requests in gzip.
//!
//! gRPC responses are never compressed. The protocol leaves that choice to the server.

use std::{
    io::Read,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut};
use flate2::bufread::MultiGzDecoder;
use http::HeaderMap;
use http_body::{Body, Frame};
use tonic::Status;

use crate::{
    body::{BoxError, PREFIX_BYTES, header},
    limits::unfinished_requests::{UnfinishedRequest, UnfinishedRequests},
    yielding::Yield,
};

/// Growth that is not charged. The decoder of each call has a buffer of this size anyway.
const FREE_GROWTH_BYTES: usize = 8 * 1024;
/// Other connections of the thread run after this many decompressed bytes.
const BYTES_PER_TURN: usize = 256 * 1024;
/// They also run after this many messages, however small.
const MESSAGES_PER_TURN: usize = 32;

/// Limits the growth of the messages of all open calls. Clones share that limit.
///
/// A call is charged for its largest message, because the decoder keeps a buffer of that size.
/// Above the limit, the oldest calls are cancelled.
#[derive(Clone)]
pub struct DecompressionBudget(Arc<UnfinishedRequests>);

impl DecompressionBudget {
    /// Lets the messages grow by `bytes_max` together.
    pub fn new(bytes_max: usize) -> Self {
        Self(Arc::new(UnfinishedRequests::of_open_calls(bytes_max)))
    }
}

/// The body of a gRPC request, with its messages decompressed one at a time.
pub struct Decompressed<B> {
    body: B,
    buffer: BytesMut,
    /// Limit for a message, before and after it is decompressed.
    bytes_max: usize,
    /// The largest growth of a message so far, and its entry in `budget`.
    growth: usize,
    charged: Option<UnfinishedRequest>,
    budget: DecompressionBudget,
    bytes_in_turn: usize,
    between_turns: Yield,
}

/// Removes the header that announces messages in gzip. Returns whether it was there.
pub fn take_gzip_header(headers: &mut HeaderMap) -> bool {
    let is_gzip = header(headers, "grpc-encoding").is_some_and(|name| name == "gzip");
    if is_gzip {
        headers.remove("grpc-encoding");
    }
    is_gzip
}

impl<B> Decompressed<B> {
    /// Wraps `body`. A message of more than `bytes_max` ends the call with `ResourceExhausted`.
    pub fn new(body: B, bytes_max: usize, budget: DecompressionBudget) -> Self {
        Self {
            body,
            buffer: BytesMut::new(),
            bytes_max,
            growth: 0,
            charged: None,
            budget,
            bytes_in_turn: 0,
            between_turns: Yield::new(),
        }
    }

    /// Charges the growth of the messages. Returns `Ready` if the call must end for that.
    fn poll_over_budget(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.growth == 0 {
            return Poll::Pending;
        }
        let charged = self.charged.get_or_insert_with(|| self.budget.0.add());
        charged.poll_cancelled(self.growth, cx).map(drop)
    }

    /// Takes the next message with its prefix, if it is complete. The errors are those of gRPC for
    /// Go.
    fn take_message(&mut self) -> Result<Option<Bytes>, Status> {
        let Some(&[flag, ref length @ ..]) = self.buffer.first_chunk::<PREFIX_BYTES>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*length) as usize;
        let max = self.bytes_max;
        if length > max {
            return Err(Status::resource_exhausted(format!(
                "grpc: received message larger than max ({length} vs. {max})"
            )));
        }
        if self.buffer.len() < PREFIX_BYTES + length {
            return Ok(None);
        }
        let mut message = self.buffer.split_to(PREFIX_BYTES + length).freeze();
        if self.buffer.is_empty() {
            // An empty buffer would keep the memory of the message.
            self.buffer = BytesMut::new();
        }
        let is_compressed = flag == 1;
        if !is_compressed {
            return Ok(Some(message));
        }
        message.advance(PREFIX_BYTES);
        let mut plain = vec![0; PREFIX_BYTES];
        let read = MultiGzDecoder::new(&*message)
            .take((max as u64).saturating_add(1))
            .read_to_end(&mut plain);
        let length = read.map_err(|error| {
            Status::internal(format!("grpc: failed to read decompressed data: {error}"))
        })?;
        if length > max {
            return Err(Status::resource_exhausted(format!(
                "grpc: received message after decompression larger than max {max}"
            )));
        }
        self.growth = self
            .growth
            .max(length.saturating_sub(message.len() + FREE_GROWTH_BYTES));
        plain[1..PREFIX_BYTES].copy_from_slice(&(length as u32).to_be_bytes());
        Ok(Some(plain.into()))
    }
}

impl<B: Body<Data = Bytes, Error: Into<BoxError>> + Unpin> Body for Decompressed<B> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        loop {
            if self.bytes_in_turn >= BYTES_PER_TURN && !self.buffer.is_empty() {
                self.bytes_in_turn = 0;
                self.between_turns.begin();
            }
            ready!(self.between_turns.poll(cx));

            if let Some(message) = self.take_message()? {
                self.bytes_in_turn += message.len().max(BYTES_PER_TURN / MESSAGES_PER_TURN);
                return Poll::Ready(Some(Ok(Frame::data(message))));
            }
            if self.poll_over_budget(cx).is_ready() {
                return Poll::Ready(Some(Err(Status::resource_exhausted(
                    "quorate: open calls hold too many decompressed bytes",
                ))));
            }
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => self
                    .buffer
                    .extend_from_slice(&frame.into_data().unwrap_or_default()),
                Some(Err(error)) => {
                    return Poll::Ready(Some(Err(Status::from_error(error.into()))));
                }
                None if self.buffer.is_empty() => return Poll::Ready(None),
                None => return Poll::Ready(Some(Err(Status::internal("unexpected EOF")))),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::{Compression, write::GzEncoder};
    use futures_util::{FutureExt, StreamExt, stream};
    use http_body_util::{BodyExt, Full, StreamBody};

    use super::*;

    fn compressed_zeros(bytes: usize) -> Bytes {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&vec![0; bytes]).unwrap();
        let packed = encoder.finish().unwrap();
        [&[1], &(packed.len() as u32).to_be_bytes()[..], &packed]
            .concat()
            .into()
    }

    #[tokio::test]
    async fn other_tasks_run_between_large_messages() {
        let mut call = Decompressed::new(
            Full::<Bytes>::from(compressed_zeros(BYTES_PER_TURN).repeat(2)),
            BYTES_PER_TURN,
            DecompressionBudget::new(8 << 20),
        );
        assert_eq!(
            [(); 3].map(|()| call.frame().now_or_never().is_some()),
            [true, false, true]
        );
    }

    #[tokio::test]
    async fn open_calls_share_a_limit_for_decompressed_bytes() {
        let message = compressed_zeros(1 << 20);
        let budget = DecompressionBudget::new(8 << 20);
        let mut calls = Vec::new();
        for _ in 0..9 {
            let frames = stream::iter([Ok::<_, Status>(Frame::data(message.clone()))])
                .chain(stream::pending());
            let mut call = Decompressed::new(StreamBody::new(frames), 1 << 20, budget.clone());
            call.frame().await.unwrap().unwrap();
            assert!(call.frame().now_or_never().is_none());
            calls.push(call);
        }
        assert_eq!(
            calls[0].frame().await.unwrap().unwrap_err().code(),
            tonic::Code::ResourceExhausted
        );
        assert!(calls[1].frame().now_or_never().is_none());
    }
}
