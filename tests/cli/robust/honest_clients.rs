//! Clients that etcd serves, and that limits or defaults of libraries used to refuse.

use std::io::Write;

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use futures_util::future::join_all;
use http::Request;
use http_body_util::{BodyExt, Full};
use prost::Message;
use quorate_proto::etcdserverpb::{PutRequest, SnapshotRequest};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};
use tonic::{Code, Status, body::Body};
use tower_service::Service;

use super::frames::{PREFACE, call_headers, frame, last_message};
use crate::common::{
    Clients, Cluster, DEADLINE, ServerCommand, connect,
    http::{call, get},
    installers::wait_for_log,
    proxy::{self, Proxy},
    put, range_all, wait_until,
};

const CANCEL: [u8; 4] = [0, 0, 0, 8];

/// Starts a member and a gRPC proxy for it. Returns the addresses of both too.
async fn member_and_proxy() -> (Cluster, Proxy, [String; 2]) {
    let cluster = Cluster::single().await;
    let proxy = Proxy::start(&mut proxy::command("grpc-proxy", &cluster.endpoints(), &[])).await;
    let endpoints = [cluster.members[0].endpoint(), proxy.address.clone()];
    (cluster, proxy, endpoints)
}

/// Sends `before` and then a put on a new connection, in one write. Waits until the key exists.
async fn put_after(endpoint: &str, before: &[u8], authority: &str) {
    let key = Bytes::from(format!("{endpoint} {authority}"));
    let stream = 100_001;
    let message = PutRequest {
        key: key.clone(),
        ..PutRequest::default()
    };
    let mut connection = TcpStream::connect(endpoint).await.unwrap();
    let bytes = [
        PREFACE,
        &frame(4, 0, 0, &[])[..],
        before,
        &call_headers(stream, "Put", authority),
        &last_message(stream, &message),
    ]
    .concat();
    connection.write_all(&bytes).await.unwrap();
    let mut clients = Clients::to(endpoint).await;
    wait_until(authority, async || {
        range_all(&mut clients)
            .await
            .unwrap()
            .kvs
            .iter()
            .any(|kv| kv.key == key)
    })
    .await;
}

#[tokio::test]
async fn any_authority_is_served() {
    let (_cluster, _proxy, endpoints) = member_and_proxy().await;
    // These are sent by etcd's Go client 3.5.0, and by gRPC's C library for several addresses and
    // for a socket.
    for authority in [
        "#initially=[127.0.0.1:2379]",
        "127.0.0.1:2379,127.0.0.2:2379",
        "run%2Fetcd.sock",
    ] {
        join_all(
            endpoints
                .iter()
                .map(|endpoint| put_after(endpoint, &[], authority)),
        )
        .await;
    }
}

#[tokio::test]
async fn cancelled_calls_do_not_close_the_connection() {
    let (_cluster, _proxy, endpoints) = member_and_proxy().await;
    let cancelled = (1..400).step_by(2).flat_map(|stream| {
        [
            call_headers(stream, "Put", "localhost"),
            frame(3, 0, stream, &CANCEL),
        ]
        .concat()
    });
    let cancelled: Vec<_> = cancelled.collect();
    join_all(
        endpoints
            .iter()
            .map(|endpoint| put_after(endpoint, &cancelled, "localhost")),
    )
    .await;
}

/// Returns a call with a high number, and data for `count` streams below it, which are closed.
fn late_data(count: u32) -> Vec<u8> {
    let data = (0..count).flat_map(|at| frame(0, 1, 2 * at + 1, b"late"));
    call_headers(2 * count + 1, "Put", "localhost")
        .into_iter()
        .chain(data)
        .collect()
}

#[tokio::test]
async fn late_data_of_ended_calls_does_not_close_the_connection() {
    let (_cluster, _proxy, endpoints) = member_and_proxy().await;
    let late = late_data(3000);
    join_all(
        endpoints
            .iter()
            .map(|endpoint| put_after(endpoint, &late, "localhost")),
    )
    .await;
}

/// Sends bytes, closes the sending side if that is asked for, and returns all that the server
/// sends.
async fn exchange(endpoint: &str, bytes: &[u8], half_close: bool) -> String {
    let mut connection = TcpStream::connect(endpoint).await.unwrap();
    let mut received = Vec::new();
    let (mut reader, mut writer) = connection.split();
    // The server may reset the connection.
    let write = async {
        writer.write_all(bytes).await.is_ok() && half_close && writer.shutdown().await.is_ok()
    };
    let (_, closed) = tokio::join!(write, timeout(DEADLINE, reader.read_to_end(&mut received)));
    assert!(closed.is_ok(), "the connection is still open");
    String::from_utf8_lossy(&received).into_owned()
}

