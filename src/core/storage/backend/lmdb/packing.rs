//! Fills the pages of records again after compactions have thinned them out.
//!
//! New records are appended, so they never use the gaps of deleted ones. And LMDB merges pages only
//! when they are three quarters empty.
//!
//! 1. After a tenth of the records were deleted, a sample shows how many pages they need.
//! 2. If a sixth can be saved, all are moved to another tree; see [`super::records`].
//!
//! They move in small steps, and each step reuses the pages that earlier steps have freed. The
//! cost is proportional to the number of deleted records.
//!
//! A sweep that would thin out many pages moves the records itself; see [`super::packing_batch`].

use heed::DatabaseStat;

use super::{
    super::{DurableRead, Result, Table, pages},
    environment::{Environment, OpenFile, fault},
    packing_batch::MOVED_BYTES_MAX,
    read::LmdbRead,
    records::tree_names,
    rows::CHECKSUM_BYTES,
    write::LmdbBatch,
};
use crate::{disk_space::DiskSpace, revision::Revision};

/// The gaps are measured when one in this many records was deleted.
const DELETED_PART: usize = 10;
/// The records are moved if that saves more than one in this many pages.
const SAVED_PART: usize = 6;
/// The initial count of deleted records, since the deletes of earlier runs are unknown. With it, a
/// file with less than a million records is measured right after the start.
const DELETED_AT_START: usize = 100_000;

/// A sweep moves the records if it would otherwise rewrite more than one in this many leaves.
const THINNED_PART: usize = 3;
/// That is estimated at this many places, from this many records each.
const SAMPLES: usize = 64;
const RECORDS_PER_SAMPLE: usize = 8;
/// Pages are thinned out where one in this many records stays. Otherwise LMDB merges or frees them.
const KEPT_PART: usize = 4;
/// With less free disk space, a sweep moves no records.
const SWEEP_FREE_BYTES_MIN: u64 = 4 * MOVED_BYTES_MAX as u64;

pub(crate) struct Packing {
    /// Records that were deleted since the last measurement.
    pub deleted: usize,
    /// Whether the running sweep moves the records that it keeps.
    pub follows_sweep: bool,
}

impl Default for Packing {
    fn default() -> Self {
        Self {
            deleted: DELETED_AT_START,
            follows_sweep: false,
        }
    }
}

impl Packing {
    /// Decides whether the sweep of these `records` moves the others. They must be sorted.
    pub(crate) fn plan_sweep(
        &mut self,
        environment: &Environment,
        records: &[(Revision, bool)],
    ) -> Result<()> {
        let disk = LmdbRead::begin(environment)?;
        let file = &environment.file;
        let mut thinned_max = 0;
        for size in used_tree_sizes(file, &disk)? {
            // Large records have their own pages. Moving them gains nothing.
            thinned_max += size.leaf_pages / THINNED_PART + size.overflow_pages;
        }
        // Each record thins out at most one page, so small sweeps need no estimate.
        self.follows_sweep = records.len() > thinned_max
            && free_bytes(environment) >= SWEEP_FREE_BYTES_MIN
            && thinned_pages(&disk, records, file.page_bytes)? > thinned_max;
        Ok(())
    }

    /// Moves about this many bytes, if needed. Returns whether there may be more to do.
    pub(crate) fn step(&mut self, environment: &Environment, bytes_max: usize) -> Result<bool> {
        // Steps run only between sweeps.
        self.follows_sweep = false;
        let disk = LmdbRead::begin(environment)?;
        let sizes = used_tree_sizes(&environment.file, &disk)?;
        if sizes.is_empty() {
            return Ok(false);
        }
        // If several trees have records, an earlier packing continues without a measurement.
        if let [size] = sizes[..] {
            if self.deleted <= size.entries / DELETED_PART {
                return Ok(false);
            }
            self.deleted = 0;
            let saved = surplus_leaves(&environment.file, &disk)?;
            if saved <= (size.leaf_pages + size.overflow_pages) / SAVED_PART {
                return Ok(false);
            }
        }
        move_records(environment, bytes_max)
    }
}

