//! Compression with gzip, where etcd has it: for `/metrics`, and in the requests of gRPC.
//!
//! gRPC responses are never compressed. The protocol leaves that choice to the server.

use std::{
    io::{Read, Write},
    pin::{Pin, pin},
    sync::{Arc, LazyLock},
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut};
use flate2::{Compression, bufread::MultiGzDecoder, write::GzEncoder};
use http::{
    HeaderMap, HeaderValue,
    header::{ACCEPT_ENCODING, CONTENT_ENCODING},
};
use http_body::{Body, Frame};
use tokio::task::yield_now;
use tonic::Status;

use super::{
    body::{BoxError, PREFIX_BYTES, header},
    unfinished_requests::{UnfinishedRequest, UnfinishedRequests},
};

/// Bytes by which the messages of all open calls may have grown. A call is charged for its largest
/// message, because the decoder keeps a buffer of that size. Above the limit, the oldest calls are
/// cancelled.
static GROWTH: LazyLock<Arc<UnfinishedRequests>> =
    LazyLock::new(|| Arc::new(UnfinishedRequests::of_open_calls(128 << 20)));
/// Growth that is not charged. The decoder of each call has a buffer of this size anyway.
const FREE_GROWTH_BYTES: usize = 8 * 1024;
/// Other connections of the thread run after this many decompressed bytes. A message counts as at
/// least a 32nd of them.
const BYTES_PER_TURN: usize = 256 * 1024;

/// Compresses a page if the request prefers that, and notes it in the headers of the response.
pub fn encode_page(page: String, request: &HeaderMap, response: &mut HeaderMap) -> Bytes {
    let weight = |name: &str| {
        let values = request
            .get_all(ACCEPT_ENCODING)
            .iter()
            .filter_map(|value| value.to_str().ok());
        values.flat_map(|value| value.split(',')).find_map(|entry| {
            let (coding, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
            (coding.trim() == name)
                .then(|| weight.trim().strip_prefix("q=")?.parse::<f32>().ok())?
        })
    };
    // With equal weights etcd does not compress.
    if weight("gzip").unwrap_or(0.0) <= weight("identity").or_else(|| weight("*")).unwrap_or(0.0) {
        return page.into();
    }
    response.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder
        .write_all(page.as_bytes())
        .and_then(|()| encoder.finish())
        .expect("memory takes every write")
        .into()
}

/// The body of a gRPC request, with its messages decompressed one at a time.
pub struct Decompressed<B> {
    body: B,
    buffer: BytesMut,
    /// Limit for a message, before and after it is decompressed.
    bytes_max: usize,
    /// The largest growth of a message so far, and its entry in [`GROWTH`].
    growth: usize,
    charged: Option<UnfinishedRequest>,
    bytes_in_turn: usize,
}

/// Removes the header that announces messages in gzip. Returns whether it was there.
pub fn take_gzip_header(headers: &mut HeaderMap) -> bool {
    header(headers, "grpc-encoding").is_some_and(|name| name == "gzip")
        && headers.remove("grpc-encoding").is_some()
}

impl<B> Decompressed<B> {
    pub fn new(body: B, bytes_max: usize) -> Self {
        Self {
            body,
            buffer: BytesMut::new(),
            bytes_max,
            growth: 0,
            charged: None,
            bytes_in_turn: 0,
        }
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
        if flag != 1 {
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
                ready!(pin!(yield_now()).poll(cx));
            }
            if let Some(message) = self.take_message()? {
                self.bytes_in_turn += message.len().max(BYTES_PER_TURN / 32);
                return Poll::Ready(Some(Ok(Frame::data(message))));
            }
            let growth = self.growth;
            if growth > 0
                && self
                    .charged
                    .get_or_insert_with(|| GROWTH.add())
                    .poll_cancelled(growth, cx)
                    .is_ready()
            {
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
        );
        assert_eq!(
            [(); 3].map(|()| call.frame().now_or_never().is_some()),
            [true, false, true]
        );
    }

    #[tokio::test]
    async fn open_calls_share_a_limit_for_decompressed_bytes() {
        let message = compressed_zeros(16 << 20);
        let mut calls = Vec::new();
        for _ in 0..9 {
            let frames = stream::iter([Ok::<_, Status>(Frame::data(message.clone()))])
                .chain(stream::pending());
            let mut call = Decompressed::new(StreamBody::new(frames), 16 << 20);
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
