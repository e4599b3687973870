//! Carries out writes of the [tree](super::super::tree), and moves its records to their table.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{DeleteRangeRequest, PutRequest};

use super::{
    super::{
        lease::Lessor,
        mvcc::{RevisionChanges, WriteTxn},
        refusal::Refusal,
        tree::{
            Event, KeyChange, Reader, Records, Scope, TreeRefusal, TreeReply, TreeWrite, old_format, path, plan,
            records::{DIRECTORY, Record, is_record},
        },
    },
    kv,
    reads::Reads,
    shared_state::SharedState,
};
use quorate_storage::backend::BackendError;

/// Plans a write and changes keys and records. A refused write changes nothing.
pub(crate) fn write(
    state: &SharedState,
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    write: &TreeWrite,
    scope: Scope,
    reads: &mut Reads,
) -> Result<Result<TreeReply, Refusal>, BackendError> {
    let planned = plan(Reader { tree: &state.tree, view: &txn.view(), scope }, write)?;
    let mut result = match planned {
        Ok(plan) => {
            let has_table = state.tree.records.read().has_table();
            let (of_records, of_keys): (Vec<_>, _) =
                plan.changes.into_iter().partition(|change| has_table && !is_of_keys(change));
            let versions = new_versions(&state.tree.records.read(), of_records, txn.main());
            let directories = directories(&versions);
            let planned_writes = || of_keys.iter().filter_map(planned_write).collect();
            if let Err(refusal) = state.quotas.read().check(&state.store, planned_writes, &directories)? {
                return Ok(Err(refusal));
            }
            of_keys.into_iter().try_for_each(|change| change_key(txn, lessor, change, reads))?;
            txn.use_revision()?;
            state.quotas.write().record_directories(&directories, txn.generation());
            let mut records = state.tree.records.write();
            versions.iter().for_each(|version| records.add(txn.main(), version, txn.generation()));
            if !has_table {
                old_format::follow(&mut records, txn.main(), txn.changes(), txn.generation())?;
            }
            Ok(plan.event)
        }
        Err(refusal) => Err(refusal),
    };
    limit_values(&mut result, reads);
    Ok(Ok(TreeReply { revision: txn.revision(), result, is_incomplete: reads.is_incomplete() }))
}

/// Moves the records from the keys to their table. It deletes these keys in one revision, if there
/// are any.
pub(crate) fn move_records(state: &SharedState, mut txn: WriteTxn<'_>) -> Result<Option<RevisionChanges>, BackendError> {
    let view = txn.view();
    let keys = old_format::keys(&view)?;
    let mut moved = Records::with_table(if keys.is_empty() { 0 } else { txn.main() }, txn.generation());
    for (key, found) in keys {
        if let Some(record) = old_format::converted(&view, &found)? {
            moved.add(txn.main(), &record, txn.generation());
        }
        let request = DeleteRangeRequest { key, ..DeleteRangeRequest::default() };
        kv::delete_range(&mut txn, &mut state.lessor.write(), &request, &mut { Reads::NONE })?;
    }
    let directories: Vec<_> = moved.counted_directories(&[]).into_iter().map(|path| (path, true)).collect();
    state.quotas.write().record_directories(&directories, txn.generation());
    // Readers wait for this lock, and then find the new revision.
    let mut records = state.tree.records.write();
    *records = moved;
    Ok(txn.end())
}

fn is_of_keys(change: &KeyChange) -> bool {
    match change {
        KeyChange::Put(key, _) | KeyChange::Delete(key) | KeyChange::DeleteBelow(key) => !is_record(key),
    }
}

/// Returns the versions that changes of records add at revision `main`.
fn new_versions(records: &Records, changes: Vec<KeyChange>, main: i64) -> Vec<Record> {
    let deleted = |record: &Record| Record { name: record.name.clone(), ..Record::default() };
    let mut versions = Vec::new();
    for change in changes {
        match change {
            KeyChange::Put(name, value) => versions.push(Record { name, value, created: main }),
            KeyChange::Delete(name) => versions.extend(records.get(&name, main).map(|(_, record)| deleted(record))),
            KeyChange::DeleteBelow(name) => {
                let (start, end) = path::range_below(&name);
                versions.extend(records.scan(&start, main, |name| name < end).map(deleted));
            }
        }
    }
    versions
}

/// Returns the paths of the directories among new versions, and whether they are created or deleted.
fn directories(versions: &[Record]) -> Vec<(Bytes, bool)> {
    let of_directories = versions.iter().filter(|version| version.name.starts_with(DIRECTORY));
    of_directories.map(|version| (version.name.slice(DIRECTORY.len()..), version.exists())).collect()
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
