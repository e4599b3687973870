//! Clients that etcd serves, and that limits or defaults of libraries used to refuse.

use bytes::Bytes;
use futures_util::future::join_all;
use prost::Message;
use quorate_proto::etcdserverpb::{PutRequest, SnapshotRequest};
use tokio::{io::AsyncWriteExt, net::TcpStream};

use crate::common::{Cluster, put, range_all, wait_until};

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Returns the frame that begins a put.
fn headers(stream: u32, authority: &str) -> Vec<u8> {
    let field =
        |(name, value): (&str, &str)| [&[0, name.len() as u8], name.as_bytes(), &[value.len() as u8], value.as_bytes()].concat();
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/etcdserverpb.KV/Put"),
        (":authority", authority),
        ("content-type", "application/grpc"),
    ];
    frame(1, 4, stream, &fields.map(field).concat())
}

/// Sends `before` and then a put on a new connection, in one write. Waits until the key exists.
async fn put_after(cluster: &Cluster, before: &[u8], authority: &str) {
    let (key, stream) = (Bytes::copy_from_slice(authority.as_bytes()), 100_001);
    let message = PutRequest { key: key.clone(), ..PutRequest::default() }.encode_to_vec();
    let body = frame(0, 1, stream, &[&[0, 0, 0, 0, message.len() as u8], &message[..]].concat());
    let mut connection = TcpStream::connect(cluster.members[0].endpoint()).await.unwrap();
    let bytes =
        [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", &frame(4, 0, 0, &[])[..], before, &headers(stream, authority), &body].concat();
    connection.write_all(&bytes).await.unwrap();
    let mut clients = cluster.clients().await;
    wait_until(authority, async || range_all(&mut clients).await.unwrap().kvs.iter().any(|kv| kv.key == key)).await;
}

#[tokio::test]
async fn any_authority_is_served() {
    let cluster = Cluster::single().await;
    // These are sent by etcd's Go client 3.5.0, and by gRPC's C library for several addresses and for a socket.
    for authority in ["#initially=[127.0.0.1:2379]", "127.0.0.1:2379,127.0.0.2:2379", "run%2Fetcd.sock"] {
        put_after(&cluster, &[], authority).await;
    }
}

#[tokio::test]
async fn cancelled_calls_do_not_close_the_connection() {
    const CANCEL: [u8; 4] = [0, 0, 0, 8];
    let cancelled = (1..400).step_by(2).flat_map(|stream| [headers(stream, "localhost"), frame(3, 0, stream, &CANCEL)].concat());
    put_after(&Cluster::single().await, &cancelled.collect::<Vec<_>>(), "localhost").await;
}

#[tokio::test]
async fn backups_wait_for_each_other() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    for key in 0..4 {
        put(&mut clients, key.to_string(), vec![1; 1 << 20]).await;
    }
    let backups = (0..8).map(async |_| {
        let mut stream = cluster.clients().await.maintenance.snapshot(SnapshotRequest {}).await.unwrap().into_inner();
        let mut bytes = 0;
        while let Some(message) = stream.message().await.unwrap() {
            bytes += message.blob.len();
        }
        bytes
    });
    assert!(join_all(backups).await.iter().all(|bytes| *bytes > 4 << 20));
}
