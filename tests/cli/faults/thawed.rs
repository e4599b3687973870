//! A write that its client gives up during a freeze is not applied after the thaw.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest, kv_client::KvClient};
use rustix::process::Signal;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{sleep, timeout},
};
use tonic::transport::Channel;

use super::abandoned::post;
use crate::common::{
    Clients, Cluster, Member, connect,
    proxy::{self, Proxy},
    put, range_all, retry,
    tls::{Kit, dial},
};

/// How long the clients of a frozen process wait.
const PATIENCE: Duration = Duration::from_millis(600);

fn put_request(key: &'static str) -> PutRequest {
    PutRequest {
        key: key.into(),
        value: vec![0; 2000].into(),
        ..PutRequest::default()
    }
}

/// Sends more puts than a socket holds, and cancels them.
async fn give_up_puts(channel: &Channel) {
    let puts = (0..500).map(|_| async {
        let mut kv = KvClient::new(channel.clone());
        kv.put(put_request("old")).await
    });
    assert!(timeout(PATIENCE, join_all(puts)).await.is_err());
}

/// Makes a write that follows all earlier frames of its connection.
async fn write(channel: &Channel) {
    let mut kv = KvClient::new(channel.clone());
    retry("a put", async || kv.put(put_request("new")).await.ok()).await;
}

/// A write that is repeated may count twice, so the revision would prove nothing.
async fn assert_no_old_put_is_applied(channel: &Channel) {
    write(channel).await;
    let old = RangeRequest {
        key: "old".into(),
        ..RangeRequest::default()
    };
    let mut kv = KvClient::new(channel.clone());
    let found = retry("a get", async || kv.range(old.clone()).await.ok()).await;
    assert_eq!(found.into_inner().count, 0);
}

/// Freezes a member while these connections to it give up their puts.
async fn assert_puts_are_dropped(member: &mut Member, channels: &[Channel]) {
    for channel in channels {
        write(channel).await;
    }
    member.pause();
    join_all(channels.iter().map(give_up_puts)).await;
    member.resume();
    for channel in channels {
        assert_no_old_put_is_applied(channel).await;
    }
}

#[tokio::test]
async fn cancelled_puts_are_dropped_by_a_follower_and_by_the_leader() {
    let mut cluster = Cluster::stable(3, &[]).await;
    for member in &mut cluster.members[..2] {
        let endpoint = member.endpoint();
        let channels = join_all((0..3).map(|_| connect(&endpoint))).await;
        assert_puts_are_dropped(member, &channels).await;
    }
}

/// With an audit log, each write runs on a separate task.
#[tokio::test]
async fn cancelled_puts_are_dropped_by_an_only_member_with_tls_and_an_audit_log() {
    let kit = Kit::new();
    let flag = format!("--audit-log={}", kit.text("audit"));
    let mut cluster = kit.serve(&[flag]).await;
    let member = &mut cluster.members[0];
    let channel = dial(&member.endpoint(), &kit.client()).await.unwrap();
    assert_puts_are_dropped(member, &[channel]).await;
}

#[tokio::test]
async fn writes_of_closed_http_connections_are_dropped() {
    let request = |line: &str, body: &str| {
        let length = body.len();
        format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\
             Content-Type: application/x-www-form-urlencoded\r\n\r\n{body}"
        )
    };
    let json = |bytes| format!(r#"{{"key": "b2xk", "value": "{}"}}"#, "A".repeat(bytes));
    let mut cluster = Cluster::stable(3, &[]).await;
    let endpoint = cluster.members[0].endpoint();
    cluster.members[0].pause();

    let send = async |requests: String| {
        let mut connection = TcpStream::connect(&endpoint).await.unwrap();
        // The member may close the connection before it has read everything.
        let _ = connection.write_all(requests.as_bytes()).await;
        let _ = connection.shutdown().await;
        let _ = connection.read_to_end(&mut Vec::new()).await;
    };
    let clients = join_all([
        send(request("PUT /v2/keys/old", "value=old")),
        send(request("POST /v3/kv/put", &json(1_000_000))),
        send(request("POST /v3/kv/put", &json(2000)).repeat(200)),
    ]);
    let thaw = async {
        sleep(PATIENCE).await;
        cluster.members[0].resume();
    };
    tokio::join!(clients, thaw);
    let mut clients = Clients::to(&endpoint).await;
    assert_eq!(put(&mut clients, "new", "").await, 2);
}

#[tokio::test]
async fn writes_of_clients_that_still_wait_are_applied() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let member = &mut cluster.members[0];
    let mut clients = Clients::to(&member.endpoint()).await;
    member.pause();
    let mut connection = post(member, "/v3/kv/put").await;
    let thaw = async {
        sleep(PATIENCE).await;
        member.resume();
    };
    tokio::join!(put(&mut clients, "grpc", ""), thaw);
    let mut status = [0; 12];
    connection.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    assert_eq!(range_all(&mut clients).await.unwrap().count, 2);
}

#[tokio::test]
async fn cancelled_puts_are_dropped_behind_a_proxy_and_in_it() {
    let mut cluster = Cluster::single().await;
    for kind in ["gateway", "grpc-proxy"] {
        let proxy = Proxy::start(&mut proxy::command(kind, &cluster.endpoints(), &[])).await;
        let channels = [connect(&proxy.address).await];
        // The gRPC proxy answers the member's ping itself, perhaps before it has passed on a cancellation.
        if kind == "gateway" {
            assert_puts_are_dropped(&mut cluster.members[0], &channels).await;
        }

        write(&channels[0]).await;
        proxy.signal(Signal::STOP);
        give_up_puts(&channels[0]).await;
        proxy.signal(Signal::CONT);
        assert_no_old_put_is_applied(&channels[0]).await;
    }
}
