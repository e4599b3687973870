//! Limits the committed entries that wait for the apply thread.

use std::collections::VecDeque;

/// Bytes of committed entries that may wait for the apply thread. Beyond that, committed entries
/// stay in the log.
const APPLY_BACKLOG_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Committed entries that wait for the apply thread: the last index and size of each batch.
#[derive(Default)]
pub(super) struct Backlog {
    batches: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Backlog {
    pub(super) fn push(&mut self, last: u64, bytes: usize) {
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
        backlog.push(9, 2 * APPLY_BACKLOG_BYTES_MAX);
        backlog.push(10, APPLY_BACKLOG_BYTES_MAX);
        assert!(!backlog.is_full());
        backlog.push(12, 1);
        assert!(backlog.is_full());
        backlog.applied(11);
        assert!(!backlog.is_full());
        assert_eq!(backlog.bytes, 1);
    }
}
