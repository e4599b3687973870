//! Lets a sweep move the records that it keeps, while they are being [packed](super::packing).
//!
//! Otherwise the sweep would write each thinned page, and packing would write its records again.
//! The sweep would also free only some pages here and there. Whatever reuses those needs one
//! operation of the disk for each page.

use std::{collections::HashSet, iter::Peekable};

use super::{
    super::{Batch, DurableRead, Result, Rows, Table},
    environment::Environment,
    read::LmdbRead,
    write::LmdbBatch,
};

/// A commit moves at most this many bytes, and this part of the data. It needs new pages for them.
///
/// If the moves fall behind the deletes, each thinned page is written before it is moved. A slice
/// of a sweep thins out up to 1/32 of the pages. They lie among at most three times as many, or
/// the sweep would move nothing.
pub(super) const MOVED_BYTES_MAX: usize = 48 << 20;
const MOVED_PART: usize = 10;

/// A batch in which the delete of a record first moves the records before it to the front tree.
pub(super) struct PackingBatch<'b, 'a, 't> {
    batch: &'b mut LmdbBatch<'a, 't>,
    /// The last commit.
    disk: &'b LmdbRead,
    /// Its records after the front tree. `None` before the first delete.
    unmoved: Option<Peekable<Rows<'b>>>,
    deleted: HashSet<Vec<u8>>,
    /// Bytes that may still move.
    allowance: usize,
}

impl PackingBatch<'_, '_, '_> {
    /// Calls `fill` with such a batch on top of `batch`, which must have no changes yet.
    pub(super) fn fill(
        batch: &mut LmdbBatch<'_, '_>,
        environment: &Environment,
        fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>,
    ) -> Result<()> {
        let disk = LmdbRead::begin(environment)?;
        fill(&mut PackingBatch {
            batch,
            disk: &disk,
            unmoved: None,
            deleted: HashSet::new(),
            allowance: MOVED_BYTES_MAX.min(environment.bytes_in_use()? as usize / MOVED_PART),
        })
    }

    /// Moves the records below `swept`, as far as the allowance goes.
    fn move_below(&mut self, swept: &[u8]) -> Result<()> {
        if self.allowance == 0 {
            return Ok(());
        }
        let unmoved = match &mut self.unmoved {
            Some(unmoved) => unmoved,
            None => {
                self.batch.records.begin_again_for(swept);
                let from = self.batch.records.first_unmoved();
                self.unmoved
                    .insert(self.disk.scan(Table::Record, &from)?.peekable())
            }
        };
        while let Some(row) = unmoved.next_if(|row| match row {
            Ok((key, value)) => *key < swept && key.len() + value.len() <= self.allowance,
            Err(_) => true,
        }) {
            let (key, value) = row?;
            if !self.deleted.contains(key) {
                self.allowance -= key.len() + value.len();
                self.batch.move_record(key, value)?;
            }
        }
        Ok(())
    }
}

impl Batch for PackingBatch<'_, '_, '_> {
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        self.batch.get(table, key)
    }

    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        if table == Table::Record {
            // A move would bring back the value of the last commit.
            self.allowance = 0;
        }
        self.batch.put(table, key, value)
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.batch.append(table, key, value)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        if table == Table::Record {
            self.move_below(key)?;
            self.deleted.insert(key.to_vec());
        }
        self.batch.delete(table, key)
    }
}

#[cfg(test)]
mod tests {
    use std::{iter::StepBy, ops::Range};

    use super::{super::raw::LmdbTree, *};
    use crate::{
        backend::{Durable, Lmdb},
        memory_store::MemoryStore,
        revision::Revision,
    };

    const RECORDS: i64 = 20_000;

    fn record(main: i64) -> (Revision, bool) {
        (Revision::new(main, 0), false)
    }

    fn append(batch: &mut dyn Batch, mains: Range<i64>) -> Result<()> {
        mains.into_iter().try_for_each(|main| {
            let bytes = if main % 97 == 0 { 5000 } else { 300 };
            let key = Revision::new(main, 0).record_key(false);
            batch.append(Table::Record, key.as_ref(), &vec![main as u8; bytes])
        })
    }

