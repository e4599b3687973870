//! The durable part of Raft as plain data, and the trait [`LogStore`] that keeps it.
//!
//! A [`LogWrite`] is applied in this order: reset, entries, hard state, cut. It is atomic, and
//! durable when [`LogStore::write`] returns.
//!
//! Every write is synced. Consensus asks for one only when something must be durable; a new commit
//! index alone is written with the next record. So a record that is followed by another one was
//! synced. This distinguishes a damaged record from a torn tail.

use bytes::Bytes;

/// A position in the log. `{0, 0}` is before the first entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct LogPoint {
    pub index: u64,
    pub term: u64,
}

/// The term and vote, which must survive a crash (Raft paper, figure 2), and the commit index. The
/// commit index may lag; it only saves time after a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HardState {
    pub term: u64,
    pub vote: u64,
    pub commit: u64,
}

impl HardState {
    /// Checks that `next` keeps what this state has promised to other members.
    ///
    /// # Panics
    /// If the term or the commit index goes back, or a second vote is given in a term.
    pub(super) fn assert_allows(self, next: Self) {
        let may_vote = next.term > self.term || self.vote == 0 || next.vote == self.vote;
        assert!(
            next.term >= self.term && next.commit >= self.commit && may_vote,
            "{next:?} breaks a promise of {self:?}"
        );
    }
}

/// The kind of a log entry. The numbers are used on the wire and on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogKind {
    Proposal = 0,
    /// A membership change: `data` encodes it, `context` comes from the proposer.
    ConfChange = 1,
}

impl LogKind {
    /// Returns the kind with this number, as it is used on the wire and on disk.
    pub fn from_number(number: i32) -> Option<Self> {
        match number {
            0 => Some(Self::Proposal),
            1 => Some(Self::ConfChange),
            _ => None,
        }
    }
}

/// One entry of the Raft log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub index: u64,
    pub term: u64,
    pub kind: LogKind,
    pub data: Bytes,
    pub context: Bytes,
}

impl LogEntry {
    /// The approximate size of the entry in memory, in bytes.
    pub fn weight(&self) -> usize {
        self.data.len() + self.context.len() + ENTRY_OVERHEAD_BYTES
    }
}

/// Bytes of an entry besides its data and context.
pub(super) const ENTRY_OVERHEAD_BYTES: usize = 24;

/// Everything that one step of consensus must make durable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogWrite {
    /// Passed to [`super::Node::persisted`] when the write is durable. Ascending.
    pub number: u64,
    /// Removes all entries. The log starts again after this position.
    pub reset: Option<LogPoint>,
    /// Consecutive entries. They replace all stored entries from the first one's index on.
    pub entries: Vec<LogEntry>,
    pub hard_state: Option<HardState>,
    /// Removes entries up to and including this position.
    pub cut: Option<LogPoint>,
    /// Raises [`LogState::snapshot_index`] to this index.
    pub snapshot_index: u64,
}

impl LogWrite {
    /// Adds `later` to this write, as if both were written one after the other.
    ///
    /// # Panics
    /// If `later` contains a reset, which must be a separate write.
    pub fn merge(&mut self, later: LogWrite) {
        assert!(
            later.reset.is_none(),
            "a reset can't be merged into an earlier write"
        );
        self.number = later.number;
        if let Some(first) = later.entries.first() {
            let from = first.index;
            while self.entries.last().is_some_and(|entry| entry.index >= from) {
                self.entries.pop();
            }
            self.entries.extend(later.entries);
        }
        self.hard_state = later.hard_state.or(self.hard_state);
        self.cut = later.cut.or(self.cut);
        self.snapshot_index = self.snapshot_index.max(later.snapshot_index);
    }
}

/// The extent of a log, and its hard state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogState {
    /// The position before the first entry. Its term is known, its entry is gone.
    pub start: LogPoint,
    /// The last entry, or `start` if there is none.
    pub last: LogPoint,
    pub hard_state: HardState,
    /// The highest index of a snapshot that was [announced](super::announce_snapshot), or to which
    /// the log was reset. Only up to there may the state file be ahead of the log.
    pub snapshot_index: u64,
}

impl LogState {
    /// Whether nothing was ever written to this log.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the state after a write.
    ///
    /// # Panics
    /// If the write leaves a gap, replaces entries that were cut, or cuts entries that do not exist.
    #[must_use]
    pub fn after(mut self, write: &LogWrite) -> Self {
        if let Some(point) = write.reset {
            self.start = point;
            self.last = point;
            self.snapshot_index = self.snapshot_index.max(point.index);
        }
        if let (Some(first), Some(last)) = (write.entries.first(), write.entries.last()) {
            assert!(
                first.index > self.start.index && first.index <= self.last.index + 1,
                "entries follow what the log has"
            );
            self.last = LogPoint {
                index: last.index,
                term: last.term,
            };
        }
        self.hard_state = write.hard_state.unwrap_or(self.hard_state);
        if let Some(point) = write.cut.filter(|point| point.index > self.start.index) {
            assert!(
                point.index <= self.last.index,
                "only what is there can be cut"
            );
            self.start = point;
        }
        self.snapshot_index = self.snapshot_index.max(write.snapshot_index);
        self
    }
}

