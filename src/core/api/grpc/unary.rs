//! Fast path for unary gRPC calls, used by the services KV and Lease.
//!
//! tonic handles unary calls as streams: it boxes the body, buffers it and copies it. A KV request
//! is usually a single DATA frame, which is decoded in place here. The response is one frame and
//! the trailers. This saves a considerable part of the cost of a request.

use std::{
    convert::Infallible,
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{BufMut, Bytes, BytesMut};
use http::{HeaderMap, Request, Response};
use http_body::{Body, Frame, SizeHint};
use prost::Message;
use tokio::sync::Semaphore;
use tonic::{Status, codegen::StdError};

use super::{
    blocking::run_blocking,
    credentials::{RequestCredentials, check_metadata},
    framing::{
        PREFIX_BYTES, announced_length, check_encoding, decode_message, next_data, prefix,
        response_with, trailers,
    },
};
use crate::{
    api::kv::range_parts::RangeParts,
    listener::call_metrics::RequestBody,
    server::{Reservation, ServerHandle, Stage, Unavailable},
};

/// A larger message that may contain any number of others, such as a transaction, is decoded on a
/// blocking thread. That takes much more time and memory than its size suggests.
pub(crate) const NESTED_BYTES_MAX: usize = 256 * 1024;
/// Large messages that may wait to be decoded.
const DECODES_WAITING_MAX: usize = 256;

/// The kinds of messages that differ in when and where they are decoded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decode {
    /// At once. Even a large one is decoded quickly.
    Flat,
    /// At once, unless its connection floods the member with writes.
    Put,
    /// Like a put, but on a blocking thread above [`NESTED_BYTES_MAX`].
    Txn,
}

/// Serves a unary call: checks its metadata, reads its message, runs `handler` and responds.
pub(crate) fn serve_unary<Q, A, F>(
    request: Request<RequestBody>,
    server: ServerHandle,
    kind: Decode,
    handler: impl FnOnce(ServerHandle, RequestCredentials, Q) -> F + Send + 'static,
) -> HttpFuture
where
    Q: Message + Default + 'static,
    A: UnaryResponse + 'static,
    F: Future<Output = Result<A, Status>> + Send + 'static,
{
    let (http::request::Parts { headers, .. }, mut body) = request.into_parts();
    Box::pin(async move {
        let answer = async {
            check_metadata(&server, &headers)?;
            let bytes = read_bytes(&headers, &mut body, server.limits.message_bytes_max()).await?;
            // With an audit log, a request must be decoded to be logged.
            if kind != Decode::Flat
                && body.connection.usage.writes().is_full()
                && server.auth.audit().is_none()
            {
                let connection = Arc::clone(&body.connection);
                drop((headers, body, bytes));
                Stage::Admission.begin();
                Box::pin(connection.usage.writes().delay_refusal(&server.clock)).await;
                server.metrics.writes_refused.inc();
                return Err(Unavailable::TooManyRequests.into());
            }
            let request = decode(bytes, kind).await?;
            Stage::Check.begin();
            let credentials = RequestCredentials::of_connection(
                &server,
                &headers,
                Some(Arc::clone(&body.connection)),
                body.certificate(),
            );
            // The headers refer to the connection's read buffer.
            drop((headers, body));
            handler(server, credentials, request).await
        };
        Ok(respond(answer.await).map(GrpcBody::Unary))
    })
}

/// Decodes a request with its prefix.
async fn decode<Q: Message + Default + 'static>(bytes: Bytes, kind: Decode) -> Result<Q, Status> {
    let is_large = kind == Decode::Txn && bytes.len() > NESTED_BYTES_MAX;
    if is_large {
        Box::pin(decode_blocking(move || decode_message(bytes))).await
    } else {
        decode_message(bytes)
    }
}

/// Decodes a large message on a blocking thread, one at a time. So small requests do not wait, and
/// the memory for decoding is limited.
///
/// # Errors
/// Those of `decode`, and "too many requests" above [`DECODES_WAITING_MAX`].
pub(crate) async fn decode_blocking<T: Send + 'static>(
    decode: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    static LARGE_DECODE: Semaphore = Semaphore::const_new(1);
    static WAITING: Semaphore = Semaphore::const_new(DECODES_WAITING_MAX);
    let _place = WAITING
        .try_acquire()
        .map_err(|_| Unavailable::TooManyRequests)?;
    let turn = LARGE_DECODE
        .acquire()
        .await
        .expect("the semaphore is never closed");
    // The thread holds the permit until it is done, even if the client disconnects.
    run_blocking(move || Ok((decode()?, turn)))
        .await
        .map(|(decoded, _)| decoded)
}