    fn delete(batch: &mut dyn Batch, records: &[(Revision, bool)]) -> Result<()> {
        records.iter().try_for_each(|(revision, is_tombstone)| {
            batch.delete(Table::Record, revision.record_key(*is_tombstone).as_ref())
        })
    }

    fn filled(directory: &tempfile::TempDir) -> Lmdb {
        let lmdb = Lmdb::open_unsynced(&directory.path().join("state")).unwrap();
        lmdb.commit(&mut |batch| append(batch, 0..RECORDS)).unwrap();
        lmdb
    }

    /// Counts the records of each tree that has some, in the order of the keys.
    fn records_by_tree(lmdb: &Lmdb) -> Vec<u64> {
        let disk = LmdbRead::begin(&lmdb.environment).unwrap();
        let trees = lmdb.environment.file.ordered_record_trees(disk.txn());
        let count = |(_, tree): (_, LmdbTree)| tree.len(disk.txn()).unwrap();
        let counts = trees.unwrap().into_iter().map(count);
        counts.filter(|count| *count > 0).collect()
    }

    fn front_records(lmdb: &Lmdb) -> u64 {
        match records_by_tree(lmdb)[..] {
            [front, _, ..] => front,
            _ => 0,
        }
    }

    #[test]
    fn scattered_sweep_leaves_full_pages() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        let before = lmdb.sizes().unwrap().in_use;
        let swept: Vec<_> = (0..RECORDS).step_by(2).map(record).collect();
        lmdb.plan_sweep(&swept).unwrap();
        for slice in swept.chunks(200) {
            lmdb.commit(&mut |batch| delete(batch, slice)).unwrap();
        }
        let after = lmdb.sizes().unwrap().in_use;
        assert!(after < before / 10 * 6, "from {before} to {after} bytes");
    }

    /// Regression: a sweep of a tenth of the records freed single pages all over the file.
    #[test]
    fn sparse_sweep_of_most_pages_moves_records() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        let swept: Vec<_> = (0..RECORDS).step_by(10).map(record).collect();
        lmdb.plan_sweep(&swept).unwrap();
        lmdb.commit(&mut |batch| delete(batch, &swept[..10]))
            .unwrap();
        assert_eq!(front_records(&lmdb), 9 * 9);
    }

    /// Regression: the moves fell behind, so the sweep also wrote each thinned page.
    #[test]
    fn moves_keep_up_with_a_sparse_sweep() {
        const STEP: usize = 20;
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        let swept: Vec<_> = (0..RECORDS).step_by(STEP).map(record).collect();
        lmdb.packing.lock().follows_sweep = true;
        // The largest slice of the server has one record for 32 pages of the file.
        let pages = lmdb.sizes().unwrap().in_use as usize / 4096;
        for slice in swept.chunks(pages / 32) {
            lmdb.commit(&mut |batch| delete(batch, slice)).unwrap();
        }
        let passed = (swept.len() - 1) * (STEP - 1);
        assert_eq!(front_records(&lmdb), passed as u64);
    }

    /// Regression: such a sweep wrote each thinned page, while the newest records were moved.
    #[test]
    fn sweep_begins_a_packing_before_the_last_one_has_ended() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        lmdb.packing.lock().follows_sweep = true;
        let sweep = |mains: StepBy<Range<i64>>| {
            let swept: Vec<_> = mains.map(record).collect();
            for slice in swept.chunks(200) {
                lmdb.commit(&mut |batch| delete(batch, slice)).unwrap();
            }
            records_by_tree(&lmdb)
        };
        assert_eq!(sweep((1..10_000).step_by(2)), [5000, 10_000]);
        assert_eq!(sweep((2..4000).step_by(4)), [1000, 3000, 10_000]);
        assert_eq!(sweep((4002..12_000).step_by(4)), [3999, 8001]);
    }

    #[test]
    fn move_does_not_undo_a_put_of_the_same_commit() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        lmdb.packing.lock().follows_sweep = true;
        let key = Revision::new(5, 0).record_key(false);
        let committed = lmdb.commit(&mut |batch| {
            batch.put(Table::Record, key.as_ref(), b"new")?;
            delete(batch, &[record(10)])
        });
        committed.unwrap();
        let disk = lmdb.read().unwrap();
        assert_eq!(
            disk.get(Table::Record, key.as_ref()).unwrap().unwrap(),
            b"new"
        );
    }

    #[test]
    fn sweep_that_is_small_or_frees_whole_pages_moves_nothing() {
        for mains in [(0..RECORDS).step_by(100), (100..RECORDS / 2).step_by(1)] {
            let directory = tempfile::tempdir().unwrap();
            let lmdb = filled(&directory);
            let swept: Vec<_> = mains.map(record).collect();
            lmdb.plan_sweep(&swept).unwrap();
            lmdb.commit(&mut |batch| delete(batch, &swept)).unwrap();
            assert_eq!(front_records(&lmdb), 0);
        }
    }

    /// Regression: each compaction of small heartbeats rewrote all the large, unchanged objects.
    #[test]
    fn sweep_of_tiny_records_moves_no_large_ones() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        let tiny: Vec<_> = (RECORDS..2 * RECORDS).map(record).collect();
        lmdb.commit(&mut |batch| {
            tiny.iter().try_for_each(|(revision, _)| {
                batch.append(Table::Record, revision.record_key(false).as_ref(), b"v")
            })
        })
        .unwrap();
        let swept: Vec<_> = tiny
            .into_iter()
            .filter(|(at, _)| at.main % 3 != 0)
            .collect();
        lmdb.plan_sweep(&swept).unwrap();
        lmdb.commit(&mut |batch| delete(batch, &swept)).unwrap();
        assert_eq!(front_records(&lmdb), 0);
    }

    /// Regression: each compaction copied the large values, which have no gaps.
    #[test]
    fn sweep_moves_nothing_if_large_records_fill_half_of_the_pages() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        let key = Revision::new(RECORDS, 0).record_key(false);
        lmdb.commit(&mut |batch| batch.append(Table::Record, key.as_ref(), &vec![0; 6 << 20]))
            .unwrap();
        let swept: Vec<_> = (0..RECORDS).step_by(2).map(record).collect();
        lmdb.plan_sweep(&swept).unwrap();
        assert!(!lmdb.packing.lock().follows_sweep);
    }

    /// The moves begin far behind the deletes, and each sweep finds the last packing unfinished.
    #[test]
    fn sweeps_keep_all_other_records() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = filled(&directory);
        let model = MemoryStore::default();
        model
            .commit(&mut |batch| append(batch, 0..RECORDS))
            .unwrap();
        let mut stored: Vec<_> = (0..RECORDS).map(record).collect();
        let mut next = RECORDS;
        for _ in 0..4 {
            let swept: Vec<_> = stored[2000..].iter().step_by(2).copied().collect();
            stored.retain(|record| swept.binary_search(record).is_err());
            lmdb.packing.lock().follows_sweep = true;
            for slice in swept.chunks(100) {
                for store in [&lmdb as &dyn Durable, &model] {
                    let committed = store.commit(&mut |batch| {
                        append(batch, next..next + 80)?;
                        delete(batch, slice)
                    });
                    committed.unwrap();
                }
                stored.extend((next..next + 80).map(record));
                next += 80;
            }
            assert_ne!(front_records(&lmdb), 0);

            let (found, expected) = (lmdb.read().unwrap(), model.read().unwrap());
            let rows = found.scan(Table::Record, &[]).unwrap();
            assert_eq!(rows.map(Result::unwrap).count(), stored.len());
            for row in expected.scan(Table::Record, &[]).unwrap() {
                let (key, value) = row.unwrap();
                assert_eq!(found.get(Table::Record, key).unwrap(), Some(value));
            }
        }
    }
}
