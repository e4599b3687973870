//! Leases during long writes and changes of the leader.

use std::time::Instant;

use futures_util::FutureExt;
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        Compare, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest,
        LeaseTimeToLiveRequest, PutRequest, RangeRequest, RequestOp, StatusRequest, TxnRequest,
        compare::{CompareTarget, TargetUnion},
        request_op::Request,
    },
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::common::{
    Clients, Cluster,
    auth::{self, DENIED, log_in, refused, with_token},
    http, retry, wait_until,
};

const TTL_SECS: i64 = 600;
/// The keys that the long write compares, and how often it does that. It would take over 20 s,
/// but no test waits for its end.
const KEYS: usize = 32_000;
const COMPARES: usize = 64_000;

/// Regression: the renewal waited for the write, and the lease expired meanwhile.
#[tokio::test]
async fn only_member_renews_during_a_long_write() {
    renew_during_a_long_write(&Cluster::start(1, &FLAGS).await).await;
}

#[tokio::test]
async fn leader_and_follower_renew_during_a_long_write() {
    renew_during_a_long_write(&Cluster::stable(2, &FLAGS).await).await;
}

const FLAGS: [&str; 2] = ["--bcrypt-cost=4", "--max-txn-ops=64000"];

async fn renew_during_a_long_write(cluster: &Cluster) {
    let mut clients = cluster.clients().await;
    fill(&mut clients).await;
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

    let mut kv = clients.kv.clone();
    let request = with_token(&root, long_write());
    commit(&mut clients, &root, async move { kv.txn(request).await }).await;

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
    fill(&mut clients).await;
    grant(&mut clients, 1).await;
    grant(&mut clients, 2).await;
    let mut kv = clients.kv.clone();
    commit(&mut clients, "", async move { kv.txn(long_write()).await }).await;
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

/// Puts the keys that [`long_write`] compares.
async fn fill(clients: &mut Clients) {
    let request = TxnRequest {
        success: (0..KEYS).map(|key| put(&format!("f{key}"))).collect(),
        ..Default::default()
    };
    clients.kv.txn(request).await.unwrap();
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

/// Returns a transaction that takes seconds to apply, and then puts the key "done".
fn long_write() -> TxnRequest {
    let compare = Compare {
        key: "f".into(),
        range_end: "g".into(),
        target: CompareTarget::Value.into(),
        target_union: Some(TargetUnion::Value("v".into())),
        ..Default::default()
    };
    TxnRequest {
        compare: vec![compare; COMPARES],
        success: vec![put("done")],
        failure: vec![put("done")],
    }
}

/// Regression: a lease ended before a client had left its silent connection to the frozen leader.
#[tokio::test]
async fn new_leader_gives_leases_their_full_time() {
    let mut cluster = Cluster::start(3, &[]).await;
    grant(&mut cluster.clients().await, 1).await;

    for kills in [true, false] {
        let leader = cluster.leader().await;
        let mut clients = Clients::to(&cluster.members[(leader + 1) % 3].endpoint()).await;
        wait_until("the lease is older", async || {
            seconds_left(&mut clients, 1).await <= TTL_SECS - 3
        })
        .await;

        let failed = Instant::now();
        if kills {
            cluster.members[leader].kill();
        } else {
            cluster.members[leader].pause();
        }
        // This call is forwarded to the failed leader first.
        assert_eq!(renew(&mut clients, "", 3).await.unwrap(), 0);

        // etcd needs an election timeout to replace the leader, and adds another one. The answer
        // and the elapsed time are both rounded down.
        let left = seconds_left(&mut clients, 1).await;
        let promised = TTL_SECS + 2 - failed.elapsed().as_secs().cast_signed() - 1;
        assert!(left >= promised, "{left} s instead of {promised} s");
        if kills {
            cluster.members[leader].restart().await;
        }
    }
}

fn put(key: &str) -> RequestOp {
    RequestOp {
        request: Some(Request::RequestPut(auth::put(key))),
    }
}

async fn grant(clients: &mut Clients, id: i64) {
    let request = LeaseGrantRequest { id, ttl: TTL_SECS };
    clients.lease.lease_grant(request).await.unwrap();
}

async fn renew(clients: &mut Clients, token: &str, id: i64) -> Result<i64, Status> {
    let request = with_token(token, tokio_stream::once(LeaseKeepAliveRequest { id }));
    let mut responses = clients.lease.lease_keep_alive(request).await?.into_inner();
    Ok(responses.message().await?.expect("a response").ttl)
}

async fn seconds_left(clients: &mut Clients, id: i64) -> i64 {
    let request = LeaseTimeToLiveRequest { id, keys: false };
    let answer = retry("the leader reports the remaining time", async || {
        clients.lease.lease_time_to_live(request).await.ok()
    });
    answer.await.into_inner().ttl
}
