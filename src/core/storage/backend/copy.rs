//! Defragmentation: copies a store in small steps while it changes. The copy's pages are full.
//!
//! Each step copies the next rows of the newest commit. Changes of rows that were copied before
//! are recorded, and repeated in the next step. So no read transaction stays open, and the two stores
//! are equal after the last step.

use std::sync::Arc;

use super::{Batch, Durable, DurableRead, Result, Table};

/// A copy in progress.
pub struct StoreCopy {
    target: Arc<dyn Durable>,
    /// The last copied row. An empty key is the start of its table.
    position: (Table, Vec<u8>),
    /// Changes at or before `position`. `None` deletes a row.
    changes: Vec<(Table, Vec<u8>, Option<Vec<u8>>)>,
}

impl StoreCopy {
    /// Begins a copy into an empty store.
    pub fn new(target: Arc<dyn Durable>) -> Self {
        Self { target, position: (Table::ALL[0], Vec::new()), changes: Vec::new() }
    }

    pub fn into_target(self) -> Arc<dyn Durable> {
        self.target
    }

    /// Returns a batch that records its changes. Each commit of the source must use one.
    pub fn wrap<'a>(&'a mut self, batch: &'a mut dyn Batch) -> impl Batch + 'a {
        RecordingBatch { copy: self, batch }
    }

    /// Copies about `bytes_max` bytes. Returns whether the copy is complete. After an error of
    /// either store, the copy must be discarded.
    pub fn step(&mut self, source: &dyn DurableRead, bytes_max: usize) -> Result<bool> {
        let mut is_complete = false;
        Arc::clone(&self.target).commit(&mut |batch| {
            for (table, key, value) in self.changes.drain(..) {
                match value {
                    Some(value) if table == Table::Record => batch.append(table, &key, &value)?,
                    Some(value) => batch.put(table, &key, &value)?,
                    None => batch.delete(table, &key)?,
                }
            }
            is_complete = self.copy_rows(source, batch, bytes_max)?;
            Ok(())
        })?;
        if is_complete {
            let copy = self.target.read()?;
            for table in Table::ALL {
                copy.row_count(table)?.map_or(Ok(()), |copied| source.check_row_count(table, copied))?;
            }
        }
        Ok(is_complete)
    }

    fn copy_rows(&mut self, source: &dyn DurableRead, batch: &mut dyn Batch, bytes_max: usize) -> Result<bool> {
        let mut bytes = 0;
        for &table in &Table::ALL[self.position.0 as usize..] {
            let after = std::mem::take(&mut self.position.1);
            for row in source.scan(table, &after)? {
                let (key, value) = row?;
                if key == after {
                    continue;
                }
                batch.append(table, key, value)?;
                bytes += key.len() + value.len();
                if bytes >= bytes_max {
                    self.position = (table, key.to_vec());
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    fn record(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        if (table, key) <= (self.position.0, &self.position.1[..]) {
            self.changes.push((table, key.to_vec(), value.map(<[u8]>::to_vec)));
        }
    }
}

struct RecordingBatch<'a> {
    copy: &'a mut StoreCopy,
    batch: &'a mut dyn Batch,
}

impl Batch for RecordingBatch<'_> {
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
    use rand::{Rng, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::memory_store::MemoryStore;

    fn change(random: &mut StdRng, batch: &mut dyn Batch) -> Result<()> {
        (0..30).try_for_each(|_| {
            let (table, key) = (Table::ALL[random.random_range(0..Table::ALL.len())], [random.random_range(0..8)]);
            if random.random_bool(0.3) { batch.delete(table, &key) } else { batch.put(table, &key, &[random.random()]) }
        })
    }

    #[test]
    fn copy_equals_a_store_that_changes_between_steps() {
        for seed in 0..50 {
            let (mut random, source) = (StdRng::seed_from_u64(seed), MemoryStore::default());
            let mut copy = StoreCopy::new(Arc::new(MemoryStore::default()));
            loop {
                source.commit(&mut |batch| change(&mut random, &mut copy.wrap(batch))).unwrap();
                if copy.step(&*source.read().unwrap(), 7).unwrap() {
                    break;
                }
            }
            let stores = [source.read().unwrap(), copy.into_target().read().unwrap()];
            for table in Table::ALL {
                let [source, copy] =
                    stores.each_ref().map(|disk| disk.scan(table, &[]).unwrap().collect::<Result<Vec<_>>>().unwrap());
                assert_eq!(source, copy, "seed {seed}, {table:?}");
            }
        }
    }
}
