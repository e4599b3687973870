//! Counts keys without reading them.
//!
//! The summaries of the index give the number of keys on disk. A count reads only the nodes at both
//! ends of its range, and those in which keys were created or deleted after its revision. Then it
//! adds the creations and deletes that are still in memory.

use bytes::Bytes;
use quorate_storage::{
    backend::{
        KeyTotals, RangeDelete, Result,
        index::{self, Cursor, IndexTree, Item, Subtree, Visit},
    },
    revision::Revision,
};

use super::view::View;
use crate::key_range::KeyRange;

/// Reading a node of the index counts as this many steps of a scan.
pub(super) const STEPS_PER_NODE: usize = 32;
/// This many creations and deletes in memory count as one step.
const CHANGES_PER_STEP: usize = 32;

impl View {
    /// Returns the number of keys in `range`, and subtracts the work from `steps_left`. If that
    /// reaches 0, the result is wrong.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn count(&self, range: &KeyRange, steps_left: &mut usize) -> Result<i64> {
        Ok(self.totals(range, steps_left)?.count)
    }

    /// Like [`Self::count`], but also adds up the lengths of the keys.
    pub(crate) fn totals(&self, range: &KeyRange, steps_left: &mut usize) -> Result<KeyTotals> {
        let mut totals = KeyTotals::default();
        // Each part of the range has the revision of a delete that left it empty, if one is known.
        let mut parts = vec![(range.clone(), None)];
        while let Some((part, emptied)) = parts.pop()
            && *steps_left > 0
        {
            // A delete that lacks its keys cannot count some of them. But its range was empty
            // afterwards, so a count there needs only the later changes.
            let Some(cut) = self.last_delete_cut_by(&part, emptied) else {
                totals += match emptied {
                    Some(emptied) => self.added_keys(&part, emptied, steps_left),
                    None => self.totals_of_whole_deletes(&part, steps_left)?,
                };
                continue;
            };
            *steps_left = steps_left.saturating_sub(STEPS_PER_NODE);
            let mut inside = part.starting_at(part.start().max(&cut.start).clone());
            if *part.start() < cut.start {
                let before = KeyRange::Between(part.start().clone(), cut.start.clone());
                parts.push((before, emptied));
            }
            if let Some(end) = cut.end.clone().filter(|end| part.contains(end)) {
                parts.push((part.starting_at(end.clone()), emptied));
                inside = KeyRange::Between(inside.start().clone(), end);
            }
            parts.push((inside, Some(cut.first)));
        }
        Ok(totals)
    }

    /// Returns the newest delete after revision `after` that lacks its keys, and of whose range
    /// `range` has only a part.
    fn last_delete_cut_by(
        &self,
        range: &KeyRange,
        after: Option<Revision>,
    ) -> Option<&RangeDelete> {
        let end = range.end();
        self.pending_deletes()
            .filter(|delete| Some(delete.first) > after)
            .filter(|delete| delete.is_cut_by(range.start(), end.as_deref()))
            .max_by_key(|delete| delete.first)
    }

    /// Like [`Self::totals`], for a range that has all or nothing of each delete that lacks its keys.
    fn totals_of_whole_deletes(
        &self,
        range: &KeyRange,
        steps_left: &mut usize,
    ) -> Result<KeyTotals> {
        let disk = self.disk()?;
        let main = self.upper().main;
        let end = range.end();
        let flushed = index::newest_revision(disk)?;
        let mut totals = KeyTotals::default();
        for &tree in IndexTree::needed_at(main, flushed) {
            let mut cursor = Cursor::new(disk, tree, range.start(), end.as_deref())?;
            let mut choose = |subtree: &Subtree<'_>| {
                let is_settled = subtree.summary.settled <= main;
                let is_too_new = main < subtree.summary.oldest;
                let is_all_gone = is_settled && tree == IndexTree::History;
                if is_too_new || is_all_gone || *steps_left == 0 {
                    return Visit::Skip;
                }
                if is_settled && subtree.is_inside {
                    return Visit::Take;
                }
                *steps_left = steps_left.saturating_sub(STEPS_PER_NODE);
                Visit::Enter
            };
            while let Some(item) = cursor.next(&mut choose)? {
                match item {
                    Item::Entry(entry) if entry.counts_at(main) => {
                        totals += KeyTotals::of(cursor.key());
                    }
                    Item::Entry(_) => {}
                    Item::Subtree(summary) => {
                        totals += KeyTotals {
                            count: summary.entries.cast_signed(),
                            bytes: summary.key_bytes.cast_signed(),
                        };
                    }
                }
            }
        }
        Ok(totals + self.added_keys(range, flushed, steps_left))
    }

    /// Returns by how much the keys of `range` have grown after a revision that is still in memory, or
    /// after the last one on disk.
    fn added_keys(&self, range: &KeyRange, after: Revision, steps_left: &mut usize) -> KeyTotals {
        let end = range.end();
        let mut totals = KeyTotals::default();
        for generation in self.generations() {
            let (added, visited) =
                generation.added_keys(range.start(), end.as_ref(), after, self.upper());
            totals += added;
            let steps = visited / CHANGES_PER_STEP;
            *steps_left = steps_left.saturating_sub(steps);
            generation.add_read_steps(steps);
        }
        totals
    }

    /// Returns a short end of `range` that has at least its last `keys` keys.
    pub(super) fn end_of_range(
        &self,
        range: &KeyRange,
        keys: usize,
        steps_left: &mut usize,
    ) -> Result<KeyRange> {
        let end = range.end();
        let (on_disk, _) = self.skip_current(range.start(), end.as_deref(), u64::MAX)?;
        // Some of the last keys on disk may be deleted by now, or may not exist at the view's
        // revision.
        let mut taken = keys as u64;
        while taken < on_disk && *steps_left > 0 {
            let (_, start) = self.skip_current(range.start(), end.as_deref(), on_disk - taken)?;
            let part = range.starting_at(start);
            if self.count(&part, steps_left)? >= keys as i64 {
                return Ok(part);
            }
            taken *= 4;
        }
        Ok(range.clone())
    }

    /// Skips up to `entries` entries of the current tree. Returns their number, and the key after
    /// them.
    fn skip_current(&self, start: &[u8], end: Option<&[u8]>, entries: u64) -> Result<(u64, Bytes)> {
        let mut cursor = Cursor::new(self.disk()?, IndexTree::Current, start, end)?;
        let mut skipped = 0;
        let choose = |subtree: &Subtree<'_>, left| {
            if subtree.is_inside && subtree.summary.entries <= left {
                Visit::Take
            } else {
                Visit::Enter
            }
        };
        while let Some(item) = cursor.next(|subtree| choose(subtree, entries - skipped))? {
            skipped += match item {
                Item::Subtree(summary) => summary.entries,
                Item::Entry(_) if skipped == entries => break,
                Item::Entry(_) => 1,
            };
        }
        Ok((skipped, Bytes::copy_from_slice(cursor.key())))
    }
}
