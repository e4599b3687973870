//! `du` and the quotas of prefixes.

use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, LeaseGrantRequest, PutRequest, request_op::Request},
    storage::{ActivityRequest, storage_client::StorageClient},
};
use serde_json::Value;

use crate::common::{
    Cluster, connect, put, range_all,
    storage::{compact_all, delete_op, put_op, run, txn},
};

#[tokio::test]
async fn du_counts_keys_and_versions_by_path() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    for (key, value) in [
        ("/a/x/1", "old"),
        ("/a/x/1", "v"),
        ("/a/y", "vv"),
        ("/b/1", ""),
        (&format!("/c/{}", "k".repeat(597)), "v"),
    ] {
        put(&mut clients, key, value).await;
    }
    txn(&mut clients, [delete_op("/b/1")]).await.unwrap();
    let rows = async |line| {
        run(&cluster, line)
            .await
            .unwrap()
            .lines()
            .skip(1)
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    assert_eq!(
        rows("du -o csv").await,
        [
            "/c/,1,601,1,601",
            "/a/,2,13,3,22",
            "/b/,0,0,2,8",
            "(total),3,614,6,631"
        ]
    );
    compact_all(&mut clients).await;
    assert_eq!(
        rows("du /a/ -o csv").await,
        ["/a/x/,1,7,1,7", "/a/,1,6,1,6", "(total),2,13,2,13"]
    );
}

#[tokio::test]
async fn du_names_the_key_with_the_largest_history_among_many() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    for _ in 0..5 {
        put(&mut clients, "/a/3-busy", "12345678901").await;
    }
    // More keys than the server keeps in memory, before and after that one.
    for batch in 0..90 {
        let puts = (0..100).map(|at| put_op(format!("/a/{batch}-{at}"), vec![0; 20]));
        txn(&mut clients, puts).await.unwrap();
    }
    let shown = run(&cluster, "du /a/ --keys --limit=1 -o csv")
        .await
        .unwrap();
    let rows: Vec<_> = shown.lines().skip(1).collect();
    assert_eq!(rows[0], "/a/3-busy,1,20,5,100");
    assert!(rows[1].starts_with("(total),9001,"), "{shown}");
}

#[tokio::test]
async fn quota_refuses_growth_and_impossible_settings() {
    let cluster = Cluster::single().await;
    let refused = async |line, text| {
        let error = run(&cluster, line).await.unwrap_err();
        assert!(error.contains(text), "{line}: {error}");
    };
    let mut clients = cluster.clients().await;
    run(&cluster, "quota set /a/ --keys=1").await.unwrap();
    put(&mut clients, "/a/1", "v").await;
    refused("put /a/2 v", "too many keys").await;
    run(&cluster, "quota remove /a/").await.unwrap();
    txn(&mut clients, [put_op("/a/1", "v"), put_op("/a/2", "v")])
        .await
        .unwrap();
    refused("quota set /a/ --keys=1", "uses more than this quota").await;
    run(&cluster, "quota set /a/ --keys=2 --bytes=12B")
        .await
        .unwrap();
    refused("put /a/3 v", "too many keys").await;
    refused("put /a/1 vvvv", "too many bytes").await;
    txn(
        &mut clients,
        [
            put_op("/a/3", "vvv"),
            delete_op("/a/1"),
            put_op("/b", "other"),
        ],
    )
    .await
    .unwrap();
    run(&cluster, "quota remove /a/").await.unwrap();
    refused("quota remove /a/", "has no quota").await;
    run(&cluster, "put /a/4 v").await.unwrap();
}

