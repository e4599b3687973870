//! Defragmentation: copies a store in small steps while it changes. The copy's pages are full.
//!
//! Each step copies the next rows of the newest commit. Changes of rows that were copied before
//! are recorded, and repeated in the next step. So no read transaction stays open, and the two
//! stores are equal after the last step.
//!
//! Dictionaries are not copied, because they contain pieces of deleted records. If the source has
//! any, the first steps train new ones, and all records are compressed again.

use std::sync::Arc;

use super::{
    Batch, Durable, DurableRead, Result, Table,
    compression::{Recompressor, Retraining},
    unpack_record,
};

/// Recorded changes that one commit repeats. They may append records and delete them again, and
/// LMDB fails a commit that fills and then empties about 4,000 leaves: see
/// `findings/lmdb-emptied-pages-fill-transaction.sh`. A leaf takes two of these changes at least.
const CHANGES_PER_COMMIT: usize = 6000;

/// A row with its new value. `None` deletes it.
type Change = (Table, Vec<u8>, Option<Vec<u8>>);

/// A copy in progress.
pub struct StoreCopy {
    target: Arc<dyn Durable>,
    compression: Compression,
    /// The last copied row. An empty key is the start of its table.
    position: (Table, Vec<u8>),
    /// Changes at or before `position`.
    changes: Vec<Change>,
}

/// How the records of a copy are compressed.
enum Compression {
    /// The source has had no dictionary so far.
    None,
    Training(Retraining),
    With(Recompressor),
}

impl StoreCopy {
    /// Begins a copy into an empty store.
    pub fn new(target: Arc<dyn Durable>) -> Self {
        Self {
            target,
            compression: Compression::None,
            position: (Table::ALL[0], Vec::new()),
            changes: Vec::new(),
        }
    }

    /// Returns the store that holds the copy.
    pub fn into_target(self) -> Arc<dyn Durable> {
        self.target
    }

    /// Returns a batch that records its changes. Each commit of the source must use one, and give
    /// it the records before they are compressed.
    pub fn wrap<'a>(&'a mut self, batch: &'a mut dyn Batch) -> impl Batch + 'a {
        RecordingBatch { copy: self, batch }
    }

    /// Copies about `bytes_max` bytes. Returns whether the copy is complete.
    ///
    /// # Errors
    /// If the source cannot be read or is damaged, or the target cannot be written.
    /// `BackendError::RowCount` if the complete copy has another number of rows than the source.
    /// After any error, the copy must be discarded.
    pub fn step(&mut self, source: &dyn DurableRead, bytes_max: usize) -> Result<bool> {
        if matches!(self.compression, Compression::None)
            && source.last(Table::Dictionary)?.is_some()
        {
            self.compression = Compression::Training(Retraining::default());
        }
        if let Compression::Training(training) = &mut self.compression {
            let Some(trained) = training.step(source, bytes_max)? else {
                return Ok(false);
            };
            self.target
                .commit(&mut |batch| trained.write_dictionaries(batch))?;
            self.compression = Compression::With(trained);
        }
        for changes in std::mem::take(&mut self.changes).chunks(CHANGES_PER_COMMIT) {
            Arc::clone(&self.target).commit(&mut |batch| self.repeat(batch, changes))?;
        }
        let mut is_complete = false;
        Arc::clone(&self.target).commit(&mut |batch| {
            is_complete = self.copy_rows(source, batch, bytes_max)?;
            Ok(())
        })?;
        if is_complete {
            let copy = self.target.read()?;
            for table in tables_from(Table::ALL[0]) {
                if let Some(copied) = copy.row_count(table)? {
                    source.check_row_count(table, copied)?;
                }
            }
        }
        Ok(is_complete)
    }

    fn repeat(&mut self, batch: &mut dyn Batch, changes: &[Change]) -> Result<()> {
        for (table, key, value) in changes {
            match value {
                Some(value) if *table == Table::Record => {
                    self.append_record(batch, key, value, value)?;
                }
                Some(value) => batch.put(*table, key, value)?,
                None => batch.delete(*table, key)?,
            }
        }
        Ok(())
    }

