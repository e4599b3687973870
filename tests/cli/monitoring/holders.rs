//! `client leases` and `client locks` name who holds what.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, PutRequest},
};
use serde_json::{Value, json};

use super::rows;
use crate::common::{
    Clients, Cluster,
    auth::{self, PASSWORD, log_in, with_token},
    command::{Running, quorate},
    put,
    storage::run,
    wait_for,
};

fn columns(rows: &[Value], names: &[&str]) -> Value {
    let cells = |row: &Value| {
        names
            .iter()
            .map(|name| row[name].clone())
            .collect::<Value>()
    };
    rows.iter().map(cells).collect()
}

#[tokio::test]
async fn lease_names_its_last_renewer_at_any_member() {
    let cluster = Cluster::stable(2, &["--bcrypt-cost=4"]).await;
    auth::enable(
        &mut cluster.clients().await,
        &[(Type::Readwrite, "a/", "a0")],
    )
    .await;
    let mut first = Clients::to(&cluster.endpoints()[0]).await;
    let mut second = Clients::to(&cluster.endpoints()[1]).await;
    let bob = log_in(&mut first, "bob").await;
    let alice = log_in(&mut second, "alice").await;
    for (id, ttl) in [(1, 1000), (2, 2000), (3, 3000)] {
        let grant = with_token(&bob, LeaseGrantRequest { ttl, id });
        first.lease.lease_grant(grant).await.unwrap();
    }
    let attached = PutRequest {
        lease: 1,
        ..auth::put("a/1")
    };
    second.kv.put(with_token(&alice, attached)).await.unwrap();
    let renewal = with_token(&alice, tokio_stream::once(LeaseKeepAliveRequest { id: 1 }));
    let mut renewals = second
        .lease
        .lease_keep_alive(renewal)
        .await
        .unwrap()
        .into_inner();
    renewals.message().await.unwrap().unwrap();

    let list = async |rest| {
        rows(
            &cluster,
            &format!("client leases --user=root:{PASSWORD}{rest}"),
        )
        .await
    };
    let all = list("").await;
    assert_eq!(
        columns(
            &all,
            &["ttl_seconds", "client", "last_use", "keys", "first_key"]
        ),
        json!([
            [3000, "bob", "grant", 0, null],
            [2000, "bob", "grant", 0, null],
            [1000, "alice", "renewal", 1, "a/1"],
        ])
    );
    assert!((1..=1002).contains(&all[2]["left_seconds"].as_i64().unwrap()));
    assert_eq!(
        columns(&list(" a/").await, &["ttl_seconds"]),
        json!([[1000]])
    );
    assert_eq!(list(" --name=bob").await.len(), 2);

    for verb in ["leases", "locks"] {
        let line = format!("client {verb} --user=alice:{PASSWORD}");
        let refusal = run(&cluster, &line).await.unwrap_err();
        assert!(refusal.contains("permission denied"), "{refusal}");
    }
}

#[tokio::test]
async fn lock_shows_its_holder_its_waiters_and_a_key_that_blocks_it() {
    let cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "stuck/config", "").await;
    let start = |args: &[&str]| Running::start(&mut quorate(&cluster.endpoints(), args));
    let mut holder = start(&["lock", "--ttl=600", "jobs"]);
    let held = holder.lines(1).await.remove(0);
    put(&mut cluster.clients().await, "jobs/no-contender", "").await;
    let _waiters = ["jobs", "jobs", "stuck"].map(|name| start(&["lock", "--ttl=600", name]));

    let listed = wait_for("all wait", async || {
        Some(rows(&cluster, "client locks").await).filter(|rows| rows.len() == 5)
    })
    .await;
    assert_eq!(
        columns(&listed, &["lock", "state", "client"]),
        json!([
            ["jobs", "holds", "127.0.0.1"],
            ["jobs", "waits", "127.0.0.1"],
            ["jobs", "waits", "127.0.0.1"],
            ["stuck", "blocks", null],
            ["stuck", "waits", "127.0.0.1"],
        ])
    );
    assert_eq!(
        [&listed[0]["key"], &listed[3]["key"]],
        [&held, "stuck/config"]
    );
    assert_eq!(rows(&cluster, "client locks stuck").await.len(), 2);

    let revoke = format!("lease revoke {}", listed[0]["lease"].as_str().unwrap());
    run(&cluster, &revoke).await.unwrap();
    assert_eq!(
        rows(&cluster, "client locks jobs").await[0]["key"],
        "jobs/no-contender"
    );
}
