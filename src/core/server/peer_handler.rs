//! Handles requests and messages from other members, and reports of the links.

use std::{
    io::Read,
    sync::{Arc, OnceLock, atomic::Ordering},
};

use futures_util::future::BoxFuture;
use prost::Message;
use quorate_config::limits::SERVER_VERSION;
use quorate_peer::{
    EtcdCluster, HashScope, Inbound, LeaderFuture, LinkEvent, PackedRows, RepairStep, SnapshotSink,
    SnapshotTransferEvent, join::JoinPage,
};
use quorate_proto::{etcdserverpb::alarm_request::AlarmAction, is_witness, peer as wire};
use quorate_raft::AppliedState;
use quorate_raft::LogStore;
use quorate_state::{alarm::AlarmKind, apply::Command, auth::Author, refusal::Refusal};

use super::{
    admission::permit::{Cost, ResponseSize},
    commit_check::note_overdue,
    corruption::{Comparison, hashes::hash_here},
    disk::received_snapshots::ReceivedSnapshots,
    handle::ServerHandle,
    leases::renewals::{key_list_bytes, lease_time_left_here, renew_leases_here},
    members::{
        changes::{ChangeError, promote_member_here},
        current,
        removal::RemovalConfirmations,
    },
    proposals::Initiator,
    unavailable::Unavailable,
};

/// Handles what other members send.
pub struct PeerHandler {
    pub server: ServerHandle,
    pub log: Arc<dyn LogStore>,
    pub received: Arc<ReceivedSnapshots>,
    pub removal: RemovalConfirmations,
    pub last_index_at_start: u64,
    /// With `--join`, it is set before the peer port is served.
    pub join_page: OnceLock<JoinPage>,
}

impl Inbound for PeerHandler {
    fn deliver(&self, mut messages: Vec<wire::Message>) {
        let members = self.server.state.members.read();
        messages.retain(|message| !members.is_removed(message.from));
        drop(members);
        note_overdue(&self.server, &messages);
        self.server.cluster_clock.receive(&messages);
        for batch in messages.chunk_by(|a, b| a.from == b.from) {
            let bytes = batch.iter().map(Message::encoded_len).sum();
            self.link_event(batch[0].from, LinkEvent::Received { bytes });
        }
        self.server.node.deliver(messages);
    }

    fn is_removed(&self, member: u64) -> bool {
        self.server.state.members.read().is_removed(member)
    }

    fn votes(&self) -> bool {
        !self.server.is_learner()
    }

    fn join_page(&self) -> Option<&JoinPage> {
        self.join_page.get()
    }

    fn removal_reported(&self, by: u64, by_voter: bool) {
        self.removal.confirm(
            by,
            by_voter,
            &self.server.state.members.read(),
            self.server.clock.now(),
        );
    }

    fn unreachable(&self, member: u64) {
        self.link_event(member, LinkEvent::SendFailed);
        self.server.node.unreachable(member);
    }

    fn route_changed(&self, member: u64) {
        self.server.node.route_changed(member);
    }

    fn stopped(&self, member: u64) {
        self.server.node.report_stopped(member);
    }

    fn link_event(&self, member: u64, event: LinkEvent) {
        // A caller can claim any id. Only those of members become labels.
        if self.server.state.members.read().get(member).is_some() {
            self.server
                .metrics
                .link_event(self.server.identity.member_id, member, event);
        }
    }

    fn snapshot_sent(&self, member: u64, delivered_index: Option<u64>) {
        self.server.node.snapshot_sent(member, delivered_index);
    }

    fn snapshot_transfer(&self, member: u64, event: SnapshotTransferEvent) {
        self.server.metrics.snapshot_transfer(member, event);
    }

