//! `top` names the busy keys, users and calls of all members.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        WatchCreateRequest, WatchRequest, request_op::Request, watch_request::RequestUnion,
    },
};
use serde_json::Value;

use super::{clients::watch, rows};
use crate::common::{
    Clients, Cluster,
    auth::{self, PASSWORD, log_in, with_token},
    put,
    storage::{put_op, txn},
    wait_for,
};

/// Returns the rows of the first second that has all `wanted` ones, in their order.
async fn observe<const N: usize>(
    cluster: &Cluster,
    flags: &str,
    wanted: [(&str, &str); N],
) -> [Value; N] {
    wait_for("the load falls into an observation", async || {
        let rows = rows(cluster, &format!("top --count=1 {flags}")).await;
        let find = |(kind, name)| {
            rows.iter()
                .find(|row| row["kind"] == kind && row["name"] == name)
        };
        let found: Option<Vec<_>> = wanted.into_iter().map(|it| find(it).cloned()).collect();
        found?.try_into().ok()
    })
    .await
}

#[tokio::test]
async fn client_without_a_user_is_named_by_its_host_whatever_its_connections() {
    let cluster = Cluster::single().await;
    let mut connections = [cluster.clients().await, cluster.clients().await];
    let load = async {
        loop {
            put(&mut connections[0], "/busy/a/key", "v").await;
            put(&mut connections[1], "/other/key", "v").await;
        }
    };
    let checks = async {
        let wanted = [
            ("prefix", "/busy/a/"),
            ("prefix", "/other/"),
            ("client", "127.0.0.1"),
        ];
        let [busy, other, client] = observe(&cluster, "--depth=2", wanted).await;
        let writes = |row: &Value| row["writes"].as_u64().unwrap();
        assert_eq!(writes(&client), writes(&busy) + writes(&other));
        assert_eq!(busy["mostly"], "127.0.0.1");

        let wanted = [("key", "/busy/a/key"), ("client", "127.0.0.1")];
        let [key, client] = observe(&cluster, "--keys /busy/", wanted).await;
        assert_eq!(writes(&client), writes(&key));
    };
    tokio::select! { () = checks => {}, never = load => never }
}

#[tokio::test]
async fn user_is_shown_with_its_prefix_its_calls_and_the_bytes_of_its_watch() {
    let cluster = Cluster::stable(2, &["--bcrypt-cost=4"]).await;
    auth::enable(&mut cluster.clients().await, &[(Type::Read, "a/", "a0")]).await;
    let mut writer = Clients::to(&cluster.endpoints()[0]).await;
    let mut reader = Clients::to(&cluster.endpoints()[1]).await;
    let root = log_in(&mut writer, "root").await;
    let alice = log_in(&mut reader, "alice").await;
    let mut events = watch(&mut reader, &alice).await;
    let load = async {
        loop {
            writer
                .kv
                .put(with_token(&root, auth::put("a/1")))
                .await
                .unwrap();
            events.message().await.unwrap();
            let denied = reader
                .kv
                .range(with_token(&alice, auth::range("b", "")))
                .await;
            denied.unwrap_err();
        }
    };
    let checks = async {
        let as_root = format!("--user=root:{PASSWORD}");
        let wanted = [("client", "alice"), ("client", "root"), ("call", "Put")];
        let [alice, root, puts] = observe(&cluster, &as_root, wanted).await;
        assert_eq!(
            [&alice["mostly"], &root["mostly"], &alice["last_error"]],
            ["a/", "a/", "PermissionDenied"]
        );
        assert!(alice["watch_bytes"].as_u64() > Some(0), "{alice}");
        assert_eq!(
            [&alice["reads"], &alice["writes"], &root["watch_bytes"]],
            [0, 0, 0]
        );
        assert!(puts["mean_seconds"].as_f64() > Some(0.0), "{puts}");

        let of_alice = format!("{as_root} --name=alice");
        let [ranges] = observe(&cluster, &of_alice, [("call", "Range")]).await;
        assert_eq!(ranges["errors"], ranges["calls"]);
    };
    tokio::select! { () = checks => {}, never = load => never }
}

