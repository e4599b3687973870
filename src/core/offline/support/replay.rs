//! Applies the log entries after the applied index of a state.

use std::sync::Arc;

use quorate_raft::{Committed, EntryKind, LogEntry, LogKind, LogState, LogStore};
use quorate_state::{
    apply::{Applier, Reads, SharedState},
    mvcc::Flush,
};
use quorate_storage::backend::Backend;

use crate::error::OfflineError;

/// Bytes of entries that are read from the log at a time.
const SLICE_BYTES: u64 = 8 << 20;
/// Changes are flushed to disk when they reach this size, in bytes.
const FLUSH_BYTES: usize = 64 << 20;

/// A state that log entries are applied to.
pub(crate) struct Replay {
    pub state: SharedState,
    pub applier: Applier,
    /// Bytes of the applied entries.
    pub bytes: u64,
    backend: Arc<Backend>,
}

impl Replay {
    /// Loads the state. Its file changes only at a flush.
    pub(crate) fn begin(backend: Arc<Backend>) -> Result<Self, OfflineError> {
        let state = SharedState::load(Arc::clone(&backend))?;
        let mut applier = Applier::open(state.clone())?;
        // The member's own limit is not known here. It may have accepted any learner.
        applier.etcd_settings.learners_max = u64::MAX;
        Ok(Self {
            state,
            applier,
            bytes: 0,
            backend,
        })
    }

    /// Applies the log in memory, up to `bytes_max`. Returns whether it reached the end.
    pub(crate) fn apply_in_memory(
        &mut self,
        log: &dyn LogStore,
        to: &LogState,
        bytes_max: u64,
    ) -> Result<bool, OfflineError> {
        while self.applier.applied().index < to.last.index {
            if self.bytes >= bytes_max {
                return Ok(false);
            }
            self.apply_slice(log, to)?;
        }
        Ok(true)
    }

    /// Applies the whole log and flushes the state to disk.
    pub(crate) fn apply_to_disk(
        &mut self,
        log: &dyn LogStore,
        to: &LogState,
    ) -> Result<(), OfflineError> {
        while self.applier.applied().index < to.last.index {
            self.apply_slice(log, to)?;
            if self.backend.state().active.bytes() >= FLUSH_BYTES {
                self.flush()?;
            }
        }
        self.flush()
    }

    fn apply_slice(&mut self, log: &dyn LogStore, to: &LogState) -> Result<(), OfflineError> {
        self.apply(log.entries(
            self.applier.applied().index + 1,
            to.last.index + 1,
            SLICE_BYTES,
        )?)
    }

    /// Applies entries in memory, whether they are committed or not.
    pub(crate) fn apply(&mut self, entries: Vec<LogEntry>) -> Result<(), OfflineError> {
        for entry in entries {
            self.bytes += entry.weight() as u64;
            self.applier.apply(&as_committed(entry), |_| Reads::NONE)?;
        }
        self.applier.end_batch();
        Ok(())
    }

    /// Commits the changes in memory to the file.
    pub(crate) fn flush(&mut self) -> Result<(), OfflineError> {
        let closed = self
            .applier
            .close_generation()
            .expect("each generation is written before the next is closed");
        let flush = Flush::new(closed.state, closed.generation, None)?;
        flush.commit()?;
        flush.finish(&self.backend);
        Ok(())
    }
}

/// Converts a log entry for the state machine.
fn as_committed(entry: LogEntry) -> Committed {
    let LogEntry {
        index,
        term,
        kind,
        data,
        context,
    } = entry;
    match kind {
        LogKind::Proposal => Committed {
            index,
            term,
            kind: EntryKind::Proposal,
            data,
        },
        LogKind::ConfChange => Committed {
            index,
            term,
            kind: EntryKind::ConfChange,
            data: context,
        },
    }
}
