//! What the transport needs from the running member: it delivers messages, calls and events there.

use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use quorate_proto::peer as wire;
use quorate_state::auth::Author;

use super::{
    calls::traits::{HashScope, LeaderFuture, RepairStep},
    join::JoinPage,
    snapshot::traits::SnapshotSink,
};

/// Receives messages from other members and events of the links. Implemented by `server`.
///
/// A method may block only if its documentation allows it.
pub trait Inbound: Send + Sync + 'static {
    /// Delivers Raft messages. They are dropped when the mailbox is full, because Raft sends them
    /// again. Messages from removed members are dropped too.
    fn deliver(&self, messages: Vec<wire::Message>);
    /// Returns whether this member knows that `member` was permanently removed from the cluster.
    fn is_removed(&self, member: u64) -> bool;
    /// Returns whether this member is a voter, as far as it knows.
    fn votes(&self) -> bool;
    /// Returns the page `/join`, which only a member with `--join` has.
    fn join_page(&self) -> Option<&JoinPage> {
        None
    }
    /// Called when another member reports that this member was removed. `by_voter` is whether the
    /// reporting member is a voter.
    fn removal_reported(&self, by: u64, by_voter: bool);
    /// Called when a message to `member` could not be delivered. Also called when the stream of
    /// entries to it has moved to a new route, because entries on the old one may be lost.
    fn unreachable(&self, member: u64);
    /// Called when any other stream from or to `member` has moved to a new route. Requests and
    /// responses may be lost, but the entries that this member sends are not.
    fn route_changed(&self, member: u64);
    /// Called when the connections to and from `member` have closed, and its machine refuses a new
    /// one. Its process has ended, unless a firewall rejects the connections.
    fn stopped(&self, member: u64);
    /// Called when sending a snapshot to `member` has ended. It has got the state of at least
    /// `delivered_index`, which is `None` after a failure.
    fn snapshot_sent(&self, member: u64, delivered_index: Option<u64>);
    /// Called when a snapshot transfer to or from `member` begins or ends.
    fn snapshot_transfer(&self, member: u64, event: SnapshotTransferEvent);
    /// Reports an event on the links to `member`.
    fn link_event(&self, member: u64, event: LinkEvent);
    /// Creates a file for a snapshot that is about to be received. May block.
    ///
    /// # Errors
    /// The reason for the sender: another snapshot is being received, or this one cannot be stored.
    fn begin_snapshot(&self, header: &wire::Message)
    -> Result<Box<dyn SnapshotSink>, &'static str>;
    /// Renews leases if this member is the leader. Returns the TTL of each lease in seconds, or 0
    /// if the lease does not exist.
    ///
    /// # Errors
    /// If this member is not the leader or cannot confirm that it is, or `author` may not renew all
    /// of the leases.
    fn lease_keep_alive(&self, ids: Vec<i64>, author: Option<Author>) -> LeaderFuture<Vec<i64>>;
    /// Returns the remaining and the granted TTL of a lease in seconds, and with `keys` its keys.
    /// The remaining TTL is -1 if the lease does not exist.
    ///
    /// # Errors
    /// If this member is not the leader or cannot confirm that it is.
    fn lease_time_to_live(&self, id: i64, keys: bool) -> LeaderFuture<wire::LeaseTimeToLiveReply>;
    /// Promotes a learner to a voter, if this member is the leader.
    ///
    /// # Errors
    /// If the change is not committed in time, or is refused for a reason that has no verdict. A
    /// member that is not the leader returns a verdict.
    fn promote_member(&self, promotion: wire::Promotion) -> LeaderFuture<wire::PromoteVerdict>;
    /// Returns a hash of this member's data, after it has applied all acknowledged writes.
    ///
    /// # Errors
    /// `Unavailable` if no quorum confirms the read, or `FailedPrecondition` if this member has no
    /// comparable hash of these revisions. Also if the state file cannot be read.
    fn hash(&self, scope: HashScope) -> LeaderFuture<wire::HashReply>;
    /// Performs one step of the repair of `member`. Returns whether an operator has requested the
    /// repair.
    ///
    /// # Errors
    /// If the cluster does not commit the change of the alarm, or refuses it. A fetch also fails if
    /// no quorum has the same data as this member, or its state cannot be flushed.
    fn repair_step(&self, member: u64, step: RepairStep) -> LeaderFuture<bool>;
    /// Returns the cluster as this member knows it, and whether `member` was removed from it.
    fn cluster(&self, member: u64) -> wire::ClusterAnswer;

    /// Returns the history of this member, without what its links know.
    fn history(&self) -> wire::ClusterAnswer {
        wire::ClusterAnswer::default()
    }

    /// Tests whether enough of certain members acknowledge a new entry. Returns `None` if this member
    /// does not lead, or the entry is not committed.
    fn are_current(&self, _query: wire::CurrentQuery) -> BoxFuture<'static, Option<bool>> {
        Box::pin(ready(None))
    }

    /// Returns `None` unless other members may run etcd: in etcd mode, and before a new member
    /// knows its cluster.
    fn etcd_cluster(&self) -> Option<EtcdCluster> {
        None
    }
}

/// What members of etcd learn about this member.
#[derive(Clone, Debug)]
pub struct EtcdCluster {
    /// The cluster's version. With a higher one, etcd could raise that, and close the way back.
    pub version: String,
    pub is_downgrading: bool,
}

/// An event on the links to a member, for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    Sent { bytes: usize },
    Received { bytes: usize },
    SendFailed,
    ReceiveFailed,
    Disconnected,
    RoundTrip { last: Duration, smoothed: Duration },
}

/// An event of a snapshot transfer, for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotTransferEvent {
    SendBegan,
    SendEnded { ok: bool, took: Duration },
    ReceiveBegan,
    ReceiveEnded { ok: bool, took: Duration },
}
