//! What the flags allow is served, however extreme it is.

use futures_util::future::join_all;
use http_body_util::BodyExt;
use prost::Message;
use quorate_proto::{
    CANNOT_COMMIT, Encoded,
    etcdserverpb::{RangeRequest, RequestOp, TxnRequest, request_op::Request},
    nested_txn::TXN_LEVELS_MAX,
};
use tonic::{Status, client::Grpc};

use crate::common::{
    Clients, Cluster, LONG_ELECTION_TIMEOUT, ServerCommand,
    command::{etcdctl, stdout},
    faults::network::Network,
    http::{self, get},
    proxy::{self, Proxy},
    put, range_all,
    storage::{NO_SPACE, delete_op, put_batch, put_op, run, txn},
    wait_until,
};

/// Source: etcd 3.7.5. A configuration file has durations in nanoseconds, which many take for seconds.
#[tokio::test]
async fn no_limit_of_streams_and_tiny_times_for_pings_harm_no_call() {
    let flags = [
        "--max-concurrent-streams=0",
        "--grpc-keepalive-interval=7200ns",
        "--grpc-keepalive-timeout=20ns",
    ];
    let cluster = Cluster::start(1, &flags).await;
    let endpoints = cluster.endpoints();
    for _ in 0..20 {
        stdout(&mut etcdctl(&endpoints, &["get", "k"])).await;
    }
}

/// Regression: no link took an entry above 62 MiB, so nothing was committed behind it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_entry_reaches_members_with_lower_limits() {
    const BYTES: usize = 68_000_000;
    // The highest election timeout gives the request 105 seconds.
    let flags = ["--compression=false", "--election-timeout=50000"];
    let mut cluster = Cluster::stable(2, &flags).await;
    let follower = &mut cluster.members[0];
    follower.kill();
    follower.add_flags(&["--max-request-bytes=104857600"]);
    follower.restart().await;
    put(&mut cluster.clients().await, "large", vec![7; BYTES]).await;

    let mut leader = Clients::to(&cluster.members[1].endpoint()).await;
    put(&mut leader, "small", "").await;
    let all = range_all(&mut leader).await.unwrap();
    assert!(all.kvs[0].value == vec![7; BYTES]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn cluster_is_unhealthy_while_a_slow_link_delays_all_commits() {
    let mut network = Network::new(2).await;
    let flags = ["--max-request-bytes=20000000", "--election-timeout=3000"];
    let cluster = network
        .start_cluster(&ServerCommand::under_test(), &flags)
        .await;
    let leader = cluster.members[cluster.leader().await].endpoint();
    let mut clients = Clients::to(&leader).await;
    let term = clients.status().await.unwrap().raft_term;
    network.limit_speed(Some(80_000));
    let large = put_op("large", vec![0; 10_000_000]);
    txn(&mut clients, [large]).await.unwrap_err();

    wait_until("the leader is unhealthy", async || {
        get(&leader, "/health")
            .await
            .1
            .to_string()
            .contains(CANNOT_COMMIT)
    })
    .await;
    assert_eq!(get(&leader, "/readyz").await.0, 503);
    assert_eq!(get(&leader, "/livez").await.0, 200);
    assert_eq!(clients.status().await.unwrap().errors, [CANNOT_COMMIT]);
    for member in &cluster.members {
        let endpoint = member.endpoint();
        wait_until("each member is unhealthy", async || {
            get(&endpoint, "/health")
                .await
                .1
                .to_string()
                .contains(CANNOT_COMMIT)
        })
        .await;
    }
    let status = run(&cluster, "status").await.unwrap();
    assert!(status.starts_with("Degraded") && status.contains(CANNOT_COMMIT));

    network.heal();
    wait_until("the leader is healthy", async || {
        get(&leader, "/health").await.0 == 200
    })
    .await;
    assert_eq!(range_all(&mut clients).await.unwrap().count, 1);
    assert_eq!(clients.status().await.unwrap().raft_term, term);
}

/// Regression: only two such transactions were in progress, and the rest was refused after 1 s.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_transactions_that_read_a_prefix_are_served() {
    let cluster = Cluster::start(1, &[LONG_ELECTION_TIMEOUT]).await;
    let mut clients = cluster.clients().await;
    for batch in 0..15 {
        assert!(put_batch(&mut clients, batch).await);
    }
    let first = Request::RequestRange(RangeRequest {
        key: "0".into(),
        range_end: "1".into(),
        limit: 1,
        ..Default::default()
    });
    join_all((0..500).map(async |number| {
        let ops = [put_op(format!("k{number}"), ""), first.clone()];
        txn(&mut clients.clone(), ops).await.unwrap()
    }))
    .await;
}

