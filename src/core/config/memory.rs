//! The ledger of memory: how much of it each kind of work may use.
//!
//! Every limit that grows with the memory comes from [`MemoryShares::of`]. The shares add up to
//! seven eighths of the memory. The rest is for the program itself, and for queues of a fixed size.
//! The last four limits are not a part of that sum. Three of them refuse rare work that cannot be
//! divided, and for which even an otherwise idle member has too little memory.
//!
//! `docs/internals/limits.md` explains what happens when a share is used up.

use crate::limits::{COUNTED_BYTES_MAX, FORWARDED_BYTES_MAX};

const MIB: usize = 1 << 20;

/// Shares are given in these parts of the memory.
const PARTS: usize = 32;
/// What even a small member holds just after many writes.
const BUSY_BYTES: usize = 64 * MIB;

/// The limits in bytes, for all clients together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryShares {
    /// Messages of which only a part has arrived.
    pub arriving_messages: usize,
    /// What messages in gzip grow by when they are decompressed.
    pub gzip_growth: usize,
    /// Calls in progress, with their messages.
    pub requests: usize,
    /// What reads have found and not sent yet: mainly the locations of records.
    pub results: usize,
    /// Responses and events that clients have not read yet.
    pub unread_responses: usize,
    /// Watchers and their keys.
    pub watchers: usize,
    /// Events that wait in the queues of watch streams. A shared event counts for each stream.
    pub queued_events: usize,
    /// Revisions that wait for the watch thread. It reads older ones from the history.
    pub watch_feed: usize,
    /// Recent entries for followers that lag. Older ones are read from the log.
    pub recent_entries: usize,
    /// Applied changes that are not in the state file yet.
    pub unflushed_changes: usize,
    /// The keys of one delete, or of one lease. They are deleted in one step. The limits for
    /// leases and for the records of the v2 API follow from it, because those stay in memory.
    pub deleted_keys: usize,
    /// The keys that one range sorts.
    pub sorted_keys: usize,
    /// The events of one revision for a watcher. They are sent as one response.
    pub revision_events: usize,
    /// Proposals that a follower has forwarded, and that are not committed yet. This limits its
    /// writes for each commit. The leader holds as much for each follower.
    pub forwarded_proposals: usize,
}

impl MemoryShares {
    /// Divides this many bytes. Some shares have a ceiling, above which more would not be faster.
    pub fn of(memory_bytes: usize) -> Self {
        let parts = |count: usize| memory_bytes / PARTS * count;
        Self {
            arriving_messages: parts(3),
            gzip_growth: parts(2),
            requests: parts(6),
            results: parts(2).min(256 * MIB),
            unread_responses: parts(4).min(512 * MIB),
            watchers: parts(4),
            queued_events: parts(1).min(256 * MIB),
            watch_feed: parts(1).min(32 * MIB),
            recent_entries: parts(1).min(32 * MIB),
            unflushed_changes: parts(4).min(1024 * MIB),
            deleted_keys: (memory_bytes.saturating_sub(BUSY_BYTES) / 2).max(parts(8)),
            sorted_keys: parts(12),
            revision_events: parts(6),
            forwarded_proposals: (memory_bytes / 64).clamp(COUNTED_BYTES_MAX, FORWARDED_BYTES_MAX),
        }
    }

    /// Applies `--max-unread-bytes`. Results get half as much as the responses that they become.
    pub fn with_unread_responses(self, bytes: usize) -> Self {
        Self {
            unread_responses: bytes,
            results: bytes.div_ceil(2),
            ..self
        }
    }
}

/// Returns the memory of this machine in bytes, or the limit of this process if that is lower.
pub fn machine_memory_bytes() -> usize {
    usize::try_from(quorate_platform::memory_bytes()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_leave_an_eighth_of_the_memory() {
        for memory in (6..=20).map(|power| MIB << power) {
            // This pattern names each field, so that a new share cannot be left out.
            let MemoryShares {
                arriving_messages,
                gzip_growth,
                requests,
                results,
                unread_responses,
                watchers,
                queued_events,
                watch_feed,
                recent_entries,
                unflushed_changes,
                deleted_keys: _,
                sorted_keys: _,
                revision_events: _,
                forwarded_proposals: _,
            } = MemoryShares::of(memory);
            let of_calls = arriving_messages + gzip_growth + requests + results + unread_responses;
            let of_watches = watchers + queued_events + watch_feed;
            let of_writes = recent_entries + unflushed_changes;
            assert!(
                of_calls + of_watches + of_writes <= memory / 8 * 7,
                "{memory}"
            );
        }
    }
}
