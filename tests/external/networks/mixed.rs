//! The same conditions for clusters in which some members run etcd. Quorate must work wherever etcd
//! would.

use super::{
    addresses,
    lab::{Mix, TestNetwork, endpoint},
    links, names,
    router::Rule,
    scenario::Scenario,
};
use crate::{
    common::{ServerCommand, command, migration::text},
    programs::{self, ETCD_RELEASES},
};

fn network(hosts: usize, release: &str, replaced: Vec<usize>) -> TestNetwork {
    println!("etcd {release}, and Quorate on the members {replaced:?}");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let program = runtime
        .block_on(programs::etcd_release(release))
        .join("etcd");
    let mut network = TestNetwork::new(hosts);
    network.mix = Some(Mix {
        etcd: ServerCommand::from_line(text(&program)),
        replaced,
    });
    network
}

/// Runs a test twice: Quorate leads and the third member runs etcd, and then the reverse.
fn under_each_leader(hosts: usize, releases: [usize; 2], test: impl Fn(&TestNetwork)) {
    let (with_leader, others): (Vec<_>, Vec<_>) = (0..hosts).partition(|i| i % 3 == 0);
    test(&network(hosts, ETCD_RELEASES[releases[0]], with_leader));
    test(&network(hosts, ETCD_RELEASES[releases[1]], others));
}

#[test]
fn links_are_slow_and_lose_packets() {
    under_each_leader(3, [2, 0], links::slow_and_lossy_links);
}

#[test]
fn five_members_are_partly_connected() {
    under_each_leader(5, [1, 2], links::partial_connections);
}

/// A leader of etcd must send each append within five seconds, also to etcd. So it gets a faster
/// link, and fewer heartbeats, each of which can cost a copy of that append.
#[test]
fn member_on_slow_link_catches_up() {
    let keep_leader = "--election-timeout=5000";
    links::catching_up_over_a_slow_link(
        &network(3, ETCD_RELEASES[2], vec![0]),
        100_000,
        &[keep_leader],
    );
    links::catching_up_over_a_slow_link(
        &network(3, ETCD_RELEASES[1], vec![2]),
        400_000,
        &[keep_leader, "--heartbeat-interval=500"],
    );
}

#[test]
fn two_of_three_members_change_their_addresses() {
    under_each_leader(3, [0, 2], addresses::changed_addresses);
}

#[test]
fn members_follow_changed_dns_answers() {
    under_each_leader(3, [1, 0], names::changed_dns_answers);
}

#[test]
fn unresponsive_name_server_only_delays_members() {
    names::unresponsive_name_server(&network(3, ETCD_RELEASES[2], vec![2]));
}

/// Regression: Quorate sent nothing to an etcd that it could not connect to, although the streams
/// of that member were open.
#[test]
fn member_behind_one_way_firewall_serves() {
    under_each_leader(3, [2, 0], |network| {
        network.run(async || {
            let mut scenario = Scenario::start_by_address(network, 3, &[]).await;
            for (what, is_inbound) in [
                ("no member can connect to m3", true),
                ("m3 can connect to no member", false),
            ] {
                for (leader, restarted) in [(0, 2), (2, 0)] {
                    // A leader of etcd that has no streams drops many messages, also that of a
                    // handover.
                    network.heal();
                    scenario.lead(leader).await;
                    let firewall = Rule {
                        refuses_peers: true,
                        ..Rule::default()
                    };
                    network.set_rule(firewall, |from, to| 2 == if is_inbound { to } else { from });
                    // The firewall does not end existing connections.
                    scenario.cluster.members[restarted].kill();
                    scenario.step("a follower is down", &[leader, 1]).await;
                    scenario.restart(restarted);
                    scenario
                        .step(&format!("{what}, and m{} leads", leader + 1), &[0, 1, 2])
                        .await;
                }
            }
            scenario.finish().await;
        });
    });
}

#[test]
fn migration_is_finished_behind_one_way_firewall() {
    let mut network = network(3, ETCD_RELEASES[2], vec![0, 1]);
    let mut cluster = network.run(async || {
        let mut scenario = Scenario::start_by_address(&network, 3, &[]).await;
        scenario.step("m3 runs etcd", &[0, 1, 2]).await;
        scenario.stop_load();
        scenario.cluster
    });
    network.set_rule(
        Rule {
            refuses_peers: true,
            ..Rule::default()
        },
        |_, to| to == 2,
    );
    network.mix.as_mut().unwrap().replaced = vec![2];
    network.run(async || {
        network.replace_members(&mut cluster).await;
        command::stdout(&mut command::quorate(
            &[endpoint(0)],
            &["migrate", "finish", "--timeout=30s"],
        ))
        .await;
    });
}
