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

pub mod admission;
pub mod apply;
pub mod consensus;
pub mod disk;
pub mod leases;
pub mod login;
pub mod members;
mod stop;
pub mod watch;

mod assembly;
mod background_jobs;
pub mod corruption;
mod handle;
pub mod metrics;
#[cfg(test)]
mod state_tests;

use quorate_raft::{AppliedState, Committed, Configuration};

pub use super::clock::{now, unix_millis};

pub use self::admission::response_budget::{BudgetCharge, ReadShare, ReadTurn, Reservation, ResponseBudget};
pub use self::background_jobs::run_background_jobs;
#[cfg(test)]
pub use self::background_jobs::tests::isolated_server;
pub use self::consensus::pending_requests::{PendingRequests, first_proposal_id};
pub use self::disk::auto_compaction::run_auto_compaction;
pub use self::disk::snapshots::{BackendFiles, BackendSnapshotSource, ReceivedSnapshots};
pub use self::leases::expiry::LeaseClock;
pub use self::members::removal::RemovalConfirmations;
pub use self::watch::history::StoreHistory;
pub use admission::pinned_records::PinnedRecords;
pub use admission::write_admission::{WAIT_MAX, WriteAdmission, WriteQueue};
pub use apply::apply_loop::ApplyLoop;
pub use apply::apply_progress::ApplyProgress;
pub use assembly::{Assembly, AssemblyError, Parts, peers_of};
pub use consensus::measured_log::MeasuredLog;
pub use consensus::peer_handler::PeerHandler;
pub use corruption::compact_hashes::{CompactHashes, HashJobs};
pub use disk::defragmentation::{DEFRAGMENT_STEP_BYTES, DefragmentError, Defragmentation, NewStateFile};
pub use disk::flusher::{FlushSignal, Flusher, Flushing, OnDisk, Wake};
pub use disk::space::{Space, run_nospace_recovery, run_space_warnings};
pub use disk::sweep_progress::SweepProgress;
pub use handle::{Identity, RequestLimits, ServerHandle, ServerParts};
pub use members::changes::ChangeError;
pub use members::publishing::{agree_on_origin, publish};
pub use metrics::activity::Activity;
pub use metrics::request_stages::{Stage, Stages};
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
