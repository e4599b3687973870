//! Memory returns after a burst, although no further request arrives.

use futures_util::{StreamExt, future::join_all, stream};
use quorate_proto::etcdserverpb::{
    RangeRequest, WatchCreateRequest, WatchRequest, watch_request::RequestUnion,
};

use super::stalled_clients::{call, connection, framed};
use crate::common::{Cluster, LONG_ELECTION_TIMEOUT, put, wait_until};

/// Drops what a burst has created, and waits until only a `part` of its memory is left.
async fn assert_memory_returns<T>(part: f64, burst: impl AsyncFnOnce(&Cluster) -> T) {
    let cluster = Cluster::start(1, &[]).await;
    let before = cluster.members[0].anonymous_bytes();
    let grown = || cluster.members[0].anonymous_bytes().saturating_sub(before) as f64;
    let created = burst(&cluster).await;
    let peak = grown();
    assert!(peak > 15e6, "the burst has taken only {peak} bytes");
    drop(created);
    wait_until("the memory has returned", async || grown() < part * peak).await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn closed_watchers_free_their_memory() {
    assert_memory_returns(0.4, async |cluster| {
        let mut clients = cluster.clients().await;
        let mut streams = Vec::new();
        for folder in 0..100 {
            let creates = stream::iter(0..1000).map(move |n| {
                let range_end = if n % 8 == 0 { "z" } else { "" }.into();
                let create = WatchCreateRequest {
                    key: format!("{folder}/{n}").into(),
                    range_end,
                    ..Default::default()
                };
                WatchRequest {
                    request_union: Some(RequestUnion::CreateRequest(create)),
                }
            });
            let mut responses = clients.watch.watch(creates).await.unwrap().into_inner();
            for _ in 0..1000 {
                assert!(!responses.message().await.unwrap().unwrap().canceled);
            }
            streams.push(responses);
        }
        streams
    })
    .await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn closed_connections_free_their_memory() {
    assert_memory_returns(0.2, async |cluster| {
        let mut connections = Vec::new();
        for _ in 0..2000 {
            connections.push(connection(&cluster.members[0].endpoint(), 1 << 16).await);
        }
        join_all(connections.iter().map(async |connection| {
            let (response, mut body) = call(connection, "Range").await;
            body.send_data(
                framed(&RangeRequest {
                    key: "k".into(),
                    ..Default::default()
                }),
                true,
            )
            .unwrap();
            response.await.unwrap();
        }))
        .await;
        connections
    })
    .await;
}

/// Regression: each blocking thread kept about 2 MB. Such lists ended a member with 128 MiB.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn lists_leave_no_memory_in_their_threads() {
    const PAGE_KEYS: usize = 500;
    let cluster = Cluster::start(1, &["--memory-bytes=134217728", LONG_ELECTION_TIMEOUT]).await;
    let mut clients = cluster.clients().await;
    for number in 0..PAGE_KEYS {
        put(&mut clients, format!("k/{number}"), vec![7; 3200]).await;
    }
    let page = RangeRequest {
        key: "k/".into(),
        range_end: "k0".into(),
        ..Default::default()
    };
    let connections = join_all((0..10).map(|_| cluster.clients())).await;

    let before = cluster.members[0].anonymous_bytes();
    let lists = connections.iter().cycle().take(100).map(async |clients| {
        for _ in 0..10 {
            let response = clients.kv.clone().range(page.clone()).await.unwrap();
            assert_eq!(response.get_ref().kvs.len(), PAGE_KEYS);
        }
    });
    join_all(lists).await;
    let grown = cluster.members[0].anonymous_bytes().saturating_sub(before);
    assert!(grown < 32 << 20, "the lists have left {grown} bytes");
}
