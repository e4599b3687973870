//! A member that is slow to apply entries, or to open its files, delays neither its cluster nor its
//! own stop. A frozen thread and a pipe stand in for its disk.

use std::fs;

use quorate_proto::{
    etcdserverpb::{MemberRemoveRequest, PutRequest, SnapshotRequest},
    storage::{UsageRequest, storage_client::StorageClient},
};
use rustix::{
    fs::{CWD, Mode, mkfifoat},
    process::Signal,
};

use super::stalled_disk::{UNHEALTHY, id_of, wait_for_lost_link, wait_until_changes_are_accepted};
use crate::common::{
    Clients, Cluster, Member, auth::put, frozen_thread::FrozenThread, retry, wait_for, wait_until,
};

/// Writes this many values of 1 MiB at `member`, and returns the last revision.
async fn write_mebibytes(member: &Member, count: usize) -> i64 {
    let mut clients = Clients::to(&member.endpoint()).await;
    let request = PutRequest {
        key: "large".into(),
        value: vec![7; 1 << 20].into(),
        ..PutRequest::default()
    };
    let mut revision = 0;
    for _ in 0..count {
        let response = clients.kv.put(request.clone()).await.unwrap();
        revision = response.into_inner().header.unwrap().revision;
    }
    revision
}

async fn wait_for_revision(member: &Member, revision: i64) {
    wait_until("the member has applied all entries", async || {
        let status = Clients::to(&member.endpoint()).await.status().await;
        status.unwrap().header.unwrap().revision >= revision
    })
    .await;
}

/// Regression: a backup of a large and busy store failed after the request timeout.
#[tokio::test]
async fn snapshot_waits_longer_for_a_flush_than_other_requests() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    let frozen = FrozenThread::named(&cluster.members[0], "flush").await;
    clients.kv.put(put("key")).await.unwrap();

    let mut storage = StorageClient::new(clients.channel.clone());
    let other_request = async {
        let refusal = storage.usage(UsageRequest::default()).await.unwrap_err();
        assert_eq!(refusal.message(), "etcdserver: request timed out");
        drop(frozen);
    };
    let snapshot = clients.maintenance.snapshot(SnapshotRequest {});
    let (snapshot, ()) = tokio::join!(snapshot, other_request);
    let first = snapshot.unwrap().into_inner().message().await.unwrap();
    assert!(!first.unwrap().blob.is_empty());
}

/// Regression: with 32 MiB to apply, a follower accepted no entries, so the quorum waited for it.
#[tokio::test]
async fn quorum_can_rely_on_a_follower_that_applies_nothing() {
    let mut cluster = Cluster::start(3, &["--compression=false"]).await;
    cluster.move_leader(0).await;
    let frozen = FrozenThread::named(&cluster.members[1], "apply").await;
    write_mebibytes(&cluster.members[0], 48).await;

    cluster.members[0].kill();
    let mut clients = Clients::to(&cluster.members[2].endpoint()).await;
    retry("a write succeeds", async || {
        clients.kv.put(put("after")).await.ok()
    })
    .await;
    let revision = write_mebibytes(&cluster.members[2], 8).await;

    drop(frozen);
    wait_for_revision(&cluster.members[1], revision).await;
}

/// Regression: `member replace` exchanged a healthy voter for a learner that could serve nothing.
#[tokio::test]
async fn operations_do_not_begin_to_rely_on_a_follower_that_applies_nothing() {
    let mut cluster = Cluster::start(3, &["--compression=false"]).await;
    cluster.move_leader(1).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    wait_until_changes_are_accepted(&mut clients).await;
    let id = id_of(&cluster.members[0]).await;
    let _frozen = FrozenThread::named(&cluster.members[2], "apply").await;
    write_mebibytes(&cluster.members[1], 48).await;

    let refusal = clients
        .cluster
        .member_remove(MemberRemoveRequest { id })
        .await;
    assert_eq!(refusal.unwrap_err().message(), UNHEALTHY);

    cluster.members[0].kill();
    wait_for_lost_link(&cluster.members[1], id).await;
    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    assert_eq!(removal.await.unwrap().into_inner().members.len(), 2);
}

/// Regression: the stop took as long as applying all entries.
#[tokio::test]
async fn stop_leaves_unapplied_entries_in_the_log() {
    let mut cluster = Cluster::stable(2, &[]).await;
    let frozen = FrozenThread::named(&cluster.members[0], "apply").await;
    let revision = write_mebibytes(&cluster.members[1], 3).await;

    let member = &mut cluster.members[0];
    member.signal(Signal::TERM);
    wait_until("the member gives up applying", async || {
        member.log_text().contains("without applying all entries")
    })
    .await;
    drop(frozen);
    let status = wait_for("the member exits", async || member.exited()).await;
    assert!(status.success());

    member.restart().await;
    let log = member.log_of_this_run();
    let opened = log.lines().find(|line| line.contains("opened data"));
    assert!(opened.unwrap().contains(r#""revision":1}"#), "{log}");
    wait_for_revision(member, revision).await;
}

/// Regression: a signal had no effect until the whole log was read.
#[tokio::test]
async fn stop_does_not_wait_for_the_data_directory() {
    let mut cluster = Cluster::single().await;
    let member = &mut cluster.members[0];
    let revision = write_mebibytes(member, 1).await;
    member.kill();
    let pipe = member.data_dir.join("member/wal/00000000000000ff.raftlog");
    mkfifoat(CWD, &pipe, Mode::RWXU).unwrap();

    member.start();
    wait_until("the member reads its log", async || {
        let files = fs::read_dir(format!("/proc/{}/fd", member.pid())).unwrap();
        let mut paths = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
        paths.any(|path| path.extension().is_some_and(|it| it == "raftlog"))
    })
    .await;
    assert!(member.terminate().await.success());

    fs::remove_file(pipe).unwrap();
    member.restart().await;
    wait_for_revision(member, revision).await;
}
