//! The methods of the Maintenance service.

use std::time::Duration;

use quorate_config::limits;
use quorate_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse, DowngradeInfo,
    HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest,
    MoveLeaderResponse, SnapshotRequest, StatusRequest, StatusResponse, alarm_request::AlarmAction,
};
use quorate_runtime::{background::spawn_task, clock::now};
use quorate_security::audit::{Caller, Change};
use quorate_server::{
    ServerHandle,
    api_error::{ApiError, read_result, unexpected_reply},
    commit_check::cannot_commit,
    notices::announce_maintenance,
};
use quorate_state::{
    apply::{Command, Reply},
    auth::AuthStore,
    membership::Member,
    mvcc::{hash_kv, hash_state},
};
use tonic::Status;

use super::{
    hashing::{HashSlots, Priority},
    snapshot,
    start::Start,
    status_metadata::{report_drain, status_metadata},
};
use crate::grpc::{
    audited,
    credentials::RequestCredentials,
    older_versions::maintenance_refusal,
    response_body::{Streamed, WithMetadata},
};

/// Interval of the checks whether a transfer of leadership is complete.
const TRANSFER_POLL: Duration = Duration::from_millis(10);

/// Serves `etcdserverpb.Maintenance`.
#[derive(Clone)]
pub struct MaintenanceService {
    server: ServerHandle,
    snapshots: snapshot::SnapshotSlots,
    hashes: HashSlots,
    start: Start,
}

impl MaintenanceService {
    pub fn new(server: ServerHandle) -> Self {
        Self {
            hashes: HashSlots::new(server.clock.clone()),
            server,
            snapshots: snapshot::SnapshotSlots::default(),
            start: Start::now(),
        }
    }

    /// Checks the caller of a method that reads or rewrites all data.
    async fn require_root(&self, credentials: &RequestCredentials) -> Result<Caller, Status> {
        credentials
            .require_root(&self.server)
            .await
            .map_err(|status| maintenance_refusal(&self.server, status))
    }
}

/// Transfers leadership to `target`, and waits until it is the leader.
async fn transfer_leadership(server: ServerHandle, target: u64) -> Result<(), Status> {
    if server.node.status().leader != server.identity.member_id {
        return Err(ApiError::NotLeader.into());
    }
    let is_target = |voter: &Member| voter.id == target;
    if !server.state.members.read().full_voters().any(is_target) {
        return Err(ApiError::BadLeaderTransferee.into());
    }
    let deadline = now() + server.config.request_timeout();
    // Raft gives a transfer up in the last tick of the election timeout. A repetition after that would
    // block the writes for as long again.
    let margin = 2 * server.config.heartbeat_interval;
    let repeat_until = now() + server.config.election_timeout.saturating_sub(margin);
    server.node.transfer_leader(target);
    while server.node.status().leader != target {
        if now() >= deadline {
            return Err(ApiError::TimeoutLeaderTransfer.into());
        }
        tokio::time::sleep(TRANSFER_POLL).await;
        // A transfer ends when its target is silent. etcd 3.7 waits an election timeout for it.
        if now() < repeat_until
            && let Some(followers) = server.node.followers().await
            && followers.responsive.contains(&target)
        {
            server.node.transfer_leader(target);
        }
    }
    Ok(())
}

impl MaintenanceService {
    pub(crate) async fn alarm(
        &self,
        credentials: &RequestCredentials,
        mut request: AlarmRequest,
    ) -> Result<AlarmResponse, Status> {
        // An unknown type becomes `NONE`. Members use such numbers for their internal alarms, which
        // clients must not change.
        request.set_alarm(request.alarm());
        if AlarmAction::try_from(request.action).is_err() {
            return Err(ApiError::UnknownAlarmAction.into());
        }
        let may_ask = if request.action() == AlarmAction::Get {
            AuthStore::check_authenticated
        } else {
            AuthStore::check_root
        };
        let caller = credentials.authorize(&self.server, may_ask);
        let command = Command::Alarm(request);
        match audited::check_and_propose(&self.server, credentials, caller, command).await? {
            Reply::Alarms { revision, raised } => {
                let alarms = raised.into_iter().filter_map(|(kind, member_id)| {
                    Some(AlarmMember {
                        member_id,
                        alarm: kind.public_type()?.into(),
                    })
                });
                Ok(AlarmResponse {
                    header: self.server.header_at(revision),
                    alarms: alarms.collect(),
                })
            }
            reply => Err(unexpected_reply(&reply)),
        }
    }

    pub(crate) async fn status(
        &self,
        credentials: &RequestCredentials,
        _: StatusRequest,
    ) -> Result<WithMetadata<StatusResponse>, Status> {
        if let Err(mut refusal) = credentials.require_user(&self.server).await {
            // Clients choose their member before they log in.
            report_drain(&self.server, refusal.metadata_mut());
            return Err(refusal);
        }
        let node = self.server.node.status();
        let sizes = self.server.disk_sizes();
        let mut metadata = status_metadata(&self.server).await;
        report_drain(&self.server, &mut metadata);
        self.start.report(&self.server, &mut metadata);
        let errors = status_errors(&self.server, node.leader);
        let header = self.server.header_at(0);
        let members = self.server.state.members.read();
        let own = members.get(self.server.identity.member_id);
        let storage_version = if members.etcd_mode().is_on {
            members.cluster_version().unwrap_or_default()
        } else {
            limits::CLUSTER_VERSION
        };
        let target = members.downgrade();
        let response = StatusResponse {
            header,
            version: limits::SERVER_VERSION.into(),
            db_size: sizes.allocated.cast_signed(),
            leader: node.leader,
            raft_index: node.committed,
            raft_term: node.term,
            raft_applied_index: self.server.progress.index(),
            errors,
            db_size_in_use: sizes.in_use.cast_signed(),
            is_learner: own.is_some_and(|member| member.is_learner),
            storage_version: storage_version.into(),
            db_size_quota: self.server.config.quota_bytes(),
            downgrade_info: Some(DowngradeInfo {
                enabled: target.is_some(),
                target_version: target.unwrap_or_default().into(),
            }),
        };
        Ok(WithMetadata(response, metadata))
    }

