//! What installers and their scripts rely on: log lines, pages of the peer port, flags of earlier
//! releases of etcd.

use serde_json::json;
use tokio::net::TcpListener;

use crate::common::{
    Cluster, ServerCommand, free_ports,
    http::{call, get},
    installers::{
        assert_data_is_kept, check_learner_and_peer_pages, check_log_lines, wait_for_log,
    },
    put, wait_for,
};

#[tokio::test]
async fn log_lines_for_scripts_appear_in_the_situations_of_etcd() {
    check_log_lines(&ServerCommand::under_test()).await;
}

#[tokio::test]
async fn learner_needs_no_advertised_url_and_peer_port_lists_it() {
    check_learner_and_peer_pages(&ServerCommand::under_test()).await;
}

#[tokio::test]
async fn failed_start_on_good_data_is_not_fatal() {
    let mut cluster = Cluster::single().await;
    let member = &mut cluster.members[0];
    member.kill();
    let _taken = TcpListener::bind(member.endpoint()).await.unwrap();
    for (failures, flag) in [
        (1, "--log-level=fatal"),
        (2, "--election-timeout=1"),
        (3, "--config-file=/nonexistent"),
    ] {
        member.add_flags(&[flag]);
        member.start();
        assert_eq!(
            wait_for("the member exits", async || member.exited())
                .await
                .code(),
            Some(1)
        );
        assert_eq!(
            member
                .log_text()
                .matches("the server cannot continue")
                .count(),
            failures
        );
        assert_data_is_kept(member);
    }
}

#[tokio::test]
async fn member_of_which_only_state_and_log_were_copied_is_not_called_empty() {
    let mut cluster = Cluster::start(3, &[]).await;
    put(&mut cluster.clients().await, "k", "v").await;
    let member = &mut cluster.members[2];
    member.terminate().await;
    for entry in std::fs::read_dir(member.data_dir.join("member"))
        .unwrap()
        .map(Result::unwrap)
    {
        if entry.path().is_file() {
            std::fs::remove_file(entry.path()).unwrap();
        }
    }
    member.start();
    let log = member.ready().await.unwrap_err();
    assert!(log.contains("member/identity"), "{log}");
    assert_data_is_kept(member);
}

/// Members also try the URLs that a moved member advertises. etcd does not.
#[tokio::test]
async fn wrong_advertised_url_does_not_condemn_other_members() {
    let mut cluster = Cluster::start(3, &[]).await;
    let stranger = Cluster::single().await;
    let moved = format!("--listen-peer-urls=http://127.0.0.1:{}", free_ports(1)[0]);
    for (url, logger, line) in [
        (stranger.members[0].peer_url(), 1, "cluster id mismatch"),
        (cluster.members[0].peer_url(), 0, "member id mismatch"),
    ] {
        cluster.members[2].kill();
        cluster.members[2].add_flags(&[&moved, &format!("--initial-advertise-peer-urls={url}")]);
        cluster.members[2].restart().await;
        wait_for_log(&cluster.members[logger], line).await;
    }
    // The first member is called by itself and by the second.
    let refusals = || {
        cluster.members[0]
            .log_text()
            .matches(r#""reason":"member id mismatch"#)
            .count()
    };
    wait_for("both calls are refused", async || {
        (refusals() >= 2).then_some(())
    })
    .await;
    cluster
        .members
        .iter()
        .chain(&stranger.members)
        .for_each(assert_data_is_kept);
}

#[tokio::test]
async fn former_flags_and_variables_act_as_their_successors() {
    let variables = [
        "env",
        "ETCD_VERSION=3.5.0",
        "ETCD_EXPERIMENTAL_WARNING_APPLY_DURATION=1ns",
        "ETCD_DEBUG=maybe",
    ];
    let server = ServerCommand::under_test_as_etcd().behind(variables.map(str::to_owned).to_vec());
    let flags = [
        "--experimental-initial-corrupt-check",
        "--experimental-compact-hash-check-enabled=true",
        "--feature-gates=CompactHashCheck=false",
        "--feature-gates=LeaseCheckpoint=false",
        "--logger=capnslog",
        "--proxy=off",
        "--discovery-fallback=proxy",
        "--v2-deprecation=not-yet",
    ];
    let mut cluster = Cluster::start_with(&server, 1, &flags).await;
    put(&mut cluster.clients().await, "key", "value").await;
    let member = &mut cluster.members[0];
    let (_, metrics) = get(&member.endpoint(), "/metrics").await;
    for (gate, value) in [
        ("InitialCorruptCheck", 1),
        ("CompactHashCheck", 0),
        ("LeaseCheckpoint", 0),
    ] {
        let line =
            format!("etcd_server_feature_enabled{{name=\"{gate}\",stage=\"ALPHA\"}} {value}\n");
        assert!(metrics.as_str().unwrap().contains(&line), "{line}");
    }
    wait_for_log(
        member,
        "--experimental-warning-apply-duration is deprecated in v3.6",
    )
    .await;
    call(
        &member.endpoint(),
        "/v3/kv/range",
        &[],
        &json!({"key": "a2V5"}),
    )
    .await;
    call(&member.endpoint(), "/v3/kv/txn", &[], &json!({})).await;
    for slow in [r#""operation":"Put""#, "read-only range", "read-only txn"] {
        wait_for_log(member, slow).await;
    }

    // These flags only matter at the first start.
    member.kill();
    member.add_flags(&[
        "--discovery=https://discovery.example/1",
        "--initial-cluster=",
    ]);
    member.restart().await;
}
