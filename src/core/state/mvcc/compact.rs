//! Sweeping: deletes history from disk that is unreadable after a compaction.
//!
//! Each entry of the index knows from which revision on it is not needed, and the summaries lead to
//! these entries. So a plan reads no record, and only the nodes with such entries. A sweep changes
//! no result, so each member sweeps at its own pace, in slices, in and between flushes.
//!
//! The disk copies each page that a commit changes. So a large part of history is planned at once,
//! and its rows are deleted in the order in which they are stored:
//!
//! 1. The records, by revision. A value is never left without the tombstone that hides it. That
//!    matters for backups, which have only the records.
//! 2. Their entries in the index, by key.
//!
//! A sweep can be interrupted at any point. A new plan begins with the entries that are left.

use quorate_storage::{
    backend::{
        DurableRead, Result,
        index::{Cursor, IndexTree, Summary},
    },
    revision::Revision,
};

use super::{count::STEPS_PER_NODE, window::Window};

/// A slice ends when the keys of its entries, which it holds in memory, have this many bytes.
const KEY_BYTES_PER_SLICE: usize = 8 << 20;

/// What one commit deletes.
#[derive(Debug, Default)]
pub struct SweepSlice {
    /// The revisions of records, each with whether it is a tombstone.
    pub records: Vec<(Revision, bool)>,
    /// The keys and revisions of entries in the index.
    pub(super) entries: Vec<(Vec<u8>, Revision)>,
    /// The main revision up to which compactions are complete after this slice. `None` if the plan
    /// has more.
    pub end: Option<i64>,
}

/// The rest of one part of a sweep.
pub struct SweepPlan {
    /// The plan removes what a compaction at this main revision makes unreadable.
    to: i64,
    records: std::vec::IntoIter<(Revision, bool)>,
}

impl SweepPlan {
    /// Plans the sweep of a compaction at main revision `to`, or of an earlier revision if that has
    /// more than `records_max` records. `to` must not be above the newest revision on disk.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn new(disk: &dyn DurableRead, to: i64, records_max: usize) -> Result<Self> {
        let plan = Self::unless_cancelled(disk, to, records_max, &|| false)?;
        Ok(plan.expect("it is not cancelled"))
    }

    /// Like [`Self::new`], but returns `None` as soon as `is_cancelled` is true. Planning reads the
    /// index of all history, which may take minutes on a slow disk.
    ///
    /// # Errors
    /// Those of [`Self::new`].
    pub fn unless_cancelled(
        disk: &dyn DurableRead,
        to: i64,
        records_max: usize,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<Self>> {
        let mut from = Summary::of_tree(disk, IndexTree::History)?.until.min(to);
        let mut records = Vec::new();
        loop {
            let mut window = Window::new(from, to, records_max - records.len());
            let mut cursor = Cursor::new(disk, IndexTree::History, &[], None)?;
            while let Some(entry) = cursor.next_entry(|summary| summary.until <= window.to)? {
                if is_cancelled() {
                    return Ok(None);
                }
                window.add(
                    entry.until.unwrap_or(i64::MAX),
                    (entry.revision, entry.version.tombstone),
                );
            }
            records.extend(window.items.into_iter().map(|(_, record)| record));
            // A small plan would rewrite nearly as many pages as a large one.
            if window.to == to || records.len() >= records_max / 2 {
                records.sort_unstable();
                return Ok(Some(Self {
                    to: window.to,
                    records: records.into_iter(),
                }));
            }
            from = window.to + 1;
        }
    }

    /// Returns the records that are left to delete, sorted, as in [`SweepSlice::records`].
    pub fn records(&self) -> &[(Revision, bool)] {
        self.records.as_slice()
    }

    /// Returns the next slice, which changes about `pages_max` pages at most. All earlier slices
    /// must already be removed from `disk`.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn next_slice(&mut self, disk: &dyn DurableRead, pages_max: usize) -> Result<SweepSlice> {
        let mut slice = SweepSlice {
            records: self.records.by_ref().take(pages_max).collect(),
            ..SweepSlice::default()
        };
        let mut cursor = Cursor::new(disk, IndexTree::History, &[], None)?;
        let mut steps = slice.records.len() * STEPS_PER_NODE;
        let steps_max = pages_max.saturating_mul(STEPS_PER_NODE);
        let mut key_bytes = 0;
        // Entries are removed only after the last record of the plan.
        if self.records.len() > 0 {
            return Ok(slice);
        }
        loop {
            let is_out_of_steps = steps >= steps_max && !slice.entries.is_empty();
            if is_out_of_steps || key_bytes >= KEY_BYTES_PER_SLICE {
                break;
            }
            let entry = cursor.next_entry(|summary| {
                let is_entered = summary.until <= self.to;
                if is_entered {
                    steps += STEPS_PER_NODE;
                }
                is_entered
            })?;
            let Some(entry) = entry else {
                return Ok(SweepSlice {
                    end: Some(self.to),
                    ..slice
                });
            };
            if entry.until.is_some_and(|until| until <= self.to) {
                slice.entries.push((cursor.key().to_vec(), entry.revision));
                steps += 1;
                key_bytes += cursor.key().len();
            }
        }
        Ok(slice)
    }
}