    fn begin_snapshot(
        &self,
        header: &wire::Message,
    ) -> Result<Box<dyn SnapshotSink>, &'static str> {
        if let Some(snapshot) = &header.snapshot {
            let offered = &self.server.disk.offered_snapshot;
            offered.store(snapshot.index, Ordering::Relaxed);
        }
        let sink = self.received.begin(header, self.server.node.clone())?;
        Ok(Box::new(MeasuredSink {
            sink,
            server: self.server.clone(),
        }))
    }

    fn lease_keep_alive(&self, ids: Vec<i64>, author: Option<Author>) -> LeaderFuture<Vec<i64>> {
        let server = self.server.clone();
        Box::pin(async move {
            renew_leases_here(&server, &ids, author.as_ref())
                .await
                .map_err(status)?
                .ok_or_else(|| status(Unavailable::NoLeader))
        })
    }

    fn lease_time_to_live(&self, id: i64, keys: bool) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        let server = self.server.clone();
        Box::pin(async move {
            let mut cost = Cost::default();
            if keys {
                let bytes = key_list_bytes(&server, id).await.map_err(status)?;
                cost.response = ResponseSize::Bytes(bytes);
            }
            let _permit = server.admit(server.memory(), 0, None, cost).await?;
            lease_time_left_here(&server, id, keys)
                .await
                .map_err(status)?
                .ok_or_else(|| status(Unavailable::NoLeader))
        })
    }

    fn promote_member(&self, promotion: wire::Promotion) -> LeaderFuture<wire::PromoteVerdict> {
        use wire::PromoteVerdict as Verdict;
        let server = self.server.clone();
        Box::pin(async move {
            let initiator = Initiator::Forwarded(promotion.requester.unwrap_or_default());
            let promoted = promote_member_here(&server, promotion.id, initiator).await;
            Ok(match promoted {
                Ok(()) => Verdict::Promoted,
                Err(ChangeError::NotLeader) => Verdict::NotLeader,
                Err(ChangeError::LearnerNotReady) => Verdict::LearnerNotReady,
                Err(ChangeError::Refused(Refusal::MemberNotLearner)) => Verdict::MemberNotLearner,
                Err(ChangeError::Refused(Refusal::NotEnoughStarted)) => Verdict::NotEnoughStarted,
                Err(ChangeError::Refused(Refusal::MemberNotFound)) => Verdict::MemberNotFound,
                Err(ChangeError::Unavailable(error)) => return Err(status(error)),
                Err(
                    error @ (ChangeError::Refused(_)
                    | ChangeError::Unhealthy
                    | ChangeError::ListOutgrown(_)),
                ) => {
                    return Err(tonic::Status::unavailable(error.to_string()));
                }
            })
        })
    }

    fn are_current(&self, query: wire::CurrentQuery) -> BoxFuture<'static, Option<bool>> {
        let server = self.server.clone();
        Box::pin(async move { current::test_here(&server, &query).await })
    }

    fn hash(&self, scope: HashScope) -> LeaderFuture<wire::HashReply> {
        let server = self.server.clone();
        Box::pin(async move { hash_here(&server, scope).await })
    }

    fn repair_step(&self, member: u64, step: RepairStep) -> LeaderFuture<bool> {
        let server = self.server.clone();
        Box::pin(async move { help_with_repair(&server, member, step).await })
    }

    fn etcd_cluster(&self) -> Option<EtcdCluster> {
        let members = self.server.state.members.read();
        if !members.may_have_etcd() {
            return None;
        }
        let version = match members.decided_version() {
            Some(version) if members.has_release_version() => version,
            _ => SERVER_VERSION,
        };
        Some(EtcdCluster {
            version: version.to_owned(),
            is_downgrading: members.downgrade().is_some(),
        })
    }

    fn cluster(&self, member: u64) -> wire::ClusterAnswer {
        // A log that cannot be read is of no use for a recovery.
        let last = self.log.state().map_or_default(|it| it.last);
        let revision = self.server.state.store.current_revision();
        let known = self.server.state.members.read();
        let members = known.iter().map(|member| wire::ClusterMember {
            id: member.id,
            name: member.name.clone(),
            peer_urls: member.peer_urls.clone(),
            client_urls: member.client_urls.clone(),
            is_learner: member.is_learner,
            is_switched: member.is_switched,
            is_connected: self.server.is_connected_to(member.id),
        });
        wire::ClusterAnswer {
            cluster_id: self.server.identity.cluster_id,
            members: members.collect(),
            was_removed: known.is_removed(member),
            cluster_version: known.cluster_version().unwrap_or_default().to_owned(),
            server_version: SERVER_VERSION.to_owned(),
            term: self.server.progress.term(),
            last_term: last.term,
            last_index: last.index,
            origin: known.origin().unwrap_or_default(),
            ancestors: known.ancestors().to_vec(),
            revision,
            ..wire::ClusterAnswer::default()
        }
    }

    fn history(&self) -> wire::ClusterAnswer {
        let server = &self.server;
        let status = server.node.status();
        // A learner never forgets a lost leader.
        let hears_leader = !status.is_cut_off && server.is_connected_to(status.leader);
        let has_replayed = server.progress.index() >= self.last_index_at_start.max(1);
        let cluster = self.cluster(0);
        wire::ClusterAnswer {
            member_id: server.identity.member_id,
            leader: if hears_leader { status.leader } else { 0 },
            log: Some(server.node.history().into()),
            is_empty: has_replayed && cluster.revision <= 1,
            is_stale: status.is_stale,
            ..cluster
        }
    }
}

