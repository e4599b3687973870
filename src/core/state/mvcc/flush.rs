//! A flush writes a closed generation, and deletes one slice of a sweep, in a single disk commit.
//!
//! The flush thread closes a generation, then calls [`Flush::new`], [`Flush::commit`] and
//! [`Flush::finish`]. A crash between these steps loses nothing, since the applied index is in the
//! same commit as its effects.

use std::sync::Arc;

use quorate_storage::{
    backend::{Backend, Batch, Durable, Generation, Result, State, Table, index, table::meta},
    revision::Revision,
};

use super::{compact::SweepSlice, view::View};

/// A generation that is being written to disk.
pub struct Flush {
    state: Arc<State>,
    generation: Arc<Generation>,
    sweep: Option<SweepSlice>,
}

impl Flush {
    /// Prepares to write `generation`, the closed one of `state`, and to delete the rows of
    /// `sweep`, which was planned for this state.
    ///
    /// # Errors
    /// If the keys of a large delete cannot be read from the state file, or its index is damaged.
    pub fn new(
        state: Arc<State>,
        generation: Arc<Generation>,
        sweep: Option<SweepSlice>,
    ) -> Result<Self> {
        let view = View::new(Arc::clone(&state), i64::MAX);
        for delete in generation.deletes() {
            view.read_keys_of(delete)?;
        }
        Ok(Self {
            state,
            generation,
            sweep,
        })
    }

    /// Writes everything in one synced commit.
    ///
    /// # Errors
    /// If the state file cannot be written or synced, for example because the disk is full. Also
    /// fails if the index is damaged.
    pub fn commit(&self) -> Result<()> {
        self.durable().commit(&mut |batch| self.write(batch))
    }

    /// The disk that the generation is written to.
    pub fn durable(&self) -> &Arc<dyn Durable> {
        &self.state.durable
    }

    /// Like [`Self::commit`], but adds the rows to a batch that the caller commits.
    ///
    /// # Errors
    /// If the batch cannot be written, or the index is damaged.
    pub fn write(&self, batch: &mut dyn Batch) -> Result<()> {
        write_generation(batch, &self.generation)?;
        if let Some(sweep) = &self.sweep {
            write_sweep(batch, sweep)?;
        }
        Ok(())
    }

    /// Makes readers use the disk instead of the generation. Returns the slice that was swept, if
    /// any.
    pub fn finish(self, backend: &Backend) -> Option<SweepSlice> {
        backend.discard(&self.generation);
        self.sweep
    }
}

fn write_generation(batch: &mut dyn Batch, generation: &Generation) -> Result<()> {
    // LMDB first reuses the scattered pages of replaced nodes. If the index takes those, the records
    // of a growing store get adjacent pages, and a scan reads many at a time.
    index::add_versions(batch, generation.sorted_versions())?;
    for row in generation.records(Revision::default(), Revision::MAX) {
        batch.append(
            Table::Record,
            row.revision.record_key(row.tombstone).as_ref(),
            &row.record,
        )?;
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
    for (revision, tombstone) in &sweep.records {
        batch.delete(Table::Record, revision.record_key(*tombstone).as_ref())?;
    }
    if !sweep.entries.is_empty() {
        index::remove_history(batch, &sweep.entries)?;
    }
    if let Some(end) = sweep.end {
        batch.put(Table::Meta, meta::SWEPT_REVISION, &end.to_le_bytes())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorate_storage::backend::Lmdb;

    use super::*;
    use crate::{
        apply::SharedState,
        mvcc::{WriteTxn, WriterDisk},
    };

    /// Regression: the records took the pages that the index had freed all over the file.
    #[test]
    fn records_of_a_growing_store_lie_together() {
        let page_bytes = rustix::param::page_size();
        let folder = tempfile::tempdir().unwrap();
        let lmdb = Arc::new(Lmdb::open_unsynced(&folder.path().join("db")).unwrap());
        let backend = Arc::new(Backend::open(lmdb.clone()).unwrap());
        let state = SharedState::load(Arc::clone(&backend)).unwrap();
        let value = vec![1; page_bytes / 5];
        for number in 1..=20_000_u32 {
            let key = format!("{:08x}", crc32c::crc32c(&number.to_le_bytes())).repeat(8);
            let mut disk = WriterDisk::default();
            let mut txn = WriteTxn::begin(&state.store, &mut disk);
            txn.put(&key.into(), &value, 0, None);
            txn.end();
            if number % 500 == 0 {
                let generation = backend.rotate().unwrap();
                let flush = Flush::new(backend.state(), generation, None).unwrap();
                flush.commit().unwrap();
                flush.finish(&backend);
            }
        }

        // A key points into the memory map, so its address shows its page.
        let disk = lmdb.read().unwrap();
        let rows = disk.scan(Table::Record, &[]).unwrap();
        let mut pages: Vec<_> = rows
            .map(|row| row.unwrap().0.as_ptr().addr() / page_bytes)
            .collect();
        pages.dedup();
        let runs = pages.chunk_by(|page, next| *next == page + 1).count();
        assert!(runs < pages.len() / 10, "{runs} runs of {}", pages.len());
    }
}
