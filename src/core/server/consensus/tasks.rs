//! Messages between the raft thread and the threads that apply and flush its entries.

use std::time::Instant;

use quorate_raft::{AppliedState, Committed, Configuration};

/// A task for the apply thread. The node loop sends them in order.
#[derive(Debug)]
pub enum ApplyTask {
    Entries(Vec<Committed>),
    /// Replaces all data by the received snapshot with this index. The apply thread reports
    /// [`Progress::SnapshotInstalled`].
    InstallSnapshot {
        index: u64,
        term: u64,
    },
    /// A change of term or leader, as this member sees it. `leader` is 0 if there is none.
    Leadership {
        term: u64,
        leader: u64,
        is_self: bool,
    },
}

impl ApplyTask {
    /// Returns the entries of this task. Other kinds of tasks have none.
    pub(crate) fn entries(&self) -> &[Committed] {
        match self {
            Self::Entries(entries) => entries,
            Self::InstallSnapshot { .. } | Self::Leadership { .. } => &[],
        }
    }
}

/// A task, and the time at which it was queued.
pub(crate) type QueuedTask = (Instant, ApplyTask);

/// What the apply and flush threads report to the node loop.
#[derive(Debug)]
pub enum Progress {
    /// Entries up to this index are applied in memory.
    Applied(u64),
    /// The membership change at this index was applied, or refused by the state machine. Sent
    /// before the `Applied` of the same index.
    ConfChange {
        index: u64,
        accepted: bool,
        configuration: Configuration,
    },
    /// This state is durable in the backend. The log may be cut below it, and a snapshot has this
    /// index.
    Flushed {
        state: AppliedState,
        /// See [`quorate_raft::Node::catch_up_bytes`].
        catch_up_bytes: u64,
    },
    /// The received snapshot with this index is now the backend.
    SnapshotInstalled(AppliedState),
}
