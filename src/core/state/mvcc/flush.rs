//! A flush writes a closed generation, and deletes one slice of a sweep, in a single disk commit.
//!
//! The flush thread closes a generation, then calls [`Flush::new`], [`Flush::commit`] and
//! [`Flush::finish`]. A crash between these steps loses nothing, since the applied index is in the
//! same commit as its effects.

use std::sync::Arc;

use bytes::Bytes;

use super::compact::{SweepSlice, SweptRow};
use quorate_storage::{
    backend::{
        Backend, Batch, Durable, Generation, IndexKey, Result, State, Table,
        table::{self, meta},
    },
    revision::Revision,
};

/// A generation that is being written to disk.
pub struct Flush {
    state: Arc<State>,
    generation: Arc<Generation>,
    sweep: Option<SweepSlice>,
}

impl Flush {
    /// Prepares to write `generation`, the closed one of `state`, and to delete the rows of
    /// `sweep`, which was planned for this state.
    pub fn new(state: Arc<State>, generation: Arc<Generation>, sweep: Option<SweepSlice>) -> Self {
        Self { state, generation, sweep }
    }

    /// Writes everything in one synced commit.
    pub fn commit(&self) -> Result<()> {
        self.durable().commit(&mut |batch| self.write(batch))
    }

    /// The disk that the generation is written to.
    pub fn durable(&self) -> &Arc<dyn Durable> {
        &self.state.durable
    }

    /// Like [`Self::commit`], but adds the rows to a batch that the caller commits.
    pub fn write(&self, batch: &mut dyn Batch) -> Result<()> {
        write_generation(batch, &self.generation)?;
        self.sweep.as_ref().map_or(Ok(()), |sweep| write_sweep(batch, sweep))
    }

    /// Makes readers use the disk instead of the generation. Returns the slice that was swept, if
    /// any.
    pub fn finish(self, backend: &Backend) -> Option<SweepSlice> {
        // Long keys are indexed first: readers find them in the generation until it is dropped.
        for entry in self.generation.index() {
            if table::is_long(&entry.key().key) {
                // Copied, so that the index does not keep whole records in memory.
                let key = Bytes::copy_from_slice(&entry.key().key);
                self.state.long.insert(key, entry.key().revision, entry.value().version);
            }
        }
        if let Some(sweep) = &self.sweep {
            self.state.long.remove_all(sweep.rows.iter().filter_map(|row| match row {
                SweptRow::Long { key, revision, .. } => Some(IndexKey::new(key.clone(), *revision)),
                SweptRow::Record { .. } | SweptRow::Index(_) => None,
            }));
        }
        backend.discard(&self.generation);
        self.sweep
    }
}

fn write_generation(batch: &mut dyn Batch, generation: &Generation) -> Result<()> {
    let mut value = Vec::new();
    for row in generation.records().iter() {
        batch.append(Table::Record, row.revision.record_key(row.tombstone).as_ref(), &row.record)?;
    }
    let mut key = Vec::new();
    for entry in generation.index() {
        value.clear();
        entry.value().version.encode(&mut value);
        if table::is_long(&entry.key().key) {
            batch.put(Table::Long, &table::revision_key(entry.key().revision), &value)?;
            continue;
        }
        key.clear();
        table::index_key(&entry.key().key, entry.key().revision, &mut key);
        batch.put(Table::Index, &key, &value)?;
    }
    for ((table, key), value) in generation.small().iter() {
        match value {
            Some(value) => batch.put(*table, key, value)?,
            None => batch.delete(*table, key)?,
        }
    }
    Ok(())
}

fn write_sweep(batch: &mut dyn Batch, sweep: &SweepSlice) -> Result<()> {
    for row in &sweep.rows {
        match row {
            SweptRow::Record { revision, tombstone } => delete_record(batch, *revision, *tombstone)?,
            SweptRow::Index(key) => batch.delete(Table::Index, key)?,
            // Both rows are deleted in one commit, because a start reads the key from the record.
            SweptRow::Long { revision, tombstone, .. } => {
                batch.delete(Table::Long, &table::revision_key(*revision))?;
                delete_record(batch, *revision, *tombstone)?;
            }
        }
    }
    let Some(end) = sweep.end else { return Ok(()) };
    batch.put(Table::Meta, meta::SWEPT_REVISION, &end.next.to_le_bytes())
}

fn delete_record(batch: &mut dyn Batch, revision: Revision, tombstone: bool) -> Result<()> {
    batch.delete(Table::Record, revision.record_key(tombstone).as_ref())
}