#[tokio::test]
async fn violations_of_the_protocol_are_counted_and_logged() {
    let (cluster, proxy, endpoints) = member_and_proxy().await;
    let http2 = |frames: &[u8]| [PREFACE, &frame(4, 0, 0, &[]), frames].concat();
    let violations = [
        b"no request\r\n\r\n".to_vec(),
        http2(&frame(0, 0, 0, b"data without a stream")),
        http2(
            &[
                call_headers(1, "Put", "a:1,b:2"),
                frame(1, 4, 3, &[0xff; 64]),
            ]
            .concat(),
        ),
        http2(&late_data(70_000)),
    ];
    for (endpoint, page) in endpoints.iter().zip(["/metrics", "/proxy/metrics"]) {
        for (before, violation) in violations.iter().enumerate() {
            exchange(endpoint, violation, false).await;
            let line = format!(
                "quorate_client_connections_closed_total{{reason=\"protocol\"}} {}\n",
                before + 1
            );
            wait_until(&line, async || {
                get(endpoint, page)
                    .await
                    .1
                    .as_str()
                    .unwrap()
                    .contains(&line)
            })
            .await;
        }
    }
    proxy.wait_for_log("excessive load").await;
    wait_until("the log has the reason", async || {
        cluster.members[0].log_text().contains("excessive load")
    })
    .await;
}

#[tokio::test]
async fn client_that_has_closed_its_sending_side_gets_its_response() {
    let (_cluster, _proxy, [member, proxy]) = member_and_proxy().await;
    let post = |path: &str, body: &str| {
        format!(
            "POST {path} HTTP/1.1\r\nhost: a\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    for (endpoint, request, expected) in [
        (
            &member,
            "GET /health HTTP/1.0\r\n\r\n".to_owned(),
            r#""health":"true""#,
        ),
        (
            &proxy,
            "GET /health HTTP/1.0\r\n\r\n".to_owned(),
            r#""health":"true""#,
        ),
        (
            &member,
            post("/v3/kv/range", r#"{"key":"YQ=="}"#),
            r#""revision":"1""#,
        ),
        (
            &member,
            "PUT /v2/keys/a?value=b HTTP/1.0\r\n\r\n".to_owned(),
            r#""action":"set""#,
        ),
    ] {
        let response = exchange(endpoint, request.as_bytes(), true).await;
        assert!(response.contains(expected), "{request}: {response}");
    }
    // A call that waits ends instead, so that a client that is gone does not get the lock.
    let lock = json!({"name": "bA=="});
    assert_eq!(call(&member, "/v3/lock/lock", &[], &lock).await.0, 200);
    assert_eq!(
        exchange(
            &member,
            post("/v3/lock/lock", &lock.to_string()).as_bytes(),
            true
        )
        .await,
        ""
    );
}

/// Regression: the write overwrote the later ones that its client had made at other members.
#[tokio::test]
async fn write_that_arrives_with_its_cancellation_is_not_applied() {
    let (mut cluster, _proxy, [endpoint, proxy]) = member_and_proxy().await;
    let message = frame(0, 1, 1, b"\0\0\0\0\x03\n\x01k");
    let cancelled = [
        call_headers(1, "Put", "a"),
        message,
        frame(3, 0, 1, &CANCEL),
    ]
    .concat();
    put_after(&endpoint, &cancelled, "a").await;
    put_after(&proxy, &cancelled, "a").await;

    // In HTTP/1, a client cancels by closing the connection. etcd 3.7.5 answers with this status.
    cluster.members[0].pause();
    let mut connection = TcpStream::connect(&endpoint).await.unwrap();
    let request =
        "POST /v3/kv/put HTTP/1.1\r\nhost: a\r\ncontent-length: 14\r\n\r\n{\"key\":\"aw==\"}";
    connection.write_all(request.as_bytes()).await.unwrap();
    connection.shutdown().await.unwrap();
    cluster.members[0].resume();
    let mut response = String::new();
    connection.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 499"), "{response}");

    let mut clients = Clients::to(&endpoint).await;
    assert_eq!(put(&mut clients, "last", "").await, 4);
}

#[tokio::test]
async fn pages_redirect_to_a_clean_path_and_metrics_are_compressed() {
    let (_cluster, _proxy, endpoints) = member_and_proxy().await;
    for endpoint in endpoints {
        for (path, expected) in [
            ("//a/.././health?b", "location: /health?b\r\n"),
            ("//\\example.org/", "location: /%5Cexample.org/\r\n"),
            ("/m%65trics", "content-encoding: gzip\r\n"),
        ] {
            let request = format!("GET {path} HTTP/1.0\r\naccept-encoding: deflate, gzip\r\n\r\n");
            let response = exchange(&endpoint, request.as_bytes(), false).await;
            assert!(response.contains(expected), "{path}: {response}");
        }
    }
}

#[tokio::test]
async fn requests_in_gzip_are_served_up_to_the_size_limit() {
    let (cluster, _proxy, endpoints) = member_and_proxy().await;
    for endpoint in endpoints {
        let mut channel = connect(&endpoint).await;
        for (bytes, cut, expected) in [
            (9000, 0, Code::Ok),
            (9000, 5, Code::Internal),
            (9 << 20, 0, Code::ResourceExhausted),
        ] {
            let request = PutRequest {
                key: endpoint.clone().into(),
                value: vec![7; bytes].into(),
                ..PutRequest::default()
            };
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&request.encode_to_vec()).unwrap();
            let mut message = encoder.finish().unwrap();
            message.truncate(message.len() - cut);
            let body =
                Bytes::from([&[1], &(message.len() as u32).to_be_bytes()[..], &message].concat());
            let request =
                Request::post("/etcdserverpb.KV/Put").header("content-type", "application/grpc");
            let request = request
                .header("grpc-encoding", "gzip")
                .body(Body::new(Full::new(body)))
                .unwrap();
            std::future::poll_fn(|cx| channel.poll_ready(cx))
                .await
                .unwrap();
            let (head, body) = channel.call(request).await.unwrap().into_parts();
            let body = body.collect().await.unwrap();
            let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers)).unwrap();
            assert_eq!(status.code(), expected, "{status}");
        }
    }
    let stored = range_all(&mut cluster.clients().await).await.unwrap().kvs;
    assert_eq!(
        stored.iter().map(|kv| &kv.value[..]).collect::<Vec<_>>(),
        [[7; 9000]; 2]
    );
}

