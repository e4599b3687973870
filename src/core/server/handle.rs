//! [`ServerHandle`]: the entry point for requests, and what it knows about this member.
//!
//! Its other methods stand with their subjects:
//!
//! | file | methods |
//! |---|---|
//! | [`admission`](super::admission) | admit a request, and run its long work |
//! | [`proposals`](super::proposals) | propose a command |
//! | [`disk::requests`](super::disk::requests) | ask for sizes, flushes and sweeps |
//! | [`linearizable`](super::linearizable) | make a read linearizable |

use std::{
    ops::Deref,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64},
    },
    time::Instant,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_config::ServerConfig;
use quorate_peer::SharedTransport;
use quorate_proto::{etcdserverpb::ResponseHeader, storage::JoinStatus};
use quorate_runtime::clock::Clock;
use quorate_security::users::Authenticator;
use quorate_state::{apply::SharedState, membership::Member};

use super::{
    admission::parts::AdmissionParts,
    apply::apply_progress::ApplyProgress,
    cluster_clock::ClusterClock,
    consensus::{node_handle::NodeHandle, shared_reads::SharedReads},
    disk::parts::DiskParts,
    history::rules::conflicts::Conflict,
    leases::clock::LeaseClock,
    metrics::Metrics,
    unavailable::Unavailable,
};

/// The ids of this member and its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster_id: u64,
    pub member_id: u64,
}

/// The parts of a running member that requests and background jobs use.
pub struct ServerParts {
    pub identity: Identity,
    pub config: ServerConfig,
    /// The clock for everything that waits on behalf of a request.
    pub clock: Clock,
    pub(crate) cluster_clock: Arc<ClusterClock>,
    pub metrics: Arc<Metrics>,
    /// Stops this member, with the reason for the log.
    pub on_fault: Arc<dyn Fn(String) + Send + Sync>,

    /// The state machine, for reading.
    pub state: SharedState,
    /// The index and term of the last applied entry.
    pub progress: Arc<ApplyProgress>,
    pub leases: Arc<LeaseClock>,
    /// Tokens, passwords and the audit log.
    pub auth: Arc<Authenticator>,

    /// The raft thread.
    pub node: NodeHandle,
    /// The links to the other members.
    pub transport: SharedTransport,
    pub(crate) admission: AdmissionParts,
    pub(crate) disk: DiskParts,
    pub(crate) quorum: QuorumParts,
}

/// The beginning of a standby's last successful linearizable read.
#[derive(Clone, Copy, Debug)]
pub struct UpToDate {
    pub at: Instant,
    /// The same moment in milliseconds since 1970.
    pub unix_millis: u64,
}

/// What this member asks the others, and what they have answered.
#[derive(Default)]
pub(crate) struct QuorumParts {
    pub shared_reads: SharedReads,
    /// The groups of renewals, which wait for a read index but not for its entries.
    pub shared_renewals: SharedReads<Result<u64, Unavailable>>,
    /// The last index that was not committed in time; 0 if there was none.
    pub overdue_index: Arc<AtomicU64>,
    /// Set when the other members have removed this one. It stops then.
    pub removed: Arc<AtomicBool>,
    /// See [`ServerHandle::up_to_date`].
    pub up_to_date: Mutex<Option<UpToDate>>,
    /// See [`ServerHandle::conflicts`].
    pub conflicts: Mutex<Vec<Conflict>>,
    /// Set with `--join`. See [`ServerHandle::describe_join`].
    pub describe_join: OnceLock<DescribeJoin>,
}

/// Returns `None` while the member stops.
type DescribeJoin = Box<dyn Fn(bool) -> Option<BoxFuture<'static, JoinStatus>> + Send + Sync>;

/// The entry point for requests. It is cheap to clone, and dereferences to its [`ServerParts`].
#[derive(Clone)]
pub struct ServerHandle(Arc<ServerParts>);

impl Deref for ServerHandle {
    type Target = ServerParts;

    fn deref(&self) -> &ServerParts {
        &self.0
    }
}

