//! Transactions: evaluates the compares, checks the operations of the chosen branch, then runs them
//! in order in one revision.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request,
};
use quorate_storage::backend::Result;

use super::{
    super::{
        lease::Lessor,
        mvcc::{MvccStore, WriteTxn, WriterDisk},
        refusal::Refusal,
    },
    compare::Compares,
    kv,
    memory_limit::MemoryLimit,
    reads::Reads,
    reply::{OpReply, TxnReply},
    shared_state::SharedState,
};
use crate::prefix_quota::PlannedWrites;

/// The chosen branches: whether the compares of a transaction hold, followed by the same for each
/// nested transaction in that branch, in order.
type BranchPath = Vec<bool>;

/// A transaction whose branches are chosen and whose operations were checked. It can't be refused
/// any more.
pub struct CheckedTxn {
    path: BranchPath,
}

impl CheckedTxn {
    /// Whether the outermost compares hold.
    pub(crate) fn succeeds(&self) -> bool {
        self.path[0]
    }

    /// Returns the puts and the deletes of single keys in the chosen branches, for prefix quotas.
    pub(crate) fn planned_writes(&self, request: &TxnRequest) -> PlannedWrites {
        let mut writes = PlannedWrites::new();
        for_each_chosen(request, &mut self.path.iter(), &mut |op| match op {
            Request::RequestPut(put) => writes.extend(kv::planned_write(put)),
            Request::RequestDeleteRange(delete) if delete.range_end.is_empty() => {
                writes.insert(delete.key.clone(), None);
            }
            _ => {}
        });
        writes
    }

    /// Checks that the puts and deletes of the chosen branches together fit into `limit`.
    pub(super) fn check_memory(
        &self,
        txn: &WriteTxn<'_>,
        lessor: &Lessor,
        request: &TxnRequest,
        limit: MemoryLimit,
    ) -> Result<std::result::Result<(), Refusal>> {
        let mut memory = limit.begin_check();
        for_each_chosen(request, &mut self.path.iter(), &mut |op| match op {
            Request::RequestPut(put) => memory.add_put(put, lessor),
            Request::RequestDeleteRange(delete) => memory.add_delete(delete),
            Request::RequestRange(_) | Request::RequestTxn(_) => {}
        });
        memory.finish(txn)
    }
}

/// Calls `each` with the operations of the chosen branches, with those of nested transactions in
/// their place.
fn for_each_chosen(
    request: &TxnRequest,
    path: &mut std::slice::Iter<'_, bool>,
    each: &mut impl FnMut(&Request),
) {
    let holds = *path
        .next()
        .expect("the path has a verdict for each transaction on it");
    for op in chosen_branch(request, holds) {
        match &op.request {
            Some(Request::RequestTxn(nested)) => for_each_chosen(nested, path, each),
            Some(op) => each(op),
            None => {}
        }
    }
}

/// Evaluates all compares against the state before the transaction, and checks every operation in
/// the chosen branches. A failed check refuses the whole transaction before anything is written.
///
/// Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
///
/// # Errors
/// The inner error is a refusal: [`Refusal::LeaseNotFound`] or [`Refusal::KeyNotFound`] for a put,
/// and [`Refusal::FutureRevision`] or [`Refusal::Compacted`] for a range. The outer error is a
/// fault: the state file cannot be read, or is damaged.
pub fn check_txn(
    txn: &WriteTxn<'_>,
    store: &MvccStore,
    lessor: &Lessor,
    request: &TxnRequest,
) -> Result<std::result::Result<CheckedTxn, Refusal>> {
    let mut path = BranchPath::new();
    choose_branches(&mut Compares::new(txn, request), request, &mut path)?;
    let mut at = 0;
    if let Err(refusal) = check(txn, store, lessor, request, &path, &mut at)? {
        return Ok(Err(refusal));
    }
    if keeps_deleted_key(request, &mut path.iter(), &mut None) {
        return Ok(Err(Refusal::KeyNotFound));
    }
    Ok(Ok(CheckedTxn { path }))
}

