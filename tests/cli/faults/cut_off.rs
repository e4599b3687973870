//! What the clients of a member see while it cannot serve them. Real programs are tuned to etcd's
//! waiting, so only clients that repeat a request at another member get an early error.

use std::time::Duration;

use quorate_client::{Client, Options, call, require_leader};
use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, RangeRequest};
use rustix::process::Signal;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::timeout,
};
use tonic::{Code, Request, Status};
use tonic_health::{
    ServingStatus,
    pb::{HealthCheckRequest, health_client::HealthClient},
};

use super::abandoned::{post, post_with, wait_for_proposals};
use crate::common::{
    Clients, Cluster, DEADLINE, auth, http,
    proxy::{self, Proxy},
    put, range_all, wait_until,
};

const LEASE: i64 = 7;
const TTL_SECS: i64 = 600;

/// Regression: Patroni demoted its database after an early error, and CoreDNS failed queries.
#[tokio::test]
async fn requests_wait_for_the_quorum_unless_their_client_moves_on() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = Clients::to(&endpoint).await;
    let grant = LeaseGrantRequest {
        id: LEASE,
        ttl: TTL_SECS,
    };
    clients.lease.lease_grant(grant).await.unwrap();
    put(&mut clients, "key", "before").await;
    cut_off_first(&mut cluster).await;

    assert_eq!(http::get(&endpoint, "/health").await.0, 503);
    let serializable = RangeRequest {
        serializable: true,
        ..auth::range("key", "")
    };
    let read = clients.kv.range(serializable).await.unwrap();
    assert_eq!(read.into_inner().count, 1);

    let [mut writer, mut reader, renewer] = [(); 3].map(|()| clients.clone());
    let over_http = async |path, body| http::call(&endpoint, path, &[], &body).await.0;
    let waiting = async {
        tokio::join!(
            put(&mut writer, "key", "during"),
            range_all(&mut reader),
            renew(renewer, Request::new(())),
            over_http("/v3/lease/keepalive", json!({"ID": LEASE})),
            over_http("/v3/kv/range", json!({"key": "aw=="})),
            over_http("/v3/kv/put", json!({"key": "aw=="})),
        )
    };
    let moving_on = async {
        let read = clients.kv.range(like_go(auth::range("key", ""))).await;
        assert_eq!(read.unwrap_err().message(), "etcdserver: no leader");
        let write = clients.kv.put(like_go(auth::put("refused"))).await;
        let refusal = write.unwrap_err();
        assert_eq!(refusal.code(), Code::DeadlineExceeded);
        assert_eq!(refusal.message(), "etcdserver: no leader");
        // Go's `KeepAliveOnce` gives up after any text of etcd.
        let mut request = like_go(());
        let metadata = request.metadata_mut();
        metadata.insert("hasleader", "true".parse().unwrap());
        assert_eq!(
            renew(clients.clone(), request).await.unwrap_err().message(),
            "quorate: this member cannot reach the leader"
        );
        cluster.members[1..].iter_mut().for_each(|it| it.resume());
    };
    let ((_, read, ttl, http_renewal, http_read, http_put), ()) = tokio::join!(waiting, moving_on);
    read.unwrap();
    assert_eq!(ttl.unwrap(), TTL_SECS);
    assert_eq!([http_renewal, http_read, http_put], [200; 3]);
    wait_for_health(&clients, ServingStatus::Serving).await;
    let refused = clients.kv.range(auth::range("refused", "")).await;
    assert_eq!(refused.unwrap().into_inner().count, 0);
}

/// With this code of etcd 3.7.5, Go's client repeats the write at the next member.
#[tokio::test]
async fn write_that_no_leader_has_taken_ends_with_deadline_exceeded() {
    let mut cluster = Cluster::start(3, &[]).await;
    cut_off_first(&mut cluster).await;
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    let failed = clients.kv.put(auth::put("key")).await.unwrap_err();
    assert_eq!(failed.code(), Code::DeadlineExceeded, "{failed}");
    assert_eq!(failed.message(), "context deadline exceeded");
}

/// Regression: after a second, a token that this member could not know yet was called invalid.
#[tokio::test]
async fn token_of_another_member_is_not_called_invalid() {
    let mut cluster = auth::cluster(3, &[], &[]).await;
    cut_off_first(&mut cluster).await;
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    let request = auth::with_token("abcdefghijklmnop.1000", auth::put("key"));
    let failed = clients.kv.put(request).await.unwrap_err();
    assert_eq!(failed.code(), Code::Unavailable, "{failed}");
}

/// Regression: the write was proposed when the member had caught up, after later ones of its client.
#[tokio::test]
async fn write_that_waits_for_its_token_ends_with_its_client() {
    let mut cluster = auth::cluster(3, &[], &[]).await;
    cut_off_first(&mut cluster).await;
    let token = "Authorization: abcdefghijklmnop.1000\r\n";
    let mut connection = post_with(&cluster.members[0], "/v3/kv/put", token).await;
    connection.shutdown().await.unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).await.unwrap();
    assert!(response.contains("context canceled"), "{response}");
}

