//! The pages that the records would fill in etcd, for the space quota in etcd mode.
//!
//! `etcd_size.rs` has a lower limit, which is cheap to keep up to date. etcd may need twice as
//! much, and in etcd mode the data must fit when etcd takes over again. The exact size depends on
//! the order of the records, so they are read: all of them at first, and then only the new ones.
//!
//! After a compaction all records are counted again, in steps. The old count stays in use until the
//! last step. It is too high meanwhile, so the data still fits.

use super::super::{DurableRead, Result, Table, table::meta, unpacked_len};
use crate::bbolt::BucketSize;

/// Stored bytes that one step of a new count reads. Flushes wait for it.
const STEP_BYTES: usize = 16 << 20;

/// The counts of one open file. They are kept only in memory.
#[derive(Default)]
pub(super) struct EtcdPages {
    current: Option<Count>,
    /// The count that replaces `current` when it is complete.
    next: Option<Count>,
}

impl EtcdPages {
    /// Returns the size of the records in etcd's file, in bytes.
    pub(super) fn bytes(&mut self, disk: &dyn DurableRead) -> Result<u64> {
        self.recount_step(disk)?;
        let swept = meta::revision(disk, meta::SWEPT_REVISION)?;
        let current = self.current.get_or_insert_with(|| Count::new(swept));
        current.advance(disk, usize::MAX)?;
        Ok(current.size.bytes())
    }

    /// Continues a new count, if a compaction has ended since the last one began. Returns whether
    /// it did.
    pub(super) fn recount_step(&mut self, disk: &dyn DurableRead) -> Result<bool> {
        let Some(current) = &self.current else {
            return Ok(false);
        };
        let swept = meta::revision(disk, meta::SWEPT_REVISION)?;
        if current.swept == swept {
            return Ok(false);
        }
        let next = self.next.get_or_insert_with(|| Count::new(swept));
        let is_complete = next.advance(disk, STEP_BYTES)?;
        if is_complete {
            self.current = self.next.take();
        }
        Ok(true)
    }
}

struct Count {
    /// The last compaction that was complete when the count began.
    swept: Option<i64>,
    /// The records from this key on are not counted yet.
    from: Vec<u8>,
    size: BucketSize,
}

impl Count {
    fn new(swept: Option<i64>) -> Self {
        Self {
            swept,
            from: Vec::new(),
            size: BucketSize::default(),
        }
    }

    /// Counts about `bytes_max` stored bytes of further records. Returns whether none is left.
    fn advance(&mut self, disk: &dyn DurableRead, bytes_max: usize) -> Result<bool> {
        let mut bytes = 0;
        for row in disk.scan(Table::Record, &self.from)? {
            let (key, stored) = row?;
            self.size.add(key.len() + unpacked_len(stored));
            key.clone_into(&mut self.from);
            self.from.push(0);
            bytes += key.len() + stored.len();
            if bytes > bytes_max {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Lmdb, *};
    use crate::backend::{Batch, Durable};

    #[test]
    fn count_is_too_high_until_the_last_step_after_a_compaction() {
        let dir = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open_unsynced(&dir.path().join("state")).unwrap();
        let megabytes = || lmdb.sizes().unwrap().charged >> 20;
        let value = vec![10; 1 << 20];
        let mut fill = |batch: &mut dyn Batch| {
            batch.put(Table::Meta, meta::ETCD_MODE, &[1])?;
            (0..50_u8).try_for_each(|key| batch.append(Table::Record, &[key], &value))
        };
        lmdb.commit(&mut fill).unwrap();
        assert_eq!(megabytes(), 50);
        let mut compact = |batch: &mut dyn Batch| {
            batch.put(Table::Meta, meta::SWEPT_REVISION, &10_i64.to_le_bytes())?;
            (0..10_u8).try_for_each(|key| batch.delete(Table::Record, &[key]))
        };
        lmdb.commit(&mut compact).unwrap();
        lmdb.commit(&mut |batch| batch.append(Table::Record, &[50], &value))
            .unwrap();
        assert_eq!(megabytes(), 51);
        while lmdb.pack(1 << 20).unwrap() {}
        assert_eq!(megabytes(), 41);
    }
}