/// Does one step of the repair of `member`: sets its alarm, and prepares a snapshot if it fetches
/// one. Returns whether an operator has requested the repair.
async fn help_with_repair(
    server: &ServerHandle,
    member: u64,
    step: RepairStep,
) -> Result<bool, tonic::Status> {
    if is_witness(member) {
        return Err(tonic::Status::failed_precondition("a witness gets no data"));
    }
    let has_alarm = |kind| server.state.alarms.read().has(kind, member);
    server.linearizable().await.map_err(status)?;

    let is_known_report = matches!(step, RepairStep::Report) && has_alarm(AlarmKind::Damaged);
    if !is_known_report {
        let request = if matches!(step, RepairStep::Finish) {
            // This includes an alarm that etcd or a client has raised for the member's former data.
            AlarmKind::Corrupt.request(AlarmAction::Deactivate, member)
        } else {
            AlarmKind::Damaged.request(AlarmAction::Activate, member)
        };
        let outcome = server
            .propose(Command::Alarm(request))
            .await
            .map_err(status)?;
        outcome.map_err(|refusal| tonic::Status::failed_precondition(refusal.to_string()))?;
    }

    if matches!(step, RepairStep::Fetch) {
        // This member sends its data only if a quorum has the same. If it were damaged too,
        // two wrong copies would outvote the right one.
        let comparison = Comparison {
            server: server.clone(),
        };
        if !comparison.check_for_repair(member).await {
            return Err(tonic::Status::unavailable(
                "no quorum has the same data as this member",
            ));
        }
        server.flush_applied().await.map_err(status)?;
    }
    Ok(has_alarm(AlarmKind::RepairRequested))
}

/// Measures the last sync of a received snapshot.
struct MeasuredSink {
    sink: Box<dyn SnapshotSink>,
    server: ServerHandle,
}

impl SnapshotSink for MeasuredSink {
    fn rows(&mut self, table: &str, rows: PackedRows) -> Result<(), String> {
        self.sink.rows(table, rows)
    }

    fn etcd_database(
        &mut self,
        database: &mut dyn Read,
        applied: &AppliedState,
        v2_store: Vec<u8>,
    ) -> Result<(), String> {
        self.sink.etcd_database(database, applied, v2_store)
    }

    fn finish(self: Box<Self>) -> Result<u64, String> {
        let _timer = self.server.metrics.snap_db_fsync_duration.start_timer();
        self.sink.finish()
    }
}

/// Converts the error to `Unavailable`, after which the calling member retries with the current
/// leader.
fn status(error: Unavailable) -> tonic::Status {
    tonic::Status::unavailable(error.to_string())
}
