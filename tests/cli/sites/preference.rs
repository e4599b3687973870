//! Preferred leaders. `server/members/preference.rs` tests the waits with a simulated clock.

use crate::common::{
    Cluster,
    remedies::{refused_step, step},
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
