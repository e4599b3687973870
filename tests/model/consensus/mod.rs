//! Three members that replicate a few entries, with crashes, lost messages and rollbacks.
//!
//! ```text
//!  cluster/     all orders of actions, within a budget of faults; the invariants
//!      │ inputs                ▲ messages, applied entries
//!  replay.rs    gives each state of a member a number, and remembers its transitions
//!      │
//!  member.rs    one real node or witness, with its disk
//! ```

mod cluster;
mod member;
mod replay;
mod tests;

/// A deliberate fault at an interface of the real code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    /// A leader accepts a proposal that was bound to an earlier term.
    IgnoresBinding,
    /// A follower gives a proposal a new number when it sends it again.
    RenumbersProposals,
    /// The state is flushed although the log has not synced its entries.
    FlushesUnlogged,
    /// A write counts as durable before its sync.
    SkipsSync,
    /// A member is repaired from a snapshot that has no entry from after its stop.
    RepairsFromOldSnapshot,
    /// A witness loses its mark in a restart.
    ForgetsMark,
    /// A witness loses its vote in a restart.
    ForgetsVote,
    /// A follower ignores the history that its leader sends.
    IgnoresHistory,
    /// A leader sends its terms without their checksums.
    DropsChecksums,
}