impl ServerHandle {
    /// Wraps the parts, and records whether this member is a learner.
    pub fn new(parts: ServerParts) -> Self {
        parts
            .progress
            .set_role(&parts.state.members.read(), parts.identity.member_id);
        Self(Arc::new(parts))
    }

    /// Reports the processes that wait to join, and on request the lists of the members.
    pub async fn describe_join(&self, with_lists: bool) -> JoinStatus {
        let describe = self.quorum.describe_join.get();
        match describe.and_then(|describe| describe(with_lists)) {
            Some(describing) => describing.await,
            None => JoinStatus::default(),
        }
    }

    /// Returns the time of the cluster in milliseconds since 1970, or else that of this member.
    pub fn cluster_millis(&self) -> u64 {
        let known = self.known_cluster_millis();
        known.unwrap_or_else(|| self.clock.unix_millis())
    }

    /// Returns the time of the cluster, unless this member has not yet heard from a leader.
    pub(crate) fn known_cluster_millis(&self) -> Option<u64> {
        if self.node.status().is_alone {
            // Without heartbeats, the announced time would not follow a correction of the clock.
            return Some(self.clock.unix_millis());
        }
        self.cluster_clock.millis()
    }

    /// The ids of all voters, including a witness.
    pub fn voter_ids(&self) -> Vec<u64> {
        let members = self.state.members.read();
        members.voters().map(|voter| voter.id).collect()
    }

    /// Whether the member `id` is this one, or is connected to it.
    pub fn is_connected_to(&self, id: u64) -> bool {
        id == self.identity.member_id || self.transport.active_since(id).is_some()
    }

    /// Whether this member reaches the member `id` only through a relay.
    pub(crate) fn is_relayed(&self, id: u64) -> bool {
        let detours = self.transport.detours();
        detours.iter().any(|it| it.to == id && it.has_relay())
    }

    /// Whether this member leads, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.node.status().leader == self.identity.member_id
    }

    /// Makes a call to the leader, if that is another member. Returns `None` if there is none, and
    /// as soon as this member follows it no longer: a former leader may never answer.
    pub async fn call_leader<F: Future>(&self, call: impl FnOnce(u64) -> F) -> Option<F::Output> {
        let mut leadership = self.node.leadership();
        let called = *leadership.borrow_and_update();
        if called.leader == 0 || called.is_self {
            return None;
        }
        tokio::select! {
            biased;
            answer = call(called.leader) => Some(answer),
            _ = leadership.wait_for(|now| *now != called) => None,
        }
    }

    /// Returns the other members that may run etcd: in etcd mode, all that are not connected as
    /// Quorate.
    pub fn possible_etcd_members(&self) -> Vec<Member> {
        if !self.state.etcd_mode().may_have_etcd_members {
            return Vec::new();
        }
        let may_run_etcd =
            |id| self.transport.runs_etcd(id) || self.transport.active_since(id).is_none();
        self.members()
            .into_iter()
            .filter(|member| member.id != self.identity.member_id && may_run_etcd(member.id))
            .collect()
    }

    /// Returns all members, ordered by id.
    pub fn members(&self) -> Vec<Member> {
        self.state.members.read().iter().cloned().collect()
    }

    /// Whether this member is a learner, as far as it knows. A learner serves few requests.
    pub fn is_learner(&self) -> bool {
        self.progress.is_learner()
    }

    /// Returns a response header without a revision, as responses about members have it.
    pub fn header(&self) -> ResponseHeader {
        let Identity {
            cluster_id,
            member_id,
        } = self.identity;
        ResponseHeader {
            cluster_id,
            member_id,
            revision: 0,
            raft_term: self.progress.term(),
        }
    }

    /// Returns the header for a response at `revision`. 0 stands for the current revision.
    pub fn header_at(&self, revision: i64) -> Option<ResponseHeader> {
        let revision = if revision == 0 {
            self.state.store.current_revision()
        } else {
            revision
        };
        Some(ResponseHeader {
            revision,
            ..self.header()
        })
    }
}
