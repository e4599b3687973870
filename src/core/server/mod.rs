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

pub(crate) mod admission;
pub(crate) mod apply;
pub(crate) mod consensus;
pub(crate) mod disk;
pub(crate) mod leases;
pub(crate) mod login;
pub(crate) mod members;
mod stop;
pub(crate) mod watch;

mod assembly;
mod background_jobs;
pub(crate) mod corruption;
mod handle;
pub(crate) mod metrics;
#[cfg(test)]
mod state_tests;

use quorate_raft::{AppliedState, Committed, Configuration};

pub(crate) use super::clock::{now, unix_millis};

pub(crate) use self::admission::response_budget::{BudgetCharge, ReadShare, ReadTurn, Reservation, ResponseBudget};
pub use self::background_jobs::run_background_jobs;
#[cfg(test)]
pub(crate) use self::background_jobs::tests::isolated_server;
pub(crate) use self::consensus::pending_requests::PendingRequests;
pub use self::consensus::pending_requests::first_proposal_id;
pub(crate) use self::disk::auto_compaction::run_auto_compaction;
pub(crate) use self::disk::snapshots::ReceivedSnapshots;
pub use self::disk::snapshots::{BackendFiles, BackendSnapshotSource};
pub(crate) use self::leases::expiry::LeaseClock;
pub(crate) use self::members::removal::RemovalConfirmations;
pub use self::watch::history::StoreHistory;
pub(crate) use admission::pinned_records::PinnedRecords;
pub(crate) use admission::write_admission::WriteAdmission;
pub(crate) use admission::write_admission::{WAIT_MAX, WriteQueue};
pub(crate) use apply::apply_loop::ApplyLoop;
pub(crate) use apply::apply_progress::ApplyProgress;
pub(crate) use assembly::AssemblyError;
pub use assembly::{Assembly, Parts, peers_of};
pub(crate) use consensus::measured_log::MeasuredLog;
pub(crate) use consensus::peer_handler::PeerHandler;
pub(crate) use corruption::compact_hashes::{CompactHashes, HashJobs};
pub(crate) use disk::defragmentation::{DEFRAGMENT_STEP_BYTES, DefragmentError};
pub use disk::defragmentation::{Defragmentation, NewStateFile};
pub(crate) use disk::flusher::{FlushSignal, Flusher};
pub use disk::flusher::{Flushing, OnDisk, Wake};
pub(crate) use disk::space::{Space, run_nospace_recovery, run_space_warnings};
pub use disk::sweep_progress::SweepProgress;
pub(crate) use handle::ServerParts;
pub use handle::{Identity, RequestLimits, ServerHandle};
pub(crate) use members::changes::ChangeError;
pub(crate) use members::publishing::agree_on_origin;
pub use members::publishing::publish;
pub(crate) use metrics::activity::Activity;
pub(crate) use metrics::request_stages::Stage;
pub(crate) use metrics::request_stages::Stages;
pub use stop::Stop;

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
pub(crate) type OnRemoved = Box<dyn Fn() + Send + Sync>;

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
