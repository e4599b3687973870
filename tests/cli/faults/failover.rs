//! What the clients of the other members see when members fail. `benches/failover` has the times.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use tonic::Code;
use tonic_health::{
    ServingStatus,
    pb::{HealthCheckRequest, health_client::HealthClient},
};

use crate::common::{Clients, Cluster, http, put, put_all, range_all, wait_until};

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

#[tokio::test]
async fn member_without_a_quorum_says_so_and_serves_serializable_reads() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = Clients::to(&endpoint).await;
    put(&mut clients, "key", "before").await;
    cluster.members[1..]
        .iter_mut()
        .for_each(|member| member.pause());

    let refused_read = range_all(&mut clients).await.unwrap_err();
    let write = PutRequest {
        key: "key".into(),
        ..Default::default()
    };
    let refused_write = clients.kv.put(write).await.unwrap_err();
    for status in [refused_read, refused_write] {
        assert_eq!(status.code(), Code::Unavailable);
        assert_eq!(status.message(), "etcdserver: no leader");
    }
    wait_for_health(&clients, ServingStatus::NotServing).await;
    assert_eq!(http::get(&endpoint, "/health").await.0, 503);
    let serializable = RangeRequest {
        key: "key".into(),
        serializable: true,
        ..Default::default()
    };
    let read = clients.kv.range(serializable).await.unwrap();
    assert_eq!(read.into_inner().count, 1);

    cluster.members[1..]
        .iter_mut()
        .for_each(|member| member.resume());
    wait_for_health(&clients, ServingStatus::Serving).await;
    put(&mut clients, "later", "").await;
    assert_eq!(
        range_all(&mut clients).await.unwrap().kvs[0].value,
        "before"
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

async fn wait_for_health(clients: &Clients, expected: ServingStatus) {
    let mut health = HealthClient::new(clients.channel.clone());
    wait_until("the health service follows", async || {
        let response = health.check(HealthCheckRequest::default()).await.unwrap();
        response.into_inner().status == expected as i32
    })
    .await;
}
