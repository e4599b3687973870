//! Raises the revision of a restored or recovered cluster above all that clients have seen.
//!
//! The data does not show how far the lost cluster had come, or how often this data was restored
//! before. So the new revision is the reading of a clock that runs faster than any cluster's
//! revision. All history below it is compacted. A client that continues from an old revision then
//! gets an error, and reads all keys again.

use quorate_storage::backend::Result;

use super::{
    store::MvccStore,
    write_txn::{WriteTxn, WriterDisk},
};

/// What etcd 3.7's guide to disaster recovery adds to a revision. It covers a week of 1,500 writes
/// a second.
pub const REVISION_MARGIN: i64 = 1_000_000_000;

/// The clock of [`revision_above`] begins on 1 January 2026.
const EPOCH_UNIX_MILLIS: u64 = 1_767_225_600_000;

const REVISIONS_PER_MILLI: i64 = 100;

/// The command that raises the revision of a cluster whose members were restored separately. Each
/// member proposes it before it serves clients, and only the first one has an effect.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct RevisionRaise {
    /// The revision with which the members were restored.
    #[prost(int64, tag = "1")]
    pub from: i64,
    #[prost(int64, tag = "2")]
    pub to: i64,
}

impl RevisionRaise {
    /// Returns the raise from this revision, at this time.
    pub fn at(from: i64, unix_millis: u64) -> Self {
        let to = revision_above(from, unix_millis);
        Self { from, to }
    }

    /// Whether it has an effect on a store with these revisions. Keys may expire before the raise, so
    /// only the compaction shows an earlier one.
    pub fn is_due(self, current: i64, compacted: i64) -> bool {
        compacted <= self.from && self.to > current
    }

    /// Raises the revision and compacts all history, if that is due. Returns whether it was.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn apply(self, store: &MvccStore, disk: &mut WriterDisk) -> Result<bool> {
        if !self.is_due(store.current_revision(), store.compact_revision()) {
            return Ok(false);
        }
        store.publish(self.to - 1);
        let mut txn = WriteTxn::begin(store, disk);
        txn.use_revision()?;
        txn.end();
        let compacted = store.compact(self.to);
        assert!(compacted.is_ok(), "a new revision can be compacted");
        Ok(true)
    }
}

/// Chooses the first revision of a cluster whose clients have seen at least the revision `seen`.
///
/// The result has at most 14 digits until 2057: lua-cjson 2.1 rounds longer numbers in requests. If
/// the clock is behind `seen`, it is wrong, and [`REVISION_MARGIN`] is added instead.
pub fn revision_above(seen: i64, unix_millis: u64) -> i64 {
    let millis = i64::try_from(unix_millis.saturating_sub(EPOCH_UNIX_MILLIS)).unwrap_or(0);
    match millis.checked_mul(REVISIONS_PER_MILLI) {
        Some(clock) if clock > seen => clock,
        _ => seen.saturating_add(REVISION_MARGIN),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_follows_the_clock_unless_that_is_behind() {
        let second = EPOCH_UNIX_MILLIS + 1000;
        assert_eq!(revision_above(7, second), 100_000);
        assert_eq!(revision_above(100_000, second), 100_000 + REVISION_MARGIN);
        assert_eq!(revision_above(7, 0), 7 + REVISION_MARGIN);
    }
}
