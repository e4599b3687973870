//! A standby in another region.

use std::fs;

use quorate_proto::etcdserverpb::{MemberListRequest, MemberPromoteRequest};
use serde_json::json;
use tonic::Code;

use super::{keys, offered_recovery, wait_for_metric, write};
use crate::common::{
    Clients, Cluster, auth,
    command::{add_member, output, quorate},
    doctor::{assert_has, examine},
    faults::network::Rule,
    http,
    remedies::{fault, refusal, refused_step, step},
    sites::{CUT, Sites},
    wait_until,
};

const STANDBY: usize = 2;

async fn revision_of_standby(sites: &Sites) -> i64 {
    let status = Clients::to(&sites.remote.endpoint()).await.status().await;
    status.unwrap().header.unwrap().revision
}

/// Returns the member list that a gRPC client gets, as text.
async fn list_in_grpc(cluster: &Cluster) -> String {
    let request = MemberListRequest { linearizable: true };
    let list = cluster.clients().await.cluster.member_list(request).await;
    format!("{:?}", list.unwrap().into_inner().members)
}

async fn assert_hidden_in_http(cluster: &Cluster, hidden: &str) {
    let voter = cluster.members[0].endpoint();
    let request = json!({"linearizable": true});
    let (_, gateway) = http::call(&voter, "/v3/cluster/member/list", &[], &request).await;
    let (_, v2) = http::get(&voter, "/v2/members").await;
    for list in [gateway.to_string(), v2.to_string()] {
        assert!(list.contains(&voter) && !list.contains(hidden), "{list}");
    }
}

#[tokio::test]
async fn client_url_of_a_standby_is_listed_only_for_operators() {
    let sites = Sites::start(2, "--standby").await;
    let standby = sites.remote.endpoint();
    assert!(!list_in_grpc(&sites.cluster).await.contains(&standby));
    assert_hidden_in_http(&sites.cluster, &standby).await;
    for command in [
        &["member", "list"][..],
        &["endpoint", "status", "--cluster"],
    ] {
        assert!(step(&sites.cluster, command).await.contains(&standby));
    }
}

#[tokio::test]
async fn standby_refuses_streams_so_that_clients_of_go_try_another_member() {
    let sites = Sites::start(1, "--standby").await;
    let standby = sites.remote.endpoint();
    let mut clients = Clients::to(&standby).await;
    let watch = clients.watch.watch(tokio_stream::pending()).await;
    assert_eq!(watch.unwrap_err().code(), Code::Unavailable);
    let renewals = clients.lease.lease_keep_alive(tokio_stream::pending());
    assert_eq!(renewals.await.unwrap_err().code(), Code::Unavailable);

    // Our own client knows that it has no other member to try.
    let alone = output(&mut quorate(&[standby], &["watch", "key"])).await;
    let error = String::from_utf8(alone.stderr).unwrap();
    assert!(error.contains("not supported for learner"), "{error}");
}

#[tokio::test]
async fn client_url_of_a_learner_is_listed_only_in_grpc() {
    let cluster = Cluster::single().await;
    let mut learner = add_member(&cluster, "learner", true).await;
    learner.restart().await;
    assert!(list_in_grpc(&cluster).await.contains(&learner.endpoint()));
    assert_hidden_in_http(&cluster, &learner.endpoint()).await;
}

#[tokio::test]
async fn standby_shows_its_lag_and_is_never_promoted() {
    let sites = Sites::start(2, "--standby").await;
    sites.status_with("Standby m3: at most 0.").await;
    let status = Clients::to(&sites.remote.endpoint()).await.status().await;
    let id = status.unwrap().header.unwrap().member_id;
    let mut clients = sites.cluster.clients().await;
    let promoted = clients.cluster.member_promote(MemberPromoteRequest { id });
    assert!(auth::refused(promoted.await).contains("never promoted"));
    let data_dir = sites.remote.data_dir.display().to_string();
    let recovery = ["recover", "in-place", &data_dir, "--without-silent"];
    refused_step(&sites.cluster, &recovery, "offer").await;

    for command in [
        &["endpoint", "health"][..],
        &["endpoint", "hashkv"],
        &["defrag"],
    ] {
        step(&sites.cluster, &[command, &["--cluster"]].concat()).await;
    }

    (0..2).for_each(|at| sites.set_link(at, STANDBY, CUT));
    wait_until("the doctor warns of the lag", async || {
        examine(&sites.cluster, &[])
            .await
            .contains("warning standby")
    })
    .await;
    sites.network.heal();
    sites.status_with("Standby m3: at most 0.").await;
    assert_has(&examine(&sites.cluster, &[]).await, &["ok standby"]);
}

