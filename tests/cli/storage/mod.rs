//! Storage that needs no operator: quotas, compression, defragmentation, corruption checks and repair.

mod compression;
mod downgrade;
mod prefixes;
mod quota;
mod repair;
mod space;

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, request_op::Request,
};
use tokio::{process::Command, time::timeout};
use tonic::Status;

use crate::common::{Clients, Cluster, header_revision};

const WITHIN: Duration = Duration::from_secs(60);
const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

/// Runs `quorate` with these words. Returns its output, or its errors if it fails.
async fn run(cluster: &Cluster, line: &str) -> Result<String, String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(line.split(' '))
        .env("ETCDCTL_ENDPOINTS", cluster.endpoints().join(","))
        .env("ETCDCTL_COMMAND_TIMEOUT", "30s")
        .kill_on_drop(true);
    let output = timeout(WITHIN, command.output()).await.unwrap().unwrap();
    if output.status.success() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8(output.stderr).unwrap())
    }
}

fn put_op(key: impl Into<String>, value: impl Into<Vec<u8>>) -> Request {
    Request::RequestPut(PutRequest { key: key.into().into(), value: value.into().into(), ..Default::default() })
}

fn delete_op(key: impl Into<String>) -> Request {
    Request::RequestDeleteRange(DeleteRangeRequest { key: key.into().into(), ..Default::default() })
}

/// Runs a transaction and returns its revision.
async fn txn(clients: &mut Clients, ops: impl IntoIterator<Item = Request>) -> Result<i64, Status> {
    let success = ops.into_iter().map(|request| RequestOp { request: Some(request) }).collect();
    Ok(header_revision(&clients.kv.txn(TxnRequest { success, ..Default::default() }).await?.into_inner().header))
}

async fn compact_all(clients: &mut Clients) {
    let revision = txn(clients, []).await.unwrap();
    clients.kv.compact(CompactionRequest { revision, physical: true }).await.unwrap();
}

async fn alarms(clients: &mut Clients) -> Option<Vec<(AlarmType, u64)>> {
    let raised = clients.maintenance.alarm(AlarmRequest::default()).await.ok()?.into_inner().alarms;
    Some(raised.iter().map(|alarm| (alarm.alarm(), alarm.member_id)).collect())
}
