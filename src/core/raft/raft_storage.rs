//! The storage that the `raft` crate reads from: a window of recent entries in memory in front of
//! the [`LogStore`], and the newest durable state for snapshots.
//!
//! ```text
//!     start            window            last
//!       |  log store     |    in memory    |      An entry that is overwritten and not yet
//!       o----------------o-----------------o      rewritten in the store is always in the window.
//! ```
//! The window holds every entry that is not yet durable. It also holds durable entries before them,
//! up to a limit in bytes.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    sync::Arc,
};

use raft::{
    GetEntriesContext, RaftState, Storage, StorageError,
    eraftpb::{Entry, EntryType, HardState as RaftHardState, Snapshot},
    util::entry_approximate_size,
};

use crate::{
    AppliedState, convert,
    log_store::{LogFault, LogPoint, LogState, LogStore},
    terms::Terms,
};

/// One turn reads at most this many bytes from the log store for followers. A turn ends when
/// [`super::Node::poll`] returns `None`. A follower that returns may need gigabytes, and other
/// messages must not wait for them.
const SENT_PER_TURN: u64 = 2 * 1024 * 1024;

/// Entries that no member seems to need may take 1/128 of the window, for a new leader or a retry.
const UNNEEDED_PART: usize = 128;

/// Implements [`Storage`] over a [`LogStore`].
pub(super) struct RaftStorage {
    log: Arc<dyn LogStore>,
    start: LogPoint,
    last: LogPoint,
    terms: RefCell<Terms>,
    window: VecDeque<Entry>,
    window_bytes: usize,
    window_bytes_max: usize,
    unwritten: VecDeque<UnsyncedWrite>,
    unsynced_bytes: usize,
    /// The state when the log was opened. The `raft` crate reads it once.
    initial: RaftState,
    durable_state: AppliedState,
    /// Bytes that may still be read for followers in this turn.
    sendable: Cell<u64>,
    /// Whether a follower needs entries that may only be read in the next turn.
    is_sending_postponed: Cell<bool>,
}

/// A write that is not durable yet.
struct UnsyncedWrite {
    number: u64,
    /// The first index of the log that it changes.
    first_index: u64,
    /// The memory of its entries.
    bytes: usize,
}

impl RaftStorage {
    /// # Errors
    /// If the entries after `applied` cannot be read.
    pub(crate) fn new(
        log: Arc<dyn LogStore>,
        state: &LogState,
        applied: AppliedState,
        window_bytes_max: usize,
    ) -> Result<Self, LogFault> {
        let mut hard_state = RaftHardState::default();
        hard_state.term = state.hard_state.term;
        hard_state.vote = state.hard_state.vote;
        hard_state.commit = state.hard_state.commit;
        let configuration = convert::conf_state(&applied.configuration);
        let terms = Terms::read(&*log, state, &applied)?;
        Ok(Self {
            log,
            start: state.start,
            last: state.last,
            terms: RefCell::new(terms),
            window: VecDeque::new(),
            window_bytes: 0,
            window_bytes_max,
            unwritten: VecDeque::new(),
            unsynced_bytes: 0,
            initial: RaftState::new(hard_state, configuration),
            durable_state: applied,
            sendable: Cell::new(SENT_PER_TURN),
            is_sending_postponed: Cell::default(),
        })
    }

    /// Ends a turn. In the next one, more entries may be read for followers.
    pub(crate) fn end_turn(&self) {
        self.sendable.set(SENT_PER_TURN);
    }

    pub(crate) fn is_sending_postponed(&self) -> bool {
        self.is_sending_postponed.get()
    }

    /// Returns whether postponed entries for followers can be read now, and clears that mark.
    pub(crate) fn take_postponed_sending(&self) -> bool {
        if self.sendable.get() == 0 {
            return false;
        }
        self.is_sending_postponed.take()
    }

