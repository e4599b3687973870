//! The interfaces through which the server calls other members. `forward` implements them.

use std::{pin::Pin, sync::Arc};

use quorate_proto::peer as wire;
use quorate_state::auth::Author;

/// Calls to the leader. Implemented by `Outbox`.
pub trait LeaderLink: Send + Sync + 'static {
    /// Renews leases at the leader and returns their TTLs in seconds, or 0 for a lease that does
    /// not exist.
    ///
    /// The result may cover only the first leases, if the leader runs etcd. Fails
    /// with `Unavailable` while the leader cannot be reached. Renewing twice does no harm, so the
    /// caller may try again, also with another leader.
    fn lease_keep_alive(
        &self,
        leader: u64,
        ids: Vec<i64>,
        author: Author,
    ) -> LeaderFuture<Vec<i64>>;
    /// Asks the leader for the remaining time of a lease, and with `keys` for its keys.
    fn lease_time_to_live(
        &self,
        leader: u64,
        id: i64,
        keys: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply>;
    /// Asks the leader to promote a learner to a voter. If the call fails, the learner may have
    /// been promoted nevertheless. A leader that runs etcd needs the client's `token`.
    fn promote_member(
        &self,
        leader: u64,
        id: u64,
        token: Option<String>,
    ) -> LeaderFuture<wire::PromoteVerdict>;
}

/// The response of another member, or a gRPC status that is returned to the client unchanged.
pub type LeaderFuture<T> = Pin<Box<dyn Future<Output = Result<T, tonic::Status>> + Send>>;

/// Asks other members for the hash of their data. Implemented by `Outbox`.
pub trait HashLink: Send + Sync {
    fn hash(&self, member: u64, scope: HashScope) -> LeaderFuture<wire::HashReply>;
    /// Asks a member that runs etcd for its revision. That costs it a hash.
    fn revision_of_etcd(&self, member: u64) -> LeaderFuture<i64>;
}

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
    /// Prepare a snapshot: check over this link that a quorum has the same data, then commit a new
    /// entry and flush it. `startup/repair.rs` explains why the snapshot must contain that entry.
    Fetch(Arc<dyn HashLink>),
    /// Disarm the alarm, because the member is repaired.
    Finish,
}
