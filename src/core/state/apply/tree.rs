//! Carries out a write of the [tree](super::super::tree) inside a write transaction.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{DeleteRangeRequest, PutRequest};

use super::{
    super::{
        lease::Lessor,
        mvcc::WriteTxn,
        refusal::Refusal,
        tree::{Event, KeyChange, Reader, Scope, TreeRefusal, TreeReply, TreeWrite, path, plan},
    },
    kv,
    reads::Reads,
    shared_state::SharedState,
};
use quorate_storage::backend::BackendError;

/// Plans a write and changes the keys. A refused write changes nothing.
pub(crate) fn write(
    state: &SharedState,
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    write: &TreeWrite,
    scope: Scope,
    reads: &mut Reads,
) -> Result<Result<TreeReply, Refusal>, BackendError> {
    let planned = plan(Reader { view: &txn.view(), scope }, write)?;
    let mut result = match planned {
        Ok(plan) => {
            if let Err(refusal) = state.check_quotas(|| plan.changes.iter().filter_map(planned_write).collect())? {
                return Ok(Err(refusal));
            }
            plan.changes.into_iter().try_for_each(|change| change_key(txn, lessor, change, reads))?;
            Ok(plan.event)
        }
        Err(refusal) => Err(refusal),
    };
    limit_values(&mut result, reads);
    Ok(Ok(TreeReply { revision: txn.revision(), result, is_incomplete: reads.is_incomplete() }))
}

fn planned_write(change: &KeyChange) -> Option<(Bytes, Option<usize>)> {
    match change {
        KeyChange::Put(key, value) => Some((key.clone(), Some(value.len()))),
        KeyChange::Delete(key) => Some((key.clone(), None)),
        KeyChange::DeleteBelow(_) => None,
    }
}

fn change_key(txn: &mut WriteTxn<'_>, lessor: &mut Lessor, change: KeyChange, reads: &mut Reads) -> Result<(), BackendError> {
    let (key, range_end) = match change {
        KeyChange::Put(key, value) => {
            return kv::put(txn, lessor, &PutRequest { key, value, ..PutRequest::default() }, reads).map(drop);
        }
        KeyChange::Delete(key) => (key, Bytes::new()),
        KeyChange::DeleteBelow(key) => path::range_below(&key),
    };
    kv::delete_range(txn, lessor, &DeleteRangeRequest { key, range_end, prev_kv: false }, reads).map(drop)
}

/// Removes the values that the reply may not hold.
fn limit_values(result: &mut Result<Event, TreeRefusal>, reads: &mut Reads) {
    let values = match result {
        Ok(Event { node, previous, .. }) => [node.value.as_mut(), previous.as_mut().and_then(|node| node.value.as_mut())],
        Err(refusal) => [Some(&mut refusal.cause), None],
    };
    for value in values.into_iter().flatten() {
        if !reads.admit(value.len()) {
            *value = Bytes::new();
        }
    }
}
