//! Cut links that are routed around, and what operators see of them.
//!
//! `benches/failover` measures how long requests wait meanwhile.

use quorate_client::require_leader;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
    MemberAddRequest, MemberListRequest, MemberRemoveRequest,
};
use tonic::Request;

use super::{
    lab::{TestNetwork, address, endpoint},
    router::Rule,
    scenario::Scenario,
};
use crate::{
    common::{
        Clients,
        command::{output, quorate},
        tls::{Kit, Leaf},
        wait_until,
    },
    programs,
    prometheus::{Prometheus, immediate_rules},
};

/// Keeps a busy machine from causing an election, which would move the leader away from the cut.
const STEADY_LEADER: &str = "--election-timeout=5000";

/// Drops the packets in these directions.
fn cut(network: &TestNetwork, paths: &[(usize, usize)]) {
    let rule = Rule {
        drops_all: true,
        ..Rule::default()
    };
    network.set_rule(rule, |from, to| paths.contains(&(from, to)));
}

/// Returns the output of a command, whatever its exit code.
async fn page(args: &[&str]) -> String {
    String::from_utf8(output(&mut quorate(&[endpoint(2)], args)).await.stdout).unwrap()
}

async fn wait_for_status(text: &str) {
    wait_until(text, async || page(&["status"]).await.contains(text)).await;
}

/// How `status` and `doctor` describe a detour through m3.
fn detour_to(scenario: &Scenario<'_>, to: usize) -> String {
    let ids = &scenario.ids;
    format!(
        "its link to m{} ({:x}) is cut; m3 ({:x}) relays",
        to + 1,
        ids[to],
        ids[2]
    )
}

/// Cuts the link between the leader and m2 in each way. No request at m2 may fail.
async fn follower_serves_through_each_cut(mut scenario: Scenario<'_>) {
    scenario.lead(0).await;
    let mut follower = Clients::to(&endpoint(1)).await;
    let grant = LeaseGrantRequest { ttl: 600, id: 0 };
    let id = follower
        .lease
        .lease_grant(grant)
        .await
        .unwrap()
        .into_inner()
        .id;
    let term = follower.status().await.unwrap().raft_term;
    let mut leases = vec![id];
    for paths in [&[(0, 1), (1, 0)][..], &[(0, 1)], &[(1, 0)]] {
        cut(scenario.network, paths);
        // These begin before the cut is noticed. The first is forwarded, the second proposed.
        let mut second = follower.lease.clone();
        let (left, granted) = tokio::join!(
            follower
                .lease
                .lease_time_to_live(LeaseTimeToLiveRequest { id, keys: false }),
            second.lease_grant(grant),
        );
        assert!(left.unwrap().into_inner().ttl > 0);
        leases.push(granted.unwrap().into_inner().id);
        scenario
            .step(&format!("{paths:?} is cut"), &[0, 1, 2])
            .await;
        for to in [0, 1] {
            wait_for_status(&detour_to(&scenario, to)).await;
        }
        scenario.network.heal();
        wait_for_status("Healthy").await;
    }
    assert_eq!(follower.status().await.unwrap().raft_term, term);
    // The end of a scenario waits until no lease is left.
    for id in leases {
        follower
            .lease
            .lease_revoke(LeaseRevokeRequest { id })
            .await
            .unwrap();
    }
    scenario.finish().await;
}

/// Regression: such a leader stayed. Its followers could not renew leases, and nothing was reported.
#[test]
fn leader_to_which_no_voter_can_connect_hands_over() {
    let network = TestNetwork::new(3);
    network.run(async || {
        let firewall = Rule {
            refuses_peers: true,
            ..Rule::default()
        };
        network.set_rule(firewall, |_, to| to == 2);
        let scenario = Scenario::start_by_address(&network, 3, &[STEADY_LEADER]).await;
        let id = scenario.ids[2];
        wait_for_status(&format!("it cannot connect to m3 ({id:x})")).await;
        scenario.lead(2).await;
        wait_until("m3 hands over", async || scenario.leader().await != 2).await;
        scenario.finish().await;
    });
}

/// Regression: the request waited for 7 s, which is too late to renew a short lease elsewhere.
#[test]
fn follower_that_can_connect_to_no_voter_refuses_renewals() {
    let network = TestNetwork::new(3);
    network.run(async || {
        let mut scenario = Scenario::start_by_address(&network, 3, &[STEADY_LEADER]).await;
        scenario.stop_load();
        scenario.lead(0).await;
        let firewall = Rule {
            refuses_peers: true,
            ..Rule::default()
        };
        network.set_rule(firewall, |from, _| from == 2);
        scenario.cluster.members[2].kill();
        scenario.restart(2);
        for to in ["m1", "m2"] {
            wait_for_status(&format!("it cannot connect to {to}")).await;
        }
        let mut request = Request::new(tokio_stream::once(LeaseKeepAliveRequest { id: 1 }));
        // This also marks the client as one that moves to another member.
        require_leader(&mut request);
        let mut follower = Clients::to(&endpoint(2)).await;
        let renewal = async {
            let responses = follower.lease.lease_keep_alive(request).await?;
            responses.into_inner().message().await
        };
        assert_eq!(
            renewal.await.unwrap_err().message(),
            "quorate: this member cannot reach the leader"
        );
    });
}