/// Whether a put keeps the value or the lease of a key that no longer exists when the put runs.
///
/// `path` selects the branches. Where it has ended, both branches count. `deleted_from` is the
/// lowest start of the deletes without an end so far. The API refuses all other deletes that
/// precede a put of their keys (`api/kv/duplicate_keys.rs`).
pub(super) fn keeps_deleted_key<'r>(
    request: &'r TxnRequest,
    path: &mut std::slice::Iter<'_, bool>,
    deleted_from: &mut Option<&'r Bytes>,
) -> bool {
    let branches = match path.next() {
        Some(holds) => [chosen_branch(request, *holds), &[]],
        None => [&request.success[..], &request.failure[..]],
    };
    branches.into_iter().flatten().any(|op| match &op.request {
        Some(Request::RequestDeleteRange(delete)) if *delete.range_end == [0] => {
            *deleted_from = Some(deleted_from.map_or(&delete.key, |from| from.min(&delete.key)));
            false
        }
        Some(Request::RequestPut(put)) if put.ignore_value || put.ignore_lease => {
            deleted_from.is_some_and(|from| *from <= put.key)
        }
        Some(Request::RequestTxn(nested)) => keeps_deleted_key(nested, path, deleted_from),
        _ => false,
    })
}

/// Returns the refusal that etcd 3.5 or 3.6 reports first. They check the key of a put before its
/// lease, and etcd 3.5 checks all puts before the ranges. Source: etcd 3.5,
/// `server/etcdserver/apply.go`, and etcd 3.6, `server/etcdserver/txn/txn.go`.
pub(super) fn first_refusal_of_older_etcd(
    txn: &WriteTxn<'_>,
    state: &SharedState,
    lessor: &Lessor,
    request: &TxnRequest,
) -> Result<Option<Refusal>> {
    let mut ops = Vec::new();
    collect_chosen_ops(&mut Compares::new(txn, request), request, &mut ops)?;
    if state.etcd_mode().txn_checks_puts_first {
        // This moves the ranges to the end, and keeps the order otherwise.
        ops.sort_by_key(|op| matches!(op, Request::RequestRange(_)));
    }
    for op in ops {
        let verdict = match op {
            Request::RequestRange(range) => check_range(txn, &state.store, range),
            Request::RequestPut(put) => {
                let of_key = kv::check_put(
                    txn,
                    lessor,
                    &PutRequest {
                        lease: 0,
                        ..put.clone()
                    },
                )?;
                of_key.and(kv::check_put(txn, lessor, put)?)
            }
            Request::RequestDeleteRange(_) | Request::RequestTxn(_) => Ok(()),
        };
        if let Err(refusal) = verdict {
            return Ok(Some(refusal));
        }
    }
    Ok(None)
}

/// Lists the operations that would run, with those of nested transactions in their place.
fn collect_chosen_ops<'r>(
    compares: &mut Compares<'_, '_>,
    request: &'r TxnRequest,
    ops: &mut Vec<&'r Request>,
) -> Result<()> {
    for op in chosen_branch(request, compares.hold(&request.compare)?) {
        match &op.request {
            Some(Request::RequestTxn(nested)) => collect_chosen_ops(compares, nested, ops)?,
            other => ops.extend(other),
        }
    }
    Ok(())
}

/// Appends to `path` whether the compares hold, for `request` and the transactions that it runs.
fn choose_branches(
    compares: &mut Compares<'_, '_>,
    request: &TxnRequest,
    path: &mut BranchPath,
) -> Result<()> {
    let holds = compares.hold(&request.compare)?;
    path.push(holds);
    for op in chosen_branch(request, holds) {
        if let Some(Request::RequestTxn(nested)) = &op.request {
            choose_branches(compares, nested, path)?;
        }
    }
    Ok(())
}

fn chosen_branch(request: &TxnRequest, holds: bool) -> &[RequestOp] {
    if holds {
        &request.success
    } else {
        &request.failure
    }
}

