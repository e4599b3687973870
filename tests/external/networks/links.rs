//! Slow links, links that lose packets, one-way firewalls and partitions.

use std::{net::SocketAddr, time::Duration};

use quorate_proto::etcdserverpb::RangeRequest;

use super::{
    lab::{PEER_PORT, TestNetwork, address, endpoint, set_addresses},
    router::Rule,
    scenario::Scenario,
};
use crate::common::{
    Clients,
    command::{etcdctl, quorate, stdout},
    wait_for,
};

fn delay(millis: u64) -> Rule {
    Rule {
        delay: Duration::from_millis(millis),
        ..Rule::default()
    }
}

#[test]
fn links_are_slow_and_lose_packets() {
    slow_and_lossy_links(&TestNetwork::new(3));
}

pub fn slow_and_lossy_links(network: &TestNetwork) {
    network.run(async || {
        let mut scenario = Scenario::start_by_address(network, 3, &[]).await;
        let rules = [
            ("packets take 150 ms", delay(150)),
            ("packets take 300 ms", delay(300)),
            (
                "5 % of packets are lost, and the others take 20 ms",
                Rule {
                    loss: 5,
                    ..delay(20)
                },
            ),
            (
                "20 % of packets are lost, and the others take 20 ms",
                Rule {
                    loss: 20,
                    ..delay(20)
                },
            ),
            (
                "links have 100 KB/s",
                Rule {
                    bytes_per_sec: Some(100_000),
                    ..delay(20)
                },
            ),
        ];
        for (what, rule) in rules {
            network.set_rule(rule, |_, _| true);
            scenario.step(what, &[0, 1, 2]).await;
        }
        scenario.finish().await;
    });
}

/// A pair of members that cannot exchange packets in one direction has no connection at all.
#[test]
fn five_members_are_partly_connected() {
    partial_connections(&TestNetwork::new(5));
}

pub fn partial_connections(network: &TestNetwork) {
    network.run(async || {
        let mut scenario = Scenario::start_by_address(
            network,
            5,
            &["--heartbeat-interval=50", "--election-timeout=500"],
        )
        .await;
        let cut = Rule {
            drops_all: true,
            ..Rule::default()
        };
        network.set_rule(cut, |from, to| (from + 1) % 5 != to && (to + 1) % 5 != from);
        scenario
            .step_with_majority("each member only reaches its neighbours in a ring")
            .await;
        network.heal();
        network.set_rule(cut, |from, to| from > 0 && to > 0 && from % 2 != to % 2);
        scenario
            .step_with_majority("only m1 connects two halves")
            .await;
        network.heal();
        let leader = scenario.leader().await;
        network.set_rule(cut, |from, _| from == leader);
        let others: Vec<_> = (0..5).filter(|i| *i != leader).collect();
        scenario
            .step("nothing from the leader arrives", &others)
            .await;
        network.heal();
        scenario.step("healed", &[0, 1, 2, 3, 4]).await;
        let leader = scenario.leader().await;
        network.set_rule(cut, |_, to| to == leader);
        let others: Vec<_> = (0..5).filter(|i| *i != leader).collect();
        scenario
            .step("nothing arrives at the leader", &others)
            .await;
        scenario.finish().await;
    });
}

/// Regression: members sent nothing to a peer that they could not connect to, so that peer never
/// had a leader.
#[test]
fn member_behind_one_way_firewall_serves() {
    let network = TestNetwork::new(3);
    network.run(async || {
        let firewall = Rule {
            refuses_peers: true,
            ..Rule::default()
        };
        network.set_rule(firewall, |_, to| to == 2);
        let mut scenario = Scenario::start_by_address(&network, 3, &[]).await;
        scenario
            .step("no member can connect to m3", &[0, 1, 2])
            .await;
        scenario.cluster.members[2].kill();
        scenario.step("m3 is down", &[0, 1]).await;
        scenario.restart(2);
        scenario.step("m3 is back", &[0, 1, 2]).await;
        scenario.finish().await;
    });
}

/// Regression: the TCP handshake had one second, and all handshakes had four. So the member never connected.
#[test]
fn member_connects_over_a_round_trip_above_a_second() {
    let network = TestNetwork::new(3);
    network.run(async || {
        let hosts = [0, 1, 2].map(|i| address(i, 0).to_string());
        let mut scenario =
            Scenario::start_with_scheme(&network, &["--peer-auto-tls"], &hosts, "https").await;
        scenario.cluster.members[2].kill();
        network.set_rule(delay(700), |from, to| from == 2 || to == 2);
        scenario.restart(2);
        scenario.step("m3 is far away", &[0, 1, 2]).await;
        scenario.finish().await;
    });
}