/// Estimates the number of leaves that packing would save.
fn surplus_leaves(file: &OpenFile, disk: &LmdbRead) -> Result<usize> {
    let mut surplus = 0;
    for name in tree_names(Table::Record) {
        let tree = file.tree_records.get(disk.txn(), name.as_bytes());
        if let Some(tree) = tree.map_err(fault(&file.place, "read"))? {
            surplus += pages::surplus_leaves(&file.handle.file, file.page_bytes, tree)
                .map_err(|error| pages::page_error(error, &file.place))?;
        }
    }
    Ok(surplus)
}

/// Returns the size of each tree that has records.
fn used_tree_sizes(file: &OpenFile, disk: &LmdbRead) -> Result<Vec<DatabaseStat>> {
    let mut sizes = Vec::new();
    for tree in file.trees_of(Table::Record) {
        sizes.push(tree.stat(disk.txn()).map_err(fault(&file.place, "read"))?);
    }
    sizes.retain(|size| size.entries > 0);
    Ok(sizes)
}

/// Estimates the number of pages that have some of these sorted `records`, and others too.
fn thinned_pages(
    disk: &LmdbRead,
    records: &[(Revision, bool)],
    page_bytes: usize,
) -> Result<usize> {
    let key_of = |(revision, is_tombstone): &(Revision, bool)| revision.record_key(*is_tombstone);
    let step = records.len().div_ceil(SAMPLES);
    let mut thinned_bytes = 0;
    for sample in records.iter().step_by(step) {
        let (mut bytes, mut kept, mut deleted) = (0, 0, 0);
        let rows = disk.scan(Table::Record, key_of(sample).as_ref())?;
        for row in rows.take(RECORDS_PER_SAMPLE) {
            let (key, value) = row?;
            bytes += pages::bytes_in_leaf(key.len(), value.len() + CHECKSUM_BYTES, page_bytes);
            match records.binary_search_by(|record| key_of(record).as_ref().cmp(key)) {
                Ok(_) => deleted += 1,
                Err(_) => kept += 1,
            }
        }
        if deleted > 0 && kept >= RECORDS_PER_SAMPLE / KEPT_PART {
            thinned_bytes += step * page_bytes.min(bytes / deleted);
        }
    }
    Ok(thinned_bytes / page_bytes)
}

fn free_bytes(environment: &Environment) -> u64 {
    let disk = environment.env.path().parent().and_then(DiskSpace::of);
    disk.map_or(u64::MAX, |disk| disk.free)
}

