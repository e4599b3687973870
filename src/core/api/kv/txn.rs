//! `Txn`: a transaction with writes is replicated like a put. One without is read like a range.

use bytes::Bytes;
use futures_util::future::Either;
use quorate_proto::etcdserverpb::{RequestOp, TxnRequest, request_op::Request as OpRequest};
use quorate_state::{
    apply::{Command, OpReply, Reply, TxnReply, run_read_txn},
    key_range::KeyRange,
    lease::Lessor,
    mvcc::{RangeBudget, fits_in_budget},
};
use tonic::Status;

use super::{
    encoding::TxnResponse,
    validate,
    writes::{RESPONSE_TOO_LARGE, missing_reply},
};
use crate::{
    api::grpc::{
        audited::{audited, propose},
        blocking::run_blocking,
        credentials::{RequestCredentials, check_auth_unchanged},
        error::{ApiError, read_result},
        reads::{
            INLINE_READ, admit_large_response, admit_long_read, admit_long_response,
            admit_short_read, read_at,
        },
        response_body::Reserved,
        space_quota::{check_space, txn_cost},
    },
    config::limits,
    runtime::clock,
    security::audit::Change,
    server::{Reservation, ServerHandle, Stage},
};

/// Limit for the operations of a read-only transaction on a thread that serves clients. Their
/// values are limited by [`INLINE_READ`].
const INLINE_OPS_MAX: usize = 128;

/// Serves `Txn` for a caller inside this process.
///
/// # Errors
/// Those of [`validate::txn`], those of its operations, and `ResourceExhausted` if the response
/// exceeds 64 MiB.
pub async fn local_txn(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: TxnRequest,
) -> Result<TxnResponse, Status> {
    let Reserved(response, _) = txn(server, credentials, request).await?;
    Ok(response)
}

/// Serves `Txn`. It is not `async`, so that its future holds the request only once.
pub(crate) fn txn(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: TxnRequest,
) -> impl Future<Output = Result<Reserved<TxnResponse>, Status>> {
    if reads_only(&request) {
        Either::Left(read_txn(server, credentials, request))
    } else {
        Either::Right(audited(write_txn, Change::txn)(
            server,
            credentials,
            request,
        ))
    }
}

/// Serves a transaction that may write.
async fn write_txn(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: TxnRequest,
) -> Result<Reserved<TxnResponse>, Status> {
    server.metrics.activity.txn(credentials.address(), &request);
    validate::txn(&request, server.limits.txn_ops_max)?;
    check_space(&server, txn_cost(&request)).await?;
    check_kept_values(&server, &request).await?;
    if reads_ranges(&request) {
        admit_long_response(&server).await?;
    } else {
        admit_short_read(&server, &credentials).await?;
    }
    let caller = credentials.caller(&server).await?;
    match propose(&server, &credentials, caller, Command::Txn(request)).await? {
        Reply::Op(OpReply::Txn(reply)) => Ok(Reserved(
            TxnResponse::new(server.header_at(reply.revision), reply),
            server.response_budget.reservation(),
        )),
        reply => Err(missing_reply(&reply)),
    }
}

/// Serves a transaction that contains only ranges.
///
/// It is linearizable unless all of its ranges are serializable. A transaction without operations
/// counts as serializable. Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
async fn read_txn(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: TxnRequest,
) -> Result<Reserved<TxnResponse>, Status> {
    let timer = server.metrics.time_request("ReadonlyTxn", clock::now());
    validate::txn(&request, server.limits.txn_ops_max)?;
    server.metrics.activity.txn(credentials.address(), &request);
    if !operations(&request).all(is_serializable_range) {
        server.linearizable().await?;
    }
    // An empty lease table is enough, because only puts name leases. A long write may hold the lock
    // of the real table.
    let caller = credentials
        .authorize(&server, |auth, author| {
            auth.check_txn(author, &request, &Lessor::default())
        })
        .await?;
    Stage::Read.begin();
    server.metrics.txn.inc();
    let (reply, reservation) = run_within_limits(&server, &credentials, request).await?;
    check_auth_unchanged(&server, &caller)?;
    server.metrics.range.inc_by(reply.replies.len() as u64);
    timer.succeeded(Stage::Respond.begin());
    let response = TxnResponse::new(server.header_at(reply.revision), reply);
    Ok(Reserved(response, reservation))
}