#[tokio::test]
async fn member_above_a_lowered_quota_serves_reads_and_deletes() {
    let mut cluster = Cluster::start(1, &["--compression=false"]).await;
    put(&mut cluster.clients().await, "large", vec![0; 1_000_000]).await;
    cluster.members[0].terminate().await;
    cluster.members[0].add_flags(&["--quota-backend-bytes=500000"]);
    cluster.members[0].restart().await;

    let mut clients = cluster.clients().await;
    let refused = txn(&mut clients, [put_op("small", "")]).await.unwrap_err();
    assert_eq!(refused.message(), NO_SPACE);
    assert_eq!(range_all(&mut clients).await.unwrap().count, 1);
    txn(&mut clients, [delete_op("large")]).await.unwrap();
    assert_eq!(range_all(&mut clients).await.unwrap().count, 0);
}

#[tokio::test]
async fn deep_transactions_are_served_also_through_the_proxy() {
    let cluster = Cluster::start(1, &["--max-txn-ops=1000"]).await;
    let flags = ["--namespace=app/"];
    let proxy = Proxy::start(&mut proxy::command(
        "grpc-proxy",
        &cluster.endpoints(),
        &flags,
    ))
    .await;
    for clients in [cluster.clients().await, proxy.clients().await] {
        put_nested(&clients, TXN_LEVELS_MAX).await.unwrap();
        let refused = put_nested(&clients, TXN_LEVELS_MAX + 1).await.unwrap_err();
        assert_eq!(
            refused.message(),
            "etcdserver: too many operations in txn request"
        );
    }
    let all = range_all(&mut cluster.clients().await).await.unwrap();
    assert_eq!(all.kvs.len(), 2);
    for (pair, key) in all.kvs.iter().zip(["app/deep", "deep"]) {
        assert_eq!(pair.key, key);
        assert_eq!(pair.version, 1);
    }
}

/// Regression: JSON could nest only 42 levels.
#[tokio::test]
async fn deep_transactions_are_served_as_json() {
    let cluster = Cluster::start(1, &["--max-txn-ops=1000"]).await;
    let endpoint = cluster.members[0].endpoint();
    let call = async |levels: usize, operation: &str| {
        let nested = r#"{"requestTxn":{"success":["#.repeat(levels - 1);
        let ends = "]}}".repeat(levels - 1);
        let body = format!(r#"{{"success":[{nested}{operation}{ends}]}}"#);
        let response = http::send(&endpoint, http::post("/v3/kv/txn", &[], body)).await;
        let body = response.into_body().collect().await.unwrap().to_bytes();
        String::from_utf8(body.into()).unwrap()
    };
    // A large response is converted in pieces.
    for value in ["dmFs".to_owned(), "dmFs".repeat(50_000)] {
        let put = format!(r#"{{"request_put":{{"key":"aw==","value":"{value}"}}}}"#);
        call(TXN_LEVELS_MAX, &put).await;
        let read = call(TXN_LEVELS_MAX, r#"{"request_range":{"key":"aw=="}}"#).await;
        assert_eq!(read.matches("response_txn").count(), TXN_LEVELS_MAX - 1);
        assert!(read.contains(&format!(r#""value":"{value}""#)));
    }
    let refused = call(TXN_LEVELS_MAX + 1, r#"{"request_range":{"key":"aw=="}}"#).await;
    assert!(refused.contains("too many operations"), "{refused}");
}

/// Sends a put within `levels` of transactions. The response is too deep for prost to decode.
async fn put_nested(clients: &Clients, levels: usize) -> Result<(), Status> {
    let wrap = |request| TxnRequest {
        success: vec![RequestOp {
            request: Some(request),
        }],
        ..Default::default()
    };
    let innermost = wrap(put_op("deep", ""));
    let txn = (1..levels).fold(innermost, |inner, _| wrap(Request::RequestTxn(inner)));
    let request = tonic::Request::new(txn.encode_to_vec().into());
    let mut grpc = Grpc::new(clients.channel.clone());
    grpc.ready().await.unwrap();
    let path = "/etcdserverpb.KV/Txn".parse().unwrap();
    grpc.unary(request, path, Encoded).await.map(drop)
}
