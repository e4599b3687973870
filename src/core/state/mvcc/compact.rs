//! Sweeping: deletes history from disk that is unreadable after a compaction.
//!
//! A sweep reads only the records between the last sweep and the compact revision. Each of them
//! replaces the older versions of its key, which no readable revision needs any more. A tombstone
//! below the compact revision is not needed either. As in etcd, one exactly at it stays until the
//! next compaction. A sweep changes no result, so each member sweeps at its own pace, in slices, as
//! part of ordinary flushes.
//!
//! The disk copies each page that a commit changes. So a large part of history is planned at once,
//! and its rows are deleted in the order in which they are stored. Each page is then copied about
//! once, not once per slice:
//!
//! 1. replaced records, by revision
//! 2. rows of the index, from the last key to the first, and the oldest version of each key first:
//!    a version is never left without the tombstone that hides it
//! 3. records of tombstones, by revision
//!
//! A sweep can be interrupted at any point, since a new plan begins with the records that are left.
//! The newest record of a key is deleted last or not at all, so a later plan finds the key and its
//! index rows again.

use std::{collections::BTreeSet, iter::Peekable};

use bytes::Bytes;

use super::record::key_in;
use quorate_storage::{
    backend::{BackendError, DurableRead, IndexKey, LongIndex, Result, Table, Version, table, unpack_record},
    revision::Revision,
};

/// A plan takes no further revision once its keys, which it holds in memory, have this many bytes.
const KEY_BYTES_PER_PLAN: usize = 32 * 1024 * 1024;

/// The part of history to sweep: main revisions `[from, to]`, where history below `compact` is
/// unreadable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SweepSpan {
    pub from: i64,
    /// At most `compact`, and at most the newest revision on disk.
    pub to: i64,
    pub compact: i64,
}

/// A row to delete.
#[derive(Debug)]
pub enum SweptRow {
    Record {
        revision: Revision,
        tombstone: bool,
    },
    Index(Box<[u8]>),
    /// A version of a key that is too long for the index on disk: its record and its row in
    /// [`Table::Long`].
    Long {
        key: Bytes,
        revision: Revision,
        tombstone: bool,
    },
}

/// The end of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SweepEnd {
    /// The main revision with which the next plan begins.
    pub next: i64,
    /// The whole span is swept.
    pub done: bool,
}

/// Rows to delete in one commit.
#[derive(Debug)]
pub struct SweepSlice {
    pub rows: Vec<SweptRow>,
    /// `None` if the plan has more rows.
    pub end: Option<SweepEnd>,
}

/// The rows to delete for one part of a sweep, in order.
pub struct SweepPlan {
    rows: Peekable<Box<dyn Iterator<Item = SweptRow> + Send>>,
    end: SweepEnd,
}

impl SweepPlan {
    /// Returns the next rows, at most `rows_max`.
    pub fn next_slice(&mut self, rows_max: usize) -> SweepSlice {
        let rows = self.rows.by_ref().take(rows_max).collect();
        SweepSlice { rows, end: self.rows.peek().is_none().then_some(self.end) }
    }
}

/// Plans a sweep of about the first `records_max` records of a span. It covers whole main
/// revisions, so that the next plan can begin with one.
pub fn plan_sweep(disk: &dyn DurableRead, long: &LongIndex, span: SweepSpan, records_max: usize) -> Result<SweepPlan> {
    let SweepSpan { from, to, compact } = span;
    assert!(to <= compact, "only unreadable history is swept");
    let mut end = SweepEnd { next: to, done: true };
    let mut keys: BTreeSet<Box<[u8]>> = BTreeSet::new();
    let mut found = Superseded::default();
    let (mut records, mut key_bytes, mut main) = (0, 0, from);
    // The start is at least 0, because the key of a negative revision sorts after all records.
    for row in disk.scan(Table::Record, Revision::new(from.max(0), 0).record_key(false).as_ref())? {
        let (at, record) = row?;
        let damaged = || damaged(Table::Record, at);
        let (revision, tombstone) = Revision::from_record_key(at).ok_or_else(damaged)?;
        if revision.main > to {
            break;
        }
        if revision.main > main && (records >= records_max || key_bytes >= KEY_BYTES_PER_PLAN) {
            end = SweepEnd { next: revision.main, done: false };
            break;
        }
        (records, main) = (records + 1, revision.main);
        let record = unpack_record(disk, at, record)?;
        let key = key_in(&record).ok_or_else(damaged)?;
        // After an interrupted sweep this record may be all that is left of a deleted key.
        if tombstone && revision.main < compact && !table::is_long(key) {
            found.tombstones.push(revision);
        }
        if !keys.contains(key) {
            key_bytes += key.len();
            keys.insert(key.into());
        }
    }
    let newest = Revision::new(if end.done { to } else { end.next - 1 }, u32::MAX);
    for key in keys {
        if table::is_long(&key) {
            found.add_long(long, &key.into(), newest, compact);
        } else {
            found.add_indexed(disk, &key, newest, compact)?;
        }
    }
    Ok(SweepPlan { rows: found.into_rows().peekable(), end })
}