/// Runs a read-only transaction with up to three budgets, until one is enough: as a short read, as
/// a long read, and with memory reserved for the largest response.
async fn run_within_limits(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: TxnRequest,
) -> Result<(TxnReply, Reservation), Status> {
    let ops = request.compare.len() + request.success.len() + request.failure.len();
    let is_short = ops <= INLINE_OPS_MAX
        && request
            .compare
            .iter()
            .all(|compare| compare.range_end.is_empty());
    let on_thread = server.clone();
    let run =
        move |budget| read_result(&on_thread, run_read_txn(&on_thread.state, &request, budget));
    let run_long = async |bytes_max| {
        let _turn = admit_long_read(server, credentials).await?;
        let run = run.clone();
        let budget = RangeBudget {
            keys_max: limits::READ_TXN_KEYS_MAX,
            bytes_max,
        };
        run_blocking(move || run(budget)).await
    };
    let mut reservation = server.response_budget.reservation();
    if is_short {
        admit_short_read(server, credentials).await?;
        if let Some(reply) = run(INLINE_READ)? {
            return Ok((reply, reservation));
        }
    }

    let large_bytes = server.response_budget.large_bytes();
    if let Some(reply) = run_long(large_bytes.min(limits::TXN_RESPONSE_BYTES_MAX)).await? {
        return Ok((reply, reservation));
    }
    // The size of a large response is known only afterwards. It is copied once when it is sent.
    if !reservation.try_reserve(2 * limits::TXN_RESPONSE_BYTES_MAX) {
        admit_large_response(server, credentials, &mut reservation).await?;
    }
    let reply = run_long(limits::TXN_RESPONSE_BYTES_MAX).await?;
    reservation.end_turn();
    let too_large = || {
        Status::resource_exhausted(format!(
            "quorate: the transaction is refused: {RESPONSE_TOO_LARGE}"
        ))
    };
    Ok((reply.ok_or_else(too_large)?, reservation))
}

/// Refuses a transaction whose puts with `ignore_value` write too many bytes again. Every member
/// builds them in memory. The limit is the most that a transaction without nested ones can write.
async fn check_kept_values(server: &ServerHandle, request: &TxnRequest) -> Result<(), Status> {
    let mut keys = Vec::new();
    collect_kept_keys(request, &mut keys);
    let ops_max = server.limits.txn_ops_max;
    if keys.len() <= ops_max {
        return Ok(());
    }
    let bytes_max = ops_max.saturating_mul(server.limits.request_bytes_max);
    let on_thread = server.clone();
    let fits = move || -> Result<bool, Status> {
        let read = read_at(&on_thread, 0, |view| {
            let mut budget = RangeBudget {
                bytes_max,
                ..RangeBudget::UNLIMITED
            };
            for key in &keys {
                if !fits_in_budget(view, &KeyRange::One(key.clone()), &mut budget)? {
                    return Ok(false);
                }
            }
            Ok(true)
        });
        let (fits, _revision) = read?;
        Ok(fits)
    };
    if run_blocking(fits).await? {
        Ok(())
    } else {
        Err(ApiError::RequestTooLarge.into())
    }
}

/// Collects the keys of puts with `ignore_value`, which write the current value again.
fn collect_kept_keys(request: &TxnRequest, keys: &mut Vec<Bytes>) {
    for op in operations(request) {
        match &op.request {
            Some(OpRequest::RequestPut(put)) if put.ignore_value => keys.push(put.key.clone()),
            Some(OpRequest::RequestTxn(nested)) => collect_kept_keys(nested, keys),
            _ => {}
        }
    }
}

/// Returns the operations of both branches, without those inside nested transactions.
fn operations(request: &TxnRequest) -> impl Iterator<Item = &RequestOp> {
    request.success.iter().chain(&request.failure)
}

fn is_serializable_range(op: &RequestOp) -> bool {
    matches!(&op.request, Some(OpRequest::RequestRange(range)) if range.serializable)
}

fn reads_only(request: &TxnRequest) -> bool {
    let range = |op: &RequestOp| matches!(op.request, Some(OpRequest::RequestRange(_)));
    operations(request).all(range)
}

/// Whether the response may contain more than the values of a few keys.
fn reads_ranges(request: &TxnRequest) -> bool {
    operations(request).any(|op| match &op.request {
        Some(OpRequest::RequestRange(range)) => !range.range_end.is_empty(),
        Some(OpRequest::RequestDeleteRange(delete)) => {
            delete.prev_kv && !delete.range_end.is_empty()
        }
        Some(OpRequest::RequestTxn(nested)) => reads_ranges(nested),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_state::auth::Author;

    use super::*;
    use crate::server::testing::isolated_server_with_users;

    /// Regression: with users, it blocked all connections of its thread until the write had ended.
    #[tokio::test]
    async fn serializable_transaction_does_not_wait_for_a_write() {
        let server = isolated_server_with_users();
        let root = Author {
            user: "root".into(),
            revision: server.state.auth.revision(),
        };
        let _applying = server.state.lessor.write();
        let read = txn(
            server.clone(),
            RequestCredentials::default().verified_as(root),
            TxnRequest::default(),
        );
        assert!(matches!(read.now_or_never(), Some(Ok(_))));
    }
}
