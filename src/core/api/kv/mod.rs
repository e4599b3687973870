//! The KV service: range, put, delete, transaction and compaction.
//!
//! It is written by hand, not generated, because its responses contain stored records as they are
//! (see [`self::encoding`]).

pub(crate) mod duplicate_keys;
pub(crate) mod encoding;
pub(crate) mod range;
pub(crate) mod range_parts;
pub(crate) mod range_stream;
pub(crate) mod validate;

use std::{
    convert::Infallible,
    future::Future,
    pin::pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use http::{Request as HttpRequest, Response as HttpResponse};
use http_body_util::BodyExt;
use quorate_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    request_op::Request as OpRequest,
};
use tonic::{Status, codegen::StdError};
use tonic_prost::ProstCodec;

use self::{
    encoding::{DeleteRangeResponse, PutResponse, RangeStreamResponse, TxnResponse},
    range::{INLINE_READ, range_for_client},
};
use super::grpc::{
    audited,
    blocking::run_blocking,
    credentials::{RequestCredentials, check_auth_unchanged},
    error::{ApiError, read_fault, unexpected_reply},
    header,
    metadata::check_metadata,
    space_quota::{check_space, put_cost, txn_cost},
    unary::{
        ANY_SIZE, GrpcBody, HttpFuture, NESTED_BYTES_MAX, Reserved, UnaryBody, UnaryResponse, encode_body, read_message, respond,
    },
};
use crate::{
    limits,
    listener::connection_info::ConnectionInfo,
    server::{ReadShare, ServerHandle, Stage, WAIT_MAX},
};
use quorate_state::{
    apply::{Command, OpReply, Reply, TxnReply, run_read_txn},
    key_range::KeyRange,
    mvcc::{RangeBudget, fits_in_budget},
    refusal::Refusal,
};

/// Limit for the operations of a read-only transaction on a thread that serves clients. Their
/// values are limited by [`INLINE_READ`].
const INLINE_OPS_MAX: usize = 128;
/// Error text for responses above [`limits::TXN_RESPONSE_BYTES_MAX`].
const RESPONSE_TOO_LARGE: &str =
    "the response would exceed 64 MiB, or the ranges have too many keys; request fewer keys at a time";
const _: () = assert!(limits::TXN_RESPONSE_BYTES_MAX == 64 * 1024 * 1024, "the text says so");

/// Serves `etcdserverpb.KV`.
#[derive(Clone)]
pub(crate) struct KvService {
    server: ServerHandle,
}

impl KvService {
    pub(crate) fn new(server: ServerHandle) -> Self {
        Self { server }
    }
}

impl tonic::server::NamedService for KvService {
    const NAME: &'static str = "etcdserverpb.KV";
}

impl<B> tower_service::Service<HttpRequest<B>> for KvService
where
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<StdError> + Send + 'static,
{
    type Response = HttpResponse<GrpcBody>;
    type Error = Infallible;
    type Future = HttpFuture;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: HttpRequest<B>) -> HttpFuture {
        let server = self.server.clone();
        match request.uri().path() {
            "/etcdserverpb.KV/Range" => unary(request, server, ANY_SIZE, range_for_client),
            "/etcdserverpb.KV/Put" | "/etcdserverpb.KV/Txn" if is_flooding(&server, request.extensions()) => {
                refuse_unread(request.into_body(), server)
            }
            "/etcdserverpb.KV/Put" => unary(request, server, ANY_SIZE, put),
            "/etcdserverpb.KV/DeleteRange" => unary(request, server, ANY_SIZE, delete_range),
            "/etcdserverpb.KV/Txn" => unary(request, server, NESTED_BYTES_MAX, reserved_txn),
            "/etcdserverpb.KV/Compact" => unary(request, server, ANY_SIZE, compact),
            "/etcdserverpb.KV/RangeStream" => {
                let codec = ProstCodec::<RangeStreamResponse, RangeRequest>::default();
                let mut grpc = tonic::server::Grpc::new(codec)
                    .apply_max_message_size_config(Some(message_bytes_max(&server)), Some(usize::MAX));
                Box::pin(async move {
                    let response = grpc.server_streaming(range_stream::Method(server), request).await;
                    Ok(response.map(GrpcBody::Tonic))
                })
            }
            _ => Box::pin(async { Ok(Status::unimplemented("").into_http::<tonic::body::Body>().map(GrpcBody::Tonic)) }),
        }
    }
}

fn message_bytes_max(server: &ServerHandle) -> usize {
    server.limits().request_bytes_max + limits::GRPC_OVERHEAD_BYTES
}

