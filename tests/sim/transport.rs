//! Simulated links of a member: collects what it sends, and reports which members are connected.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use parking_lot::Mutex;
use quorate_core::{
    config::limits,
    internals::{HashScope, LeaderFuture, LeaderLink, Transport},
};
use quorate_proto::peer as wire;
use quorate_state::auth::Author;
use tokio::sync::oneshot;

/// Replaces the links to other members. The cluster's event loop delivers what is collected here.
#[derive(Default)]
pub(crate) struct SimulatedTransport {
    pub messages: Mutex<Vec<wire::Message>>,
    pub leader_calls: Mutex<Vec<LeaderCall>>,
    links: Mutex<Links>,
}

#[derive(Default)]
struct Links {
    /// Members to which this one keeps links.
    peers: BTreeSet<u64>,
    /// Connected members, and since when by this member's clock.
    connected: BTreeMap<u64, Instant>,
    /// Members that were connected at any time since this process started.
    ever_connected: BTreeSet<u64>,
    /// Members that have sent a message. They get responses even if this member does not know them
    /// yet.
    callers: BTreeSet<u64>,
}

/// A request to the leader, or to any member for its hash.
pub(crate) struct LeaderCall {
    pub leader: u64,
    pub request: LeaderRequest,
}

/// The request and where its result goes. Dropping the sender reports that the leader is
/// unreachable.
pub(crate) enum LeaderRequest {
    RenewLeases(
        Vec<i64>,
        Author,
        oneshot::Sender<Result<Vec<i64>, tonic::Status>>,
    ),
    PromoteMember(
        wire::Promotion,
        oneshot::Sender<Result<wire::PromoteVerdict, tonic::Status>>,
    ),
    Hash(
        HashScope,
        oneshot::Sender<Result<wire::HashReply, tonic::Status>>,
    ),
    AreCurrent(
        wire::CurrentQuery,
        oneshot::Sender<Result<bool, tonic::Status>>,
    ),
    LeaseTimeToLive(
        i64,
        bool,
        oneshot::Sender<Result<wire::LeaseTimeToLiveReply, tonic::Status>>,
    ),
}

impl SimulatedTransport {
    /// Sets whether a member is connected: `now` is the present time, or `None` if it is not. An
    /// existing connection keeps its start time. Returns whether the connection is new.
    pub(crate) fn set_connected(&self, member: u64, now: Option<Instant>) -> bool {
        let mut links = self.links.lock();
        let was = links.connected.contains_key(&member);
        match now {
            Some(now) => {
                links.connected.entry(member).or_insert(now);
                links.ever_connected.insert(member);
            }
            None => drop(links.connected.remove(&member)),
        }
        now.is_some() && !was
    }

    /// Records that a message of this member has arrived.
    pub(crate) fn add_caller(&self, member: u64) {
        self.links.lock().callers.insert(member);
    }

    fn call<T: Send + 'static>(
        &self,
        leader: u64,
        request: impl FnOnce(oneshot::Sender<Result<T, tonic::Status>>) -> LeaderRequest,
    ) -> LeaderFuture<T> {
        let (reply, answer) = oneshot::channel();
        if self.links.lock().peers.contains(&leader) {
            self.leader_calls.lock().push(LeaderCall {
                leader,
                request: request(reply),
            });
        }
        Box::pin(async move {
            answer
                .await
                .unwrap_or_else(|_| Err(tonic::Status::unavailable("out of reach")))
        })
    }
}

impl Transport for SimulatedTransport {
    fn send(&self, messages: Vec<wire::Message>) {
        let links = self.links.lock();
        let is_known = |id| links.peers.contains(&id) || links.callers.contains(&id);
        self.messages
            .lock()
            .extend(messages.into_iter().filter(|message| is_known(message.to)));
    }

    fn set_peers(&self, peers: Vec<(u64, Vec<String>)>) {
        self.links.lock().peers = peers.into_iter().map(|(id, _)| id).collect();
    }

    fn are_current(&self, leader: u64, query: wire::CurrentQuery) -> LeaderFuture<bool> {
        self.call(leader, |reply| LeaderRequest::AreCurrent(query, reply))
    }

    fn hash(&self, member: u64, scope: HashScope) -> LeaderFuture<wire::HashReply> {
        self.call(member, |reply| LeaderRequest::Hash(scope, reply))
    }

    fn active_since(&self, member: u64) -> Option<Instant> {
        let links = self.links.lock();
        links
            .connected
            .get(&member)
            .copied()
            .filter(|_| links.peers.contains(&member))
    }

    fn version_of(&self, member: u64) -> Option<String> {
        self.links
            .lock()
            .ever_connected
            .contains(&member)
            .then(|| limits::PEER_VERSION.to_owned())
    }
}

impl LeaderLink for SimulatedTransport {
    fn lease_keep_alive(
        &self,
        leader: u64,
        ids: Vec<i64>,
        author: Author,
    ) -> LeaderFuture<Vec<i64>> {
        self.call(leader, |reply| {
            LeaderRequest::RenewLeases(ids, author, reply)
        })
    }

    fn lease_time_to_live(
        &self,
        leader: u64,
        id: i64,
        keys: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        self.call(leader, |reply| {
            LeaderRequest::LeaseTimeToLive(id, keys, reply)
        })
    }

    fn promote_member(
        &self,
        leader: u64,
        promotion: wire::Promotion,
        _: Option<String>,
    ) -> LeaderFuture<wire::PromoteVerdict> {
        self.call(leader, |reply| {
            LeaderRequest::PromoteMember(promotion, reply)
        })
    }
}
