//! Serves a call that has one request: reads, charges and decodes it, and runs its handler.
//!
//! tonic handles such calls as streams: it boxes the body, buffers it and copies it. A request is
//! usually a single DATA frame, which is decoded in place here. Most responses are one frame and the
//! trailers. This saves a considerable part of the cost of a request.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use http::{HeaderMap, Request};
use http_body::Body;
use prost::{DecodeError, Message};
use quorate_listener::grpc::{handler::GrpcFuture, request_body::RequestBody};
use quorate_proto::{
    etcdserverpb::{RequestOp, TxnRequest},
    nested_txn::decode_txn,
};
use quorate_server::{
    Account, Charge, ServerHandle, Stage, Subject, UNCHARGED_BYTES_MAX, Unavailable, Work,
    api_error::ApiError,
};
use tonic::{Status, codegen::StdError};

use super::{
    credentials::{RequestCredentials, check_metadata},
    framing::{
        PREFIX_BYTES, announced_length, check_encoding, decode_message, decode_with, next_data,
    },
    lists::{ELEMENT_BYTES_MIN, count_in_txn, count_values},
    response_body::{Answer, respond},
};

/// A larger message that may contain any number of others, such as a transaction, is decoded on a
/// blocking thread. That takes much more time and memory than its size suggests.
pub const NESTED_BYTES_MAX: usize = 256 * 1024;
/// The memory of a decoded value in a list, and of an operation. A list that has just grown has
/// twice the space that it needs.
const FIELD_BYTES: usize = 2 * size_of::<Bytes>();
const ELEMENT_BYTES: usize = 2 * size_of::<RequestOp>();

/// The buffer of a message grows by this factor, up to the announced length. So an announcement
/// alone takes no memory. The factor is small, because the budget counts only received bytes.
const BUFFER_GROWTH: usize = 2;

/// The kinds of calls. They differ in their credentials, and in how their message is decoded.
pub(crate) enum Call<Q> {
    /// A frequent call. It keeps its token only while that is needed, and a member that is cut off
    /// may [refuse it early](RequestCredentials::refuse_after).
    Brief,
    /// Any other call. It always keeps its token, and has our [metadata](RequestCredentials::metadata).
    Lasting,
    /// A brief call with a transaction. Its elements are counted before it is decoded, above
    /// [`NESTED_BYTES_MAX`] on a blocking thread.
    Nested {
        count: fn(&[u8]) -> usize,
        decode: fn(Bytes) -> Result<Q, DecodeError>,
    },
}

impl Call<TxnRequest> {
    pub(super) const TXN: Self = Self::Nested {
        count: count_in_txn,
        decode: decode_txn,
    };
}

/// Serves a call: checks its metadata, reads its message, runs `handler` and responds.
pub(crate) fn serve_unary<Q, A, F>(
    request: Request<RequestBody>,
    server: ServerHandle,
    call: Call<Q>,
    handler: impl FnOnce(ServerHandle, RequestCredentials, Q) -> F + Send + 'static,
) -> GrpcFuture
where
    Q: Message + Default + 'static,
    A: Answer + 'static,
    F: Future<Output = Result<A, Status>> + Send + 'static,
{
    let (http::request::Parts { headers, .. }, mut body) = request.into_parts();
    Box::pin(async move {
        let answer = async {
            check_metadata(&server, &headers)?;
            let bytes = read_bytes(&headers, &mut body, server.config.message_bytes_max()).await?;
            let memory = &body.connection.usage.memory;
            let charge = charge_message(memory, &bytes[PREFIX_BYTES..], &call)?;
            Subject::set_request_bytes(bytes.len() - PREFIX_BYTES);
            let is_lasting = matches!(call, Call::Lasting);
            let request = decode(&server, memory, bytes, call).await?;
            Stage::Check.begin();
            let credentials = if is_lasting {
                RequestCredentials::of_lasting_call(&headers, &body)
            } else {
                RequestCredentials::of_brief_call(&server, &headers, &body)
            };
            let credentials = credentials.with_message(charge.clone());
            // The headers refer to the connection's read buffer.
            drop((headers, body));
            handler(server, credentials, request).await
        };
        Ok(respond(answer.await))
    })
}

/// Charges a message that the charge for its call does not cover. The lists of a transaction are a
/// part of its [`Cost`](quorate_server::Cost) instead.
fn charge_message<Q: Message + Default>(
    memory: &Arc<Account>,
    message: &[u8],
    call: &Call<Q>,
) -> Result<Option<Arc<Charge>>, Unavailable> {
    if message.len() <= UNCHARGED_BYTES_MAX {
        return Ok(None);
    }
    let of_lists = match call {
        Call::Brief | Call::Lasting => FIELD_BYTES * count_values::<Q>(message),
        Call::Nested { .. } => 0,
    };
    memory.budget.check_decoded(of_lists)?;
    let charge = memory.charge_request(message.len() + of_lists)?;
    Ok(Some(Arc::new(charge)))
}

