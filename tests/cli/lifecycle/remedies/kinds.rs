//! The remedies of a witness, a standby and a learner work for that kind of member, and keep it.

use std::fs;

use quorate_storage::data_dir::notes::mark_damaged;

use crate::common::{
    Cluster, Member,
    command::{Running, add_member, quorate},
    remedies::{advised, refusal, step},
    sites::Sites,
    wait_until,
};

/// The position of the witness or the standby.
const REMOTE: usize = 2;

/// Stops a member, and marks it as one does that has found its data damaged or outdated.
async fn stop_as_damaged(member: &mut Member) {
    member.terminate().await;
    mark_damaged(&member.data_dir, "a test").unwrap();
}

/// Runs the repair that a damaged member names, until that member serves again.
async fn follow_repair(cluster: &Cluster, member: &mut Member) {
    let is_advised = async || member.log_of_this_run().contains("member repair");
    wait_until("a repair is advised", is_advised).await;
    step(cluster, &advised(&member.log_text(), "member repair")).await;
    member.ready().await.unwrap();
}

#[tokio::test]
async fn outdated_witness_exits_and_names_its_replacement() {
    let mut sites = Sites::start(2, "--witness").await;
    stop_as_damaged(&mut sites.remote).await;
    let error = refusal(&mut sites.remote).await;
    let replacement = advised(&error, "member replace");
    let args: Vec<_> = replacement.iter().map(String::as_str).collect();
    let mut replacing = Running::start(&mut quorate(&sites.cluster.endpoints(), &args));
    while !replacing.lines(1).await[0].starts_with("ETCD_INITIAL_CLUSTER=") {}
    fs::remove_dir_all(&sites.remote.data_dir).unwrap();
    sites.restart([REMOTE]).await;
    assert_eq!(replacing.finish().await.1, Some(0));
    sites.status_with("Healthy: voters 3").await;
}

#[tokio::test]
async fn damaged_standby_is_repaired() {
    let mut sites = Sites::start(2, "--standby").await;
    stop_as_damaged(&mut sites.remote).await;
    sites.launch(REMOTE);
    follow_repair(&sites.cluster, &mut sites.remote).await;
}

#[tokio::test]
async fn damaged_learner_is_repaired() {
    let cluster = Cluster::single().await;
    let mut learner = add_member(&cluster, "learner", true).await;
    learner.restart().await;
    stop_as_damaged(&mut learner).await;
    learner.start();
    follow_repair(&cluster, &mut learner).await;
}

#[tokio::test]
async fn removed_witness_and_standby_are_added_again_as_what_they_were() {
    for kind in ["--witness", "--standby"] {
        let mut sites = Sites::start(2, kind).await;
        sites.remote.terminate().await;
        step(&sites.cluster, &["member", "remove", "m3"]).await;
        sites.launch(REMOTE);
        let error = sites.remote.ready().await.unwrap_err();
        assert!(error.contains(&format!("member add {kind}")), "{error}");

        fs::remove_dir_all(&sites.remote.data_dir).unwrap();
        sites.launch(REMOTE);
        let error = sites.remote.ready().await.unwrap_err();
        let (_, addition) = error.rsplit_once("add it first: quorate ").unwrap();
        let addition: Vec<_> = addition.split_whitespace().chain(["--wait"]).collect();
        let mut adding = Running::start(&mut quorate(&sites.cluster.endpoints(), &addition));
        while !adding.lines(1).await[0].starts_with("ETCD_INITIAL_CLUSTER=") {}
        sites.restart([REMOTE]).await;
        assert_eq!(adding.finish().await.1, Some(0));
    }
}
