//! Floods of unauthorized requests. They must cause no election, no log entries and no failed
//! writes of users.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthUserAddRequest, AuthenticateRequest, LeaseGrantRequest, LeaseRevokeRequest, RequestOp,
        StatusRequest, TxnRequest, request_op::Request as Op,
    },
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
};

use crate::common::{
    Clients, Cluster, DEADLINE,
    auth::{PASSWORD, cluster, leader, log_in, put, range, with_token},
};

/// Long enough that a busy machine misses no heartbeats without a flood.
const ELECTION_TIMEOUT: &str = "--election-timeout=3000";
/// The flood lasts longer than the election timeout, and until both numbers are reached.
const FLOOD_MIN: Duration = Duration::from_secs(4);
const REFUSED_MIN: u64 = 2000;
const WRITES_MIN: u64 = 10;
const CONNECTIONS: usize = 4;
const CONCURRENT_CALLS: usize = 16;

/// Sends requests of seven kinds, which must all be refused, until it is stopped.
async fn send_unauthorized(mut clients: Clients, stop: Arc<AtomicBool>, sent: Arc<AtomicU64>) {
    while !stop.load(Ordering::Relaxed) {
        let forged = with_token("AAAAAAAAAAAAAAAA.1", put("key"));
        let anonymous = AuthUserAddRequest {
            name: "mallory".into(),
            password: "p".into(),
            ..Default::default()
        };
        let op = RequestOp {
            request: Some(Op::RequestPut(put("key"))),
        };
        let txn = TxnRequest {
            success: vec![op],
            ..Default::default()
        };
        let refused = [
            clients.kv.put(put("key")).await.is_err(),
            clients.kv.put(forged).await.is_err(),
            clients.kv.range(range("key", "")).await.is_err(),
            clients.kv.txn(txn).await.is_err(),
            clients
                .lease
                .lease_grant(LeaseGrantRequest { ttl: 60, id: 0 })
                .await
                .is_err(),
            clients
                .lease
                .lease_revoke(LeaseRevokeRequest { id: 1 })
                .await
                .is_err(),
            clients.auth.user_add(anonymous).await.is_err(),
        ];
        assert_eq!(refused, [true; 7]);
        sent.fetch_add(refused.len() as u64, Ordering::Relaxed);
    }
}

/// Logs in with a wrong password repeatedly.
async fn guess_passwords(mut clients: Clients, stop: Arc<AtomicBool>) {
    while !stop.load(Ordering::Relaxed) {
        let request = AuthenticateRequest {
            name: "alice".into(),
            password: "guess".into(),
        };
        clients.auth.authenticate(request).await.unwrap_err();
    }
}

/// Opens connections repeatedly. Half of them send nothing, the others request the member's health.
async fn open_connections(endpoint: String, stop: Arc<AtomicBool>) {
    let mut silent = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        // The connection limit may be reached.
        if let Ok(stream) = TcpStream::connect(&endpoint).await {
            silent.push(stream);
        }
        if silent.len() > 200 {
            silent.clear();
        }
        let Ok(mut stream) = TcpStream::connect(&endpoint).await else {
            continue;
        };
        let sent = stream
            .write_all(b"GET /health HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n")
            .await;
        let mut answer = Vec::new();
        if sent.is_ok() {
            _ = stream.read_to_end(&mut answer).await;
        }
    }
}

async fn status(cluster: &Cluster, member: usize, token: &str) -> (u64, u64) {
    let mut clients = Clients::to(&cluster.members[member].endpoint()).await;
    let status = clients
        .maintenance
        .status(with_token(token, StatusRequest {}))
        .await
        .unwrap()
        .into_inner();
    (status.raft_term, status.raft_applied_index)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unauthorized_floods_do_not_disturb_the_cluster() {
    let grants = [(Type::Readwrite, "a", "b")];
    // The default cost of password hashes.
    let cluster = cluster(
        3,
        &[
            "--bcrypt-cost=10",
            ELECTION_TIMEOUT,
            "--heartbeat-interval=100",
        ],
        &grants,
    )
    .await;
    let mut alice = cluster.clients().await;
    let root = log_in(&mut alice, "root").await;
    let token = log_in(&mut alice, "alice").await;
    let leader_index = leader(&cluster, &root).await;
    let before = status(&cluster, leader_index, &root).await;

    let stop = Arc::<AtomicBool>::default();
    let sent = Arc::<AtomicU64>::default();
    let mut floods = JoinSet::new();
    for endpoint in cluster.endpoints() {
        for _ in 0..CONNECTIONS {
            let clients = Clients::to(&endpoint).await;
            floods.spawn(guess_passwords(clients.clone(), Arc::clone(&stop)));
            (0..CONCURRENT_CALLS).for_each(|_| {
                drop(floods.spawn(send_unauthorized(
                    clients.clone(),
                    Arc::clone(&stop),
                    Arc::clone(&sent),
                )));
            });
        }
        floods.spawn(open_connections(endpoint, Arc::clone(&stop)));
    }
    let mut writes = 0;
    let began = Instant::now();
    while writes < WRITES_MIN
        || sent.load(Ordering::Relaxed) < REFUSED_MIN
        || began.elapsed() < FLOOD_MIN
    {
        assert!(
            began.elapsed() < DEADLINE,
            "{sent:?} refused requests and {writes} writes"
        );
        alice.kv.put(with_token(&token, put("a"))).await.unwrap();
        writes += 1;
    }
    stop.store(true, Ordering::Relaxed);
    while let Some(ended) = floods.join_next().await {
        ended.unwrap();
    }
    let after = status(&cluster, leader_index, &root).await;
    let sent = sent.load(Ordering::Relaxed);
    println!(
        "{sent} refused, {writes} written,  {} entries",
        after.1 - before.1
    );

    assert_eq!(after.0, before.0, "the term changed");
    assert_eq!(leader(&cluster, &root).await, leader_index);
    // Other entries are renewed tokens and the members' own commands.
    assert!(
        after.1 - before.1 <= writes + 50,
        "{} entries for {writes} writes",
        after.1 - before.1
    );

    // A correct password is still accepted.
    let request = AuthenticateRequest {
        name: "alice".into(),
        password: PASSWORD.into(),
    };
    alice.auth.authenticate(request).await.unwrap();
}
