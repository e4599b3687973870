//! Malformed HTTP/2 and protobuf: only the affected request or connection fails.

use bytes::{BufMut, Bytes, BytesMut};
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full};
use quorate_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, watch_request::RequestUnion};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::mpsc,
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, body::Body, transport::Channel};
use tower_service::Service;

use super::frames::{PREFACE, frame};
use crate::common::{Clients, Cluster, DEADLINE, ServerCommand, connect, put, range_all};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_http2_closes_only_its_connection() {
    let mut cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    // A watch on another connection must survive all cases.
    let (requests, outgoing) = mpsc::channel(1);
    let create = WatchCreateRequest {
        key: "a".into(),
        ..Default::default()
    };
    requests
        .send(WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        })
        .await
        .unwrap();
    let mut watch = c
        .watch
        .watch(ReceiverStream::new(outgoing))
        .await
        .unwrap()
        .into_inner();
    assert!(watch.message().await.unwrap().unwrap().created);

    let settings = frame(4, 0, 0, &[]);
    let after_preface = |frames: &[Vec<u8>]| [PREFACE, &settings, &frames.concat()].concat();
    let continuation = [
        frame(1, 0, 1, &[0x82]),
        frame(0, 0, 1, b"data instead of the rest of the headers"),
    ];
    let cases: Vec<(&str, Vec<u8>)> = vec![
        (
            "noise",
            (0..4096u32)
                .map(|i| (i.wrapping_mul(2_654_435_761) >> 13) as u8)
                .collect(),
        ),
        (
            "a broken preface",
            b"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n".to_vec(),
        ),
        (
            "noise after the preface",
            [PREFACE, &[0xff; 512][..]].concat(),
        ),
        (
            "settings of a wrong length",
            [PREFACE, &frame(4, 0, 0, &[1, 2, 3, 4, 5])[..]].concat(),
        ),
        (
            "headers on stream 0",
            after_preface(&[frame(1, 4, 0, &[0x82])]),
        ),
        (
            "headers that cannot be decoded",
            after_preface(&[frame(1, 4, 1, &[0xff; 64])]),
        ),
        (
            "data on stream 0",
            after_preface(&[frame(0, 0, 0, b"data")]),
        ),
        ("an unfinished header block", after_preface(&continuation)),
        (
            "a window update of 0 bytes",
            after_preface(&[frame(8, 0, 0, &[0; 4])]),
        ),
        (
            "a window beyond its limit",
            after_preface(&[frame(8, 0, 0, &[0x7f, 0xff, 0xff, 0xff])]),
        ),
        (
            "an even stream number",
            after_preface(&[frame(1, 5, 2, &[0x82, 0x86, 0x84])]),
        ),
        (
            "a frame that claims 16 MiB",
            after_preface(&[vec![0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1]]),
        ),
    ];
    for (i, (name, bytes)) in cases.iter().enumerate() {
        let mut socket = TcpStream::connect(cluster.members[0].endpoint())
            .await
            .unwrap();
        // The server may close the connection during the write.
        _ = socket.write_all(bytes).await;
        let mut rest = Vec::new();
        let closed = timeout(DEADLINE, socket.read_to_end(&mut rest)).await;
        // Some other servers tolerate some of these cases.
        let is_closed = closed.is_ok() || ServerCommand::is_reference_server();
        assert!(
            is_closed,
            "{name}: the connection is still open, after {} bytes",
            rest.len()
        );
        // The first connection still works: a write succeeds and its watch receives the event.
        let revision = put(&mut c, "a", i.to_string()).await;
        let seen = timeout(DEADLINE, watch.message())
            .await
            .unwrap_or_else(|_| panic!("{name}: no event from the watch"));
        assert_eq!(
            seen.unwrap().unwrap().events[0]
                .kv
                .as_ref()
                .unwrap()
                .mod_revision,
            revision,
            "{name}"
        );
    }
    assert!(cluster.members[0].exited().is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_connections_do_not_block_clients() {
    let cluster = Cluster::single().await;
    let mut silent = Vec::new();
    for i in 0..200 {
        let mut socket = TcpStream::connect(cluster.members[0].endpoint())
            .await
            .unwrap();
        // Some connections stop in the middle of the preface, some before it.
        socket
            .write_all(&PREFACE[..i % PREFACE.len()])
            .await
            .unwrap();
        silent.push(socket);
    }
    let mut c = cluster.clients().await;
    put(&mut c, "a", "1").await;
    assert_eq!(range_all(&mut c).await.unwrap().count, 1);
}

/// Sends `body` unchanged. Returns the HTTP status and the gRPC code.
async fn raw_call(
    name: &str,
    channel: &mut Channel,
    path: &str,
    content_type: &str,
    body: Bytes,
) -> (StatusCode, Option<Code>) {
    let request = Request::post(format!("http://server{path}"))
        .header("content-type", content_type)
        .header("te", "trailers")
        .body(Body::new(Full::new(body)))
        .expect("a request");
    std::future::poll_fn(|context| channel.poll_ready(context))
        .await
        .expect("the connection is open");
    let response = timeout(DEADLINE, channel.call(request)).await;
    let response = response.unwrap_or_else(|_| panic!("{name}: no answer in time"));
    let response = response.unwrap_or_else(|error| panic!("{name}: no answer: {error}"));
    let (parts, body) = response.into_parts();
    let collected = timeout(DEADLINE, body.collect())
        .await
        .unwrap_or_else(|_| panic!("{name}: no end in time"));
    let trailers = collected
        .ok()
        .and_then(|body| body.trailers().cloned())
        .unwrap_or_default();
    let code = trailers
        .get("grpc-status")
        .or(parts.headers.get("grpc-status"));
    (
        parts.status,
        code.map(|code| Code::from_bytes(code.as_bytes())),
    )
}

/// Builds a gRPC message whose prefix announces `length` bytes.
fn message(flag: u8, length: usize, payload: &[u8]) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u8(flag);
    bytes.put_u32(u32::try_from(length).expect("a length in 32 bits"));
    bytes.put_slice(payload);
    bytes.freeze()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_messages_are_refused_and_change_nothing() {
    let cluster = Cluster::single().await;
    let mut channel = connect(&cluster.members[0].endpoint()).await;
    let mut c = Clients::over(channel.clone());
    let revision = put(&mut c, "a", "1").await;
    // Nested transactions, deeper than any decoder accepts.
    let mut deep = Vec::new();
    for _ in 0..10_000 {
        let mut level = Vec::new();
        for tag in [0x22, 0x12] {
            let mut wrapped = vec![tag];
            prost::encoding::encode_varint((deep.len() + level.len()) as u64, &mut wrapped);
            wrapped.append(&mut level);
            level = wrapped;
        }
        level.append(&mut deep);
        deep = level;
        if deep.len() > 60_000 {
            break;
        }
    }
    let grpc = "application/grpc";
    let put_path = "/etcdserverpb.KV/Put";
    for (name, path, body, code) in [
        (
            "a truncated field",
            put_path,
            message(0, 3, &[0x0a, 0x7f, b'a']),
            Code::Internal,
        ),
        (
            "an invalid wire type",
            put_path,
            message(0, 2, &[0x0f, 0x01]),
            Code::Internal,
        ),
        (
            "field number 0",
            put_path,
            message(0, 2, &[0x02, 0x00]),
            Code::Internal,
        ),
        (
            "a number without an end",
            put_path,
            message(0, 12, &[0xff; 12]),
            Code::Internal,
        ),
        (
            "a compressed message without an encoding",
            put_path,
            message(1, 2, &[0, 0]),
            Code::Internal,
        ),
        (
            "a length above the limit",
            put_path,
            message(0, 1 << 31, &[0; 64]),
            Code::ResourceExhausted,
        ),
        (
            "a body shorter than its length",
            put_path,
            message(0, 100, &[0x0a, 0x01, b'x']),
            Code::Internal,
        ),
        ("an empty body", put_path, Bytes::new(), Code::Internal),
        (
            "deeply nested transactions",
            "/etcdserverpb.KV/Txn",
            message(0, deep.len(), &deep),
            Code::Internal,
        ),
        (
            "an unknown method",
            "/etcdserverpb.KV/Guess",
            message(0, 0, &[]),
            Code::Unimplemented,
        ),
        (
            "an unknown service",
            "/etcdserverpb.Guess/Put",
            message(0, 0, &[]),
            Code::Unimplemented,
        ),
    ] {
        let (status, got) = raw_call(name, &mut channel, path, grpc, body).await;
        assert_eq!(status, StatusCode::OK, "{name}");
        // Every server must refuse. The exact code is only checked for our own server.
        let refused = got.is_some_and(|got| got != Code::Ok);
        assert!(
            refused && (ServerCommand::is_reference_server() || got == Some(code)),
            "{name}: {got:?} instead of {code:?}"
        );
        let all = range_all(&mut c)
            .await
            .unwrap_or_else(|status| panic!("{name} broke the connection: {status}"));
        assert_eq!(
            all.header.unwrap().revision,
            revision,
            "{name} changed the revision"
        );
    }
    if ServerCommand::is_reference_server() {
        return; // some servers reset the stream instead of responding
    }
    let (status, _) = raw_call(
        "another content type",
        &mut channel,
        put_path,
        "text/plain",
        Bytes::from_static(b"hello"),
    )
    .await;
    assert!(status.is_client_error(), "{status}");
}
