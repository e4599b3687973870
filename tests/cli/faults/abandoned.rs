//! Writes whose clients have given up.

use quorate_proto::{
    etcdserverpb::{LeaseGrantRequest, RangeRequest},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use tokio::{io::AsyncWriteExt, net::TcpStream};

use super::cut_off::cut_off_first;
use crate::common::{Clients, Cluster, Member, auth, http, put, range_all, wait_until};

/// Regression: such a write was proposed to the next leader, and overwrote its client's later one.
#[tokio::test]
async fn lost_write_is_proposed_again_only_if_its_client_waits() {
    lose_writes(Cluster::stable(3, &[]).await).await;
}

/// With an audit log, each write runs on a separate task.
#[tokio::test]
async fn lost_audited_write_is_proposed_again_only_if_its_client_waits() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let flag = format!("--audit-log={}", cluster.dir().join("audit").display());
    cluster.members[0].kill();
    cluster.members[0].add_flags(&[&flag]);
    cluster.members[0].restart().await;
    lose_writes(cluster).await;
}

async fn lose_writes(mut cluster: Cluster) {
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    let grant = LeaseGrantRequest { id: 1, ttl: 600 };
    clients.lease.lease_grant(grant).await.unwrap();
    cluster.members[1].pause();

    let [mut waits, mut leaves] = [clients.clone(), clients.clone()];
    let awaited = tokio::spawn(async move { put(&mut waits, "awaited", "").await });
    let mut locks = LockClient::new(clients.channel.clone());
    let lock = LockRequest {
        name: "lock".into(),
        lease: 1,
    };
    let abandoned =
        tokio::spawn(
            async move { tokio::join!(put(&mut leaves, "abandoned", ""), locks.lock(lock)) },
        );
    let connection = post(&cluster.members[0], "/v3/kv/put").await;
    // Regression: bytes behind a request hid that its client had left.
    let mut with_line_break = post(&cluster.members[0], "/v3/kv/put").await;
    with_line_break.write_all(b"\r\n").await.unwrap();
    wait_for_proposals(&cluster.members[0], 5).await;
    drop((connection, with_line_break));
    abandoned.abort();
    assert!(abandoned.await.is_err());
    // This read follows the cancellations on their connection.
    let serializable = RangeRequest {
        serializable: true,
        ..auth::range("key", "")
    };
    clients.kv.range(serializable).await.unwrap();

    cluster.members[1].kill();
    awaited.await.unwrap();
    let revision = put(&mut clients, "last", "").await;
    let stored = range_all(&mut clients).await.unwrap().kvs;
    let keys: Vec<_> = stored.iter().map(|kv| &kv.key).collect();
    assert_eq!(keys, ["awaited", "last"]);
    assert_eq!(revision, 3);
}

/// Regression: both were proposed when the member was back. A late unlock gave a lock two holders.
#[tokio::test]
async fn unlock_is_dropped_after_a_closed_connection_or_its_deadline() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = Clients::to(&endpoint).await;
    put(&mut clients, "http", "").await;
    put(&mut clients, "grpc", "").await;
    cut_off_first(&mut cluster).await;

    let connection = post(&cluster.members[0], "/v3/lock/unlock").await;
    wait_for_proposals(&cluster.members[0], 1).await;
    drop(connection);
    // Unlike tonic, this client does not cancel the call at its deadline.
    let socket = TcpStream::connect(endpoint).await.unwrap();
    let (mut calls, driver) = h2::client::handshake(socket).await.unwrap();
    tokio::spawn(driver);
    let request = ::http::Request::post("http://localhost/v3lockpb.Lock/Unlock")
        .header("content-type", "application/grpc")
        .header("grpc-timeout", "100m");
    let (response, mut body) = calls
        .send_request(request.body(()).unwrap(), false)
        .unwrap();
    body.send_data("\0\0\0\0\x06\n\x04grpc".into(), true)
        .unwrap();
    assert_eq!(response.await.unwrap().headers()["grpc-status"], "4");

    cluster.members[1..].iter_mut().for_each(|it| it.resume());
    put(&mut clients, "last", "").await;
    assert_eq!(range_all(&mut clients).await.unwrap().count, 3);
}

/// Sends a request for the key "http" over HTTP/1, and returns its connection.
pub(super) async fn post(member: &Member, path: &str) -> TcpStream {
    post_with(member, path, "").await
}

/// As [`post`], with further header lines.
pub(super) async fn post_with(member: &Member, path: &str, headers: &str) -> TcpStream {
    let body = r#"{"key": "aHR0cA=="}"#;
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut connection = TcpStream::connect(member.endpoint()).await.unwrap();
    connection.write_all(request.as_bytes()).await.unwrap();
    connection
}

/// Waits until at least `count` writes wait for their outcome at a member.
pub(super) async fn wait_for_proposals(member: &Member, count: u64) {
    wait_until("the writes are proposed", async || {
        http::metric(&member.endpoint(), "etcd_server_proposals_pending").await >= count as f64
    })
    .await;
}
