//! The origins of revisions and the events of the cluster, in a file of etcd's format.
//!
//! A salvage writes such a file, because a native one needs a complete index. So does a continuous
//! backup. The rows are in one further bucket. Their keys begin with the position of their table in [`HISTORY_TABLES`].

use std::{ops::RangeInclusive, sync::Arc};

use quorate_storage::{
    backend::{Durable, DurableRead, Table},
    bbolt::{Buckets, Database, ReadAt},
};

use super::{
    advance::Raise,
    buckets::{CLUSTER, WHO_AND_WHEN},
    error::{Result, damaged},
    inspect::rows_of,
};
use crate::{history::Origins, mvcc::StoredRevisions};

/// The tables that say who has done what. No command depends on them.
pub const HISTORY_TABLES: [Table; 2] = [Table::Origin, Table::Event];

/// Adds the bucket to those of [`export`](super::export()), if it has rows.
///
/// # Errors
/// If the state file cannot be read, or `file` cannot be written.
pub fn export_history(disk: &dyn DurableRead, file: &mut dyn Buckets) -> Result<()> {
    let mut has_bucket = false;
    for (position, table) in (0_u8..).zip(HISTORY_TABLES) {
        for row in disk.scan(table, &[])? {
            let (key, value) = row?;
            if !std::mem::replace(&mut has_bucket, true) {
                file.bucket(WHO_AND_WHEN)?;
            }
            file.row(&[&[position], key].concat(), value)?;
        }
    }
    Ok(())
}

/// Adds the rows of that bucket to a store that has the keys of the file. They are dropped if etcd
/// has used the file, because its revisions may be others then.
///
/// # Errors
/// If the file or its rows are damaged, or the store cannot be written.
pub fn import_history(file: &Database<impl ReadAt>, store: &Arc<dyn Durable>) -> Result<()> {
    let revisions = StoredRevisions::read(&*store.read()?)?;
    import_history_of(file, store, revisions.compact..=revisions.current)
}

/// Like [`import_history`], for a store without keys. `revisions` are those that the file has.
///
/// # Errors
/// Those of [`import_history`].
pub fn import_history_of(
    file: &Database<impl ReadAt>,
    store: &Arc<dyn Durable>,
    revisions: RangeInclusive<i64>,
) -> Result<()> {
    let stored = rows_of(file, WHO_AND_WHEN)?;
    if stored.is_empty() {
        return Ok(());
    }
    // Only etcd stores the cluster version. But a restore point has it from its snapshot, also if
    // the cluster has left etcd since.
    if !rows_of(file, CLUSTER)?.is_empty() && Raise::read(file)?.is_none() {
        return Ok(());
    }
    let mut rows = Vec::new();
    for (key, value) in &stored {
        let row = key.split_first().and_then(|(position, key)| {
            Some((*HISTORY_TABLES.get(usize::from(*position))?, key, value))
        });
        rows.push(row.ok_or_else(|| damaged(WHO_AND_WHEN, key, "it belongs to no table"))?);
    }
    store.commit(&mut |batch| {
        rows.iter()
            .try_for_each(|(table, key, value)| batch.put(*table, key, value))
    })?;
    Ok(Origins::edit(store, |origins| {
        origins.check(*revisions.end())?;
        origins.forget_before(*revisions.start())
    })?)
}