/// Moves about `bytes_max` bytes of records to the front tree. `false` if the disk is too full.
fn move_records(environment: &Environment, bytes_max: usize) -> Result<bool> {
    let free = free_bytes(environment);
    environment.write(|txn| {
        // Opened inside the write transaction, so that it has the same rows.
        let disk = LmdbRead::begin(environment)?;
        let mut batch = LmdbBatch::new(txn, environment)?;
        let mut bytes = 0;
        for row in disk.scan(Table::Record, &batch.records.first_unmoved())? {
            let (key, value) = row?;
            if value.len() as u64 > free / 2 {
                return Ok(false);
            }
            batch.move_record(key, value)?;
            bytes += key.len() + value.len();
            if bytes > bytes_max {
                break;
            }
        }
        Ok(true)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        backend::{Durable, Lmdb},
        memory_store::MemoryStore,
    };

    const ROWS: u32 = 40_000;

    /// Writes rows and deletes some. Then compares the estimate with what packing saves.
    fn check_estimate(value_bytes: impl Fn(u32) -> usize, is_deleted: impl Fn(u32) -> bool) {
        let dir = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open_unsynced(&dir.path().join("state")).unwrap();
        lmdb.commit(&mut |batch| {
            for row in 0..ROWS {
                let value = vec![0; value_bytes(row)];
                batch.append(Table::Record, &row.to_be_bytes(), &value)?;
            }
            let mut deleted = (0..ROWS).filter(|row| is_deleted(*row));
            deleted.try_for_each(|row| batch.delete(Table::Record, &row.to_be_bytes()))
        })
        .unwrap();
        let file = &lmdb.environment.file;
        let read = || LmdbRead::begin(&lmdb.environment).unwrap();
        let leaves = || used_tree_sizes(file, &read()).unwrap()[0].leaf_pages;

        let before = leaves();
        let predicted = surplus_leaves(file, &read()).unwrap();
        move_records(&lmdb.environment, usize::MAX).unwrap();
        let saved = before - leaves();
        assert!(
            predicted.abs_diff(saved) < before / 16,
            "of {before} leaves, {saved} were saved and {predicted} predicted"
        );
    }

    #[test]
    fn sample_predicts_what_packing_saves() {
        let random = |row: u32| crc32c::crc32c(&row.to_le_bytes());
        let mixed = |row| random(row) as usize % 1201;
        check_estimate(mixed, |_| false);
        check_estimate(mixed, |row| random(row).is_multiple_of(3));
        check_estimate(mixed, |row| row < ROWS / 3 && random(row) % 7 > 0);
        check_estimate(mixed, |row| row > ROWS / 10 * 9 && row.is_multiple_of(2));
    }

    /// Regression: the sample had the same positions in each branch. With pages of 4 KiB, a branch
    /// has 290 leaves of 7 such rows, and is sampled in 13 parts.
    #[test]
    fn sample_finds_gaps_that_recur() {
        let is_near_middle = |leaf: u32| (100..190).contains(&(leaf * 13 % 290));
        check_estimate(|_| 550, |row| row % 7 < 4 && !is_near_middle(row / 7));
    }

    #[test]
    fn packing_keeps_all_rows_beside_writes_and_restarts() {
        let dir = tempfile::tempdir().unwrap();
        let open = || Lmdb::open_unsynced(&dir.path().join("state")).unwrap();
        let mut lmdb = open();
        let model = MemoryStore::default();
        let mut rounds_with_two_trees = 0;
        let key = |number: u64| number.to_be_bytes();
        for round in 0..300 {
            for store in [&lmdb as &dyn Durable, &model] {
                let written = store.commit(&mut |batch| {
                    (round * 10..round * 10 + 10).try_for_each(|new| {
                        batch.append(
                            Table::Record,
                            &key(new),
                            &vec![new as u8; if new % 97 == 0 { 5000 } else { 300 }],
                        )?;
                        batch.delete(
                            Table::Record,
                            &key(u64::from(crc32c::crc32c(&key(new))) % (new + 1)),
                        )
                    })
                });
                written.unwrap();
            }
            lmdb.pack(20_000).unwrap();
            if round % 41 == 40 {
                drop(lmdb);
                lmdb = open();
            }
            let found = LmdbRead::begin(&lmdb.environment).unwrap();
            let expected = model.read().unwrap();
            let used = used_tree_sizes(&lmdb.environment.file, &found).unwrap();
            rounds_with_two_trees += usize::from(used.len() == 2);
            assert_eq!(
                found.last(Table::Record).unwrap(),
                expected.last(Table::Record).unwrap()
            );
            for from in [0, round * 3, round * 8, u64::MAX].map(key) {
                let [found, expected] = [&found, &*expected].map(|disk: &dyn DurableRead| {
                    let rows: Vec<_> = disk
                        .scan(Table::Record, &from)
                        .unwrap()
                        .map(Result::unwrap)
                        .collect();
                    (disk.get(Table::Record, &from).unwrap(), rows)
                });
                assert!(found == expected, "round {round}, from {from:?}");
            }
        }
        assert!(rounds_with_two_trees > 20, "{rounds_with_two_trees}");
    }
}
