//! Decides where the next slice of history starts.
//!
//! Every second slice starts at the watcher that is furthest behind. The slices between serve the
//! other watchers in turn, so that a watcher with a long history delays no other.

use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct ReadOrder {
    /// Whether the next slice is for the other watchers, not for the one that is furthest behind.
    is_for_others: bool,
    /// The revision after the last slice for the watcher that is furthest behind.
    furthest: i64,
    /// The revision after the last slice for the other watchers.
    others: i64,
}

impl ReadOrder {
    /// Returns where the next slice starts, and the watcher whose next revision that is.
    pub(super) fn next(&self, behind: &BTreeSet<(i64, usize)>) -> Option<(i64, usize)> {
        let after = |revision: i64| behind.range((revision.saturating_add(1), 0)..).next();
        if !self.is_for_others {
            return behind.first().copied();
        }
        // The turns continue after the last slice. At the end they begin again.
        after(self.others.max(self.furthest))
            .or_else(|| after(self.furthest))
            .or_else(|| behind.first())
            .copied()
    }

    /// Records a slice that ended before `to`.
    pub(super) fn served(&mut self, to: i64) {
        if self.is_for_others {
            self.others = to;
        } else {
            self.furthest = to;
        }
        self.is_for_others = !self.is_for_others;
    }
}