/// Regression: the query for the cluster had three seconds, whatever the election timeout was.
#[test]
fn distant_member_joins_with_a_long_election_timeout() {
    let network = TestNetwork::new(2);
    network.run(async || {
        let hosts = [0, 1].map(|i| address(i, 0).to_string());
        let mut cluster = network.cluster(&["--election-timeout=3000"]);
        set_addresses(&mut cluster.members[0], 0, 0, &hosts[..1]);
        cluster.members[0].start();
        cluster.members[0].ready().await.unwrap();
        let url = format!(
            "--peer-urls=http://{}",
            SocketAddr::new(address(1, 0), PEER_PORT)
        );
        stdout(&mut etcdctl(
            &[endpoint(0)],
            &["member", "add", "m2", "--learner", &url],
        ))
        .await;

        network.set_rule(delay(850), |_, _| true);
        let learner = &mut cluster.members[1];
        set_addresses(learner, 1, 0, &hosts);
        learner.add_flags(&["--initial-cluster-state=existing"]);
        learner.start();
        learner.ready().await.unwrap();
    });
}

/// Regression: the handshakes of TCP and TLS and the test of the member shared one dial timeout.
#[test]
fn command_connects_over_a_round_trip_above_a_second() {
    let network = TestNetwork::new(1);
    network.run(async || {
        let mut cluster = network.cluster(&[]);
        set_addresses(&mut cluster.members[0], 0, 0, &[address(0, 0).to_string()]);
        let url = format!("https://{}", endpoint(0));
        cluster.members[0].add_flags(&[
            "--auto-tls",
            &format!("--listen-client-urls={url}"),
            &format!("--advertise-client-urls={url}"),
        ]);
        cluster.members[0].start();
        cluster.members[0].ready().await.unwrap();
        network.set_rule_for_clients(delay(550));
        let both = [url.clone(), url];
        for endpoints in [&both[..1], &both] {
            let put = [
                "put",
                "k",
                "v",
                "--command-timeout=1m",
                "--insecure-skip-tls-verify",
            ];
            assert_eq!(stdout(&mut quorate(endpoints, &put)).await, "OK\n");
        }
    });
}

/// Sending one append of the maximum size takes more than seven seconds here.
///
/// Regression: the ping response waited behind the data, so the connection was closed and the
/// transfer began again.
#[test]
fn member_on_slow_link_catches_up() {
    catching_up_over_a_slow_link(&TestNetwork::new(3), 100_000, &[]);
}

pub fn catching_up_over_a_slow_link(network: &TestNetwork, bytes_per_sec: u32, flags: &[&str]) {
    const VALUES: usize = 11;
    network.run(async || {
        let mut scenario = Scenario::start_by_address(network, 3, flags).await;
        scenario.cluster.members[2].kill();
        let value = vec![b'v'; 100_000];
        for i in 0..VALUES {
            scenario.put(0, &format!("k{i}"), &value).await;
        }
        network.set_rule(
            Rule {
                bytes_per_sec: Some(bytes_per_sec),
                ..Rule::default()
            },
            |_, to| to == 2,
        );
        // Until the first append is acknowledged, a leader of etcd queues it again for each
        // heartbeat, also for those of reads (`findings/etcd-probe-repeats-entries.sh`).
        let etcd_leads = network.mix.is_some() && !scenario.cluster.members[0].runs_quorate();
        if etcd_leads {
            scenario.stop_load();
        }
        scenario.restart(2);
        scenario
            .step("m3 catches up over a slow link", &[0, 1])
            .await;
        // The load would need most of the bandwidth.
        scenario.stop_load();
        let last = format!("k{}", VALUES - 1);
        let request = RangeRequest {
            key: last.into(),
            serializable: true,
            ..Default::default()
        };
        wait_for("the member has all writes", async || {
            Clients::try_to(&endpoint(2))
                .await?
                .kv
                .range(request.clone())
                .await
                .ok()?
                .into_inner()
                .kvs
                .pop()
        })
        .await;
        // Headers and the writes of the load add about a quarter.
        let sent = network.bytes_sent_to(2);
        assert!(
            etcd_leads || sent < 3 * VALUES * value.len(),
            "{sent} bytes were sent, so transfers were repeated"
        );
        scenario.finish().await;
    });
}