/// Regression: a response counted for its first key, and a range in a transaction had no bytes.
#[tokio::test]
async fn bytes_of_a_transaction_count_for_the_keys_that_have_them() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    let mut events = watch(&mut clients, "").await;
    let load = async {
        loop {
            let read = Request::RequestRange(auth::range("a/large", ""));
            let operations = [
                put_op("a/small", ""),
                put_op("a/large", vec![0; 5000]),
                read,
            ];
            txn(&mut clients, operations).await.unwrap();
            events.message().await.unwrap();
        }
    };
    let [small, large] = tokio::select! {
        rows = observe(&cluster, "--keys", [("key", "a/small"), ("key", "a/large")]) => rows,
        never = load => never,
    };
    let count = |row: &Value, name| row[name].as_u64().unwrap();
    // The last transaction may be counted only in part.
    let least = 5000 * count(&large, "writes").saturating_sub(1);
    assert!(
        count(&large, "watch_bytes") >= least && count(&large, "read_bytes") >= least,
        "{large}"
    );
    assert!(
        count(&small, "watch_bytes") < 100 * (count(&small, "writes") + 1),
        "{small}"
    );
}

#[tokio::test]
async fn bytes_of_a_streamed_range_are_counted() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "large", "v".repeat(5000)).await;
    let load = async {
        loop {
            let chunks = clients.kv.range_stream(auth::range("large", "")).await;
            chunks.unwrap().into_inner().message().await.unwrap();
        }
    };
    let [row] = tokio::select! {
        rows = observe(&cluster, "--keys", [("key", "large")]) => rows,
        never = load => never,
    };
    let count = |name| row[name].as_u64().unwrap();
    assert!(count("read_bytes") >= 5000 * count("reads"), "{row}");
}

#[tokio::test]
async fn refused_watches_and_streamed_ranges_are_shown_for_their_prefix() {
    let cluster = auth::cluster(1, &[], &[(Type::Read, "a/open", "")]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    let create = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
            key: "a/secret".into(),
            ..Default::default()
        })),
    };
    let load = async {
        loop {
            let requests = with_token(&alice, tokio_stream::once(create.clone()));
            let watch = clients.watch.watch(requests).await.unwrap();
            watch.into_inner().message().await.unwrap();
            let range = with_token(&alice, auth::range("a/open", ""));
            let chunks = clients.kv.range_stream(range).await.unwrap();
            chunks.into_inner().message().await.unwrap();
        }
    };
    let flags = format!("a/ --user=root:{PASSWORD}");
    let wanted = [("call", "Watch"), ("call", "RangeStream")];

    let [watches, _] = tokio::select! {
        rows = observe(&cluster, &flags, wanted) => rows,
        never = load => never,
    };

    assert_eq!(watches["last_error"], "PermissionDenied", "{watches}");
}

/// Regression: a watch that is refused before its token is checked counted for the connection's
/// last user, and took its rate.
#[tokio::test]
async fn watch_with_a_negative_revision_is_an_error_of_its_host() {
    let cluster = auth::cluster(1, &[], &[(Type::Read, "open", "")]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    let create = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
            key: "open".into(),
            start_revision: -1,
            ..Default::default()
        })),
    };
    let load = async {
        loop {
            let range = with_token(&alice, auth::range("open", ""));
            clients.kv.range(range).await.unwrap();
            let requests = tokio_stream::once(create.clone());
            let watch = clients.watch.watch(requests).await.unwrap();
            watch.into_inner().message().await.unwrap();
        }
    };
    let flags = format!("--user=root:{PASSWORD}");
    let wanted = [("client", "alice"), ("call", "Watch")];

    let [alice, watches] = tokio::select! {
        rows = observe(&cluster, &flags, wanted) => rows,
        never = load => never,
    };

    assert_eq!(watches["last_error"], "OutOfRange", "{watches}");
    assert_eq!(alice["errors"], 0, "{alice}");
}
