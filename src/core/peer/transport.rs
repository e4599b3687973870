//! The interface through which a member sends Raft messages. The simulator replaces it.

use std::{sync::Arc, time::Instant};

use futures_util::future::{BoxFuture, ready};
use quorate_proto::{peer as wire, storage::Handshake};
use quorate_state::auth::Author;
use tonic::Status;

use super::{
    calls::traits::{HashScope, LeaderFuture, LeaderLink},
    routing::routes::Detour,
};

/// Sends messages to other members. Implemented by `Outbox`. No method blocks.
pub trait Transport: Send + Sync + 'static {
    /// Sends each message to the member in its `to` field. If a queue is full, the message is
    /// dropped and the member is reported as unreachable.
    fn send(&self, messages: Vec<wire::Message>);
    /// Sets the members to connect to: id and peer URLs. Links to all others are closed.
    fn set_peers(&self, peers: Vec<(u64, Vec<String>)>);
    /// Returns since when a member has been connected without interruption. `None` if it is not
    /// connected.
    fn active_since(&self, member: u64) -> Option<Instant>;
    /// Returns the server version that a member last reported. `None` if it has not been asked yet.
    fn version_of(&self, member: u64) -> Option<String>;
    /// Returns the memory for the keys of one delete that a member last reported, in bytes. `None`
    /// if it has reported none, as a witness does.
    fn delete_bytes_max_of(&self, _member: u64) -> Option<usize> {
        None
    }

    /// Sets that memory of this member. Call it periodically: peers that know another value are told.
    fn report_delete_bytes_max(&self, _bytes: usize) {}

    /// Called once in each heartbeat interval, while there are other members.
    fn tick(&self) {}

    /// Reports a heartbeat of the leader, or the response of a follower to one.
    fn on_heartbeat(&self, _from: u64) {}

    /// Returns whether a member ran etcd when it last answered.
    fn runs_etcd(&self, _member: u64) -> bool {
        false
    }

    /// Returns the release of Quorate that a member last reported.
    fn release_of(&self, _member: u64) -> Option<String> {
        None
    }

    /// Returns the cut links of this member that are being routed around.
    fn detours(&self) -> Vec<Detour> {
        Vec::new()
    }

    /// Returns whether two other members report that they need a relay between them.
    fn is_link_cut(&self, _one: u64, _other: u64) -> bool {
        false
    }

    /// Asks the leader whether enough of certain members acknowledge a new entry.
    ///
    /// # Errors
    /// `Unavailable` if the call fails, or there is no verdict. The caller limits the time.
    fn are_current(&self, _leader: u64, _query: wire::CurrentQuery) -> LeaderFuture<bool> {
        no_links()
    }

    /// Asks a member for the hash of its data in `scope`.
    ///
    /// # Errors
    /// `Unavailable` if the member is not connected or has no quorum, `FailedPrecondition` if it no
    /// longer has these revisions, or `DeadlineExceeded` after 5 minutes.
    fn hash(&self, _member: u64, _scope: HashScope) -> LeaderFuture<wire::HashReply> {
        no_links()
    }

    /// Asks a member that runs etcd for its revision. That costs it a hash.
    ///
    /// # Errors
    /// `Unavailable` if no member of etcd is connected with this id or it does not answer within 5
    /// minutes. Otherwise the error of the call.
    fn revision_of_etcd(&self, _member: u64) -> LeaderFuture<i64> {
        no_links()
    }

    /// Opens a new connection to each other member, and closes it again. A link that is up proves
    /// nothing about TLS files that have changed since.
    fn try_handshakes(&self) -> BoxFuture<'static, Vec<Handshake>> {
        Box::pin(ready(Vec::new()))
    }
}

pub type SharedTransport = Arc<dyn Transport>;

/// Returns the failure of a call to another member, for a transport that cannot make one.
pub fn no_links<T: Send + 'static>() -> LeaderFuture<T> {
    Box::pin(ready(Err(Status::unavailable("there are no links"))))
}

/// The links of a member that has no peers.
pub struct NoPeers;

impl LeaderLink for NoPeers {
    fn lease_keep_alive(&self, _: u64, _: Vec<i64>, _: Author) -> LeaderFuture<Vec<i64>> {
        no_links()
    }

    fn lease_time_to_live(
        &self,
        _: u64,
        _: i64,
        _: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        no_links()
    }

    fn promote_member(
        &self,
        _: u64,
        _: wire::Promotion,
        _: Option<String>,
    ) -> LeaderFuture<wire::PromoteVerdict> {
        no_links()
    }
}

impl Transport for NoPeers {
    fn send(&self, _: Vec<wire::Message>) {}
    fn set_peers(&self, _: Vec<(u64, Vec<String>)>) {}

    fn active_since(&self, _: u64) -> Option<Instant> {
        None
    }

    fn version_of(&self, _: u64) -> Option<String> {
        None
    }
}
