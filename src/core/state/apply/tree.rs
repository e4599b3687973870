//! Carries out writes of the [tree](super::super::tree).

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, PutRequest, TxnRequest},
    storage::WriteTreeRequest,
};
use quorate_storage::backend::BackendError;

use super::{
    super::{
        key_range::KeyRange,
        lease::Lessor,
        mvcc::WriteTxn,
        refusal::{MemoryRefusal, Refusal},
        tree::{
            Action, Event, KeyChange, Reader, Records, Scope, TreeRefusal, TreeReply, TreeWrite,
            entries, path, plan,
            records::{DIRECTORY, Record, is_record},
        },
    },
    kv,
    memory_limit::MemoryLimit,
    reads::Reads,
    reply::TxnReply,
    shared_state::SharedState,
    txn::{check_txn, run_txn},
};
use crate::prefix_quota::{DirectoryChange, PlannedWrites};

/// Plans a write and changes keys and records. A refused write changes nothing.
pub(crate) fn write(
    state: &SharedState,
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    write: &TreeWrite,
    scope: Scope,
    limit: MemoryLimit,
    reads: &mut Reads,
) -> Result<Result<TreeReply, Refusal>, BackendError> {
    let planned = plan(
        Reader {
            tree: &state.tree,
            view: &txn.view(),
            scope,
        },
        write,
    )?;
    let mut result = match planned {
        Ok(plan) => {
            let changes =
                match Changes::check(state, txn.main(), plan.changes, PlannedWrites::new())? {
                    Ok(changes) => changes,
                    Err(refusal) => return Ok(Err(refusal)),
                };
            // A delete may add the record of an emptied directory, but it must stay possible.
            if write.action().stores() && changes.adds_records_beyond(limit, state) {
                return Ok(Err(MemoryRefusal::TreeRecords.into()));
            }
            // The leader checks an expiry before it proposes it, so that it does not repeat a refused entry.
            if write.action() != Action::Expire
                && let Err(refusal) = changes.check_memory(txn, limit)?
            {
                return Ok(Err(refusal));
            }
            changes.apply(state, txn, lessor, reads)?;
            Ok(plan.event)
        }
        Err(refusal) => Err(refusal),
    };
    limit_values(&mut result, reads);
    Ok(Ok(TreeReply {
        revision: txn.revision(),
        result,
        is_incomplete: reads.is_incomplete(),
    }))
}

/// Runs a transaction, and writes directories and TTLs in its revision. A refused one changes
/// nothing.
pub(crate) fn transaction(
    state: &SharedState,
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    write: &WriteTreeRequest,
    limit: MemoryLimit,
    reads: &mut Reads,
) -> Result<Result<TxnReply, Refusal>, BackendError> {
    let empty = TxnRequest::default();
    let request = write.txn.as_ref().unwrap_or(&empty);
    let checked = match check_txn(txn, &state.store, lessor, request)? {
        Ok(checked) => checked,
        Err(refusal) => return Ok(Err(refusal)),
    };
    if let Err(refusal) = checked.check_memory(txn, lessor, request, limit)? {
        return Ok(Err(refusal));
    }
    let writes = checked.planned_writes(request);
    // Directories change only if the compares hold. The TTL of a file follows its put in any
    // branch.
    let chosen = write
        .entries
        .iter()
        .filter(|entry| checked.succeeds() || entries::directory_path(&entry.key).is_none());
    let changes = match entries::plan(
        Reader {
            tree: &state.tree,
            view: &txn.view(),
            scope: Scope::ALL,
        },
        chosen,
        &writes,
    )? {
        Ok(changes) => Changes::check(state, txn.main(), changes, writes)?,
        Err(refusal) => Err(refusal),
    };
    let changes = match changes {
        Ok(changes) => changes,
        Err(refusal) => return Ok(Err(refusal)),
    };
    if changes.adds_records_beyond(limit, state) {
        return Ok(Err(MemoryRefusal::TreeRecords.into()));
    }
    let reply = run_txn(txn, lessor, request, &checked, reads)?;
    changes.apply(state, txn, lessor, reads)?;
    Ok(Ok(TxnReply {
        revision: txn.revision(),
        ..reply
    }))
}

/// Changes of keys and records that fit into the prefix quotas.
struct Changes {
    of_keys: Vec<KeyChange>,
    versions: Vec<Record>,
}

impl Changes {
    /// Checks the changes of revision `main`, together with its other `writes`.
    fn check(
        state: &SharedState,
        main: i64,
        changes: Vec<KeyChange>,
        writes: PlannedWrites,
    ) -> Result<Result<Self, Refusal>, BackendError> {
        let (of_records, of_keys): (Vec<_>, Vec<_>) = changes.into_iter().partition(is_of_records);
        let versions = new_versions(&state.tree.records.read(), of_records, main);
        let planned_writes = || {
            writes
                .into_iter()
                .chain(of_keys.iter().filter_map(planned_write))
                .collect()
        };
        let verdict =
            state
                .quotas
                .read()
                .check(&state.store, planned_writes, &directories(&versions))?;
        Ok(verdict.map(|()| Self { of_keys, versions }))
    }

