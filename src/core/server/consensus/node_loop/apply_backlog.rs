//! Limits the committed entries that wait for the apply thread.

use std::collections::VecDeque;

/// Bytes of committed entries that may wait for the apply thread. Beyond that, committed entries
/// stay in the log.
const APPLY_BACKLOG_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Each entry counts as this many bytes more. A tiny one was measured at 135 bytes of memory.
const ENTRY_BYTES: usize = 160;

/// Committed entries that wait for the apply thread: the last index and size of each batch.
#[derive(Default)]
pub(super) struct Backlog {
    batches: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Backlog {
    /// Adds a batch that ends at index `last`, and whose entries have `data_bytes` together.
    pub(super) fn push(&mut self, last: u64, entries: usize, data_bytes: usize) {
        let bytes = data_bytes + entries * ENTRY_BYTES;
        self.batches.push_back((last, bytes));
        self.bytes += bytes;
    }

    pub(super) fn applied(&mut self, index: u64) {
        while let Some(&(last, bytes)) = self.batches.front()
            && last <= index
        {
            self.batches.pop_front();
            self.bytes -= bytes;
        }
    }

    /// The batch that is being applied does not count, so one large entry never fills the backlog.
    pub(super) fn is_full(&self) -> bool {
        let in_progress = self.batches.front().map_or(0, |&(_, bytes)| bytes);
        self.bytes - in_progress > APPLY_BACKLOG_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlog_holds_what_is_not_applied() {
        let mut backlog = Backlog::default();
        backlog.push(9, 1, 2 * APPLY_BACKLOG_BYTES_MAX);
        backlog.push(10, 1, APPLY_BACKLOG_BYTES_MAX - ENTRY_BYTES);
        assert!(!backlog.is_full());
        backlog.push(12, 2, 1);
        assert!(backlog.is_full());
        backlog.applied(11);
        assert!(!backlog.is_full());
        assert_eq!(backlog.bytes, 2 * ENTRY_BYTES + 1);
    }

    /// Regression: a follower with 128 MiB was killed when it held 800,000 tiny entries.
    #[test]
    fn tiny_entries_fill_the_backlog_by_their_number() {
        let mut backlog = Backlog::default();
        for batch in 1..=200 {
            backlog.push(batch * 1000, 1000, 30_000);
        }
        assert!(backlog.is_full());
    }
}