    /// Adds entries that write `number` makes durable. They replace all from the first one's index
    /// on.
    pub(crate) fn append(&mut self, number: u64, entries: Vec<Entry>) {
        let Some(first) = entries.first().map(|entry| entry.index) else {
            return;
        };
        assert!(
            first > self.start.index && first <= self.last.index + 1,
            "entries follow what the log has"
        );
        let keep = first.saturating_sub(self.window_first());
        while self.window.len() as u64 > keep {
            self.pop_back();
        }
        let memory = |entry: &Entry| size_of::<Entry>() + entry.data.len();
        let bytes = entries.iter().map(memory).sum();
        self.unsynced_bytes += bytes;
        for entry in entries {
            self.window_bytes += entry_approximate_size(&entry);
            self.last = LogPoint {
                index: entry.index,
                term: entry.term,
            };
            let is_proposal = entry.get_entry_type() == EntryType::EntryNormal;
            let proposal = is_proposal.then_some(&entry.data[..]);
            self.terms.get_mut().append(self.last, proposal);
            self.window.push_back(entry);
        }
        self.unwritten.push_back(UnsyncedWrite {
            number,
            first_index: first,
            bytes,
        });
    }

    /// Removes all entries; the log starts again after `point`. Durable with write `number`.
    pub(crate) fn reset(&mut self, number: u64, point: LogPoint) {
        self.window.clear();
        self.window_bytes = 0;
        self.start = point;
        self.last = point;
        *self.terms.get_mut() = Terms::ending_at(point);
        self.unwritten.push_back(UnsyncedWrite {
            number,
            first_index: point.index + 1,
            bytes: 0,
        });
    }

    /// Records that writes up to `number` are durable.
    pub(crate) fn persisted(&mut self, number: u64) {
        while let Some(write) = self.unwritten.pop_front_if(|write| write.number <= number) {
            self.unsynced_bytes -= write.bytes;
        }
    }

    /// The bytes of memory that entries take which are not durable yet.
    pub(crate) fn unsynced_bytes(&self) -> usize {
        self.unsynced_bytes
    }

    /// The part of [`Self::unsynced_bytes`] that belongs to the oldest write.
    pub(crate) fn oldest_unsynced_bytes(&self) -> usize {
        self.unwritten.front().map_or(0, |write| write.bytes)
    }

    /// Drops durable entries from memory. Those below `needed` are applied, and all active
    /// followers have them.
    pub(crate) fn shrink_window(&mut self, needed: u64) {
        let first_unsynced = self
            .unwritten
            .iter()
            .map(|write| write.first_index)
            .min()
            .unwrap_or(u64::MAX);
        while let Some(oldest) = self.window.front() {
            let bytes_max = if oldest.index < needed {
                self.window_bytes_max / UNNEEDED_PART
            } else {
                self.window_bytes_max
            };
            if oldest.index >= first_unsynced || self.window_bytes <= bytes_max {
                break;
            }
            self.pop_front();
        }
    }

    /// Removes entries up to and including `point`.
    pub(crate) fn cut(&mut self, point: LogPoint) {
        assert!(
            point.index > self.start.index && point.index <= self.last.index,
            "only what is there can be cut"
        );
        while self
            .window
            .front()
            .is_some_and(|entry| entry.index <= point.index)
        {
            self.pop_front();
        }
        self.start = point;
    }

    /// Records the state that is durable in the backend, which is what a snapshot would contain.
    pub(crate) fn set_durable_state(&mut self, state: AppliedState) {
        if state.index >= self.durable_state.index {
            self.durable_state = state;
        }
    }

    /// Records the state of an installed snapshot, with the terms before it.
    pub(crate) fn set_installed_state(&mut self, state: AppliedState) {
        self.terms.get_mut().prepend(&state.known_terms());
        self.set_durable_state(state);
    }

    /// The terms of the log, also of the entries that were cut.
    pub(crate) fn terms(&self) -> Terms {
        self.terms.borrow().clone()
    }