/// Reads the single message of a request, with its prefix.
///
/// # Errors
/// `ResourceExhausted` above `bytes_max`, `Unimplemented` for a compression, and `Internal` if the
/// message is incomplete. The texts are those of gRPC for Go.
async fn read_bytes<B>(headers: &HeaderMap, mut body: B, bytes_max: usize) -> Result<Bytes, Status>
where
    B: Body<Data = Bytes, Error: Into<StdError>> + Unpin,
{
    check_encoding(headers)?;
    let mut first = next_data(&mut body).await?.unwrap_or_default();
    let mut buffer = BytesMut::new();
    let mut length = announced_length(&first, bytes_max)?;
    while let Some(data) = next_data(&mut body).await? {
        buffer.put(std::mem::take(&mut first));
        buffer.put(data);
        length = announced_length(&buffer, bytes_max)?;
    }
    let message = if buffer.is_empty() {
        first
    } else {
        buffer.freeze()
    };
    match length {
        Some(length) if PREFIX_BYTES + length == message.len() => Ok(message),
        Some(_) => Err(Status::internal("unexpected EOF")),
        None => Err(Status::internal("EOF")),
    }
}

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
        let mut body = self.0.into_body()?;
        let rest = body.rest.iter_mut().flat_map(|rest| &mut rest.pieces);
        let largest = rest
            .chain([&mut body.first])
            .max_by_key(|piece| piece.len())
            .expect("there is a first piece");
        *largest = self.1.hold(std::mem::take(largest));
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
        rest: None,
        with_trailers: true,
    })
}

/// Builds a body from an encoded message in several pieces, without copying them.
///
/// # Errors
/// See [`UnaryResponse::into_body`].
pub(crate) fn body_from_pieces(pieces: [Bytes; 3]) -> Result<UnaryBody, Status> {
    let prefix = prefix(pieces.iter().map(Bytes::len).sum())?;
    Ok(UnaryBody::in_pieces(
        prefix,
        Rest {
            pieces,
            parts: None,
        },
    ))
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
        Rest {
            pieces: [before, Bytes::new(), behind],
            parts: Some(parts),
        },
    ))
}

/// One message, and the trailers of success. Empty if the call failed.
#[derive(Default)]
pub(crate) struct UnaryBody {
    first: Bytes,
    /// Only large messages have more pieces. The box keeps the others small, which are moved many
    /// times.
    rest: Option<Box<Rest>>,
    with_trailers: bool,
}

struct Rest {
    /// Those that were sent are empty.
    pieces: [Bytes; 3],
    /// Sent before the last piece.
    parts: Option<RangeParts>,
}

impl UnaryBody {
    fn in_pieces(prefix: [u8; PREFIX_BYTES], rest: Rest) -> Self {
        Self {
            first: Bytes::copy_from_slice(&prefix),
            rest: Some(Box::new(rest)),
            with_trailers: true,
        }
    }
}

