//! `slow` and the log name the keys and users of slow requests, and `status` names releases.

use quorate_proto::{
    authpb::permission::Type,
    v3lockpb::{UnlockRequest, lock_client::LockClient},
};
use serde_json::Value;

use crate::common::{
    Clients, Cluster,
    auth::{self, PASSWORD, log_in, with_token},
    http, put,
    storage::{compact_all, run},
    wait_until,
};

/// With these flags, every request is slow.
const FLAGS: [&str; 2] = ["--warning-unary-request-duration=1ns", "--bcrypt-cost=4"];

/// Returns the requests for this key that a run of `slow` shows.
async fn shown(cluster: &Cluster, flags: &str, key: &str) -> Vec<Value> {
    let line = format!("slow --limit=1000 -o ndjson{flags}");
    let rows = run(cluster, &line).await.unwrap();
    assert!(!rows.contains("secret"), "a value is shown: {rows}");
    let rows = rows
        .lines()
        .map(|row| serde_json::from_str::<Value>(row).unwrap());
    rows.filter(|row| row["key"] == key).collect()
}

#[tokio::test]
async fn slow_requests_of_all_members_have_key_user_and_size() {
    let cluster = Cluster::stable(2, &FLAGS).await;
    let endpoints = cluster.endpoints();
    let mut first = Clients::to(&endpoints[0]).await;
    let mut second = Clients::to(&endpoints[1]).await;
    put(&mut first, "a/1", "secret".repeat(100)).await;
    auth::enable(&mut first, &[(Type::Read, "a/", "a0")]).await;
    let alice = log_in(&mut second, "alice").await;
    let range = with_token(&alice, auth::range("a/", "a0"));
    second.kv.range(range).await.unwrap();

    let as_root = format!(" --user=root:{PASSWORD}");
    let [write] = &shown(&cluster, &as_root, "a/1").await[..] else {
        panic!("the put is shown once");
    };
    assert_eq!(write["method"], "etcdserverpb.KV/Put");
    assert_eq!(write["request_bytes"], 608);
    let [read] = &shown(&cluster, &as_root, "a/").await[..] else {
        panic!("the range is shown once");
    };
    assert_eq!([&read["range_end"], &read["user"]], ["a0", "alice"]);
    assert!(read["response_bytes"].as_u64().unwrap() > 600, "{read}");
    assert_ne!(read["member"], write["member"]);

    let refusal = run(&cluster, &format!("slow --user=alice:{PASSWORD}")).await;
    assert!(refusal.unwrap_err().contains("permission denied"));
}

#[tokio::test]
async fn slow_unlock_has_its_key_and_size() {
    let cluster = Cluster::start(1, &FLAGS).await;
    let request = UnlockRequest { key: "door".into() };
    let mut locks = LockClient::new(cluster.clients().await.channel);
    locks.unlock(request).await.unwrap();

    let [unlock] = &shown(&cluster, "", "door").await[..] else {
        panic!("the call is shown once");
    };
    assert_eq!(unlock["method"], "v3lockpb.Lock/Unlock");
    assert_eq!(unlock["request_bytes"], 6);
}

#[tokio::test]
async fn log_names_the_key_of_a_slow_request_and_escapes_it() {
    let cluster = Cluster::start(1, &FLAGS).await;
    let mut clients = cluster.clients().await;
    let key = format!("k\u{1b}{}", "x".repeat(1000));
    let logged = format!(r#""key":"k\\x1b{}""#, "x".repeat(254));
    // Lines above a limit per second are left out.
    wait_until("the put is logged", async || {
        put(&mut clients, key.clone(), "secret").await;
        cluster.members[0].log_text().contains(&logged)
    })
    .await;
    assert!(!cluster.members[0].log_text().contains("secret"));
}

#[tokio::test]
async fn status_and_a_metric_name_the_release() {
    let cluster = Cluster::single().await;
    let release = env!("CARGO_PKG_VERSION");
    let page = run(&cluster, "status").await.unwrap();
    assert!(
        page.contains(&format!("Release: quorate {release}\n")),
        "{page}"
    );
    let row = run(&cluster, "status -o ndjson").await.unwrap();
    assert_eq!(
        serde_json::from_str::<Value>(&row).unwrap()["release"],
        release
    );
    let (_, metrics) = http::get(&cluster.endpoints()[0], "/metrics").await;
    let series = format!("quorate_build_info{{release=\"{release}\"}} 1");
    assert!(metrics.as_str().unwrap().contains(&series));
}

#[tokio::test]
async fn streamed_range_counts_as_a_range() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = cluster.clients().await;
    let ranges = async || http::metric(&endpoint, "etcd_mvcc_range_total").await as u64;
    let before = ranges().await;

    let stream = clients.kv.range_stream(auth::range("a", "b")).await;
    stream.unwrap().into_inner().message().await.unwrap();

    assert_eq!(ranges().await, before + 1);
}

/// Source: etcd 3.7.5.
#[tokio::test]
async fn slow_read_counts_as_a_slow_apply() {
    let cluster = Cluster::start(1, &["--warning-apply-duration=1ns"]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = cluster.clients().await;
    let slow = async || http::metric(&endpoint, "etcd_server_slow_apply_total").await;
    let before = slow().await;

    for _ in 0..20 {
        clients.kv.range(auth::range("a", "b")).await.unwrap();
    }

    wait_until("the reads are counted", async || {
        slow().await >= before + 20.0
    })
    .await;
}

#[tokio::test]
async fn physical_compaction_has_a_stage_for_its_deletes() {
    let cluster = Cluster::start(1, &FLAGS).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "k", "v").await;

    compact_all(&mut clients).await;

    let slow = run(&cluster, "slow --limit=1000 -o ndjson").await.unwrap();
    assert!(slow.contains("delete compacted history"), "{slow}");
}
