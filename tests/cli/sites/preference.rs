//! Preferred leaders. `server/members/preference.rs` tests the waits with a simulated clock.

use crate::common::{
    Clients, Cluster,
    remedies::{refused_step, replace, step},
    storage::raise_corrupt,
    wait_until,
};

async fn wait_for_leader(cluster: &Cluster, at: usize) {
    let leads = async || cluster.leader().await == at;
    wait_until("the preferred member leads", leads).await;
}

#[tokio::test]
async fn leadership_returns_to_the_preferred_member() {
    let flags = ["--election-timeout=500", "--heartbeat-interval=50"];
    let mut cluster = Cluster::start(3, &flags).await;
    refused_step(&cluster, &["member", "prefer", "m9"], "full member").await;
    cluster.move_leader(0).await;
    step(&cluster, &["member", "prefer", "m3"]).await;
    wait_for_leader(&cluster, 2).await;

    cluster.members[2].kill();
    cluster.leader().await;
    cluster.members[2].restart().await;
    wait_for_leader(&cluster, 2).await;
    let status = step(&cluster, &["status"]).await;
    assert!(status.contains("Preferred as the leader: m3"), "{status}");

    step(&cluster, &["member", "prefer", "--none"]).await;
    let listed = step(&cluster, &["member", "prefer"]).await;
    assert!(listed.contains("No member is preferred"), "{listed}");
}

#[tokio::test]
async fn preferred_member_with_the_alarm_corrupt_is_passed_over() {
    let flags = ["--election-timeout=500", "--heartbeat-interval=50"];
    let cluster = Cluster::start(3, &flags).await;
    cluster.move_leader(0).await;
    let mut ids = Vec::new();
    for member in &cluster.members {
        let status = Clients::to(&member.endpoint()).await.status().await;
        ids.push(status.unwrap().header.unwrap().member_id);
    }
    // Of equally healthy members, the one with the lower id is chosen.
    let (corrupt, intact) = if ids[1] < ids[2] { (1, 2) } else { (2, 1) };
    step(&cluster, &["member", "prefer", "m2", "m3"]).await;
    raise_corrupt(&mut cluster.clients().await, ids[corrupt]).await;
    wait_for_leader(&cluster, intact).await;
}

#[tokio::test]
async fn replacement_of_a_preferred_member_is_preferred() {
    let mut cluster = Cluster::start(3, &[]).await;
    step(&cluster, &["member", "prefer", "m1", "m3"]).await;
    cluster.members[2].kill();
    cluster.members[2].add_flags(&["--name=m4"]);
    let peer_urls = format!("--peer-urls={}", cluster.members[2].peer_url());
    let args = ["member", "replace", "m3", "m4", &peer_urls].map(str::to_owned);
    replace(&mut cluster, 2, &args).await;
    let listed = step(&cluster, &["member", "prefer"]).await;
    assert!(listed.contains("m1, m4"), "{listed}");
}