/// Decodes a request with its prefix.
async fn decode<Q: Message + Default + 'static>(
    server: &ServerHandle,
    memory: &Arc<Account>,
    bytes: Bytes,
    call: Call<Q>,
) -> Result<Q, Status> {
    let Call::Nested { count, decode } = call else {
        return decode_message(bytes);
    };
    if bytes.len() <= NESTED_BYTES_MAX {
        check_elements(memory, &bytes[PREFIX_BYTES..], count)?;
        return decode_with(bytes, decode);
    }
    let on_thread = Arc::clone(memory);
    let work = move || {
        check_elements(&on_thread, &bytes[PREFIX_BYTES..], count)?;
        decode_with(bytes, decode)
    };
    let (request, _turn) = Box::pin(server.run_in_turn(memory, Work::Decode, work)).await?;
    Ok(request)
}

/// Checks that an encoded transaction fits into the memory for requests once it is decoded.
fn check_elements(memory: &Account, txn: &[u8], count: fn(&[u8]) -> usize) -> Result<(), ApiError> {
    let check = |elements| memory.budget.check_decoded(elements * ELEMENT_BYTES);
    // Most transactions are so small that they need no count.
    match check(txn.len() / ELEMENT_BYTES_MIN).or_else(|_| check(count(txn))) {
        Err(Unavailable::TooLarge) => Err(ApiError::TooManyOps),
        checked => Ok(checked?),
    }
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
    // Most messages arrive in one frame, and are not copied to the buffer.
    let mut first = next_data(&mut body).await?.unwrap_or_default();
    let mut buffer = BytesMut::new();
    let mut length = announced_length(&first, bytes_max)?;
    while let Some(data) = next_data(&mut body).await? {
        let received = first.len() + buffer.len() + data.len();
        if received > buffer.capacity()
            && let Some(length) = length
        {
            let capacity = (PREFIX_BYTES + length).min(received * BUFFER_GROWTH);
            buffer.reserve(capacity.saturating_sub(buffer.len()));
        }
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

#[cfg(test)]
mod tests {

    use http_body::Frame;
    use http_body_util::{BodyExt, Full, StreamBody};
    use quorate_proto::{
        etcdserverpb::{PutRequest, request_op::Request as OpRequest},
        storage::AreCurrentRequest,
    };
    use tonic::Code;

    use super::*;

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
            decode_message(read_bytes(&HeaderMap::new(), Full::new(Bytes::from(body)), max).await?)
        })
    }

    /// Regression: a transaction of 1.5 MB took 200 MB before its operations were counted.
    #[test]
    fn transaction_must_fit_the_memory_once_it_is_decoded() {
        let memory = quorate_server::MemoryBudget::with_limits(32 << 20, 0).account();
        let with = |count, request: Option<_>| {
            let success = vec![RequestOp { request }; count];
            TxnRequest {
                success,
                ..Default::default()
            }
        };
        let exceeds =
            |txn: TxnRequest| check_elements(&memory, &txn.encode_to_vec(), count_in_txn).is_err();
        let put = PutRequest {
            value: vec![0; 10_000].into(),
            ..Default::default()
        };
        assert!(!exceeds(with(128, Some(OpRequest::RequestPut(put)))));
        let nested = OpRequest::RequestTxn(with(500, None));
        assert!(exceeds(with(500, Some(nested))));
    }

    #[test]
    fn list_must_fit_the_memory_once_it_is_decoded() {
        let request = AreCurrentRequest {
            members: vec![1; 20_000],
            needed: 1,
        };
        let memory = quorate_server::MemoryBudget::with_limits(1 << 20, 0).account();
        let call = Call::<AreCurrentRequest>::Lasting;
        let charged = charge_message(&memory, &request.encode_to_vec(), &call);
        assert_eq!(charged.err(), Some(Unavailable::TooLarge));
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
                .map(|part| Ok::<_, !>(Frame::data(Bytes::copy_from_slice(part))))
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
        let server = quorate_server::testing::isolated_server();
        for kind in [
            Call::Brief,
            Call::Nested {
                count: |_| 0,
                decode: Message::decode,
            },
        ] {
            assert_eq!(
                decode::<PutRequest>(&server, server.memory(), framed(&request).into(), kind)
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
        let response = respond(Err::<PutRequest, _>(Status::not_found("no such thing")));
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
