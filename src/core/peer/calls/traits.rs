//! The interfaces through which the server calls other members. `forward` implements them.

use std::pin::Pin;

use quorate_proto::peer as wire;
use quorate_state::auth::Author;

/// Calls to the leader. Implemented by `Outbox`.
pub trait LeaderLink: Send + Sync + 'static {
    /// Renews leases at the leader and returns their TTLs in seconds, or 0 for a lease that does
    /// not exist.
    ///
    /// The result may cover only the first leases, if the leader runs etcd. Renewing twice does no
    /// harm, so the caller may try again, also with another leader.
    ///
    /// # Errors
    /// `Unavailable` if the leader cannot be reached or does not answer within 7 seconds. An error
    /// of the leader is passed on.
    fn lease_keep_alive(
        &self,
        leader: u64,
        ids: Vec<i64>,
        author: Author,
    ) -> LeaderFuture<Vec<i64>>;
    /// Asks the leader for the remaining time of a lease, and with `keys` for its keys.
    ///
    /// # Errors
    /// `Unavailable` if the leader cannot be reached or does not answer within 7 seconds. An error
    /// of the leader is passed on.
    fn lease_time_to_live(
        &self,
        leader: u64,
        id: i64,
        keys: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply>;
    /// Asks the leader to promote a learner to a voter. A leader that runs etcd needs the client's
    /// `token`.
    ///
    /// # Errors
    /// Those of [`Self::lease_time_to_live`]. The learner may have been promoted nevertheless.
    fn promote_member(
        &self,
        leader: u64,
        promotion: wire::Promotion,
        token: Option<String>,
    ) -> LeaderFuture<wire::PromoteVerdict>;
}

/// The response of another member, or a gRPC status that is returned to the client unchanged.
pub type LeaderFuture<T> = Pin<Box<dyn Future<Output = Result<T, tonic::Status>> + Send>>;

/// What a hash covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HashScope {
    /// All history up to a revision.
    History(i64),
    /// All history up to a revision, as it was hashed for the compaction at that revision.
    Compaction(i64),
    /// The changes of the main revisions `(after, to]`.
    Changes { after: i64, to: i64 },
}

/// What a damaged member asks of another one.
pub enum RepairStep {
    /// Raise the CORRUPT alarm for the damaged member.
    Report,
    /// Prepare a snapshot: check that a quorum has the same data, then commit a new
    /// entry and flush it. `startup/repair.rs` explains why the snapshot must contain that entry.
    Fetch,
    /// Disarm the alarm, because the member is repaired.
    Finish,
}
