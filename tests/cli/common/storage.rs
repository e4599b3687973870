//! Requests and commands that fill, compact and inspect the storage.

use std::env;

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp,
    TxnRequest, alarm_request::AlarmAction, request_op::Request,
};
use tokio::{process::Command, time::timeout};
use tonic::Status;

use super::{Clients, Cluster, DEADLINE, Member, header_revision, put_all};

pub const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

/// Runs `quorate` with these words. Returns its output, or its errors if it fails.
pub async fn run(cluster: &Cluster, line: &str) -> Result<String, String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(line.split(' '))
        .env("ETCDCTL_ENDPOINTS", cluster.endpoints().join(","))
        .env("ETCDCTL_COMMAND_TIMEOUT", "1m")
        .kill_on_drop(true);
    let output = timeout(DEADLINE, command.output()).await.unwrap().unwrap();
    if output.status.success() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8(output.stderr).unwrap())
    }
}

pub fn put_op(key: impl Into<String>, value: impl Into<Vec<u8>>) -> Request {
    Request::RequestPut(PutRequest {
        key: key.into().into(),
        value: value.into().into(),
        ..Default::default()
    })
}

pub fn delete_op(key: impl Into<String>) -> Request {
    Request::RequestDeleteRange(DeleteRangeRequest {
        key: key.into().into(),
        ..Default::default()
    })
}

/// Runs a transaction and returns its revision.
pub async fn txn(
    clients: &mut Clients,
    ops: impl IntoIterator<Item = Request>,
) -> Result<i64, Status> {
    let success = ops
        .into_iter()
        .map(|request| RequestOp {
            request: Some(request),
        })
        .collect();
    Ok(header_revision(
        &clients
            .kv
            .txn(TxnRequest {
                success,
                ..Default::default()
            })
            .await?
            .into_inner()
            .header,
    ))
}

pub async fn compact_all(clients: &mut Clients) {
    let revision = txn(clients, []).await.unwrap();
    clients
        .kv
        .compact(CompactionRequest {
            revision,
            physical: true,
        })
        .await
        .unwrap();
}

/// Raises the alarm CORRUPT for a member, as a client.
pub async fn raise_corrupt(clients: &mut Clients, member_id: u64) {
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        alarm: AlarmType::Corrupt.into(),
        member_id,
    };
    clients.maintenance.alarm(alarm).await.unwrap();
}

pub async fn alarms(clients: &mut Clients) -> Option<Vec<(AlarmType, u64)>> {
    let raised = clients
        .maintenance
        .alarm(AlarmRequest::default())
        .await
        .ok()?
        .into_inner()
        .alarms;
    Some(
        raised
            .iter()
            .map(|alarm| (alarm.alarm(), alarm.member_id))
            .collect(),
    )
}

pub async fn put_batch(clients: &mut Clients, batch: usize) -> bool {
    let written = txn(
        clients,
        (0..100).map(|at| put_op(format!("{batch:04}/{at:02}"), [0; 700])),
    )
    .await;
    written
        .inspect_err(|status| assert_eq!(status.message(), NO_SPACE))
        .is_ok()
}

/// Returns the number of batches that fit.
pub async fn fill(clients: &mut Clients) -> usize {
    for batch in 0..2000 {
        if !put_batch(clients, batch).await {
            return batch;
        }
    }
    panic!("no write was refused");
}

/// Returns a single voter, and its running learner. That needs a snapshot, but does not listen at
/// the URL to which the leader sends it.
pub async fn with_unreachable_learner() -> (Cluster, Member) {
    let cluster = Cluster::start(1, &["--snapshot-catchup-entries=5"]).await;
    let leader = &cluster.members[0];
    let pairs = (0..600).map(|number| (format!("key{number}"), "value".into()));
    put_all(&cluster.clients().await, pairs).await;
    // A physical compaction waits for a flush, after which the log is cut.
    run(&cluster, "compaction --physical 2").await.unwrap();
    let mut learner = cluster.extra_member("learner");
    let unused = cluster.extra_member("unused").peer_url();
    let add = format!("member add learner --learner --peer-urls={unused}");
    run(&cluster, &add).await.unwrap();
    let both = format!("m1={},learner={unused}", leader.peer_url());
    learner.set_initial_cluster(&both, "existing");
    learner.add_flags(&[&format!("--initial-advertise-peer-urls={unused}")]);
    learner.start();
    (cluster, learner)
}
