//! Deliberate bugs, to prove that the simulator finds such bugs.
//!
//! The server's code has no hooks for them. Each bug is planted where the simulator replaces a part
//! of the server, or calls one:
//!
//! | file | what it changes |
//! |---|---|
//! | `disk` | the log and the database: at a restart, before a flush, in a received snapshot |
//! | `network` | messages between members |
//! | `apply` | the input of the apply thread, and the state after each of its steps |
//! | `requests` | a client's request before it is served, and responses |
//! | `users` | checks of passwords and permissions, and the lifetime of tokens |
//! | `watches` | requests and responses of watches |
//!
//! [`Bug::ServedTooEarly`], [`Bug::TokensNotRenewed`] and [`Bug::FlushedBeforeSync`] are planted in
//! `member`, each with one condition. `tests` lists a seed that finds each bug.

mod apply;
mod disk;
mod network;
mod requests;
#[cfg(test)]
mod tests;
mod users;
mod watches;

pub(super) use self::{
    apply::ApplyBugs,
    disk::{damage_disk, damage_history, damage_snapshot},
    network::{acknowledge_early, change_message, keep_witness, repeats_message},
    requests::{RequestBugs, swap_answers},
    users::authenticator,
    watches::{watch_progress, watch_request, watch_responses},
};

/// A bug that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A restarted member has forgotten its vote in the current term.
    ForgottenVote,
    /// A crash loses the last entry of the log, although it was synced and acknowledged.
    ForgottenEntry,
    /// A follower acknowledges entries before they are synced.
    AcknowledgedBeforeSync,
    /// The stored applied index is that of the previous entry.
    AppliedIndexBehind,
    /// The stored applied index is ahead of the flushed data.
    AppliedIndexAhead,
    /// After a restart, the newest revision is assigned again if it ended with a delete.
    ReusedRevision,
    /// Compaction removes tombstones, but not the versions that they hide.
    LostTombstone,
    /// Compaction removes the newest version of a key too.
    LostNewest,
    /// A restarted member counts learners as voters.
    LearnersVote,
    /// The stored configuration has no learners.
    LearnersNotStored,
    /// A restarted member counts removed members as voters.
    RemovedVotes,
    /// The addition of a member is applied to the member list again after the next change.
    ChangeAppliedTwice,
    /// The log is cut up to the applied index instead of the flushed index.
    LogCutTooEarly,
    /// A snapshot contains no leases.
    SnapshotWithoutLeases,
    /// A snapshot contains no users and roles.
    SnapshotWithoutUsers,
    /// Installing a snapshot keeps the old configuration.
    SnapshotKeepsConfiguration,
    /// Watchers get no events for the revisions that a snapshot skipped.
    SnapshotSkipsWatchers,
    /// A leader commits entries of older terms by counting replicas.
    CommittedOlderTerm,
    /// A member votes for every candidate.
    VoteForAll,
    /// A witness votes for a member that lacks the entries up to its mark.
    WitnessIgnoresMark,
    /// A leader with a stalled disk keeps sending heartbeats to the witness.
    StalledLeaderKeepsWitness,
    /// A forwarded proposal is proposed twice.
    ProposedTwice,
    /// Forwarded proposals are not bound to a term, but are still proposed again.
    RetriedWithoutTerm,
    /// A leader counts a follower's receipt for unsynced entries towards a commit.
    ReceiptCounted,
    /// A flush does not wait until the log has synced its entries.
    FlushedBeforeSync,
    /// Proposals of other members have the same id as the next proposal of this member.
    SharedProposalIds,
    /// The first put of a refused transaction takes effect.
    HalfTransaction,
    /// Linearizable reads are served like serializable ones.
    StaleRead,
    /// A read joins a quorum round that started up to one tick before it.
    ReadJoinsRound,
    /// A read does not wait until its index is applied.
    ReadBeforeApplied,
    /// Reads below the compact revision are not refused.
    ReadsCompacted,
    /// A starting member serves clients before it has caught up.
    ServedTooEarly,
    /// Two puts that complete at the same time get each other's response.
    SwappedAnswers,
    /// Every member confirms renewals of leases, without the leader.
    RenewedWithoutLeader,
    /// A key stays attached to its lease after it is overwritten or deleted.
    LeaseKeepsKey,
    /// A new leader gives leases only its grace period.
    LeaseTimeLost,
    /// The clean-up of a call of `Lock` deletes its key whatever other calls have done with it.
    CleanUpWithoutCondition,
    /// A repeated call of `Lock` wins without writing the key again.
    WonWithoutRewrite,
    /// The keys of a revoked lease are deleted in separate revisions.
    RevokeInParts,
    /// Permission to read is checked before the wait for acknowledged entries.
    PermissionCheckedEarly,
    /// Permission to put is not checked when the entry is applied.
    PutNotChecked,
    /// A user's cached permissions are not updated when a role changes.
    CachedPermissionKept,
    /// A user's cached password is not updated when the password changes.
    CachedPasswordKept,
    /// Tokens in use are not renewed.
    TokensNotRenewed,
    /// A restarted member has lost the issued tokens.
    TokensNotLoaded,
    /// Tokens expire after about a second, whatever their lifetime is.
    TokensShortLived,
    /// A watch begins one revision too early.
    WatchTwice,
    /// A watch that starts at a future revision gets earlier events.
    FutureWatchEarly,
    /// Events are lost while a watcher is blocked by a slow client.
    WatchGap,
    /// The events of one revision are split over two responses.
    WatchSplit,
    /// Progress is reported while a watcher is behind.
    ProgressAhead,
}