    /// Whether an entry is known to have this term. It reads no entry.
    pub(crate) fn has_term(&self, index: u64, term: u64) -> bool {
        self.terms.borrow().get(index) == Some(term)
    }

    /// The index of the last entry.
    pub(crate) fn last(&self) -> u64 {
        self.last.index
    }

    /// The position before the first entry of the log.
    pub(crate) fn start(&self) -> LogPoint {
        self.start
    }

    /// The index of the first entry in memory, or of the next entry if there is none.
    fn window_first(&self) -> u64 {
        self.window
            .front()
            .map_or(self.last.index + 1, |entry| entry.index)
    }

    fn pop_front(&mut self) {
        if let Some(entry) = self.window.pop_front() {
            self.window_bytes -= entry_approximate_size(&entry);
        }
    }

    fn pop_back(&mut self) {
        if let Some(entry) = self.window.pop_back() {
            self.window_bytes -= entry_approximate_size(&entry);
        }
    }
}

impl Storage for RaftStorage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(self.initial.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.start.index {
            return Err(StorageError::Compacted.into());
        }
        if high > self.last.index + 1 {
            return Err(StorageError::Unavailable.into());
        }
        let bytes_max = max_size.into().unwrap_or(u64::MAX);
        let window_first = self.window_first();
        let mut entries = Vec::new();
        let mut bytes = 0;

        // The older part of the range comes from the log store.
        if low < window_first {
            // A read for a follower can be postponed. Entries to be applied are read at once.
            let is_for_follower = context.can_async();
            if is_for_follower && self.sendable.get() == 0 {
                self.is_sending_postponed.set(true);
                return Err(StorageError::LogTemporarilyUnavailable.into());
            }
            let stored_high = high.min(window_first);
            let stored = self
                .log
                .entries(low, stored_high, bytes_max)
                .map_err(fault)?;
            let is_complete = stored.len() as u64 == stored_high - low;
            entries.extend(stored.into_iter().map(convert::to_raft_entry));
            bytes = entries
                .iter()
                .map(|entry| entry_approximate_size(entry) as u64)
                .sum();
            if is_for_follower {
                self.sendable.set(self.sendable.get().saturating_sub(bytes));
            }
            if !is_complete {
                return Ok(entries);
            }
        }

        // The rest is in memory.
        let from = low.max(window_first);
        if from < high {
            let range = (from - window_first) as usize..(high - window_first) as usize;
            for entry in self.window.range(range) {
                bytes += entry_approximate_size(entry) as u64;
                if bytes > bytes_max && !entries.is_empty() {
                    break;
                }
                entries.push(entry.clone());
            }
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.start.index {
            return Ok(self.start.term);
        }
        if index == self.last.index {
            return Ok(self.last.term);
        }
        if index < self.start.index {
            return Err(StorageError::Compacted.into());
        }
        if index > self.last.index {
            return Err(StorageError::Unavailable.into());
        }
        if let Some(term) = self.terms.borrow().get(index) {
            return Ok(term);
        }
        let stored = self
            .log
            .entries(index, index + 1, u64::MAX)
            .map_err(fault)?;
        let term = stored
            .first()
            .expect("a log answers at least one entry or a fault")
            .term;
        self.terms.borrow_mut().learn(LogPoint { index, term });
        Ok(term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.start.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last.index)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<Snapshot> {
        let state = &self.durable_state;
        // A member refuses a snapshot from before it was added, so none is sent.
        let is_recent_enough = state.index > 0 && state.index >= request_index;
        if !is_recent_enough || !state.configuration.has(to) {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(convert::snapshot(state))
    }
}

/// Wraps a fault for the `raft` crate, which ends the thread with it. The member then stops.
fn fault(fault: LogFault) -> raft::Error {
    raft::Error::Store(StorageError::Other(Box::new(fault)))
}
