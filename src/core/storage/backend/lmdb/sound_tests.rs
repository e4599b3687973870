//! No check may call a file damaged that LMDB has written.

use std::{env, path::Path, sync::Arc};

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    super::{Batch, Durable, Result, StoreCopy, Table, salvage_rows},
    Lmdb,
};
use crate::memory_store::MemoryStore;

/// Commits in one file, before it is defragmented.
const COMMITS_PER_FILE: u64 = 250;

/// Regression test: the member refused to start with "page 5 is not the first of 2 of a large
/// value".
#[test]
fn large_value_may_have_more_pages_than_it_needs() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state");
    let replace = |batch: &mut dyn Batch| {
        [400_000, 100_000]
            .iter()
            .try_for_each(|bytes| batch.put(Table::Meta, b"k", &vec![1; *bytes]))
    };
    Lmdb::open(&path)
        .unwrap()
        .commit(&mut |batch| replace(batch))
        .unwrap();
    assert_eq!(
        Lmdb::open(&path)
            .unwrap()
            .read()
            .unwrap()
            .get(Table::Meta, b"k")
            .unwrap()
            .unwrap()
            .len(),
        100_000
    );
}

/// `QUORATE_TEST_COMMITS` sets the number of commits.
#[test]
fn random_work_causes_no_false_alarm() {
    let commits: u64 =
        env::var("QUORATE_TEST_COMMITS").map_or(2000, |commits| commits.parse().unwrap());
    for seed in 0..commits.div_ceil(4 * COMMITS_PER_FILE) {
        let dir = tempfile::tempdir().unwrap();
        let mut work = Work {
            random: StdRng::seed_from_u64(seed),
            records: Vec::new(),
            next_record: 0,
        };
        let mut lmdb = Arc::new(Lmdb::open_unsynced(&dir.path().join("0")).unwrap());
        for file in 0..4 {
            let path = dir.path().join(file.to_string());
            let mut readers = Vec::new();
            for commit in 0..COMMITS_PER_FILE {
                lmdb.commit(&mut |batch| work.change(batch)).unwrap();
                match work.random.random_range(0..50) {
                    0 => readers.push(lmdb.read().unwrap()),
                    1..4 => readers.clear(),
                    4..14 => drop(lmdb.pack(30_000).unwrap()),
                    _ => {}
                }
                check(&lmdb, &path).unwrap_or_else(|error| {
                    panic!("seed {seed}, file {file}, commit {commit}: {error}")
                });
            }
            let target =
                Arc::new(Lmdb::open_unsynced(&dir.path().join((file + 1).to_string())).unwrap());
            let mut copy = StoreCopy::new(target.clone());
            while !copy.step(&*lmdb.read().unwrap(), 100_000).unwrap() {}
            drop((readers, std::mem::replace(&mut lmdb, target)));
            Lmdb::open_read_only(&path).unwrap();
            let losses = salvage_rows(&path, &MemoryStore::default()).unwrap();
            assert!(
                losses.incomplete.is_empty(),
                "seed {seed}, file {file}: {losses:?}"
            );
        }
    }
}

/// Runs the checks of the start, of the scrub thread, of scans and of searches.
fn check(lmdb: &Lmdb, path: &Path) -> Result<()> {
    Lmdb::check_all_pages(path)?;
    lmdb.check_pages()?;
    let disk = lmdb.read()?;
    for table in Table::ALL {
        // A whole scan ends with an error if the number of rows is wrong.
        let rows = disk.scan(table, &[])?.collect::<Result<Vec<_>>>()?;
        assert!(
            rows.is_sorted_by(|before, after| before.0 < after.0)
                && disk.last(table)? == rows.last().copied()
        );
        for &(key, value) in rows.iter().step_by(20) {
            assert!(
                disk.scan(table, key)?.next().transpose()? == Some((key, value))
                    && disk.get(table, key)? == Some(value)
            );
            // This search ends between two rows.
            disk.scan(table, &[key, &[0]].concat())?
                .next()
                .transpose()?;
        }
    }
    Ok(())
}

struct Work {
    random: StdRng,
    /// The keys of the records that exist.
    records: Vec<u64>,
    next_record: u64,
}

impl Work {
    fn change(&mut self, batch: &mut dyn Batch) -> Result<()> {
        let random = &mut self.random;
        for _ in 0..random.random_range(1..20) {
            // A value of megabytes leaves a list of free pages that is a large value itself.
            let bytes_max = match random.random_range(0..5000) {
                0 => 5_000_000,
                1..50 => 60_000,
                50..600 => 5000,
                _ => 300,
            };
            let value = vec![1; random.random_range(0..bytes_max)];
            let number: u8 = random.random();
            // Long keys make deep trees.
            let key = vec![number; (1 + usize::from(number) * 2).min(510)];
            match random.random_range(0..3) {
                0 => {
                    self.next_record += 1;
                    self.records.push(self.next_record);
                    batch.append(Table::Record, &self.next_record.to_be_bytes(), &value)?;
                }
                1 => [&value[..], &value[..value.len() / 2]]
                    .iter()
                    .try_for_each(|value| batch.put(Table::Attach, &key, value))?,
                _ => batch.delete(Table::Attach, &key)?,
            }
        }
        if random.random_ratio(1, 40) {
            let kept_part: f64 = random.random();
            for record in self
                .records
                .extract_if(.., |_| !random.random_bool(kept_part))
            {
                batch.delete(Table::Record, &record.to_be_bytes())?;
            }
        }
        Ok(())
    }
}