/// Whether the connection has more waiting writes than can be served. An audit log needs each request.
fn is_flooding(server: &ServerHandle, extensions: &http::Extensions) -> bool {
    server.waiting_writes() > 0
        && server.auth().audit().is_none()
        && extensions.get::<Arc<ConnectionInfo>>().is_some_and(|connection| connection.usage.writes().is_full())
}

/// Refuses a request as if it had waited for capacity.
fn refuse_unread(body: impl http_body::Body<Data = Bytes> + Send + 'static, server: ServerHandle) -> HttpFuture {
    Box::pin(async move {
        // Unread data would block the other calls of the connection.
        let mut body = pin!(body);
        while body.frame().await.is_some_and(|frame| frame.is_ok()) {}
        Stage::Admission.begin();
        server.clock().sleep(WAIT_MAX).await;
        server.metrics().writes_refused.inc();
        Ok(respond::<PutResponse>(Err(ApiError::TooManyRequests.into())).map(GrpcBody::Unary))
    })
}

fn unary<B, Q, A, F, Fut>(request: HttpRequest<B>, server: ServerHandle, inline_max: usize, call: F) -> HttpFuture
where
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<StdError> + Send + 'static,
    Q: prost::Message + Default + 'static,
    A: UnaryResponse + 'static,
    F: Fn(ServerHandle, RequestCredentials, Q) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<A, Status>> + Send + 'static,
{
    Box::pin(async move {
        let (head, body) = request.into_parts();
        let answer = async {
            check_metadata(&server, &head.headers)?;
            let request = read_message(&head.headers, body, message_bytes_max(&server), inline_max).await?;
            Stage::Check.begin();
            let credentials = RequestCredentials::of(&server, &head.headers, &head.extensions);
            call(server, credentials, request).await
        };
        Ok(respond(answer.await).map(GrpcBody::Unary))
    })
}

impl UnaryResponse for PutResponse {
    fn into_body(self) -> Result<UnaryBody, Status> {
        encode_body(&self)
    }
}

impl UnaryResponse for DeleteRangeResponse {
    fn into_body(self) -> Result<UnaryBody, Status> {
        encode_body(&self)
    }
}

impl UnaryResponse for TxnResponse {
    fn into_body(self) -> Result<UnaryBody, Status> {
        encode_body(&self)
    }
}

impl UnaryResponse for CompactionResponse {
    fn into_body(self) -> Result<UnaryBody, Status> {
        encode_body(&self)
    }
}

/// Serves `Put`: checks the request, proposes the command, and waits until it is applied. Apply checks
/// the permission of the user.
///
/// # Errors
/// Same as etcd.
pub async fn put(server: ServerHandle, credentials: RequestCredentials, request: PutRequest) -> Result<PutResponse, Status> {
    let check = async |request: &PutRequest| {
        validate::put(request)?;
        check_space(&server, put_cost(request)).await?;
        if request.prev_kv {
            server.admit_short_read(credentials.unread_bytes()).await?;
        }
        credentials.caller(&server).await
    };
    match audited::propose(&server, &credentials, request, check, Command::Put).await?.map_err(ApiError::from)? {
        Reply::Op(OpReply::Put(reply)) => Ok(PutResponse::new(header::at(&server, reply.revision), reply)),
        reply => Err(missing_reply(&reply)),
    }
}

/// Serves `DeleteRange`.
///
/// # Errors
/// Same as etcd.
pub async fn delete_range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: DeleteRangeRequest,
) -> Result<DeleteRangeResponse, Status> {
    let check = async |request: &DeleteRangeRequest| {
        validate::delete_range(request)?;
        let caller = credentials.caller(&server).await?;
        let returns_range = request.prev_kv && !request.range_end.is_empty();
        if returns_range && server.state().auth.read().check_delete(&caller.author, request).is_ok() {
            check_deleted_size(&server, credentials.reads(), KeyRange::new(&request.key, &request.range_end)).await?;
        }
        Ok(caller)
    };
    match audited::propose(&server, &credentials, request, check, Command::DeleteRange).await?.map_err(ApiError::from)? {
        Reply::Op(OpReply::Delete(reply)) => Ok(DeleteRangeResponse::new(header::at(&server, reply.revision), reply)),
        reply => Err(missing_reply(&reply)),
    }
}