impl Body for UnaryBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let take =
            |piece: &mut Bytes| (!piece.is_empty()).then(|| Ok(Frame::data(std::mem::take(piece))));
        let mut next = take(&mut self.first);
        if let (
            None,
            Some(Rest {
                pieces: [a, b, last],
                parts,
            }),
        ) = (&next, self.rest.as_deref_mut())
        {
            next = take(a).or_else(|| take(b));
            if let (None, Some(reading)) = (&next, parts.as_mut()) {
                next = ready!(reading.poll_next(cx)).map(|part| part.map(Frame::data));
                parts.take_if(|_| next.is_none());
            }
            next = next.or_else(|| take(last));
        }
        Poll::Ready(next.or_else(|| {
            std::mem::take(&mut self.with_trailers).then(|| trailers(Ok(())).map(Frame::trailers))
        }))
    }

    fn is_end_stream(&self) -> bool {
        !self.with_trailers
    }

    /// Returns the exact size if the whole body is in memory. The listener then counts it as
    /// unread.
    fn size_hint(&self) -> SizeHint {
        let rest = match self.rest.as_deref() {
            Some(Rest { parts: Some(_), .. }) => return SizeHint::default(),
            rest => rest
                .iter()
                .flat_map(|rest| &rest.pieces)
                .map(Bytes::len)
                .sum::<usize>(),
        };
        SizeHint::with_exact((self.first.len() + rest) as u64)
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

/// The response of a service, as a future.
pub(crate) type HttpFuture =
    Pin<Box<dyn Future<Output = Result<Response<GrpcBody>, Infallible>> + Send>>;

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt, Full, StreamBody};
    use quorate_proto::etcdserverpb::PutRequest;
    use tonic::Code;

    use super::*;

    impl PlainResponse for PutRequest {}

    fn framed(message: &PutRequest) -> Vec<u8> {
        let body = message.encode_to_vec();
        let mut bytes = vec![0];
        bytes.extend_from_slice(&(body.len() as u32).to_be_bytes());
        bytes.extend(body);
        bytes
    }

    fn read(body: Vec<u8>, max: usize) -> Result<PutRequest, Status> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap();
        runtime.block_on(async {
            decode(
                read_bytes(&HeaderMap::new(), Full::new(Bytes::from(body)), max).await?,
                Decode::Put,
            )
            .await
        })
    }

    #[test]
    fn a_message_in_one_frame_or_many_is_the_same() {
        let request = PutRequest {
            key: "k".into(),
            value: vec![7; 3000].into(),
            ..PutRequest::default()
        };
        let bytes = framed(&request);
        assert_eq!(read(bytes.clone(), 4096).unwrap(), request);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap();
        for size in [1, 4, 5, 6, 1000] {
            let frames: Vec<_> = bytes
                .chunks(size)
                .map(|part| Ok::<_, Infallible>(Frame::data(Bytes::copy_from_slice(part))))
                .collect();
            let body = StreamBody::new(tokio_stream::iter(frames));
            let headers = HeaderMap::new();
            assert_eq!(
                runtime.block_on(read_bytes(&headers, body, 4096)).unwrap(),
                bytes
            );
        }
    }

    #[tokio::test]
    async fn a_large_message_is_decoded_on_a_thread_as_well_as_inline() {
        let request = PutRequest {
            key: "k".into(),
            value: vec![7; NESTED_BYTES_MAX].into(),
            ..PutRequest::default()
        };
        for kind in [Decode::Flat, Decode::Txn] {
            assert_eq!(
                decode::<PutRequest>(framed(&request).into(), kind)
                    .await
                    .unwrap(),
                request
            );
        }
    }

    #[test]
    fn malformed_messages_get_the_errors_of_grpc_go() {
        let request = PutRequest {
            key: "k".into(),
            value: vec![7; 100].into(),
            ..PutRequest::default()
        };
        let bytes = framed(&request);
        let status = read(bytes.clone(), 50).unwrap_err();
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert_eq!(
            status.message(),
            format!(
                "grpc: received message larger than max ({} vs. 50)",
                bytes.len() - 5
            )
        );
        assert_eq!(
            read(bytes[..20].to_vec(), 4096).unwrap_err().code(),
            Code::Internal
        );
        assert_eq!(read(vec![], 4096).unwrap_err().code(), Code::Internal);
        assert_eq!(
            read(vec![0, 0, 0, 0, 1, 0xff], 4096).unwrap_err().code(),
            Code::Internal
        );
        assert_eq!(
            read(vec![1, 0, 0, 0, 0], 4096).unwrap_err().code(),
            Code::Internal
        );
    }

    #[tokio::test]
    async fn success_has_trailers_and_failure_has_only_headers() {
        let response = respond(Ok(PutRequest {
            key: "k".into(),
            ..PutRequest::default()
        }));
        let body = response.into_body().collect().await.unwrap();
        assert_eq!(body.trailers().unwrap()["grpc-status"], "0");
        assert_eq!(
            body.to_bytes(),
            framed(&PutRequest {
                key: "k".into(),
                ..PutRequest::default()
            })
        );
        let response = respond::<PutRequest>(Err(Status::not_found("no such thing")));
        assert_eq!(response.headers()["grpc-status"], "5");
        assert!(response.body().is_end_stream());
    }

    #[test]
    fn damaged_messages_are_decoded_or_refused() {
        let request = PutRequest {
            key: "k".into(),
            value: vec![7; 40].into(),
            lease: -1,
            ..PutRequest::default()
        };
        quorate_testing::mangle::never_panics(
            &[framed(&request), framed(&PutRequest::default())],
            |bytes| {
                if let Ok(request) = read(bytes.to_vec(), 4096) {
                    assert_eq!(
                        PutRequest::decode(request.encode_to_vec().as_slice()).unwrap(),
                        request
                    );
                }
            },
        );
    }
}
