//! What the others report about a member that is frozen, dead or catching up.

use quorate_proto::etcdserverpb::{MemberRemoveRequest, StatusRequest};

use super::{rows, scrape, total};
use crate::common::{
    Clients, Cluster, doctor, put,
    storage::{run, with_unreachable_learner},
    wait_until,
};

/// Regression: it counted as connected for 12 s, in which the removal of a healthy member was
/// accepted. That ended the quorum.
#[tokio::test]
async fn frozen_member_is_inactive_before_its_own_connections_end() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let mut at_healthy = Clients::to(&cluster.members[0].endpoint()).await;
    let status = at_healthy.maintenance.status(StatusRequest {}).await;
    let id = status.unwrap().get_ref().header.unwrap().member_id;
    cluster.members[2].pause();
    let leader = &cluster.members[1];
    let log_start = leader.log_text().len();
    wait_until("one peer is active", async || {
        total(&scrape(leader).await, "etcd_network_active_peers") < 2.0
    })
    .await;
    let log = leader.log_text().split_off(log_start);
    assert!(!log.contains("lost the inbound connections"), "{log}");

    let mut at_leader = Clients::to(&leader.endpoint()).await;
    let removal = at_leader.cluster.member_remove(MemberRemoveRequest { id });
    let refusal = removal.await.unwrap_err();
    assert_eq!(refusal.message(), "etcdserver: unhealthy cluster");
}

/// Regression: it was called down, and the leader logged ten lines a second about it.
#[tokio::test]
async fn member_that_cannot_get_its_snapshot_is_named_as_running() {
    let (cluster, _learner) = with_unreachable_learner().await;
    let leader = &cluster.members[0];
    wait_until("five snapshots have failed", async || {
        total(&scrape(leader).await, "etcd_network_snapshot_send_failures") >= 5.0
    })
    .await;
    let log = leader.log_text();
    assert_eq!(log.matches("could not send a snapshot").count(), 1, "{log}");

    let findings = doctor::examine(&cluster, &["--skip-hash"]).await;
    doctor::assert_has(
        &findings,
        &["sending it a snapshot", "attempts have failed"],
    );
    wait_until("it is shown as running", async || {
        let members = rows(&cluster, "status").await;
        members.iter().any(|member| member["role"] == "running")
    })
    .await;
}

/// etcd 3.7.5 accepts this promotion, after which the cluster has no quorum.
#[tokio::test]
async fn dead_learner_of_a_single_voter_is_not_promoted() {
    let cluster = Cluster::single().await;
    let leader = &cluster.members[0];
    let mut learner = cluster.extra_member("learner");
    let url = learner.peer_url();
    let add = format!("member add learner --learner --peer-urls={url}");
    run(&cluster, &add).await.unwrap();
    let both = format!("m1={},learner={url}", leader.peer_url());
    learner.set_initial_cluster(&both, "existing");
    learner.restart().await;
    // The learner must keep nine tenths of the log.
    let mut at_learner = Clients::to(&learner.endpoint()).await;
    for _ in 0..30 {
        put(&mut cluster.clients().await, "key", "value").await;
    }
    wait_until("the learner has the log", async || {
        at_learner.status().await.unwrap().header.unwrap().revision == 31
    })
    .await;
    learner.kill();
    wait_until("it is not connected", async || {
        total(&scrape(leader).await, "etcd_network_active_peers") < 1.0
    })
    .await;

    let refusal = run(&cluster, "member promote learner").await.unwrap_err();
    assert!(refusal.contains("in sync with leader"), "{refusal}");
}