    pub(crate) async fn defragment(
        &self,
        credentials: &RequestCredentials,
        _: DefragmentRequest,
    ) -> Result<DefragmentResponse, Status> {
        let change = || Change::plain("defragment");
        let server = self.server.clone();
        // As a task, it continues when the client stops waiting.
        let defragmenting = |_| async move {
            spawn_task(server.defragment())
                .await
                .map_err(|_| Status::unavailable("quorate: the member is stopping"))?
        };
        audited::run(
            &self.server,
            credentials,
            change,
            self.require_root(credentials),
            defragmenting,
        )
        .await?;
        Ok(DefragmentResponse { header: None })
    }

    pub(crate) async fn hash(
        &self,
        credentials: &RequestCredentials,
        _: HashRequest,
    ) -> Result<HashResponse, Status> {
        self.require_root(credentials).await?;
        let server = self.server.clone();
        let compute = move || {
            let _timer = server.metrics.hash_duration.start_timer();
            read_result(&server, hash_state(&server.state.store))
        };
        let hash = self.hashes.run(Priority::Normal, compute).await?;
        Ok(HashResponse {
            header: self.server.header_at(0),
            hash,
        })
    }

    pub(crate) async fn hash_kv(
        &self,
        credentials: &RequestCredentials,
        HashKvRequest { revision }: HashKvRequest,
    ) -> Result<HashKvResponse, Status> {
        let priority = Priority::asked_for(&credentials.metadata());
        self.require_root(credentials).await?;
        let server = self.server.clone();
        let reports_revision = !server.state.etcd_mode().hash_lacks_revision;
        let shown = |revision| if reports_revision { revision } else { 0 };
        // 0 means the current revision, also after a compaction at 0.
        if revision != 0
            && let Some((hash, compact_revision)) = server.hash_of_compaction(revision).await
        {
            let header = server.header_at(0);
            return Ok(HashKvResponse {
                header,
                hash,
                compact_revision,
                hash_revision: shown(revision),
            });
        }
        // A refusal does not wait for other hashes.
        read_result(&server, Ok(server.state.store.view_at(revision).map(drop)))?;
        let compute = move || {
            let _timer = server.metrics.hash_rev_duration.start_timer();
            read_result(&server, hash_kv(&server.state.store, revision))
        };
        let hash = self.hashes.run(priority, compute).await?;
        Ok(HashKvResponse {
            header: self.server.header_at(hash.current_revision),
            hash: hash.hash,
            compact_revision: hash.compact_revision,
            hash_revision: shown(hash.revision),
        })
    }

    pub(crate) async fn snapshot(
        &self,
        credentials: &RequestCredentials,
        _: SnapshotRequest,
    ) -> Result<Streamed<snapshot::Messages>, Status> {
        let format = snapshot::Format::asked_for(&credentials.metadata());
        let caller = self.require_root(credentials).await?;
        let user = credentials.stream_user(&self.server.state.auth.read(), &caller.author);
        let client = credentials.address();
        let messages = snapshot::send_snapshot(&self.server, &self.snapshots, client, format);
        let limited = user.limit(self.server.clone(), messages.await?);
        Ok(Streamed(Box::pin(limited)))
    }

    pub(crate) async fn move_leader(
        &self,
        credentials: &RequestCredentials,
        MoveLeaderRequest { target_id: target }: MoveLeaderRequest,
    ) -> Result<MoveLeaderResponse, Status> {
        let change = move || Change::of_member("move leader", target);
        let server = self.server.clone();
        let transfer = move |requester| async move {
            transfer_leadership(server.clone(), target).await?;
            announce_maintenance(&server, &change(), requester);
            Ok(())
        };
        audited::run(
            &self.server,
            credentials,
            change,
            credentials.require_root(&self.server),
            transfer,
        )
        .await?;
        Ok(MoveLeaderResponse { header: None })
    }
}

/// Lists the problems that `Status` reports: a missing leader, stalled commits, and alarms.
fn status_errors(server: &ServerHandle, leader: u64) -> Vec<String> {
    let mut errors = Vec::new();
    if leader == 0 {
        errors.push(ApiError::NoLeader.code_and_text().1.to_owned());
    }
    if cannot_commit(server) {
        errors.push(quorate_proto::CANNOT_COMMIT.to_owned());
    }
    for (kind, member) in server.state.alarms.read().public() {
        errors.push(format!("memberID:{member} alarm:{}", kind.as_str_name()));
    }
    errors
}

#[cfg(test)]
mod tests {
    use quorate_server::testing::isolated_server;
    use quorate_state::mvcc::{WriteTxn, WriterDisk};

    #[tokio::test]
    async fn defragmentation_fails_while_compacted_history_is_on_the_disk() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        txn.put(&"k".into(), b"v", 0, None);
        txn.end();
        server.state.store.compact(2).unwrap();
        let status = server.defragment().await.unwrap_err();
        assert_eq!(status.code(), tonic::Code::Unavailable);
        assert!(
            status
                .message()
                .starts_with("quorate: revision 2 is compacted, but"),
            "{status}"
        );
    }
}
