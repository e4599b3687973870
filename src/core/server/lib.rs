//! The running member: its threads, the queues between them, and its background jobs.
//!
//! Consensus, the state machine and the watch hub are pure: they have no threads and no clock. This
//! folder drives them.
//!
//! ```text
//!  clients ─► ServerHandle ─ proposals, reads ─► raft ─ committed entries ─► apply ─► replies
//!  members ─► PeerHandler ── messages ─────────►  │                           │ └─► watch ─► clients
//!                                                 ▼                           ▼
//!                                                wal                         flush ─► disk
//! ```
//!
//! | folder | threads | content |
//! |---|---|---|
//! | [`admission`] | | limits on writes in progress and on the memory of clients |
//! | [`consensus`] | `raft`, `wal` | Raft, its log, and the requests that wait for it |
//! | [`apply`] | `apply` | applies committed entries to the state machine in memory |
//! | [`disk`] | `flush` | writes applied changes to LMDB; compaction, defragmentation, snapshots, space |
//! | [`watch`] | `watch` | sends revisions to watchers |
//! | [`corruption`] | `hash`, `scrub` | compares hashes between members, and verifies checksums |
//! | [`leases`], [`members`] | | expiry and renewal of leases; changes of membership |
//! | [`history`] | | what follows when two processes have different histories |
//! | [`join`] | | with `--join`: founding, joining, replacing and stopping without an operator |
//! | [`idle_time`] | | records the time while nothing is written |
//! | [`notices`] | | proposes the events that no other entry shows |
//! | [`metrics`] | | what `/metrics` reports |
//!
//! Requests of clients run on tokio's workers. They start at [`ServerHandle`], and [`login`]
//! identifies their users. [`PeerHandler`] takes what other members send. [`Assembly`] connects all
//! parts, for the server and for the simulator. Each background job is a function that waits for its
//! [`Rounds`], and a row in `startup/jobs/table.rs`.
//!
//! Every queue has a limit:
//! - Before `raft`, writes of clients wait for capacity ([`admission::write_queue`]).
//! - If the mailbox of `raft` is full, proposals and reads are refused. Messages of other members
//!   are dropped, and Raft sends them again.
//! - If `apply` is behind, committed entries stay in the log.
//! - If `watch` is behind, revisions are dropped, and watchers read them from history.

#![cfg_attr(
    test,
    expect(clippy::disallowed_methods, reason = "tests wait with deadlines")
)]

pub(crate) mod admission;
pub mod api_error;
pub mod apply;
mod assembly;
mod blocking;
mod cluster_clock;
pub mod commit_check;
pub mod consensus;
pub mod corruption;
pub mod disk;
mod handle;
pub mod history;
pub mod idle_time;
#[cfg(test)]
#[cfg(feature = "shuttle")]
mod interleavings;
pub mod join;
pub mod leases;
mod linearizable;
pub mod login;
pub mod members;
pub mod metrics;
pub mod notices;
mod peer_handler;
mod proposals;
mod read_only;
pub mod request_timeouts;
pub mod rounds;
#[cfg(test)]
mod state_tests;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod tokens;
mod unavailable;
mod waiting;
pub mod watch;

// The tests named `interleavings` decide when a thread passes these atomics and locks.
#[cfg(not(all(test, feature = "shuttle")))]
use std::sync;

#[cfg(test)]
#[cfg(feature = "shuttle")]
use shuttle::sync;

pub use self::{
    admission::{
        memory::{Account, Charge, MemoryBudget, Phase, SMALL_BYTES},
        pinned_records::PinnedRecords,
        turns::{Turn, Work},
        write_queue::{ClientIdentity, WriteAccount, Writer},
    },
    assembly::AssemblyError,
    consensus::measured_log::MeasuredLog,
    disk::{
        defragmentation::{DEFRAGMENT_STEP_BYTES, DefragmentError},
        flush_signal::FlushSignal,
        space::{OwnDisk, PeerDisk, space_of_quorum},
    },
    leases::{
        known::LastUse,
        listing::{LEASE_LIST_BYTES_MAX, list_leases},
    },
    members::{
        changes::ChangeError,
        publishing::{agree_on_origin, attributes_command, publishing_obstacle},
        removal::OnRemoved,
    },
    metrics::stages::{Stage, Stages, Subject},
    peer_handler::PeerHandler,
    proposals::Initiator,
    unavailable::Unavailable,
    waiting::{Reason, Waiting},
};
pub use self::{
    assembly::{Assembly, Parts, peers_of},
    consensus::{
        pending_requests::first_proposal_id,
        tasks::{ApplyTask, Progress},
    },
    disk::{
        defragmentation::{Defragmentation, NewStateFile},
        flush_signal::Wake,
        flusher::{Flushing, OnDisk},
        snapshot_source::BackendSnapshotSource,
        state_files::BackendFiles,
        sweep_progress::{
            HeldRecords, SweepProgress,
            holds::{HOLD_RULES, Need},
        },
    },
    handle::{Identity, ServerHandle},
    members::publishing::publish,
    rounds::{CHECK_INTERVAL, Rounds},
    watch::history::StoreHistory,
};
pub use admission::{
    memory::UNCHARGED_BYTES_MAX,
    memory_limit::follow_memory,
    permit::{Cost, Permit, RateWait, ResponseSize},
    work::run_blocking,
};
pub use quorate_runtime::clock::unix_millis;