/// Checks that the response can hold the keys of a range before it is deleted. Afterwards they
/// could not be returned any more.
async fn check_deleted_size(server: &ServerHandle, share: Option<&ReadShare>, range: KeyRange) -> Result<(), Status> {
    server.admit_long_response().await?;
    let on_thread = server.clone();
    let fits = move |budget| -> Result<bool, Status> {
        let read = on_thread.store().read_at(0, |view| {
            let mut left = budget;
            fits_in_budget(view, &range, &mut left)
        });
        Ok(read.map_err(|error| read_fault(&on_thread, error))?.map_err(Refusal::from).map_err(ApiError::from)?.0)
    };
    if fits(INLINE_READ)? {
        return Ok(());
    }
    let _permit = server.admit_long_read(share).await?;
    let budget = RangeBudget { bytes_max: limits::TXN_RESPONSE_BYTES_MAX, ..RangeBudget::UNLIMITED };
    if run_blocking(move || fits(budget)).await? {
        return Ok(());
    }
    Err(Status::resource_exhausted(format!("quorate: nothing is deleted: {RESPONSE_TOO_LARGE}")))
}

/// Serves `Txn` inside this process.
///
/// # Errors
/// Same as etcd.
pub async fn txn(server: ServerHandle, credentials: RequestCredentials, request: TxnRequest) -> Result<TxnResponse, Status> {
    Ok(reserved_txn(server, credentials, request).await?.0)
}

/// Serves `Txn`.
async fn reserved_txn(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: TxnRequest,
) -> Result<Reserved<TxnResponse>, Status> {
    if reads_only(&request) {
        let timer = server.metrics().time_request("ReadonlyTxn");
        return read_txn(&server, credentials, request).await.inspect(|_| timer.succeeded());
    }
    let check = async |request: &TxnRequest| {
        validate::txn(request, server.limits().txn_ops_max)?;
        check_space(&server, txn_cost(request)).await?;
        check_kept_values(&server, request).await?;
        if reads_ranges(request) {
            server.admit_long_response().await?;
        } else {
            server.admit_short_read(credentials.unread_bytes()).await?;
        }
        credentials.caller(&server).await
    };
    match audited::propose(&server, &credentials, request, check, Command::Txn).await?.map_err(ApiError::from)? {
        Reply::Op(OpReply::Txn(reply)) => {
            let response = TxnResponse::new(header::at(&server, reply.revision), reply);
            Ok(Reserved(response, server.response_budget().reservation()))
        }
        reply => Err(missing_reply(&reply)),
    }
}

/// Collects the keys of puts with `ignore_value`, which write the current value again.
fn collect_kept_keys(request: &TxnRequest, keys: &mut Vec<Bytes>) {
    for op in request.success.iter().chain(&request.failure) {
        match &op.request {
            Some(OpRequest::RequestPut(put)) if put.ignore_value => keys.push(put.key.clone()),
            Some(OpRequest::RequestTxn(nested)) => collect_kept_keys(nested, keys),
            _ => {}
        }
    }
}

/// Refuses a transaction whose puts with `ignore_value` write too many bytes again. They have a
/// limit of their own, [`limits::IGNORE_VALUE_BYTES_MAX`].
async fn check_kept_values(server: &ServerHandle, request: &TxnRequest) -> Result<(), Status> {
    let mut keys = Vec::new();
    collect_kept_keys(request, &mut keys);
    if keys.len() < 2 {
        return Ok(());
    }
    let on_thread = server.clone();
    let fits = move || -> Result<bool, Status> {
        let read = on_thread.store().read_at(0, |view| {
            let mut budget = RangeBudget { bytes_max: limits::IGNORE_VALUE_BYTES_MAX, ..RangeBudget::UNLIMITED };
            for key in &keys {
                if !fits_in_budget(view, &KeyRange::One(key.clone()), &mut budget)? {
                    return Ok(false);
                }
            }
            Ok(true)
        });
        Ok(read.map_err(|error| read_fault(&on_thread, error))?.map_err(Refusal::from).map_err(ApiError::from)?.0)
    };
    if run_blocking(fits).await? { Ok(()) } else { Err(ApiError::RequestTooLarge.into()) }
}

/// The error for a write without the expected reply. If the reply was too large, the write has been
/// applied.
fn missing_reply(reply: &Reply) -> Status {
    match reply {
        Reply::OpTooLarge(_) => {
            Status::resource_exhausted(format!("quorate: the request was carried out, but {RESPONSE_TOO_LARGE}"))
        }
        reply => unexpected_reply(reply),
    }
}

