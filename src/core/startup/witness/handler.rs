//! What the links, the health checks and the members with `--join` see of a witness.

use std::{
    future::ready,
    sync::{Arc, OnceLock, Weak},
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prost::Message;
use quorate_http::health::facts::{AlarmKind, HealthFacts};
use quorate_peer::{
    HashScope, Ids, Inbound, LeaderFuture, LinkEvent, OpenSnapshot, Outbox, RepairStep,
    SnapshotSink, SnapshotSource, SnapshotTransferEvent, Transport,
    join::{JoinPage, KnownMember, MemberReport},
};
use quorate_proto::peer as wire;
use quorate_raft::WitnessState;
use quorate_server::metrics::Metrics;
use quorate_state::auth::Author;
use quorate_storage::data_dir::notes::LastRun;
use tokio::sync::{SetOnce, mpsc};

/// Inputs that may wait for the loop. Further ones are dropped, and Raft sends them again.
pub(super) const INPUTS_MAX: usize = 4096;
const NO_DATA: &str = "this member is a witness, and has no data";

/// An input of the state machine.
pub(super) enum Input {
    Message(Box<wire::Message>),
    /// The process of this member has probably ended.
    Stopped(u64),
}

/// Why a witness cannot continue.
#[derive(Clone)]
pub(super) enum End {
    Removed,
    /// Its data directory is outdated. It needs a new id.
    Unusable(String),
    Fault(String),
}

/// The state that the parts of a witness share.
pub(super) struct WitnessHandler {
    pub ids: Ids,
    /// With `--join`, it is set before the peer port is served.
    pub join_page: OnceLock<JoinPage>,
    inputs: mpsc::Sender<Input>,
    metrics: Arc<Metrics>,
    /// It is weak, because the outbox owns this handler.
    outbox: OnceLock<Weak<Outbox>>,
    known: Mutex<Known>,
    end: SetOnce<End>,
}

#[derive(Default)]
struct Known {
    /// Until the leader has answered, these have only ids and peer URLs.
    members: Vec<wire::ClusterMember>,
    /// What the leader has last reported of its history, without the members.
    history: LastRun,
    leader: u64,
    state: WitnessState,
    is_ready: bool,
}

impl WitnessHandler {
    /// Returns the handler, and the queue that it fills.
    pub(super) fn new(
        ids: Ids,
        mut last_run: LastRun,
        metrics: Arc<Metrics>,
    ) -> (Arc<Self>, mpsc::Receiver<Input>) {
        let member = |(id, peer_urls)| wire::ClusterMember {
            id,
            peer_urls,
            ..wire::ClusterMember::default()
        };
        let own = (ids.member_id, Vec::new());
        let peers = std::mem::take(&mut last_run.peers);
        let known = Known {
            members: peers.into_iter().chain([own]).map(member).collect(),
            history: last_run,
            ..Known::default()
        };
        let (inputs, queue) = mpsc::channel(INPUTS_MAX);
        let handler = Self {
            ids,
            join_page: OnceLock::new(),
            inputs,
            metrics,
            outbox: OnceLock::new(),
            known: Mutex::new(known),
            end: SetOnce::new(),
        };
        (Arc::new(handler), queue)
    }

    pub(super) fn set_outbox(&self, outbox: &Arc<Outbox>) {
        self.outbox.get_or_init(|| Arc::downgrade(outbox));
    }

    /// Returns the ids and peer URLs of the other members.
    pub(super) fn peers(&self) -> Vec<(u64, Vec<String>)> {
        let known = self.known.lock();
        let others = known
            .members
            .iter()
            .filter(|it| it.id != self.ids.member_id);
        others.map(|it| (it.id, it.peer_urls.clone())).collect()
    }

    /// Adopts what the leader has answered.
    pub(super) fn set_cluster(&self, answer: wire::ClusterAnswer) {
        let mut known = self.known.lock();
        known.members = answer.members;
        known.history.origin = answer.origin;
        known.history.revision = answer.revision;
        let ancestors = answer.ancestors.iter();
        known.history.ancestors = ancestors.map(|it| (it.cluster_id, it.origin)).collect();
        if let Some(log) = answer.log {
            known.history.set_log(&log.terms, log.committed);
        }
    }

    /// Returns what the next start must know.
    pub(super) fn last_run(&self) -> LastRun {
        let peers = self.peers();
        LastRun {
            peers,
            ..self.known.lock().history.clone()
        }
    }

    /// The leader, or 0.
    pub(super) fn leader(&self) -> u64 {
        self.known.lock().leader
    }

    pub(super) fn set_position(&self, leader: u64, state: WitnessState) {
        let mut known = self.known.lock();
        if known.leader != leader {
            tracing::info!(term = state.term, leader = %format!("{leader:x}"), "leadership changed");
        }
        known.leader = leader;
        known.state = state;
    }

    /// Whether the cluster has listed this witness with its name since the start.
    pub(super) fn is_ready(&self) -> bool {
        self.known.lock().is_ready
    }

    pub(super) fn set_ready(&self) {
        self.known.lock().is_ready = true;
    }

    /// Stops the witness. The first reason counts.
    pub(super) fn end(&self, end: End) {
        let _ = self.end.set(end);
    }

    /// Waits for [`Self::end`].
    pub(super) async fn ended(&self) -> End {
        self.end.wait().await.clone()
    }

    /// Describes the cluster to processes with `--join`.
    pub(super) fn report(&self) -> MemberReport {
        let listed = self.known.lock().members.clone();
        let member = |it: wire::ClusterMember| KnownMember {
            id: it.id,
            is_connected: self.is_connected(it.id),
            name: it.name,
            peer_urls: it.peer_urls,
            is_learner: it.is_learner,
            is_switched: it.is_switched,
        };
        let members = listed.into_iter().map(member).collect();
        let known = self.known.lock();
        MemberReport {
            cluster_id: self.ids.cluster_id,
            leader: known.leader,
            term: known.state.term,
            members,
            has_caught_up: known.is_ready,
            ..MemberReport::default()
        }
    }

    fn is_connected(&self, id: u64) -> bool {
        let outbox = self.outbox.get().and_then(Weak::upgrade);
        id == self.ids.member_id || outbox.is_some_and(|it| it.active_since(id).is_some())
    }

    fn push(&self, input: Input) {
        // See `INPUTS_MAX`.
        let _ = self.inputs.try_send(input);
    }
}

impl Inbound for WitnessHandler {
    fn deliver(&self, messages: Vec<wire::Message>) {
        for message in messages {
            let bytes = message.encoded_len();
            self.link_event(message.from, LinkEvent::Received { bytes });
            // No correct member sends entries, and the queue must not hold them.
            if message.entries.is_empty() {
                self.push(Input::Message(Box::new(message)));
            }
        }
    }

    fn is_removed(&self, _member: u64) -> bool {
        false
    }

    fn votes(&self) -> bool {
        true
    }

    fn join_page(&self) -> Option<&JoinPage> {
        self.join_page.get()
    }

    fn removal_reported(&self, _by: u64, _by_voter: bool) {
        self.end(End::Removed);
    }

    fn unreachable(&self, member: u64) {
        self.link_event(member, LinkEvent::SendFailed);
    }

    fn route_changed(&self, _member: u64) {}

    fn stopped(&self, member: u64) {
        self.push(Input::Stopped(member));
    }

    fn snapshot_sent(&self, _member: u64, _delivered_index: Option<u64>) {}

    fn snapshot_transfer(&self, _member: u64, _event: SnapshotTransferEvent) {}

    fn link_event(&self, member: u64, event: LinkEvent) {
        // A caller can claim any id. Only those of members become labels.
        if self.known.lock().members.iter().any(|it| it.id == member) {
            self.metrics.link_event(self.ids.member_id, member, event);
        }
    }

    fn begin_snapshot(
        &self,
        _header: &wire::Message,
    ) -> Result<Box<dyn SnapshotSink>, &'static str> {
        Err("a witness stores no data")
    }

    fn lease_keep_alive(&self, _ids: Vec<i64>, _author: Option<Author>) -> LeaderFuture<Vec<i64>> {
        refuse()
    }

    fn lease_time_to_live(
        &self,
        _id: i64,
        _keys: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        refuse()
    }

    fn promote_member(&self, _promotion: wire::Promotion) -> LeaderFuture<wire::PromoteVerdict> {
        refuse()
    }

    fn hash(&self, _scope: HashScope) -> LeaderFuture<wire::HashReply> {
        refuse()
    }

    fn repair_step(&self, _member: u64, _step: RepairStep) -> LeaderFuture<bool> {
        refuse()
    }

    /// Lists no members, because a starting member must not rely on an outdated list.
    fn cluster(&self, _member: u64) -> wire::ClusterAnswer {
        let known = &self.known.lock().history;
        wire::ClusterAnswer {
            cluster_id: self.ids.cluster_id,
            origin: known.origin,
            revision: known.revision,
            ..wire::ClusterAnswer::default()
        }
    }

    fn history(&self) -> wire::ClusterAnswer {
        let mut members = self.known.lock().members.clone();
        for member in &mut members {
            member.is_connected = self.is_connected(member.id);
        }
        let cluster = self.cluster(0);
        let known = self.known.lock();
        let ancestor = |&(cluster_id, origin)| wire::Ancestor { cluster_id, origin };
        wire::ClusterAnswer {
            members,
            member_id: self.ids.member_id,
            leader: known.leader,
            log: Some(known.history.log()),
            ancestors: known.history.ancestors.iter().map(ancestor).collect(),
            ..cluster
        }
    }
}