#[tokio::test]
async fn usage_of_quotas_is_exact_after_large_deletes() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    for prefix in ["/a/", "/a/1", "/b/"] {
        run(&cluster, &format!("quota set {prefix} --keys=9000"))
            .await
            .unwrap();
    }
    let grant = LeaseGrantRequest { id: 1, ttl: 3600 };
    clients.lease.lease_grant(grant).await.unwrap();
    // Every second key has the lease. Each of the others counts as 10 bytes.
    for first in (0..5000).step_by(100) {
        let puts = (first..first + 100).map(|number| {
            Request::RequestPut(PutRequest {
                key: format!("/a/{number:04}").into(),
                value: if number % 2 == 0 { "vvv" } else { "v" }.into(),
                lease: number % 2,
                ..Default::default()
            })
        });
        txn(&mut clients, puts).await.unwrap();
    }
    let usage = async || -> Vec<(i64, i64)> {
        let listed = run(&cluster, "quota list -o json").await.unwrap();
        let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
        let number = |value: &Value| value.as_i64().unwrap();
        let of_quota = |quota: &Value| (number(&quota["keys"]), number(&quota["bytes"]));
        listed.iter().map(of_quota).collect()
    };
    run(&cluster, "lease revoke 1").await.unwrap();
    assert_eq!(usage().await, [(2500, 25_000), (500, 5000), (0, 0)]);

    // A transaction may put keys before and after a delete that has no end.
    let delete = Request::RequestDeleteRange(DeleteRangeRequest {
        key: "/a/0100".into(),
        range_end: vec![0].into(),
        ..Default::default()
    });
    let writes = [
        put_op("/a/1001", "new"),
        put_op("/a/1002", ""),
        delete,
        put_op("/a/1004", ""),
    ];
    txn(&mut clients, writes).await.unwrap();
    assert_eq!(usage().await, [(51, 507), (1, 7), (0, 0)]);
}

#[tokio::test]
async fn usage_of_a_quota_is_exact_after_concurrent_writes_and_a_crash() {
    let mut cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "k", "").await;
    let mut rounds = 0..;
    let mut write = async || {
        let round = rounds.next().unwrap();
        txn(
            &mut clients,
            [
                put_op(format!("k{}", round % 23), vec![0; round % 41]),
                delete_op(format!("k{}", (round + 5) % 23)),
            ],
        )
        .await
        .unwrap();
    };
    tokio::select! { set = run(&cluster, "quota set k --bytes=1MB") => set.unwrap(), never = async { loop { write().await; } } => never };
    write().await;
    cluster.members[0].kill();
    cluster.members[0].restart().await;
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    let kvs = range_all(&mut cluster.clients().await).await.unwrap().kvs;
    let quota: Value =
        serde_json::from_str(&run(&cluster, "quota list -o ndjson").await.unwrap()).unwrap();
    assert_eq!(quota["keys"], kvs.len());
    assert_eq!(
        quota["bytes"],
        kvs.iter()
            .map(|kv| kv.key.len() + kv.value.len())
            .sum::<usize>()
    );
}

/// Regression: long keys were counted last, after their path was dropped as too small.
#[tokio::test]
async fn du_counts_long_and_short_keys_of_one_among_many_paths() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    txn(
        &mut clients,
        [
            put_op("/0/k", ""),
            put_op(format!("/0/{}", "k".repeat(597)), ""),
        ],
    )
    .await
    .unwrap();
    for batch in 1..=100 {
        txn(
            &mut clients,
            (0..100).map(|at| put_op(format!("/{batch}-{at}/k"), "v")),
        )
        .await
        .unwrap();
    }
    assert_eq!(
        run(&cluster, "du -o csv").await.unwrap().lines().nth(1),
        Some("/0/,2,604,2,604")
    );
}

#[tokio::test]
async fn activity_is_not_counted_for_a_shorter_time_than_requested() {
    let cluster = Cluster::single().await;
    let mut storage = StorageClient::new(connect(&cluster.endpoints()[0]).await);
    let status = storage
        .activity(ActivityRequest {
            millis: 60_001,
            ..Default::default()
        })
        .await
        .unwrap_err();
    assert_eq!(
        status.message(),
        "quorate: millis is 60001, and the limit is 60000"
    );
}