#[tokio::test]
async fn standby_becomes_the_cluster_and_the_old_site_stops() {
    let mut sites = Sites::start(2, "--standby").await;
    write(sites.at(0), "replicated").await;
    wait_until("the standby has the write", async || {
        revision_of_standby(&sites).await == 2
    })
    .await;
    sites.status_with("Standby m3: at most 0.").await;
    (0..2).for_each(|at| sites.set_link(at, STANDBY, CUT));
    write(sites.at(0), "lost").await;
    sites.at(0).kill();
    sites.at(1).pause();

    offered_recovery(&sites.remote).await;
    let status = output(&mut quorate(&[sites.remote.endpoint()], &["status"])).await;
    let status = String::from_utf8(status.stdout).unwrap();
    assert!(status.contains("Standby m3: at most"), "{status}");

    // After a restart, it still knows how recent its data is.
    sites.remote.kill();
    sites.launch(STANDBY);
    let recovery = offered_recovery(&sites.remote).await;
    let printed = step(&sites.cluster, &recovery).await;
    assert!(
        printed.contains("has revision 2, and every write"),
        "{printed}"
    );
    write(&sites.remote, "new").await;
    assert_eq!(keys(&sites.remote).await, ["new", "replicated"]);
    wait_for_metric(&sites.remote_metrics, "etcd_server_is_leader 1").await;

    // One old member was only cut off, and the other one starts again.
    (0..2).for_each(|at| sites.set_link(at, STANDBY, Rule::default()));
    sites.at(1).resume();
    sites.launch(0);
    for at in 0..2 {
        assert!(fault(sites.at(at)).await.contains("has replaced"));
    }
    assert!(!sites.at(0).is_ready());
    // They remember it, also while the new cluster is out of reach.
    sites.remote.kill();
    assert!(refusal(sites.at(1)).await.contains("has replaced"));
    let old_dir = sites.at(1).data_dir.display().to_string();
    let plan = step(&sites.cluster, &["recover", "plan", &old_dir]).await;
    assert!(plan.contains("has replaced"), "{plan}");
    // The flags of the former standby need no change.
    sites.restart([STANDBY]).await;
    assert_eq!(keys(&sites.remote).await, ["new", "replicated"]);
}

/// Configuration management may do that before anyone thinks of the standby.
#[tokio::test]
async fn standby_can_be_recovered_after_its_site_was_installed_again() {
    let mut sites = Sites::start(2, "--standby").await;
    write(sites.at(0), "old").await;
    wait_until("the standby has the write", async || {
        revision_of_standby(&sites).await == 2
    })
    .await;
    sites.remote.kill();
    sites.cluster.lose_all_disks();
    sites.restart(0..2).await;
    sites.launch(STANDBY);
    step(&sites.cluster, &offered_recovery(&sites.remote).await).await;
    assert_eq!(keys(&sites.remote).await, ["old"]);
}

#[tokio::test]
async fn old_site_continues_after_a_mistaken_recovery_is_undone() {
    let mut sites = Sites::start(2, "--standby").await;
    sites.status_with("Standby m3: at most 0.").await;
    (0..2).for_each(|at| sites.set_link(at, STANDBY, CUT));
    write(sites.at(0), "kept").await;
    step(&sites.cluster, &offered_recovery(&sites.remote).await).await;
    sites.network.heal();
    for at in 0..2 {
        let advice = "delete member/replaced";
        assert!(fault(sites.at(at)).await.contains(advice));
        fs::remove_file(sites.at(at).data_dir.join("member/replaced")).unwrap();
    }
    sites.remote.kill();
    sites.restart(0..2).await;
    assert_eq!(keys(sites.at(1)).await, ["kept"]);
}
