//! The running member: its threads, the queues between them, and its background jobs.
//!
//! `raft`, `state` and `watch` are pure: no threads, no clock. This folder drives them.
//!
//! ```text
//!  clients ─► ServerHandle ─ proposals, reads ─► raft ─ committed entries ─► apply ─► replies
//!  members ─► PeerHandler ── messages ─────────►  │                           │ └─► watch ─► clients
//!                                                 ▼                           ▼
//!                                                wal                         flush ─► disk
//! ```
//!
//! Threads:
//! - `raft` ([`node_loop`]): consensus. A sole voter also writes its log here.
//! - `wal` (`storage::wal`): writes the log while there are other voters.
//! - `apply` ([`apply_loop`]): applies committed entries to the state machine in memory.
//! - `flush` ([`flusher`]): writes applied changes to the disk and deletes compacted history.
//! - `watch` ([`watch_loop`]): sends revisions to watchers.
//! - `hash` (`compact_hashes`): hashes the history at each compaction.
//! - `scrub` ([`corruption`]): verifies the checksums of all stored data.
//! - Requests of clients run on tokio's workers. Links to other members have a runtime of their
//!   own.
//!
//! Every queue has a limit:
//! - Before `raft`: writes of clients wait for capacity ([`write_admission`]).
//! - Into `raft`: further proposals and reads are refused, further messages are dropped. Raft sends
//!   them again.
//! - From `raft` to `apply`: committed entries stay in the log.
//! - Into `watch`: revisions are dropped, and watchers read them from history.
//!
//! A request starts at [`ServerHandle`]. [`Assembly`] connects all parts, for the server and for
//! the simulator.

pub mod leases;
pub mod login;
mod stop;

mod activity;
mod apply_loop;
mod apply_progress;
mod assembly;
mod auto_compaction;
mod background_jobs;
mod compact_hashes;
pub mod corruption;
mod defragmentation;
mod directory_conflicts;
mod flusher;
mod handle;
mod mailbox;
mod measured_log;
mod member_changes;
pub mod metrics;
pub mod node_handle;
pub mod node_loop;
#[cfg(test)]
mod node_loop_tests;
mod peers;
mod pending_requests;
mod pinned_records;
mod publishing;
mod removal;
mod request_stages;
mod response_budget;
mod snapshots;
mod space;
#[cfg(test)]
mod state_tests;
mod sweep_progress;
mod watch_history;
pub mod watch_loop;
mod watch_queue;
mod write_admission;
mod write_cost;

use crate::core::raft::{AppliedState, Committed, Configuration};

pub use super::clock::{now, unix_millis};

pub use self::auto_compaction::run_auto_compaction;
pub use self::background_jobs::run_background_jobs;
#[cfg(test)]
pub use self::background_jobs::tests::isolated_server;
pub use self::leases::expiry::{LeaseClock, Renewal};
pub use self::pending_requests::{PendingRequests, first_proposal_id};
pub use self::removal::RemovalConfirmations;
pub use self::response_budget::{BudgetCharge, ReadShare, ReadTurn, Reservation, ResponseBudget};
pub use self::snapshots::{BackendFiles, BackendSnapshotSource, ReceivedSnapshots};
pub use self::watch_history::StoreHistory;
pub use activity::Activity;
pub use apply_loop::ApplyLoop;
pub use apply_progress::ApplyProgress;
pub use assembly::{Assembly, AssemblyError, Parts, peers_of};
pub use compact_hashes::{CompactHashes, HashJobs};
pub use defragmentation::{DEFRAGMENT_STEP_BYTES, DefragmentError, Defragmentation, NewStateFile};
pub use flusher::{FlushSignal, Flusher, Flushing, OnDisk, Wake};
pub use handle::{Identity, RequestLimits, ServerHandle, ServerParts};
pub use measured_log::MeasuredLog;
pub use member_changes::ChangeError;
pub use peers::PeerHandler;
pub use pinned_records::PinnedRecords;
pub use publishing::{agree_on_origin, publish};
pub use request_stages::{Stage, Stages};
pub use space::{Space, run_nospace_recovery, run_space_warnings};
pub use stop::Stop;
pub use sweep_progress::SweepProgress;
pub use write_admission::{WAIT_MAX, WriteAdmission, WriteQueue};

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

/// What the apply and flush threads report to the node loop.
#[derive(Debug)]
pub enum Progress {
    /// Entries up to this index are applied in memory.
    Applied(u64),
    /// The membership change at this index was applied, or refused by the state machine. Sent
    /// before the `Applied` of the same index.
    ConfChange { index: u64, accepted: bool, configuration: Configuration },
    /// This state is durable in the backend. The log may be cut below it, and a snapshot has this
    /// index.
    Flushed(AppliedState),
    /// The received snapshot with this index is now the backend.
    SnapshotInstalled(AppliedState),
}

/// Called when this member was removed from the cluster and may stop. May be called more than once.
pub type OnRemoved = Box<dyn Fn() + Send + Sync>;

/// Why a request has no verdict from the cluster. Unless it was never proposed, the write may have
/// happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    #[error("request is too large")]
    TooLarge,
    #[error("too many requests")]
    TooManyRequests,
    /// A large response waited for memory that is used by responses which clients have not read.
    #[error("no memory for a large response until clients have read earlier ones")]
    UnreadResponses,
    #[error("leader changed")]
    LeaderChanged,
    #[error("no leader")]
    NoLeader,
    /// The request was never proposed, so nothing has changed.
    #[error("server stopped")]
    Stopped,
    #[error("server stopped while the request was in progress; it may have been applied")]
    StoppedInProgress,
    #[error("request timed out")]
    Timeout,
    #[error("request timed out, possibly due to previous leader failure")]
    TimeoutLeaderFail,
}
