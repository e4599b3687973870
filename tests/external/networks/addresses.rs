//! Members that change their addresses while clients use the cluster.

use std::net::SocketAddr;

use std::process::Stdio;

use tokio::process::Command;

use super::{
    lab::{PEER_PORT, TestNetwork, address, endpoint, set_addresses},
    scenario::Scenario,
};
use crate::common::{Cluster, ServerCommand, installers::wait_for_log, wait_for};

const FLAGS: [&str; 2] = ["--heartbeat-interval=50", "--election-timeout=500"];

/// Stops these members, and starts them again at new addresses with the same flags otherwise.
fn change_addresses(scenario: &mut Scenario<'_>, members: &[usize], moves: &mut [u8; 3]) {
    for &i in members {
        scenario.cluster.members[i].kill();
        moves[i] += 1;
        scenario.network.change_address(i, moves[i]);
    }
    let hosts: Vec<_> = (0..3).map(|i| address(i, moves[i]).to_string()).collect();
    for &i in members {
        set_addresses(&mut scenario.cluster.members[i], i, moves[i], &hosts);
        scenario.restart(i);
    }
}

async fn update_urls(scenario: &Scenario<'_>, i: usize, moves: [u8; 3]) {
    let urls = format!(
        "--peer-urls=http://{}",
        SocketAddr::new(address(i, moves[i]), PEER_PORT)
    );
    let id = format!("{:x}", scenario.ids[i]);
    wait_for("the member's URLs are changed", async || {
        let mut update = Command::new(env!("CARGO_BIN_EXE_quorate"));
        update.args([
            "member",
            "update",
            &id,
            &urls,
            &format!("--endpoints={}", endpoint(0)),
        ]);
        let output = update
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await
            .ok()?;
        output.status.success().then_some(())
    })
    .await;
}

/// The two moved members are a majority, but the cluster knows only their old addresses. So they
/// depend on the third member, which can only respond over connections that they open, to find each
/// other.
#[test]
fn two_of_three_members_change_their_addresses() {
    changed_addresses(&TestNetwork::new(3));
}

pub fn changed_addresses(network: &TestNetwork) {
    network.run(async || {
        let mut scenario = Scenario::start_by_address(network, 3, &FLAGS).await;
        let mut moves = [0; 3];
        change_addresses(&mut scenario, &[1, 2], &mut moves);
        // Without them there is no majority, and a busy machine starts them slowly.
        for i in [1, 2] {
            scenario.cluster.members[i]
                .ready()
                .await
                .unwrap_or_else(|text| panic!("{text}"));
        }
        if network.mix.is_some() {
            // Members of etcd do not find each other in that way. So all serve only under the third
            // member.
            scenario.step_with_majority("m2 and m3 have moved").await;
            scenario.lead(0).await;
            scenario
                .step("m1 leads the moved members", &[0, 1, 2])
                .await;
        } else {
            scenario.step("m2 and m3 have moved", &[0, 1, 2]).await;
            scenario.lead(1).await;
            scenario.step("a moved member leads", &[0, 1, 2]).await;
        }
        for i in [1, 2] {
            update_urls(&scenario, i, moves).await;
        }
        scenario
            .step("the cluster knows the new URLs", &[0, 1, 2])
            .await;
        for i in [0, 1, 2] {
            change_addresses(&mut scenario, &[i], &mut moves);
            scenario
                .step(&format!("m{} has moved", i + 1), &[0, 1, 2])
                .await;
            update_urls(&scenario, i, moves).await;
            // If the next member moved before it has this change, neither would find the other.
            scenario.step("all know the new URL", &[0, 1, 2]).await;
        }
        scenario.finish().await;
    });
}

/// Members compare the source address of a connection with the caller's certificate.
#[tokio::test]
async fn gate_makes_connections_come_from_the_advertised_address() {
    let set_up = r#"ip link set lo up && ip addr add 10.9.0.1 dev lo && ip addr add 10.9.0.2 dev lo && exec "$@""#;
    let server = ServerCommand::under_test().behind(
        ["unshare", "--net", "sh", "-c", set_up, "sh"]
            .map(str::to_owned)
            .to_vec(),
    );
    // `/proc` shows addresses in hexadecimal, with the last byte first.
    for (is_on, source) in [(true, "0100090A:"), (false, "0200090A:")] {
        // The member also listens at the address of its peer, so that connections are accepted.
        let flags = [
            "--listen-peer-urls=http://0.0.0.0:2380",
            "--initial-advertise-peer-urls=http://10.9.0.1:2380",
            "--initial-cluster=m1=http://10.9.0.1:2380,m2=http://10.9.0.2:2380",
            &format!("--feature-gates=SetMemberLocalAddr={is_on}"),
        ];
        let mut cluster = Cluster::unjoined(&server, 1, &flags);
        cluster.members[0].start();
        wait_for_log(&cluster.members[0], "a peer refused the connection").await;
        let connection = wait_for("a connection to the peer", async || {
            let sockets =
                std::fs::read_to_string(format!("/proc/{}/net/tcp", cluster.members[0].pid()))
                    .unwrap();
            sockets
                .lines()
                .find(|line| line.split_whitespace().nth(2) == Some("0200090A:094C"))
                .map(str::to_owned)
        })
        .await;
        assert!(
            connection
                .split_whitespace()
                .nth(1)
                .unwrap()
                .starts_with(source),
            "{connection}"
        );
    }
}
