//! No operation makes the quorum of an idle cluster rely on a disk that has just stalled.
//!
//! A frozen thread of the log stands in for that disk.

use quorate_proto::etcdserverpb::{MemberAddRequest, MemberRemoveRequest, RangeRequest};

use crate::common::{
    Clients, Cluster, Member,
    frozen_thread::FrozenThread,
    put,
    remedies::{refused_step, step},
    retry, wait_until,
};

pub(super) const UNHEALTHY: &str = "etcdserver: unhealthy cluster";

#[tokio::test]
async fn leader_keeps_the_voters_that_the_quorum_needs() {
    check_changes_beside_a_stalled_disk(0).await;
}

#[tokio::test]
async fn follower_keeps_the_voters_that_the_quorum_needs() {
    check_changes_beside_a_stalled_disk(1).await;
}

#[tokio::test]
async fn stalled_member_keeps_the_voters_that_the_quorum_needs() {
    check_changes_beside_a_stalled_disk(2).await;
}

/// The first member leads, and the disk of the third stalls. The member `at` gets the requests.
async fn check_changes_beside_a_stalled_disk(at: usize) {
    let cluster = Cluster::start(3, &[]).await;
    cluster.move_leader(0).await;
    let mut clients = Clients::to(&cluster.members[at].endpoint()).await;
    wait_until_changes_are_accepted(&mut clients).await;
    let id = id_of(&cluster.members[1]).await;
    let _disk = FrozenThread::named(&cluster.members[2], "wal").await;

    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    assert_eq!(removal.await.unwrap_err().message(), UNHEALTHY);
    let named = format!(r#""behind":"{:x}""#, id_of(&cluster.members[2]).await);
    wait_until("the leader names the member", async || {
        cluster.members[0].log_text().contains(&named)
    })
    .await;
    let addition = clients.cluster.member_add(new_member(false));
    assert_eq!(addition.await.unwrap_err().message(), UNHEALTHY);
    put(&mut clients, "key", "value").await;
}

#[tokio::test]
async fn member_with_a_stalled_disk_is_removed() {
    let cluster = Cluster::start(3, &[]).await;
    let mut clients = cluster.clients().await;
    wait_until_changes_are_accepted(&mut clients).await;
    let id = id_of(&cluster.members[2]).await;
    let _disk = FrozenThread::named(&cluster.members[2], "wal").await;

    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    assert_eq!(removal.await.unwrap().into_inner().members.len(), 2);
    put(&mut clients, "key", "value").await;
}

/// The removal would wait in the log, and the member would commit it at its return.
#[tokio::test]
async fn restarting_member_is_not_removed_beside_a_stalled_disk() {
    let mut cluster = Cluster::start(3, &[]).await;
    cluster.move_leader(0).await;
    let id = id_of(&cluster.members[1]).await;
    let _disk = FrozenThread::named(&cluster.members[2], "wal").await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", "before").await;
    cluster.members[1].kill();
    wait_for_lost_link(&cluster.members[0], id).await;

    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    assert_eq!(removal.await.unwrap_err().message(), UNHEALTHY);
    cluster.members[1].restart().await;
    put(&mut clients, "key", "value").await;
}

/// On slow disks, a further entry would make the removal exceed the timeouts of installers.
#[tokio::test]
async fn dead_member_is_removed_with_a_single_entry() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    wait_until_changes_are_accepted(&mut clients).await;
    let id = id_of(&cluster.members[2]).await;
    cluster.members[2].kill();
    wait_for_lost_link(&cluster.members[1], id).await;
    put(&mut clients, "key", "value").await;

    let before = clients.status().await.unwrap().raft_index;
    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    removal.await.unwrap();
    assert_eq!(clients.status().await.unwrap().raft_index, before + 1);
}

