//! What the clients of the other members see when members fail. `benches/failover` has the times.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_proto::etcdserverpb::{MemberAddRequest, MemberPromoteRequest};

use crate::common::{Clients, Cluster, free_ports, put, put_all, range_all};

const PUTS: usize = 20;
const KILLED_DEADLINE: Duration = Duration::from_secs(15);

/// The election timeout of this cluster is longer than the deadline of the requests.
#[tokio::test]
async fn killed_leader_is_replaced_without_a_timeout() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let followers = followers_of(&cluster, 1).await;
    cluster.members[1].kill();
    let served = tokio::time::timeout(KILLED_DEADLINE, put_and_read(&followers)).await;
    served.expect("the followers do not wait for their election timeout");
    assert_applied_once(&cluster, 0).await;
}

/// Regression: the change went to the stalled leader, and was lost. kubeadm joins with this call.
#[tokio::test]
async fn learner_is_added_although_the_leader_has_just_stalled() {
    let mut cluster = Cluster::start(3, &["--strict-reconfig-check=false"]).await;
    let leader = cluster.leader().await;
    let mut follower = Clients::to(&cluster.members[(leader + 1) % 3].endpoint()).await;
    put(&mut follower, "k", "v").await;

    cluster.members[leader].pause();
    let learner = MemberAddRequest {
        peer_ur_ls: vec![format!("http://127.0.0.1:{}", free_ports(1)[0])],
        is_learner: true,
    };
    let added = follower.cluster.member_add(learner).await.unwrap();

    assert_eq!(added.into_inner().members.len(), 4);
}

/// The old leader receives its copies of the proposals after they were proposed again.
#[tokio::test]
async fn requests_survive_a_frozen_leader_and_are_applied_once() {
    let mut cluster = Cluster::start(3, &[]).await;
    let leader = cluster.leader().await;
    let followers = followers_of(&cluster, leader).await;
    cluster.members[leader].pause();
    put_and_read(&followers).await;
    cluster.members[leader].resume();
    assert_applied_once(&cluster, leader).await;
}

/// Regression: the call waited for the frozen leader until the request timed out.
#[tokio::test]
async fn promotion_is_decided_by_the_new_leader() {
    let mut cluster = Cluster::start(3, &["--strict-reconfig-check=false"]).await;
    let leader = cluster.leader().await;
    let [mut follower, _] = followers_of(&cluster, leader).await;
    let request = MemberAddRequest {
        peer_ur_ls: vec![format!("http://127.0.0.1:{}", free_ports(1)[0])],
        is_learner: true,
    };
    let added = follower.cluster.member_add(request).await.unwrap();
    let id = added.into_inner().member.unwrap().id;

    cluster.members[leader].pause();
    let promoted = follower.cluster.member_promote(MemberPromoteRequest { id });
    assert_eq!(
        promoted.await.unwrap_err().message(),
        "etcdserver: can only promote a learner member which is in sync with leader"
    );
}

async fn followers_of(cluster: &Cluster, leader: usize) -> [Clients; 2] {
    let connect =
        async |step: usize| Clients::to(&cluster.members[(leader + step) % 3].endpoint()).await;
    [connect(1).await, connect(2).await]
}

/// Sends puts and a linearizable read to each member, without retries.
async fn put_and_read(members: &[Clients; 2]) {
    join_all(
        members
            .iter()
            .zip(["a", "b"])
            .map(async |(clients, prefix)| {
                let pairs = (0..PUTS).map(|number| (format!("{prefix}{number}"), String::new()));
                let mut reader = clients.clone();
                let (_, read) = tokio::join!(put_all(clients, pairs), range_all(&mut reader));
                read.unwrap();
            }),
    )
    .await;
}

async fn assert_applied_once(cluster: &Cluster, member: usize) {
    let mut clients = Clients::to(&cluster.members[member].endpoint()).await;
    put(&mut clients, "last", "").await;
    let stored = range_all(&mut clients).await.unwrap().kvs;
    let versions: Vec<i64> = stored.iter().map(|kv| kv.version).collect();
    assert_eq!(versions, [1; 2 * PUTS + 1]);
}