/// Checks the operations of the chosen branches. `at` is the position of `request` in `path`, and
/// is moved past its nested transactions.
fn check(
    txn: &WriteTxn<'_>,
    store: &MvccStore,
    lessor: &Lessor,
    request: &TxnRequest,
    path: &BranchPath,
    at: &mut usize,
) -> Result<std::result::Result<(), Refusal>> {
    let ops = chosen_branch(request, path[*at]);
    *at += 1;
    for op in ops {
        let verdict = match &op.request {
            Some(Request::RequestRange(range)) => check_range(txn, store, range),
            Some(Request::RequestPut(put)) => kv::check_put(txn, lessor, put)?,
            Some(Request::RequestTxn(nested)) => check(txn, store, lessor, nested, path, at)?,
            Some(Request::RequestDeleteRange(_)) | None => Ok(()),
        };
        if verdict.is_err() {
            return Ok(verdict);
        }
    }
    Ok(Ok(()))
}

/// Checks the revision of a range. In a transaction a negative revision is not replaced by the
/// current one. So it counts as compacted, unless the store was never compacted (-1).
///
/// Source: etcd 3.7, `server/etcdserver/txn/range.go`.
fn check_range(
    txn: &WriteTxn<'_>,
    store: &MvccStore,
    range: &RangeRequest,
) -> std::result::Result<(), Refusal> {
    if range.revision == 0 {
        Ok(())
    } else if range.revision > txn.before() {
        Err(Refusal::FutureRevision)
    } else if range.revision < store.compact_revision() {
        Err(Refusal::Compacted)
    } else {
        Ok(())
    }
}

/// Runs the operations of the chosen branches. Only the outermost reply has a revision.
pub(crate) fn run_txn(
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    request: &TxnRequest,
    checked: &CheckedTxn,
    reads: &mut Reads,
) -> Result<TxnReply> {
    let mut reply = run(txn, lessor, request, &mut checked.path.iter(), reads)?;
    reply.revision = txn.revision();
    Ok(reply)
}

/// Runs the branches that `path` selects (`true` means success). The reply's revision is left at 0.
fn run(
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    request: &TxnRequest,
    path: &mut std::slice::Iter<'_, bool>,
    reads: &mut Reads,
) -> Result<TxnReply> {
    let succeeded = *path
        .next()
        .expect("the path has a verdict for each transaction on it");
    let ops = chosen_branch(request, succeeded);
    let mut replies = Vec::with_capacity(ops.len());
    for op in ops {
        replies.push(match &op.request {
            Some(Request::RequestRange(range)) => OpReply::Range(kv::range(txn, range, reads)?),
            Some(Request::RequestPut(put)) => OpReply::Put(kv::put(txn, lessor, put, reads)?),
            Some(Request::RequestDeleteRange(delete)) => {
                OpReply::Delete(kv::delete_range(txn, lessor, delete, reads)?)
            }
            Some(Request::RequestTxn(nested)) => {
                OpReply::Txn(run(txn, lessor, nested, path, reads)?)
            }
            None => unreachable!("the API refuses operations without content"),
        });
    }
    Ok(TxnReply {
        revision: 0,
        succeeded,
        replies,
    })
}

/// Runs a read-only transaction on the current state, without replicating it. `None` if it reads
/// more than `reads` allows.
///
/// # Errors
/// The inner error is [`Refusal::FutureRevision`] or [`Refusal::Compacted`] if a range asks for a
/// revision that the store lacks. It is also [`Refusal::Compacted`] if compactions overtake every
/// attempt to read. The outer error is a fault: the state file cannot be read, or is damaged.
pub fn run_read_txn(
    state: &SharedState,
    request: &TxnRequest,
    reads: &Reads,
) -> Result<std::result::Result<Option<TxnReply>, Refusal>> {
    let store = &state.store;
    let ran = store.read_at(0, |_| {
        let mut reads = reads.clone();
        reads.keys_have_leases = state.etcd_mode().keys_have_leases;
        // The transaction changes nothing, so leases are never needed.
        let mut lessor = Lessor::default();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin_reading(store, &mut disk);
        let checked = match check_txn(&txn, store, &lessor, request)? {
            Ok(checked) => checked,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let reply = run_txn(&mut txn, &mut lessor, request, &checked, &mut reads);
        // History may have been compacted during the read.
        let mut at = 0;
        if let Err(refusal) = check(&txn, store, &lessor, request, &checked.path, &mut at)? {
            return Ok(Err(refusal));
        }
        let reply = reply?;
        Ok(Ok((!reads.is_incomplete()).then_some(reply)))
    })?;
    Ok(ran.map_err(Refusal::from).and_then(|(reply, _)| reply))
}
