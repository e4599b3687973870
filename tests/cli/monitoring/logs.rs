//! The log names the slow stage of a request, and its level can be changed.

use std::time::Duration;

use http::Request;
use http_body_util::Full;
use quorate_proto::etcdserverpb::PutRequest;
use tokio::time::{Instant, sleep};

use super::{scrape, total, wait_until_positive};
use crate::common::{
    Cluster, Member,
    http::{enable_users, send},
    put, put_all,
    storage::run,
    wait_until,
};

async fn wait_for_line(member: &Member, parts: &[&str]) {
    let is_logged = async || {
        member
            .log_text()
            .lines()
            .any(|line| parts.iter().all(|part| line.contains(part)))
    };
    wait_until(&format!("a line with {parts:?}"), is_logged).await;
}

#[tokio::test]
async fn slow_request_is_logged_with_its_stage_when_the_client_gives_up() {
    let mut cluster = Cluster::stable(2, &["--warning-apply-duration=1us"]).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", "value").await;
    wait_for_line(
        &cluster.members[0],
        &["apply request took too long", r#""operation":"Put""#],
    )
    .await;
    cluster.members[1].pause();
    let began = Instant::now();
    let give_up = async {
        wait_until_positive(&cluster.members[0], "etcd_server_proposals_pending").await;
        // The replication then takes longer than all stages before it, and than the limit for
        // warnings.
        sleep(began.elapsed() + Duration::from_secs(1)).await;
    };
    tokio::select! {
        answer = clients.kv.put(PutRequest { key: "key".into(), ..Default::default() }) => panic!("{answer:?}"),
        () = give_up => {}
    }
    wait_for_line(
        &cluster.members[0],
        &[
            "KV/Put",
            "Cancelled",
            r#""slowest-stage":"replicate and sync""#,
        ],
    )
    .await;
}

#[tokio::test]
async fn root_can_change_the_log_level() {
    let cluster = Cluster::single().await;
    let member = &cluster.members[0];
    let endpoint = cluster.members[0].endpoint();
    let set = async |token: &str, body: &'static str| {
        let request = Request::put("/config/local/log")
            .header("host", "localhost")
            .header("authorization", token);
        send(&endpoint, request.body(Full::new(body.into())).unwrap())
            .await
            .status()
    };
    assert_eq!(set("", r#"{"Level":"LOUD"}"#).await, 400);
    assert!(!member.log_text().contains(r#""level":"debug""#));
    assert_eq!(set("", r#"{"Level":"DEBUG"}"#).await, 204);
    let token = enable_users(&endpoint).await;
    wait_for_line(member, &[r#""level":"debug""#, "flushed"]).await;
    assert_eq!(set("", r#"{"level":"error"}"#).await, 401);
    assert_eq!(set(&token, r#"{"level":"error"}"#).await, 204);
}

/// Regression: the leader logged ten lines a second about a member with a wrong peer URL.
#[tokio::test]
async fn snapshots_for_a_member_that_cannot_be_dialled_are_logged_once() {
    let cluster = Cluster::start(1, &["--snapshot-catchup-entries=5"]).await;
    let leader = &cluster.members[0];
    let pairs = (0..600).map(|number| (format!("key{number}"), "value".into()));
    put_all(&cluster.clients().await, pairs).await;
    // A physical compaction waits for a flush, after which the log is cut.
    run(&cluster, "compaction --physical 2").await.unwrap();
    let mut learner = cluster.extra_member("learner");
    let unused = cluster.extra_member("unused").peer_url();
    let add = format!("member add learner --learner --peer-urls={unused}");
    run(&cluster, &add).await.unwrap();
    let both = format!("m1={},learner={unused}", leader.peer_url());
    learner.set_initial_cluster(&both, "existing");
    learner.add_flags(&[&format!("--initial-advertise-peer-urls={unused}")]);
    learner.start();

    wait_until("five snapshots have failed", async || {
        total(&scrape(leader).await, "etcd_network_snapshot_send_failures") >= 5.0
    })
    .await;
    let log = leader.log_text();
    assert_eq!(log.matches("could not send a snapshot").count(), 1, "{log}");
}
