//! Leases are renewed while a write is applied. A frozen thread makes that write endless.

use futures_util::FutureExt;
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest, RangeRequest, StatusRequest,
    },
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::leases::{TTL_SECS, grant, renew};
use crate::common::{
    Clients, Cluster,
    auth::{self, DENIED, log_in, refused, with_token},
    frozen_thread::FrozenThread,
    http, wait_until,
};

/// Regression: the renewal waited for the write, and the lease expired meanwhile.
#[tokio::test]
async fn only_member_renews_during_a_long_write() {
    renew_during_a_long_write(&Cluster::start(1, &FLAGS).await).await;
}

#[tokio::test]
async fn leader_and_follower_renew_during_a_long_write() {
    renew_during_a_long_write(&Cluster::stable(2, &FLAGS).await).await;
}

const FLAGS: [&str; 1] = ["--bcrypt-cost=4"];

async fn renew_during_a_long_write(cluster: &Cluster) {
    let mut clients = cluster.clients().await;
    grant(&mut clients, 1).await;
    let attached = PutRequest {
        lease: 1,
        ..auth::put("s")
    };
    clients.kv.put(attached).await.unwrap();
    auth::enable(&mut clients, &[(Type::Readwrite, "s", "")]).await;
    let alice = log_in(&mut clients, "alice").await;
    let bob = log_in(&mut clients, "bob").await;
    let root = log_in(&mut clients, "root").await;

    let mut frozen = freeze_apply(cluster, &root).await;
    if let [only] = &cluster.members[..] {
        // The only member applies a single write on its raft thread.
        frozen.push(FrozenThread::named(only, "raft").await);
    } else {
        let mut kv = clients.kv.clone();
        let request = with_token(&root, auth::put("done"));
        commit(&mut clients, &root, async move { kv.put(request).await }).await;
    }

    for endpoint in cluster.endpoints() {
        let mut clients = Clients::to(&endpoint).await;
        assert_eq!(renew(&mut clients, &alice, 1).await.unwrap(), TTL_SECS);
        assert_eq!(renew(&mut clients, &alice, 3).await.unwrap(), 0);
        assert_eq!(refused(renew(&mut clients, &bob, 1).await), DENIED);
        let marker = RangeRequest {
            serializable: true,
            ..auth::range("done", "")
        };
        let found = clients.kv.range(with_token(&root, marker)).await.unwrap();
        assert_eq!(
            found.get_ref().count,
            0,
            "a renewal has waited for the write"
        );
    }
}

#[tokio::test]
async fn lease_is_renewed_behind_an_answer_that_waits_for_a_revocation() {
    let cluster = Cluster::stable(2, &FLAGS).await;
    let leader = cluster.members[1].endpoint();
    let mut clients = Clients::to(&leader).await;
    grant(&mut clients, 1).await;
    grant(&mut clients, 2).await;
    let _frozen = freeze_apply(&cluster, "").await;
    let mut kv = clients.kv.clone();
    commit(
        &mut clients,
        "",
        async move { kv.put(auth::put("done")).await },
    )
    .await;
    let mut leases = clients.lease.clone();
    let revoke = async move { leases.lease_revoke(LeaseRevokeRequest { id: 2 }).await };
    commit(&mut clients, "", revoke).await;

    let (requests, queued) = mpsc::channel(2);
    requests.try_send(LeaseKeepAliveRequest { id: 2 }).unwrap();
    let stream = clients.lease.lease_keep_alive(ReceiverStream::new(queued));
    let mut responses = stream.await.unwrap().into_inner();
    // A call on the same connection keeps the two requests out of one batch.
    assert_eq!(renew(&mut clients, "", 3).await.unwrap(), 0);
    requests.try_send(LeaseKeepAliveRequest { id: 1 }).unwrap();
    wait_until("a lease is renewed", async || {
        let (_, metrics) = http::get(&leader, "/metrics").await;
        let (_, count) = metrics
            .as_str()
            .unwrap()
            .split_once("\netcd_debugging_lease_renewed_total ")
            .unwrap();
        !count.starts_with('0')
    })
    .await;
    assert!(responses.message().now_or_never().is_none());
}

/// Starts a write, and waits only until it is committed.
async fn commit(
    clients: &mut Clients,
    token: &str,
    write: impl Future<Output: Send> + Send + 'static,
) {
    let mut committed = async || {
        let status = clients
            .maintenance
            .status(with_token(token, StatusRequest {}));
        status.await.unwrap().into_inner().raft_index
    };
    let before = committed().await;
    tokio::spawn(write);
    wait_until("the write is committed", async || {
        committed().await > before
    })
    .await;
}

/// Freezes the apply thread of each member, after it has applied all writes so far.
async fn freeze_apply(cluster: &Cluster, token: &str) -> Vec<FrozenThread> {
    let mut frozen = Vec::new();
    for member in &cluster.members {
        let mut kv = Clients::to(&member.endpoint()).await.kv;
        kv.range(with_token(token, auth::range("done", "")))
            .await
            .unwrap();
        frozen.push(FrozenThread::named(member, "apply").await);
    }
    frozen
}