    /// Whether they add to the directories and TTLs, or to their history, although that exceeds
    /// `limit` already.
    fn adds_records_beyond(&self, limit: MemoryLimit, state: &SharedState) -> bool {
        let records = state.tree.records.read();
        let adds_record = self.versions.iter().any(|it| records.is_further(it));
        let adds_version = !self.versions.is_empty();
        (adds_record && limit.is_exceeded_by_records(&records))
            || (adds_version && limit.is_exceeded_by_history(&records))
    }

    /// Checks that the deletes of directories fit into `limit`.
    fn check_memory(
        &self,
        txn: &WriteTxn<'_>,
        limit: MemoryLimit,
    ) -> Result<Result<(), Refusal>, BackendError> {
        let mut memory = limit.begin_check();
        for change in &self.of_keys {
            if let KeyChange::DeleteBelow(directory) = change {
                let (start, end) = path::range_below(directory);
                memory.add_range(KeyRange::Between(start, end));
            }
        }
        for deletion in self.versions.iter().filter(|it| !it.exists()) {
            memory.add_deleted_record(&deletion.name);
        }
        memory.finish(txn)
    }

    /// Carries them out. Files that `txn` has changed before lose their old TTLs.
    fn apply(
        self,
        state: &SharedState,
        txn: &mut WriteTxn<'_>,
        lessor: &mut Lessor,
        reads: &mut Reads,
    ) -> Result<(), BackendError> {
        let earlier = txn.changes().count();
        let view = txn.view();
        view.read_deleted_keys(|delete| delete.main == txn.main())?;
        for change in self.of_keys {
            change_key(txn, lessor, change, reads)?;
        }
        if !self.versions.is_empty() {
            txn.use_revision()?;
        }
        state
            .quotas
            .write()
            .record_directories(&directories(&self.versions), txn.generation());
        let mut records = state.tree.records.write();
        records.remove_ttls(
            txn.main(),
            txn.changes().keys().take(earlier),
            txn.generation(),
        );
        for version in &self.versions {
            records.add(txn.main(), version, txn.generation());
        }
        Ok(())
    }
}

fn is_of_records(change: &KeyChange) -> bool {
    let (KeyChange::Put(key, _) | KeyChange::Delete(key) | KeyChange::DeleteBelow(key)) = change;
    is_record(key)
}

/// Returns the versions that changes of records add at revision `main`.
fn new_versions(records: &Records, changes: Vec<KeyChange>, main: i64) -> Vec<Record> {
    let deleted = |record: &Record| Record {
        name: record.name.clone(),
        ..Record::default()
    };
    let mut versions = Vec::new();
    for change in changes {
        match change {
            KeyChange::Put(name, value) => versions.push(Record {
                name,
                value,
                created: main,
            }),
            KeyChange::Delete(name) => {
                versions.extend(records.get(&name, main).map(|(_, record)| deleted(record)));
            }
            KeyChange::DeleteBelow(name) => {
                let (start, end) = path::range_below(&name);
                versions.extend(records.scan(&start, main, |name| name < end).map(deleted));
            }
        }
    }
    versions
}

/// Returns the paths of the directories among new versions, and whether they are created or
/// deleted.
fn directories(versions: &[Record]) -> Vec<DirectoryChange> {
    let of_directories = versions
        .iter()
        .filter(|version| version.name.starts_with(DIRECTORY));
    of_directories
        .map(|version| DirectoryChange {
            path: version.name.slice(DIRECTORY.len()..),
            is_created: version.exists(),
        })
        .collect()
}

fn planned_write(change: &KeyChange) -> Option<(Bytes, Option<usize>)> {
    match change {
        KeyChange::Put(key, value) => Some((key.clone(), Some(value.len()))),
        KeyChange::Delete(key) => Some((key.clone(), None)),
        KeyChange::DeleteBelow(_) => None,
    }
}

fn change_key(
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    change: KeyChange,
    reads: &mut Reads,
) -> Result<(), BackendError> {
    let (key, range_end) = match change {
        KeyChange::Put(key, value) => {
            let request = PutRequest {
                key,
                value,
                ..PutRequest::default()
            };
            kv::put(txn, lessor, &request, reads)?;
            return Ok(());
        }
        KeyChange::Delete(key) => (key, Bytes::new()),
        KeyChange::DeleteBelow(key) => path::range_below(&key),
    };
    let request = DeleteRangeRequest {
        key,
        range_end,
        prev_kv: false,
    };
    kv::delete_range(txn, lessor, &request, reads)?;
    Ok(())
}

/// Removes the values that the reply may not hold.
fn limit_values(result: &mut Result<Event, TreeRefusal>, reads: &mut Reads) {
    let values = match result {
        Ok(Event { node, previous, .. }) => [
            node.value.as_mut(),
            previous.as_mut().and_then(|node| node.value.as_mut()),
        ],
        Err(refusal) => [Some(&mut refusal.cause), None],
    };
    for value in values.into_iter().flatten() {
        if !reads.admit(value.len()) {
            *value = Bytes::new();
        }
    }
}