fn refuse<T: Send + 'static>() -> LeaderFuture<T> {
    Box::pin(ready(Err(tonic::Status::unavailable(NO_DATA))))
}

impl HealthFacts for WitnessHandler {
    fn serializable_read(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(ready(Ok(())))
    }

    fn linearizable_read(&self) -> BoxFuture<'_, Result<(), String>> {
        let is_voting = self.is_ready() && self.has_leader();
        let problem = || "the witness has no leader".to_owned();
        Box::pin(ready(is_voting.then_some(()).ok_or_else(problem)))
    }

    fn has_leader(&self) -> bool {
        self.leader() != 0
    }

    fn is_learner(&self) -> bool {
        false
    }

    fn alarms(&self) -> Vec<AlarmKind> {
        Vec::new()
    }

    fn cluster_version(&self) -> Option<String> {
        None
    }

    fn raft_status(&self) -> String {
        let Known { leader, state, .. } = &*self.known.lock();
        format!(
            r#"{{"id":"{:x}","term":{},"lead":"{leader:x}","last":{}}}"#,
            self.ids.member_id, state.term, state.mark.index
        )
    }

    fn refresh<'a>(&'a self, metrics: &'a Metrics) -> BoxFuture<'a, ()> {
        let members = self.report().members;
        let peers = members.iter().map(|it| (it.id, it.is_connected));
        metrics.set_peers(self.ids.member_id, peers);
        metrics.has_leader.set(i64::from(self.has_leader()));
        Box::pin(ready(()))
    }
}

/// The snapshots of a witness, which has none.
pub(super) struct NoSnapshots;

impl SnapshotSource for NoSnapshots {
    fn open(&self, _message: wire::Message) -> BoxFuture<'_, Result<OpenSnapshot, String>> {
        Box::pin(async { Err(NO_DATA.into()) })
    }
}
