//! Single reads and conditional writes, and their errors.

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{
        Compare, PutRequest, RangeRequest, RangeResponse, RequestOp, TxnRequest, TxnResponse,
        compare::{CompareTarget, TargetUnion},
        request_op::Request,
    },
    mvccpb::KeyValue,
};

use super::range::prefix_range;
use crate::{call, client::Client, error::Error, gotext::quote};

/// Keys in one transaction. Each may need two operations, and servers allow 128 by default.
pub const BATCH_KEYS_MAX: usize = 64;
/// Bytes in one transaction, unless a single key is larger. Servers allow 1.5 MiB by default.
pub const BATCH_BYTES_MAX: usize = 1_000_000;

/// Reads a range in one response.
///
/// # Errors
/// [`Error::Deadline`] if no response arrives in time, [`Error::Status`] if the server refuses the
/// read, or [`Error::Login`] if it refuses the login.
pub async fn range(client: &Client, request: RangeRequest) -> Result<RangeResponse, Error> {
    Box::pin(call!(client, Idempotent, kv.range(request))).await
}

/// Reads a key at a revision, or the newest for 0. Also returns the store's current revision.
///
/// # Errors
/// Those of [`range`]. The server refuses a compacted or future revision.
pub async fn get(
    client: &Client,
    key: &Bytes,
    revision: i64,
) -> Result<(Option<KeyValue>, i64), Error> {
    let request = RangeRequest {
        revision,
        ..with_key(key)
    };
    let mut reply = range(client, request).await?;
    Ok((reply.kvs.pop(), reply.header.unwrap_or_default().revision))
}

/// Sends a transaction at most once.
///
/// # Errors
/// [`Error::Status`] if the server refuses the request or the connection is lost, [`Error::Login`]
/// if it refuses the login, or [`Error::Deadline`]. After a timeout or a lost connection, the write
/// may have been applied.
pub async fn txn(client: &Client, request: TxnRequest) -> Result<TxnResponse, Error> {
    Box::pin(call!(client, AtMostOnce, kv.txn(request))).await
}

/// Runs the operations if all compares hold.
///
/// # Errors
/// Those of [`txn`]. A compare that does not hold is no error: `succeeded` is false then.
pub async fn run_if(
    client: &Client,
    compare: Vec<Compare>,
    operations: Vec<Request>,
) -> Result<TxnResponse, Error> {
    txn(client, conditional(compare, operations)).await
}

/// Returns the transaction that runs the operations if all compares hold.
pub fn conditional(compare: Vec<Compare>, operations: Vec<Request>) -> TxnRequest {
    let success = operations
        .into_iter()
        .map(|request| RequestOp {
            request: Some(request),
        })
        .collect();
    TxnRequest {
        compare,
        success,
        failure: Vec::new(),
    }
}

/// The request for the newest version of one key.
pub fn with_key(key: &Bytes) -> RangeRequest {
    RangeRequest {
        key: key.clone(),
        ..RangeRequest::default()
    }
}

/// The request for all keys with a prefix.
pub fn with_prefix(prefix: &Bytes, revision: i64) -> RangeRequest {
    let (key, range_end) = prefix_range(prefix.clone());
    RangeRequest {
        key,
        range_end,
        revision,
        ..Default::default()
    }
}

/// Holds if the key was last changed at this revision. For 0, it holds if the key does not exist.
pub fn modified_at(key: &Bytes, revision: i64) -> Compare {
    let target_union = Some(TargetUnion::ModRevision(revision));
    Compare {
        key: key.clone(),
        target: CompareTarget::Mod.into(),
        target_union,
        ..Default::default()
    }
}

/// Writes a value. A key that exists keeps its lease.
pub fn set_value(key: &Bytes, value: Bytes, exists: bool) -> Request {
    Request::RequestPut(PutRequest {
        key: key.clone(),
        value,
        ignore_lease: exists,
        ..Default::default()
    })
}

/// The error for a failed condition, with the present state of the key.
pub async fn conflict(client: &Client, key: &Bytes) -> Error {
    let state = match get(client, key, 0).await {
        Ok((Some(kv), _)) => format!("was last changed at revision {}", kv.mod_revision),
        Ok((None, _)) => "does not exist".to_owned(),
        Err(error) => format!("cannot be read ({error})"),
    };
    Error::Conflict(format!(
        "the condition does not hold: {} {state}",
        quote(key)
    ))
}
