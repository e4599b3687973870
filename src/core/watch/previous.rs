//! Limits how long the previous values of some watchers delay all others.
//!
//! If the store exceeds the cache, each previous value is a read from the disk, and the only thread
//! of the hub waits for it. So they are announced in batches, which the disk reads together. The hub
//! begins no further batch in a part of its work that has waited for [`READING_TIME_MAX`].

use std::{borrow::Borrow, time::Duration};

use quorate_state::mvcc::Change;

use super::{History, WatchFault};

/// The events in one batch. A disk with 1,000 operations a second needs an eighth of a second for it.
pub(super) const BATCH_EVENTS: usize = 128;
/// A batch announces at most about this many bytes. Large values are read as a whole anyway.
const BATCH_BYTES: usize = 4 << 20;
const READING_TIME_MAX: Duration = Duration::from_millis(100);

/// The time that one part of the hub's work may spend on previous values: a list of new revisions,
/// a slice of history, or a step of a large revision.
pub(super) struct ReadingTime<'a> {
    history: &'a dyn History,
    /// The value of [`History::time_for_previous`] at which it is used up.
    end: Duration,
}

impl<'a> ReadingTime<'a> {
    pub(super) fn begin(history: &'a dyn History) -> Self {
        let end = history.time_for_previous() + READING_TIME_MAX;
        Self { history, end }
    }

    pub(super) fn is_used_up(&self) -> bool {
        self.history.time_for_previous() >= self.end
    }

    /// Announces the previous values for the first batch of these changes, each of which has its
    /// revision.
    pub(super) fn announce<C: Borrow<Change>>(
        &self,
        changes: impl Iterator<Item = (i64, C)>,
    ) -> Result<(), WatchFault> {
        let mut keys = changes.take(BATCH_EVENTS).filter_map(|(revision, change)| {
            let Change { key, creates, .. } = change.borrow();
            (!creates).then(|| (key.clone(), revision))
        });
        self.history.expect_previous(&mut keys, BATCH_BYTES)
    }

    /// Prepares to encode the event at position `at` of a list. `rest` has its change and the later
    /// ones. Returns `false` if the caller must stop before it, which it never must at the first.
    pub(super) fn prepare<'c>(
        &self,
        at: usize,
        rest: impl Iterator<Item = (i64, &'c Change)>,
    ) -> Result<bool, WatchFault> {
        if !at.is_multiple_of(BATCH_EVENTS) {
            return Ok(true);
        }
        if at > 0 && self.is_used_up() {
            return Ok(false);
        }
        self.announce(rest)?;
        Ok(true)
    }
}