/// Why the log can't be used any more. The member stops and does not retry.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogFault {
    /// The log does not contain what was written.
    #[error("raft log {place} is damaged: {detail}; {}", REMEDY)]
    Corrupt { place: String, detail: String },
    /// Entries are missing.
    #[error(
        "raft log {place} lacks entries [{low}, {high}): it has ({start}, {last}]; {}",
        REMEDY
    )]
    Missing {
        place: String,
        low: u64,
        high: u64,
        start: u64,
        last: u64,
    },
    /// The log starts after the state in the backend.
    #[error(
        "raft log {place} begins at index {first}, but the state in the data directory ends at \
         {applied}; {}",
        REMEDY
    )]
    Gap {
        place: String,
        first: u64,
        applied: u64,
    },
    /// The log lacks the last entry of the state in the backend, and no snapshot explains that.
    #[error(
        "raft log {place} lacks entry {} of term {}, which the state in the data directory has \
         applied; it ends at index {last}. The log may be an older copy, or the state file that \
         of another member; {REMEDY}",
        .applied.index,
        .applied.term
    )]
    Behind {
        place: String,
        last: u64,
        applied: LogPoint,
    },
    /// A file of the log was not written for this data directory. It must not be changed.
    #[error(
        "{place} is no part of this member's raft log: {detail}; nothing was changed. Set \
         --wal-dir to the member's own log, or put its own files back. If they are lost, move the \
         foreign ones away, and {REMEDY}"
    )]
    Foreign { place: String, detail: String },
    /// The leader has another history. Both sides keep their data, and an operator chooses one.
    #[error("{FORKED}, from entry {index} on")]
    Forked { index: u64 },
    /// The file system failed a read, write or sync.
    #[error("raft log {place}: {detail}")]
    Io { place: String, detail: String },
    /// Writes are refused, for example because an earlier one has failed.
    #[error("raft log {place} accepts no writes: {detail}")]
    Failed { place: String, detail: String },
}

impl LogFault {
    /// Returns whether the member's own files have lost data, so that a repair can help.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Corrupt { .. }
            | Self::Missing { .. }
            | Self::Gap { .. }
            | Self::Behind { .. } => true,
            Self::Foreign { .. } | Self::Forked { .. } | Self::Io { .. } | Self::Failed { .. } => {
                false
            }
        }
    }
}

/// The beginning of the text of [`LogFault::Forked`].
pub const FORKED: &str = "its leader has another history";

/// What an operator can do about an unusable log.
const REMEDY: &str = "remove this member and add it again (`quorate member replace`); if no \
    other member has the data, restore a backup, or save the data with `quorate recover salvage`";

/// Stores the Raft log. Reads and writes may come from different threads.
pub trait LogStore: Send + Sync + 'static {
    /// The location of the log, for messages to operators.
    fn place(&self) -> String;
    /// Returns the current extent of the log.
    ///
    /// # Errors
    /// If an implementation cannot determine the extent. `SegmentLog` and `MemoryLog` keep it in
    /// memory and never fail.
    fn state(&self) -> Result<LogState, LogFault>;
    /// Returns entries of `[low, high)` in order without gaps: all of them, or the first ones up to
    /// about `bytes_max`, but at least one.
    ///
    /// # Errors
    /// [`LogFault::Missing`] if the log lacks an entry of the range, [`LogFault::Corrupt`] if an
    /// entry is damaged, and [`LogFault::Io`] if a read fails.
    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault>;
    /// Makes all writes durable, in order, with one sync.
    ///
    /// # Errors
    /// [`LogFault::Io`] if the write or the sync fails, and [`LogFault::Failed`] if the log accepts
    /// no more writes. After a failure, any part of the writes may be on disk.
    fn write(&self, writes: &[LogWrite]) -> Result<(), LogFault>;
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn broken_promises_stop_the_member() {
        let state = |term, vote, commit| HardState { term, vote, commit };
        let is_allowed = |next| catch_unwind(|| state(5, 1, 9).assert_allows(next)).is_ok();
        assert!(is_allowed(state(5, 1, 10)) && is_allowed(state(6, 2, 9)));
        assert!(!is_allowed(state(5, 2, 9)), "a second vote in a term");
        assert!(!is_allowed(state(5, 0, 9)), "a forgotten vote");
        assert!(!is_allowed(state(4, 1, 9)), "an earlier term");
        assert!(!is_allowed(state(6, 1, 8)), "a lower commit index");
    }
}