/// Serves a transaction that contains only ranges. It is not replicated.
///
/// It is linearizable unless all of its ranges are serializable. A transaction without operations
/// counts as serializable. Source: etcd 3.7.
async fn read_txn(
    server: &ServerHandle,
    credentials: RequestCredentials,
    request: TxnRequest,
) -> Result<Reserved<TxnResponse>, Status> {
    validate::txn(&request, server.limits().txn_ops_max)?;
    server.activity().txn(credentials.address(), &request);
    let serializable = request
        .success
        .iter()
        .chain(&request.failure)
        .all(|op| matches!(&op.request, Some(OpRequest::RequestRange(range)) if range.serializable));
    if !serializable {
        server.linearizable().await?;
    }
    let caller =
        credentials.authorize(server, |auth, author| auth.check_txn(author, &request, &server.state().lessor.read())).await?;
    Stage::Read.begin();
    server.metrics().txn.inc();
    let ops = request.compare.len() + request.success.len() + request.failure.len();
    let is_short = ops <= INLINE_OPS_MAX && request.compare.iter().all(|compare| compare.range_end.is_empty());
    let on_thread = server.clone();
    let run = move |budget| -> Result<Option<TxnReply>, Status> {
        let ran = run_read_txn(on_thread.store(), &request, budget);
        Ok(ran.map_err(|error| read_fault(&on_thread, error))?.map_err(ApiError::from)?)
    };
    let mut reservation = server.response_budget().reservation();
    let mut reply = None;
    if is_short {
        server.admit_short_read(credentials.unread_bytes()).await?;
        reply = run(INLINE_READ)?;
    }
    let run_long = async |bytes_max| {
        let _permit = server.admit_long_read(credentials.reads()).await?;
        let (run, budget) = (run.clone(), RangeBudget { keys_max: limits::READ_TXN_KEYS_MAX, bytes_max });
        run_blocking(move || run(budget)).await
    };
    if reply.is_none() {
        reply = run_long(server.response_budget().large_bytes().min(limits::TXN_RESPONSE_BYTES_MAX)).await?;
    }
    if reply.is_none() {
        // The size of a large response is known only afterwards. It is copied once when it is sent.
        if !reservation.try_reserve(2 * limits::TXN_RESPONSE_BYTES_MAX) {
            server.admit_large_response(&mut reservation, credentials.reads()).await?;
        }
        reply = run_long(limits::TXN_RESPONSE_BYTES_MAX).await?;
        reservation.end_turn();
    }
    let too_much = || Status::resource_exhausted(format!("quorate: the transaction is refused: {RESPONSE_TOO_LARGE}"));
    let reply = reply.ok_or_else(too_much)?;
    check_auth_unchanged(server, &caller)?;
    server.metrics().range.inc_by(reply.replies.len() as u64);
    Stage::Respond.begin();
    Ok(Reserved(TxnResponse::new(header::at(server, reply.revision), reply), reservation))
}

fn reads_only(request: &TxnRequest) -> bool {
    let range = |op: &RequestOp| matches!(op.request, Some(OpRequest::RequestRange(_)));
    request.success.iter().chain(&request.failure).all(range)
}

/// Whether the response may contain more than the values of a few keys.
fn reads_ranges(request: &TxnRequest) -> bool {
    request.success.iter().chain(&request.failure).any(|op| match &op.request {
        Some(OpRequest::RequestRange(range)) => !range.range_end.is_empty(),
        Some(OpRequest::RequestDeleteRange(delete)) => delete.prev_kv && !delete.range_end.is_empty(),
        Some(OpRequest::RequestTxn(nested)) => reads_ranges(nested),
        _ => false,
    })
}

/// Serves `Compact`.
///
/// # Errors
/// Same as etcd.
pub async fn compact(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: CompactionRequest,
) -> Result<CompactionResponse, Status> {
    let CompactionRequest { revision, physical } = request;
    let check = async |_: &CompactionRequest| credentials.require_root(&server).await;
    let outcome = audited::propose(&server, &credentials, request, check, Command::Compact).await?;
    // A physical compaction waits for the deletion, even if the revision was compacted before.
    if physical && matches!(outcome, Ok(_) | Err(Refusal::Compacted)) {
        let wanted = revision.min(server.store().compact_revision());
        let _ = server.clock().timeout(server.limits().request_timeout * 10, server.sweep().reached(wanted)).await;
    }
    match outcome.map_err(ApiError::from)? {
        Reply::Compacted { revision } => Ok(CompactionResponse { header: header::at(&server, revision) }),
        reply => Err(unexpected_reply(&reply)),
    }
}