    /// Copies the next rows after `position`. Returns whether it has reached the end of the last
    /// table.
    fn copy_rows(
        &mut self,
        source: &dyn DurableRead,
        batch: &mut dyn Batch,
        bytes_max: usize,
    ) -> Result<bool> {
        let mut bytes = 0;
        for table in tables_from(self.position.0) {
            let after = std::mem::take(&mut self.position.1);
            for row in source.scan(table, &after)? {
                let (key, value) = row?;
                if key == after {
                    continue;
                }
                if table == Table::Record {
                    let record = unpack_record(source, key, value)?;
                    self.append_record(batch, key, value, &record)?;
                    bytes += key.len() + record.len();
                } else {
                    batch.append(table, key, value)?;
                    bytes += key.len() + value.len();
                }
                if bytes >= bytes_max {
                    self.position = (table, key.to_vec());
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Appends the plain `record`, compressed if possible. `stored` is its form in the source.
    fn append_record(
        &mut self,
        batch: &mut dyn Batch,
        key: &[u8],
        stored: &[u8],
        record: &[u8],
    ) -> Result<()> {
        let packed = if let Compression::With(trained) = &mut self.compression {
            trained.pack(stored, record)
        } else {
            None
        };
        batch.append(Table::Record, key, packed.as_deref().unwrap_or(record))
    }

    /// Keeps a change for the next step, if the copy has already passed its row.
    fn record(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        if (table, key) <= (self.position.0, &self.position.1[..]) {
            self.changes
                .push((table, key.to_vec(), value.map(<[u8]>::to_vec)));
        }
    }
}

/// Returns the tables that are copied, beginning with `first`.
fn tables_from(first: Table) -> impl Iterator<Item = Table> {
    Table::ALL
        .into_iter()
        .filter(move |table| *table >= first && *table != Table::Dictionary)
}

struct RecordingBatch<'a> {
    copy: &'a mut StoreCopy,
    batch: &'a mut dyn Batch,
}

impl Batch for RecordingBatch<'_> {
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        self.batch.get(table, key)
    }

    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.copy.record(table, key, Some(value));
        self.batch.put(table, key, value)
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.copy.record(table, key, Some(value));
        self.batch.append(table, key, value)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.copy.record(table, key, None);
        self.batch.delete(table, key)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::memory_store::MemoryStore;

    fn change(random: &mut StdRng, batch: &mut dyn Batch) -> Result<()> {
        let tables: Vec<_> = tables_from(Table::ALL[0]).collect();
        (0..30).try_for_each(|_| {
            let table = tables[random.random_range(0..tables.len())];
            let key = [random.random_range(0..8)];
            if random.random_bool(0.3) {
                batch.delete(table, &key)
            } else {
                batch.put(table, &key, &[random.random()])
            }
        })
    }

    #[test]
    fn many_records_may_come_and_go_between_two_steps() {
        let directory = tempfile::tempdir().unwrap();
        let target = crate::backend::Lmdb::open_unsynced(&directory.path().join("db")).unwrap();
        let mut copy = StoreCopy::new(Arc::new(target));
        copy.position = (Table::Record, vec![u8::MAX]);
        let source = MemoryStore::default();
        let keys = || (0..20_000_u32).map(u32::to_be_bytes);
        let changed = source.commit(&mut |batch| {
            let mut batch = copy.wrap(batch);
            keys().try_for_each(|key| batch.append(Table::Record, &key, &[1; 1900]))?;
            keys()
                .rev()
                .try_for_each(|key| batch.delete(Table::Record, &key))
        });
        changed.unwrap();
        assert!(copy.step(&*source.read().unwrap(), 1).unwrap());
    }

    #[test]
    fn copy_equals_a_store_that_changes_between_steps() {
        for seed in 0..50 {
            let mut random = StdRng::seed_from_u64(seed);
            let source = MemoryStore::default();
            let mut copy = StoreCopy::new(Arc::new(MemoryStore::default()));
            loop {
                source
                    .commit(&mut |batch| change(&mut random, &mut copy.wrap(batch)))
                    .unwrap();
                if copy.step(&*source.read().unwrap(), 7).unwrap() {
                    break;
                }
            }
            let stores = [source.read().unwrap(), copy.into_target().read().unwrap()];
            for table in Table::ALL {
                let [source, copy] = stores.each_ref().map(|disk| {
                    disk.scan(table, &[])
                        .unwrap()
                        .collect::<Result<Vec<_>>>()
                        .unwrap()
                });
                assert_eq!(source, copy, "seed {seed}, {table:?}");
            }
        }
    }
}