/// Regression: the stalled member had not applied the addition, so it demanded too small a quorum.
#[tokio::test]
async fn member_that_lacks_a_change_of_the_voters_removes_none() {
    let cluster = Cluster::start(4, &[]).await;
    cluster.move_leader(0).await;
    let mut stalled = Clients::to(&cluster.members[3].endpoint()).await;
    wait_until_changes_are_accepted(&mut stalled).await;
    let id = id_of(&cluster.members[1]).await;
    let _disk = FrozenThread::named(&cluster.members[3], "wal").await;
    let mut clients = cluster.clients().await;
    retry("a voter is added", async || {
        clients.cluster.member_add(new_member(false)).await.ok()
    })
    .await;

    let removal = stalled.cluster.member_remove(MemberRemoveRequest { id });
    assert_eq!(removal.await.unwrap_err().message(), UNHEALTHY);
    put(&mut clients, "key", "value").await;
}

#[tokio::test]
async fn repair_is_refused_beside_a_stalled_disk() {
    let cluster = Cluster::start(3, &[]).await;
    let disk = FrozenThread::named(&cluster.members[2], "wal").await;
    refused_step(&cluster, &["member", "repair", "m2"], "needs a quorum").await;
    drop(disk);
    step(&cluster, &["member", "repair", "m2", "--no-wait"]).await;
}

/// No entry is committed during the test, so an earlier one must not count.
#[tokio::test]
async fn repair_is_refused_if_the_disk_of_the_leader_has_stalled_too() {
    let cluster = Cluster::start(3, &[]).await;
    cluster.move_leader(0).await;
    put(&mut cluster.clients().await, "key", "value").await;
    let _of_leader = FrozenThread::named(&cluster.members[0], "wal").await;
    let _of_follower = FrozenThread::named(&cluster.members[2], "wal").await;
    refused_step(&cluster, &["member", "repair", "m2"], "needs a quorum").await;
}

#[tokio::test]
async fn learner_of_a_single_voter_is_promoted_only_with_a_working_disk() {
    let cluster = Cluster::single().await;
    let mut learner = cluster.extra_member("learner");
    let urls = format!("--peer-urls={}", learner.peer_url());
    step(&cluster, &["member", "add", "learner", "--learner", &urls]).await;
    let leader = cluster.members[0].peer_url();
    let both = format!("m1={leader},learner={}", learner.peer_url());
    learner.set_initial_cluster(&both, "existing");
    // The learner must keep nine tenths of the log.
    let mut clients = cluster.clients().await;
    for _ in 0..30 {
        put(&mut clients, "key", "value").await;
    }
    learner.restart().await;

    let promote = ["member", "promote", "learner"];
    let disk = FrozenThread::named(&learner, "wal").await;
    refused_step(&cluster, &promote, "in sync with leader").await;
    put(&mut clients, "key", "value").await;
    drop(disk);
    step(&cluster, &promote).await;
}

pub(super) async fn wait_for_lost_link(leader: &Member, peer: u64) {
    let peer = format!(r#""peer":"{peer:x}""#);
    let is_loss = |line: &str| line.contains(r#""msg":"lost the "#) && line.contains(&peer);
    wait_until("the leader has lost its link", async || {
        leader.log_text().lines().any(is_loss)
    })
    .await;
}

/// Adds and removes a learner. That is refused until all links are five seconds old.
pub(super) async fn wait_until_changes_are_accepted(clients: &mut Clients) {
    let added = retry("a learner is added", async || {
        clients.cluster.member_add(new_member(true)).await.ok()
    });
    let id = added.await.into_inner().member.unwrap().id;
    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    removal.await.unwrap();
}

fn new_member(is_learner: bool) -> MemberAddRequest {
    MemberAddRequest {
        peer_ur_ls: vec!["http://127.0.0.1:1".into()],
        is_learner,
    }
}

/// Returns the id of a member, after it has applied all writes.
pub(super) async fn id_of(member: &Member) -> u64 {
    let request = RangeRequest {
        key: "key".into(),
        ..RangeRequest::default()
    };
    let mut clients = Clients::to(&member.endpoint()).await;
    let reply = clients.kv.range(request).await.unwrap();
    reply.into_inner().header.unwrap().member_id
}