/// etcd 3.7.5's proxy passes `hasleader` on only for streams.
#[tokio::test]
async fn write_through_the_proxy_waits_although_it_requires_a_leader() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let member = [cluster.members[0].endpoint()];
    let proxy = Proxy::start(&mut proxy::command("grpc-proxy", &member, &[])).await;
    let mut clients = proxy.clients().await;
    cut_off_first(&mut cluster).await;
    let mut request = Request::new(auth::put("key"));
    require_leader(&mut request);
    let write = tokio::spawn(async move { clients.kv.put(request).await });
    wait_for_proposals(&cluster.members[0], 1).await;
    cluster.members[1..].iter_mut().for_each(|it| it.resume());
    write.await.unwrap().unwrap();
}

/// Regression: the write failed 400 ms after the signal, while etcd waits for it.
#[tokio::test]
async fn stopping_member_lets_a_slow_write_finish() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    cluster.members[1].pause();
    let mut write = tokio::spawn(async move { put(&mut clients, "key", "").await });
    wait_for_proposals(&cluster.members[0], 1).await;
    cluster.members[0].signal(Signal::TERM);
    assert!(timeout(Duration::from_secs(1), &mut write).await.is_err());
    cluster.members[1].resume();
    write.await.unwrap();
}

/// Patroni tries the next member after a broken connection, but not after an error response.
#[tokio::test]
async fn stopping_member_closes_an_http_connection_without_an_error() {
    let mut cluster = Cluster::start(3, &[]).await;
    cut_off_first(&mut cluster).await;
    let mut connection = post(&cluster.members[0], "/v3/kv/put").await;
    wait_for_proposals(&cluster.members[0], 1).await;
    cluster.members[0].terminate().await;
    let mut response = String::new();
    connection.read_to_string(&mut response).await.unwrap();
    assert_eq!(response, "");
}

/// Regression: the key became the holder unnoticed, and its lease was renewed at another member.
#[tokio::test]
async fn our_client_waits_for_a_lock_elsewhere_if_its_member_freezes() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let [first, second] = [0, 1].map(|at| cluster.members[at].endpoint());
    let client = |endpoints: &[&String]| Client::new(Options::new(endpoints.to_vec())).unwrap();
    let held = client(&[&second]).lock("job", TTL_SECS).await.unwrap();
    let waiter = client(&[&first, &second]);
    // A slow first endpoint would be passed over.
    cluster.members[1].pause();
    waiter.connection_without_deadline().await;
    cluster.members[1].resume();
    let waiting = tokio::spawn(async move { waiter.lock("job", TTL_SECS).await });
    let mut clients = Clients::to(&second).await;
    wait_until("the second client waits", async || {
        range_all(&mut clients).await.unwrap().count == 2
    })
    .await;

    cluster.members[0].pause();
    held.release().await.unwrap();
    let won = timeout(DEADLINE, waiting).await.expect("it gets the lock");
    won.unwrap().unwrap();
}

/// Regression: a shell sent its next put to the frozen member, and could not repeat it.
#[tokio::test]
async fn our_client_writes_elsewhere_if_its_member_froze_while_it_was_idle() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let endpoints = [0, 1].map(|at| cluster.members[at].endpoint());
    let client = Client::new(Options::new(endpoints)).unwrap();
    // A slow first endpoint would be passed over.
    cluster.members[1].pause();
    client.connection_without_deadline().await;
    cluster.members[1].resume();

    cluster.members[0].pause();
    // The idle time is the input of this test.
    tokio::time::sleep(Duration::from_millis(600)).await;
    let written = call!(client, AtMostOnce, kv.put(auth::put("key"))).await;
    written.unwrap();
}

/// Freezes the other members, and waits until the first has noticed that it is cut off.
pub(super) async fn cut_off_first(cluster: &mut Cluster) {
    cluster.members[1..].iter_mut().for_each(|it| it.pause());
    let clients = Clients::to(&cluster.members[0].endpoint()).await;
    wait_for_health(&clients, ServingStatus::NotServing).await;
}

async fn wait_for_health(clients: &Clients, expected: ServingStatus) {
    let mut health = HealthClient::new(clients.channel.clone());
    wait_until("the health service follows", async || {
        let response = health.check(HealthCheckRequest::default()).await.unwrap();
        response.into_inner().status == expected as i32
    })
    .await;
}

/// Adds the metadata of etcd's Go client, with a deadline.
fn like_go<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(Duration::from_secs(5));
    let metadata = request.metadata_mut();
    metadata.insert("client-api-version", "3.7".parse().unwrap());
    request
}

async fn renew(mut clients: Clients, request: Request<()>) -> Result<i64, Status> {
    let request = request.map(|()| tokio_stream::once(LeaseKeepAliveRequest { id: LEASE }));
    let mut responses = clients.lease.lease_keep_alive(request).await?.into_inner();
    Ok(responses.message().await?.expect("a response").ttl)
}
