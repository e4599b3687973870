//! Drains. `tests/external/clients` has the test with etcd's Go client.

use quorate_client::{Client, Options, Watch, call};
use quorate_proto::etcdserverpb::PutRequest;

use super::status_of;
use crate::common::{
    Cluster, DEADLINE,
    http::get,
    remedies::{attempt, refused_step, step},
    wait_until,
};

fn client_of(endpoints: &[String]) -> Client {
    let options = Options {
        request_timeout: DEADLINE,
        ..Options::new(endpoints)
    };
    Client::new(options).unwrap()
}

/// Writes a key, and returns the id of the member that has responded.
async fn put(client: &Client) -> u64 {
    let request = PutRequest {
        key: "k".into(),
        ..PutRequest::default()
    };
    let response = call!(client, AtMostOnce, kv.put(request)).await.unwrap();
    response.header.unwrap().member_id
}

async fn is_ready(cluster: &Cluster, at: usize) -> bool {
    get(&cluster.members[at].endpoint(), "/readyz").await.0 == 200
}

#[tokio::test]
async fn clients_leave_with_their_watches_and_locks() {
    let cluster = Cluster::stable(3, &[]).await;
    cluster.move_leader(0).await;
    let writer = client_of(&cluster.endpoints());
    let drained = put(&writer).await;
    let holder = client_of(&cluster.endpoints());
    let lock = holder.lock("lock", 60).await.unwrap();
    let mut watcher = holder.watch(Watch::key("k")).await.unwrap();
    let mut next_version = async || {
        let events = watcher.events().await.unwrap();
        events[0].kv.as_ref().unwrap().version
    };
    put(&writer).await;
    assert_eq!(next_version().await, 2);

    let printed = step(&cluster, &["member", "drain", "m1"]).await;
    assert!(!printed.contains("still open"), "{printed}");
    assert_ne!(cluster.leader().await, 0);
    assert!(!is_ready(&cluster, 0).await);
    wait_until("the writer has left", async || {
        put(&writer).await != drained
    })
    .await;
    assert_ne!(put(&client_of(&cluster.endpoints())).await, drained);
    assert_eq!(next_version().await, 3);
    lock.release().await.unwrap();
    // A client without a choice is still served.
    assert_eq!(put(&client_of(&cluster.endpoints()[..1])).await, drained);

    for _ in 0..2 {
        step(&cluster, &["member", "undrain", "m1"]).await;
    }
    wait_until("m1 is ready", async || is_ready(&cluster, 0).await).await;
}

/// Regression: `move-leader` did not say that a preference would undo it.
#[tokio::test]
async fn move_of_the_leader_that_would_not_last_is_reported() {
    let mut cluster = Cluster::stable(3, &[]).await;
    step(&cluster, &["member", "prefer", "m1"]).await;
    let moved = step(&cluster, &["move-leader", "m2"]).await;
    assert!(moved.contains("a preferred member (m1)"), "{moved}");

    step(&cluster, &["member", "drain", "m1"]).await;
    refused_step(&cluster, &["move-leader", "m1"], "m1 is drained").await;
    let row = status_of(&cluster, "m1").await;
    assert_eq!(row["drained"], true);
    assert_eq!(row["verdict"], "degraded");

    // A restart ends the drain.
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    step(&cluster, &["status", "--wait=100s"]).await;
}

#[tokio::test]
async fn drain_outranks_a_preference() {
    let flags = ["--election-timeout=500", "--heartbeat-interval=50"];
    let cluster = Cluster::start(3, &flags).await;
    let succeeds = async |args: &[&str]| attempt(&cluster, args).await.0 == 0;
    step(&cluster, &["status", "--wait=100s"]).await;
    let mut members = Vec::new();
    for member in &cluster.members {
        let id = put(&client_of(&[member.endpoint()])).await;
        members.push((id, member));
    }
    // Of two preferred members, the one with the lower id would get the leadership.
    members.sort_by_key(|(id, _)| *id);
    let [(drained_id, drained), (_, preferred), (_, other)] = members[..] else {
        panic!("there are three members");
    };
    let drain = ["member", "drain", &drained.name];
    wait_until("it is drained", async || succeeds(&drain).await).await;
    let moving = ["move-leader", &other.name];
    wait_until("the other one leads", async || succeeds(&moving).await).await;

    let prefer = ["member", "prefer", &drained.name, &preferred.name];
    wait_until("both are preferred", async || succeeds(&prefer).await).await;
    let leads = async || status_of(&cluster, &preferred.name).await["role"] == "leader";
    wait_until("the one that is not drained leads", leads).await;
    let log = other.log_text();
    let mut transfers = log.lines().filter(|it| it.contains("a preferred member"));
    let drained_id = format!("{drained_id:x}");
    assert!(!transfers.any(|it| it.contains(&drained_id)), "{log}");
}

#[tokio::test]
async fn drained_member_serves_when_no_other_can() {
    let mut cluster = Cluster::stable(3, &[]).await;
    step(&cluster, &["member", "drain", "m1"]).await;
    step(&cluster, &["member", "drain", "m2"]).await;
    refused_step(&cluster, &["member", "drain", "m3"], "no other member").await;
    // Regression: the answer was yes, although no other member had clients.
    refused_step(&cluster, &["member", "may-stop", "m3"], "member undrain").await;
    step(&cluster, &["member", "may-stop", "m1", "--wait=100s"]).await;

    cluster.members[2].kill();
    let is_served = async || is_ready(&cluster, 0).await || is_ready(&cluster, 1).await;
    wait_until("a drained member serves", is_served).await;
    cluster.members[2].restart().await;
    wait_until("m3 takes over", async || cluster.leader().await == 2).await;
    step(&cluster, &["member", "undrain", "m1"]).await;
    step(&cluster, &["member", "may-stop", "m3", "--wait=100s"]).await;
}