/// Rows that no readable revision needs.
#[derive(Default)]
struct Superseded {
    records: Vec<Revision>,
    tombstones: Vec<Revision>,
    index: Vec<Box<[u8]>>,
    long: Vec<(Revision, Bytes, bool)>,
}

impl Superseded {
    /// Adds all versions of a key that are older than its newest one at or below `newest`. Also
    /// adds the newest one, if it is not needed.
    fn add_indexed(&mut self, disk: &dyn DurableRead, key: &[u8], newest: Revision, compact: i64) -> Result<()> {
        let mut from = Vec::new();
        table::index_prefix(key, &mut from);
        let shared = from.len();
        table::push_inverted(newest, &mut from);
        let mut is_newest = true;
        for row in disk.scan(Table::Index, &from)? {
            let (at, value) = row?;
            let (prefix, revision) = table::split_index_key(at).ok_or_else(|| damaged(Table::Index, at))?;
            if *prefix != from[..shared] {
                break;
            }
            let version = Version::decode(value).ok_or_else(|| damaged(Table::Index, at))?;
            if !std::mem::take(&mut is_newest) || is_unneeded(revision, version.tombstone, compact) {
                assert!(revision.main <= compact, "versions above the compact revision are kept");
                self.index.push(at.into());
                let records = if version.tombstone { &mut self.tombstones } else { &mut self.records };
                records.push(revision);
            }
        }
        Ok(())
    }

    /// Like [`Self::add_indexed`], for a key that is too long for the index on disk.
    fn add_long(&mut self, long: &LongIndex, key: &Bytes, newest: Revision, compact: i64) {
        let mut is_newest = true;
        for entry in long.versions().range(IndexKey::new(key.clone(), newest)..) {
            let at = entry.key();
            if at.key != *key {
                break;
            }
            let tombstone = entry.value().tombstone;
            if !std::mem::take(&mut is_newest) || is_unneeded(at.revision, tombstone, compact) {
                self.long.push((at.revision, at.key.clone(), tombstone));
            }
        }
    }

    fn into_rows(self) -> Box<dyn Iterator<Item = SweptRow> + Send> {
        let Self { mut records, mut tombstones, mut index, mut long } = self;
        records.sort_unstable();
        tombstones.sort_unstable();
        tombstones.dedup();
        // They were found in key order, newest version first.
        index.reverse();
        // The oldest version of each key comes first here too: readers find these versions in
        // memory.
        long.sort_unstable_by_key(|(revision, ..)| *revision);
        let records = records.into_iter().map(|revision| SweptRow::Record { revision, tombstone: false });
        let long = long.into_iter().map(|(revision, key, tombstone)| SweptRow::Long { key, revision, tombstone });
        let tombstones = tombstones.into_iter().map(|revision| SweptRow::Record { revision, tombstone: true });
        Box::new(records.chain(long).chain(index.into_iter().map(SweptRow::Index)).chain(tombstones))
    }
}

/// Whether the newest version of a key at or below the compact revision can be deleted.
fn is_unneeded(revision: Revision, tombstone: bool, compact: i64) -> bool {
    revision.main < compact && tombstone
}

fn damaged(table: Table, key: &[u8]) -> BackendError {
    BackendError::Damaged { table: table.name(), key: key.to_vec() }
}
