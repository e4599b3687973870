//! `client` shows who is connected and watches what, and closes connections.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion},
};
use tokio::time::timeout;
use tokio_stream::StreamExt;
use tonic::Streaming;

use super::rows;
use crate::common::{
    Clients, Cluster, DEADLINE,
    auth::{self, PASSWORD, log_in, with_token},
    put,
    storage::run,
    wait_until,
};

/// Watches the prefix `a/` on the connection of `clients`, and waits for the confirmation.
pub(super) async fn watch(clients: &mut Clients, token: &str) -> Streaming<WatchResponse> {
    let create = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
            key: "a/".into(),
            range_end: "a0".into(),
            ..Default::default()
        })),
    };
    let requests = tokio_stream::once(create).chain(tokio_stream::pending());
    let stream = clients.watch.watch(with_token(token, requests)).await;
    let mut stream = stream.unwrap().into_inner();
    let created = stream.message().await.unwrap().unwrap();
    assert!(created.created && !created.canceled, "{created:?}");
    stream
}

#[tokio::test]
async fn watcher_that_reads_nothing_is_listed_first_and_can_be_closed() {
    let cluster = Cluster::single().await;
    let mut writer = cluster.clients().await;
    let _stalled = watch(&mut cluster.clients().await, "").await;
    wait_until("the watcher is behind", async || {
        for _ in 0..10 {
            put(&mut writer, "a/1", vec![0; 1 << 20]).await;
        }
        rows(&cluster, "client watches").await[0]["state"] == "client does not read"
    })
    .await;
    let mut healthy = watch(&mut writer, "").await;

    let watchers = rows(&cluster, "client watches").await;
    assert_eq!(
        [&watchers[0]["key"], &watchers[0]["range_end"]],
        ["a/", "a0"]
    );
    assert!(watchers[0]["lag"].as_i64().unwrap() > 0);
    assert_eq!(watchers[1]["lag"], 0);
    let first = &rows(&cluster, "client list").await[0];
    assert_eq!(first["address"], watchers[0]["address"]);
    assert_eq!(first["watchers"], 1);

    let close = format!("client close --from={}", first["address"].as_str().unwrap());
    assert_eq!(rows(&cluster, &close).await[0]["closed"], 1);
    wait_until("its watcher is gone", async || {
        rows(&cluster, "client watches").await.len() == 1
    })
    .await;
    put(&mut writer, "a/2", "").await;
    assert_eq!(healthy.message().await.unwrap().unwrap().events.len(), 1);
}

#[tokio::test]
async fn only_root_closes_the_connections_of_a_user_at_all_members() {
    let cluster = Cluster::stable(2, &["--bcrypt-cost=4"]).await;
    auth::enable(&mut cluster.clients().await, &[(Type::Read, "a/", "a0")]).await;
    let mut streams = Vec::new();
    for endpoint in cluster.endpoints() {
        let mut clients = Clients::to(&endpoint).await;
        let alice = log_in(&mut clients, "alice").await;
        streams.push(watch(&mut clients, &alice).await);
    }

    for verb in ["list", "watches", "close"] {
        let line = format!("client {verb} --name=alice --user=bob:{PASSWORD}");
        let refusal = run(&cluster, &line).await.unwrap_err();
        assert!(refusal.contains("permission denied"), "{refusal}");
    }
    let as_root = |line: &str| format!("client {line} --user=root:{PASSWORD}");
    for unselective in [
        "close",
        "close --name=",
        "close --name=nobody",
        "list --from=localhost",
    ] {
        run(&cluster, &as_root(unselective)).await.unwrap_err();
    }
    assert_eq!(
        rows(&cluster, &as_root("watches --name=alice")).await.len(),
        2
    );

    assert_eq!(
        rows(&cluster, &as_root("close --name=alice")).await[0]["closed"],
        2
    );
    for mut stream in streams {
        timeout(DEADLINE, stream.message())
            .await
            .unwrap()
            .unwrap_err();
    }
}