#[test]
fn cut_link_is_routed_around() {
    let network = TestNetwork::new(3);
    network.run(async || {
        let scenario = Scenario::start_by_address(&network, 3, &[STEADY_LEADER]).await;
        follower_serves_through_each_cut(scenario).await;
    });
}

#[test]
fn cut_link_is_routed_around_with_tls() {
    let kit = Kit::new();
    let hosts = [0, 1, 2].map(|i| address(i, 0).to_string());
    let names = &hosts.each_ref().map(String::as_str);
    kit.put(
        "peer",
        &Leaf {
            names,
            ..Leaf::default()
        },
    );
    let flags = [
        STEADY_LEADER,
        "--peer-client-cert-auth",
        &format!("--peer-cert-file={}", kit.text("peer.pem")),
        &format!("--peer-key-file={}", kit.text("peer.key")),
        &format!("--peer-trusted-ca-file={}", kit.text("ca.pem")),
    ];
    let network = TestNetwork::new(3);
    network.run(async || {
        let scenario = Scenario::start_with_scheme(&network, &flags, &hosts, "https").await;
        follower_serves_through_each_cut(scenario).await;
    });
}

#[test]
fn member_restarts_behind_a_cut_and_survives_its_relay() {
    let network = TestNetwork::new(5);
    network.run(async || {
        let mut scenario = Scenario::start_by_address(&network, 5, &[STEADY_LEADER]).await;
        scenario.lead(0).await;
        scenario.cluster.members[1].kill();
        cut(&network, &[(1, 0), (1, 3), (1, 4)]);
        scenario.restart(1);
        scenario.step("m2 reaches only m3", &[0, 1, 2, 3, 4]).await;

        network.set_rule(Rule::default(), |from, to| (from, to) == (1, 3));
        scenario.cluster.members[2].kill();
        scenario.step("m2 reaches only m4", &[0, 1, 3, 4]).await;
        assert_eq!(scenario.leader().await, 0);
        scenario.restart(2);
        scenario.finish().await;
    });
}

/// Regression: the relay saw only its own links, which work, and left the others without a quorum.
#[test]
fn relay_removes_itself_only_after_the_link_is_repaired() {
    let network = TestNetwork::new(3);
    network.run(async || {
        let scenario = Scenario::start_by_address(&network, 3, &[]).await;
        let remove = async |id: u64| {
            let mut clients = Clients::to(&endpoint(2)).await;
            let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
            removal
                .await
                .err()
                .map(|status| status.message().to_owned())
        };
        // An addition passes the check of the links before its URL is compared with the others.
        let mut clients = Clients::to(&endpoint(2)).await;
        let listed = clients.cluster.member_list(MemberListRequest::default());
        let duplicate = MemberAddRequest {
            peer_ur_ls: listed
                .await
                .unwrap()
                .into_inner()
                .members
                .remove(0)
                .peer_ur_ls,
            is_learner: true,
        };
        wait_until(
            "the relay's links are old enough for a change",
            async || {
                let mut cluster = clients.cluster.clone();
                let refusal = cluster.member_add(duplicate.clone()).await.unwrap_err();
                refusal.message() == "etcdserver: Peer URLs already exists"
            },
        )
        .await;

        cut(&network, &[(0, 1)]);
        wait_for_status(&detour_to(&scenario, 0)).await;
        wait_for_status(&detour_to(&scenario, 1)).await;
        let refusal = remove(scenario.ids[2]).await;
        assert_eq!(refusal.as_deref(), Some("etcdserver: unhealthy cluster"));
        let repair = ["member", "repair", "m3", "--no-wait"];
        let refused = output(&mut quorate(&[endpoint(2)], &repair)).await;
        let errors = String::from_utf8_lossy(&refused.stderr);
        assert!(errors.contains("needs a quorum"), "{errors}");

        network.heal();
        wait_until("the relay is removed", async || {
            remove(scenario.ids[2]).await.is_none()
        })
        .await;
    });
}

#[test]
fn doctor_and_an_alert_name_the_cut_link() {
    // The program cannot be downloaded from within the test network.
    tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(programs::prometheus());
    let network = TestNetwork::new(3);
    network.run(async || {
        let scenario = Scenario::start_by_address(&network, 3, &[]).await;
        let dir = scenario.cluster.dir();
        let prometheus =
            Prometheus::scrape(dir, "quorate", &[endpoint(0)], &immediate_rules()).await;
        let alert = format!(
            r#"ALERTS{{alertname="QuorateLinkCut",To="{:x}",Via="{:x}"}}"#,
            scenario.ids[1], scenario.ids[2]
        );
        cut(&network, &[(0, 1)]);
        wait_until("the alert fires", async || {
            prometheus.has_value(&alert).await
        })
        .await;
        wait_for_status(&detour_to(&scenario, 0)).await;
        let findings = page(&["doctor", "--skip-hash", "-w", "json"]).await;
        for text in [
            &detour_to(&scenario, 1),
            "the loss of m3 can stop the cluster",
        ] {
            assert!(findings.contains(text), "no {text:?} in {findings}");
        }
        let relay = MemberRemoveRequest {
            id: scenario.ids[2],
        };
        let removal = Clients::to(&endpoint(0))
            .await
            .cluster
            .member_remove(relay)
            .await;
        assert_eq!(
            removal.unwrap_err().message(),
            "etcdserver: unhealthy cluster"
        );
        network.heal();
        wait_until("the alert ends", async || {
            !prometheus.has_value(&alert).await
        })
        .await;
        scenario.finish().await;
    });
}
