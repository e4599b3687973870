//! Members that are far apart or partly connected, and members that lost their data ([`data`]).
//! [`like_go`] has what etcd gets from Go's library, and [`open_ports`] the warnings of `doctor`.
//! [`one_cluster`] has commands that must not reach a second cluster.
//!
//! The second suite has the tests in network namespaces.

mod data;
mod like_go;
mod one_cluster;
mod open_ports;

use std::time::Duration;

use quorate_proto::etcdserverpb::RangeRequest;

use crate::common::{
    Clients, Cluster, Member, ServerCommand,
    doctor::{assert_has, examine},
    faults::network::{From, Network, Rule},
    wait_for, wait_until_writable,
};

/// Starts three members whose messages take `delay` in each direction.
async fn distant_members(delay: Duration, with_tls: bool) -> (Network, Cluster) {
    const SIZE: usize = 3;
    let mut network = Network::new(SIZE).await;
    let flags = ["--heartbeat-interval=300", "--election-timeout=3000"];
    let mut cluster = Cluster::prepare_with_proxies(
        &ServerCommand::under_test(),
        SIZE,
        &flags,
        Some(network.peer_proxy_ports()),
    );
    if with_tls {
        let urls: Vec<_> = network
            .peer_proxy_ports()
            .iter()
            .map(|port| format!("https://127.0.0.1:{port}"))
            .collect();
        let initial: Vec<_> = cluster
            .members
            .iter()
            .zip(&urls)
            .map(|(member, url)| format!("{}={url}", member.name))
            .collect();
        for (member, url) in cluster.members.iter_mut().zip(&urls) {
            let listen = format!("--listen-peer-urls=https://127.0.0.1:{}", member.peer_port);
            let advertise = format!("--initial-advertise-peer-urls={url}");
            member.set_initial_cluster(&initial.join(","), "new");
            member.add_flags(&["--peer-auto-tls", &listen, &advertise]);
        }
    }
    network.open(
        &cluster
            .members
            .iter()
            .map(|member| (member.peer_port, member.client_port))
            .collect::<Vec<_>>(),
    );
    let far = Rule {
        delay,
        ..Rule::default()
    };
    for (from, to) in (0..SIZE).flat_map(|from| (0..SIZE).map(move |to| (from, to))) {
        network.set(From::Member(from), to, far);
    }
    cluster.members.iter_mut().for_each(Member::start);
    for (i, member) in cluster.members.iter().enumerate() {
        network.set_pid(i, Some(member.pid()));
    }
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    wait_until_writable(&cluster.members[0].endpoint()).await;
    (network, cluster)
}

/// A handshake takes more than a second.
///
/// Regression: such members never connected, because the time for TCP included TLS.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn distant_members_connect_over_tls() {
    distant_members(Duration::from_millis(550), true).await;
}

/// A read needs a round trip from follower to leader and one from leader to followers, together
/// more than half a second.
///
/// Regression: read rounds that took so long were abandoned and restarted forever.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn distant_followers_answer_linearizable_reads() {
    let (_network, cluster) = distant_members(Duration::from_millis(160), false).await;
    for member in &cluster.members {
        let endpoint = member.endpoint();
        // One request: of many retries, one could succeed by chance.
        let request = RangeRequest {
            key: "served".into(),
            ..Default::default()
        };
        let answer = Clients::to(&endpoint)
            .await
            .kv
            .range(request)
            .await
            .unwrap()
            .into_inner();
        assert_eq!(answer.kvs[0].value, "by it", "{}", member.name);
    }
}

/// The followers still serve, but they could not elect one another.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn doctor_finds_a_link_that_is_silent_in_both_directions() {
    let (network, cluster) = distant_members(Duration::ZERO, false).await;
    cluster.move_leader(0).await;
    network.set(
        From::Member(1),
        2,
        Rule {
            refuses: true,
            ..Rule::default()
        },
    );
    network.reset(From::Member(1), 2);
    assert_has(
        &examine(&cluster, &[]).await,
        &["ok quorum", "ok links 3 of 3"],
    );
    network.set(
        From::Member(2),
        1,
        Rule {
            holds: true,
            ..Rule::default()
        },
    );
    let findings = wait_for("both ends report their detour", async || {
        let findings = examine(&cluster, &[]).await;
        (findings.matches("warning detour").count() == 2).then_some(findings)
    })
    .await;
    assert_has(
        &findings,
        &[
            "warning quorum",
            "warning links no working link between m2 and m3\n",
        ],
    );
}