#[tokio::test]
async fn backups_wait_for_each_other() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    for key in 0..4 {
        put(&mut clients, key.to_string(), vec![1; 1 << 20]).await;
    }
    let backups = (0..8).map(async |_| {
        let mut stream = cluster
            .clients()
            .await
            .maintenance
            .snapshot(SnapshotRequest {})
            .await
            .unwrap()
            .into_inner();
        let mut bytes = 0;
        while let Some(message) = stream.message().await.unwrap() {
            bytes += message.blob.len();
        }
        bytes
    });
    assert!(join_all(backups).await.iter().all(|bytes| *bytes > 4 << 20));
}

#[tokio::test]
async fn idle_connections_make_room_at_the_proxy() {
    let cluster = Cluster::single().await;
    let mut limited = tokio::process::Command::new("sh");
    limited.args([
        "-c",
        r#"ulimit -n 64 && exec "$@""#,
        "sh",
        env!("CARGO_BIN_EXE_quorate"),
        "etcd",
        "grpc-proxy",
        "start",
    ]);
    let proxy = Proxy::start(
        limited
            .arg(format!("--endpoints={}", cluster.members[0].endpoint()))
            .kill_on_drop(true),
    )
    .await;
    let mut kept = Vec::new();
    for _ in 0..64 {
        let mut connection = TcpStream::connect(&proxy.address).await.unwrap();
        connection
            .write_all(b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n")
            .await
            .unwrap();
        assert_eq!(
            timeout(DEADLINE, connection.read_u8())
                .await
                .expect("the proxy answers")
                .unwrap(),
            b'H'
        );
        kept.push(connection);
    }
}

#[tokio::test]
async fn member_warns_when_clients_have_taken_all_connections() {
    let limited = ["sh", "-c", r#"ulimit -n 200 && exec "$@""#, "sh"].map(str::to_owned);
    let command = ServerCommand::under_test().behind(limited.into());
    let cluster = Cluster::start_with(&command, 1, &[]).await;
    let member = &cluster.members[0];
    let warning = "raise the limit of open files";
    assert!(!member.log_text().contains(warning));
    let mut kept = Vec::new();
    for _ in 0..60 {
        let mut connection = TcpStream::connect(member.endpoint()).await.unwrap();
        let request = b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n";
        connection.write_all(request).await.unwrap();
        let answer = timeout(DEADLINE, connection.read_u8()).await;
        assert_eq!(answer.expect("a slot becomes free").unwrap(), b'H');
        kept.push(connection);
    }
    wait_for_log(member, warning).await;
}
