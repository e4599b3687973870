//! A witness or standby that cannot connect to the members, which can connect to it.

use std::fs;

use crate::common::{
    Cluster, ServerCommand,
    command::{Running, put_with_retries, quorate},
    faults::network::{From, Network},
    remedies::step,
    sites::{CUT, Sites},
};

/// The position of the witness or the standby.
const REMOTE: usize = 2;

/// Prepares two members, and a process with `kind` whose own connections carry nothing.
/// Returns them with their peer URLs. None runs yet.
async fn behind_nat(kind: &str) -> (Sites, Vec<String>) {
    let mut network = Network::new(3).await;
    let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), 3, &[]);
    let proxies = network.peer_proxy_ports().iter();
    let urls: Vec<_> = proxies.map(|it| format!("http://127.0.0.1:{it}")).collect();
    let mut targets = Vec::new();
    for (member, url) in cluster.members.iter_mut().zip(&urls) {
        member.add_flags(&[&format!("--initial-advertise-peer-urls={url}")]);
        targets.push((member.peer_port, member.client_port));
    }
    network.open(&targets);
    (0..REMOTE).for_each(|to| network.set(From::Member(REMOTE), to, CUT));
    let mut remote = cluster.members.pop().unwrap();
    remote.add_flags(&[kind]);
    let sites = Sites {
        cluster,
        remote,
        remote_metrics: String::new(),
        network,
    };
    (sites, urls)
}

/// Gives all processes a `--join-file` with these URLs, or replaces its content.
fn list(sites: &mut Sites, urls: &[String]) {
    let dir = sites.cluster.dir().to_owned();
    fs::write(dir.join("secret"), "the secret of these tests").unwrap();
    fs::write(dir.join("new"), urls.join("\n")).unwrap();
    fs::rename(dir.join("new"), dir.join("list")).unwrap();
    for at in 0..=REMOTE {
        sites.at(at).add_flags(&[
            &format!("--join-secret-file={}/secret", dir.display()),
            &format!("--join-file={}/list", dir.display()),
        ]);
    }
}

/// Checks that the witness is healthy, and that a write succeeds with its vote.
async fn assert_witness_votes(sites: &mut Sites) {
    sites.status_with("Healthy: voters 3").await;
    sites.at(0).kill();
    put_with_retries(&sites.cluster.endpoints()[1..], "k", "v").await;
}

#[tokio::test]
async fn witness_joins_at_the_founding_and_after_the_loss_of_its_disk() {
    let (mut sites, urls) = behind_nat("--witness").await;
    list(&mut sites, &urls);
    sites.restart(0..=REMOTE).await;
    sites.remote.kill();
    fs::remove_dir_all(&sites.remote.data_dir).unwrap();
    sites.restart([REMOTE]).await;
    assert_witness_votes(&mut sites).await;
}

#[tokio::test]
async fn standby_joins_when_it_is_listed_and_restarts() {
    let (mut sites, urls) = behind_nat("--standby").await;
    list(&mut sites, &urls[..REMOTE]);
    sites.restart(0..REMOTE).await;
    list(&mut sites, &urls);
    sites.restart([REMOTE]).await;
    sites.remote.kill();
    sites.restart([REMOTE]).await;
    sites.status_with("Standby m3: at most").await;
}

/// Adds the process with `member add --wait`, which must succeed.
async fn add(kind: &str) -> Sites {
    let (mut sites, urls) = behind_nat(kind).await;
    let named: Vec<_> = (0..=REMOTE)
        .map(|at| format!("m{}={}", at + 1, urls[at]))
        .collect();
    for member in &mut sites.cluster.members {
        member.set_initial_cluster(&named[..REMOTE].join(","), "new");
    }
    sites.restart(0..REMOTE).await;
    let url = format!("--peer-urls={}", urls[REMOTE]);
    let addition = ["member", "add", "m3", kind, &url, "--wait"];
    let mut adding = Running::start(&mut quorate(&sites.cluster.endpoints(), &addition));
    while !adding.lines(1).await[0].starts_with("ETCD_INITIAL_CLUSTER=") {}
    sites
        .remote
        .set_initial_cluster(&named.join(","), "existing");
    sites.restart([REMOTE]).await;
    assert_eq!(adding.finish().await.1, Some(0));
    sites
}

#[tokio::test]
async fn added_witness_joins_and_never_returns_without_its_directory() {
    let mut sites = add("--witness").await;
    let directory = sites.remote.data_dir.clone();
    let moved = sites.cluster.dir().join("moved");
    sites.remote.kill();
    fs::rename(&directory, &moved).unwrap();
    sites.launch(REMOTE);
    let error = sites.remote.ready().await.unwrap_err();
    assert!(error.contains("has already been bootstrapped"), "{error}");

    fs::rename(&moved, &directory).unwrap();
    sites.restart([REMOTE]).await;
    assert_witness_votes(&mut sites).await;
}

#[tokio::test]
async fn added_standby_joins() {
    let sites = add("--standby").await;
    step(&sites.cluster, &["put", "k", "v"]).await;
    sites.status_with("Standby m3: at most").await;
    sites.status_with("Healthy").await;
}
