//! Requests of a Kubernetes API server, and what it expects from the responses.
//!
//! - **Writes** are transactions that compare a key's mod revision. The inner response headers hold
//!   the revision of the write. Plain puts and deletes are not used.
//! - **Lists** are read in pages at a fixed revision.
//! - **Caches** use one watch each, and request progress many times a minute.
//! - **Compaction** is attempted by several API servers at the same time.
//! - **Events** share leases.

mod lists;
mod watches;

use std::time::{Duration, Instant};

use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, Compare, DeleteRangeRequest, LeaseGrantRequest, PutRequest,
        RangeRequest, RangeResponse, RequestOp, ResponseHeader, TxnRequest, TxnResponse,
        WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse, compare,
        request_op::Request as Op, response_op::Response as Answer, watch_request::RequestUnion,
    },
    mvccpb::event::EventType,
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Status, Streaming};

use crate::common::{Clients, Cluster, DEADLINE, SHORT_TTL_SECS, header_revision};

const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";
fn mod_revision_is(key: &str, revision: i64) -> Compare {
    Compare {
        result: compare::CompareResult::Equal as i32,
        target: compare::CompareTarget::Mod as i32,
        key: key.to_owned().into(),
        target_union: Some(compare::TargetUnion::ModRevision(revision)),
        ..Default::default()
    }
}

fn put_of(key: &str, value: &str, lease: i64) -> RequestOp {
    let put = PutRequest {
        key: key.to_owned().into(),
        value: value.to_owned().into(),
        lease,
        ..Default::default()
    };
    RequestOp {
        request: Some(Op::RequestPut(put)),
    }
}

fn get_of(key: &str) -> RequestOp {
    RequestOp {
        request: Some(Op::RequestRange(RangeRequest {
            key: key.to_owned().into(),
            ..Default::default()
        })),
    }
}

fn delete_of(key: &str) -> RequestOp {
    RequestOp {
        request: Some(Op::RequestDeleteRange(DeleteRangeRequest {
            key: key.to_owned().into(),
            ..Default::default()
        })),
    }
}

async fn txn(
    clients: &mut Clients,
    compare: Compare,
    success: Vec<RequestOp>,
    failure: Vec<RequestOp>,
) -> TxnResponse {
    let request = TxnRequest {
        compare: vec![compare],
        success,
        failure,
    };
    clients
        .kv
        .txn(request)
        .await
        .expect("a transaction is answered")
        .into_inner()
}

async fn create(clients: &mut Clients, key: &str, value: &str, lease: i64) -> TxnResponse {
    txn(
        clients,
        mod_revision_is(key, 0),
        vec![put_of(key, value, lease)],
        vec![],
    )
    .await
}

async fn update(clients: &mut Clients, key: &str, value: &str, expected: i64) -> TxnResponse {
    txn(
        clients,
        mod_revision_is(key, expected),
        vec![put_of(key, value, 0)],
        vec![get_of(key)],
    )
    .await
}

async fn delete(clients: &mut Clients, key: &str, expected: i64) -> TxnResponse {
    txn(
        clients,
        mod_revision_is(key, expected),
        vec![delete_of(key)],
        vec![get_of(key)],
    )
    .await
}

/// Returns the end of the range of keys with a prefix that ends in `/`.
fn prefix_end(prefix: &str) -> String {
    format!(
        "{}0",
        prefix
            .strip_suffix('/')
            .expect("the prefix ends in a slash")
    )
}

fn list(prefix: &str, limit: i64, revision: i64) -> RangeRequest {
    let key = prefix.to_owned().into();
    let range_end = prefix_end(prefix).into();
    RangeRequest {
        key,
        range_end,
        limit,
        revision,
        ..Default::default()
    }
}

async fn range(clients: &mut Clients, request: RangeRequest) -> Result<RangeResponse, Status> {
    clients
        .kv
        .range(request)
        .await
        .map(tonic::Response::into_inner)
}

/// Returns the revision of an inner header, which must hold nothing else.
fn inner_revision(header: &Option<ResponseHeader>) -> i64 {
    let header = header.as_ref().expect("an inner response has a header");
    assert_eq!(
        (header.cluster_id, header.member_id, header.raft_term),
        (0, 0, 0),
        "an inner header has only a revision"
    );
    header.revision
}

fn answers(response: TxnResponse) -> Vec<Answer> {
    response
        .responses
        .into_iter()
        .map(|answer| answer.response.expect("a response has a kind"))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_are_created_updated_and_deleted_by_transactions() {
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let key = "/registry/pods/default/a";

    let created = create(&mut c, key, "1", 0).await;
    let first = header_revision(&created.header);
    assert!(created.succeeded);
    let [Answer::ResponsePut(put)] = &answers(created)[..] else {
        panic!("one put")
    };
    assert_eq!((inner_revision(&put.header), &put.prev_kv), (first, &None));

    let again = create(&mut c, key, "2", 0).await;
    assert!(
        !again.succeeded && again.responses.is_empty(),
        "an existing key is not created again"
    );
    assert_eq!(header_revision(&again.header), first);

    let updated = update(&mut c, key, "2", first).await;
    let second = header_revision(&updated.header);
    assert_eq!((updated.succeeded, second), (true, first + 1));
    let [Answer::ResponsePut(put)] = &answers(updated)[..] else {
        panic!("one put")
    };
    assert_eq!(inner_revision(&put.header), second);

    let stale = update(&mut c, key, "3", first).await;
    assert!(!stale.succeeded);
    let [Answer::ResponseRange(current)] = &answers(stale)[..] else {
        panic!("one range")
    };
    assert_eq!(
        (
            inner_revision(&current.header),
            current.count,
            current.kvs.len()
        ),
        (second, 1, 1)
    );
    let kv = &current.kvs[0];
    assert_eq!(
        (
            &kv.value[..],
            kv.create_revision,
            kv.mod_revision,
            kv.version
        ),
        (&b"2"[..], first, second, 2)
    );

    let refused = delete(&mut c, key, first).await;
    assert!(!refused.succeeded);
    let gone = delete(&mut c, key, second).await;
    let third = header_revision(&gone.header);
    assert_eq!((gone.succeeded, third), (true, second + 1));
    let [Answer::ResponseDeleteRange(deleted)] = &answers(gone)[..] else {
        panic!("one delete")
    };
    assert_eq!(
        (inner_revision(&deleted.header), deleted.deleted),
        (third, 1)
    );

    let missing = delete(&mut c, key, second).await;
    let [Answer::ResponseRange(nothing)] = &answers(missing)[..] else {
        panic!("one range")
    };
    assert_eq!(
        (
            inner_revision(&nothing.header),
            nothing.count,
            nothing.kvs.len()
        ),
        (third, 0, 0)
    );

    let recreated = create(&mut c, key, "4", 0).await;
    assert!(recreated.succeeded);
    let object = range(
        &mut c,
        RangeRequest {
            key: key.into(),
            limit: 1,
            ..Default::default()
        },
    )
    .await
    .unwrap();
    assert_eq!(
        (object.kvs[0].version, object.kvs[0].create_revision),
        (1, third + 1),
        "a recreated key has version 1"
    );
}

/// A watch stream that requires a leader, as API servers open it.
struct WatchCache {
    requests: mpsc::Sender<WatchRequest>,
    stream: Streaming<WatchResponse>,
}

impl WatchCache {
    async fn open(clients: &Clients, prefix: &str, start_revision: i64) -> Self {
        let create = WatchCreateRequest {
            key: prefix.to_owned().into(),
            range_end: prefix_end(prefix).into(),
            start_revision,
            prev_kv: true,
            progress_notify: true,
            ..Default::default()
        };
        let (requests, outgoing) = mpsc::channel(64);
        requests
            .send(WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(create)),
            })
            .await
            .expect("the channel is open");
        let mut request = Request::new(ReceiverStream::new(outgoing));
        request
            .metadata_mut()
            .insert("hasleader", "true".parse().expect("a metadata value"));
        let stream = clients
            .watch
            .clone()
            .watch(request)
            .await
            .expect("a watch stream opens")
            .into_inner();
        let mut cache = Self { requests, stream };
        let created = cache.next().await.expect("a watcher is created");
        assert!(
            created.created && !created.canceled && created.events.is_empty(),
            "`created` comes first: {created:?}"
        );
        cache
    }

    async fn next(&mut self) -> Result<WatchResponse, Status> {
        let answer = timeout(DEADLINE, self.stream.message())
            .await
            .expect("a response arrives in time")?;
        answer.ok_or_else(|| Status::ok("the stream ended"))
    }

    async fn request_progress(&self) {
        let request = WatchRequest {
            request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
        };
        self.requests
            .send(request)
            .await
            .expect("the stream accepts requests");
    }
}

/// Whether Kubernetes would request progress from this version. It does from 3.5.13 on.
async fn progress_is_reliable(clients: &mut Clients) -> bool {
    let version = clients.status().await.unwrap().version;
    let parts: Vec<u32> = version
        .split('.')
        .map(|part| part.parse().expect("a version is numbers and dots"))
        .collect();
    (parts[0], parts[1], parts[2]) >= (3, 5, 13)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_three_compacting_servers_wins_each_round() {
    const ROUNDS: i64 = 8;
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let mut last_seen = 0;
    for round in 0..ROUNDS {
        for i in 0..20 {
            let key = format!("/registry/busy/{round}-{i}");
            let value = "1";
            assert!(create(&mut c, &key, value, 0).await.succeeded);
        }
        let mut servers = Vec::new();
        for _ in 0..3 {
            let mut own = cluster.clients().await;
            servers.push(tokio::spawn(async move {
                let compare = Compare {
                    target: compare::CompareTarget::Version as i32,
                    target_union: Some(compare::TargetUnion::Version(round)),
                    ..mod_revision_is("compact_rev_key", 0)
                };
                let value = last_seen.to_string();
                let answer = txn(
                    &mut own,
                    compare,
                    vec![put_of("compact_rev_key", &value, 0)],
                    vec![get_of("compact_rev_key")],
                )
                .await;
                let revision = header_revision(&answer.header);
                if !answer.succeeded {
                    let [Answer::ResponseRange(current)] = &answers(answer)[..] else {
                        panic!("one range")
                    };
                    assert_eq!(
                        current.kvs[0].version,
                        round + 1,
                        "the loser reads the winner's value"
                    );
                    return (false, revision);
                }
                if last_seen > 0 {
                    let request = CompactionRequest {
                        revision: last_seen,
                        physical: false,
                    };
                    own.kv
                        .compact(request)
                        .await
                        .expect("the winner compacts at the revision of the previous round");
                }
                (true, revision)
            }));
        }
        let mut won = Vec::new();
        for server in servers {
            let (is_winner, revision) = server.await.expect("a server does not fail");
            if is_winner {
                won.push(revision);
            }
        }
        assert_eq!(won.len(), 1, "round {round}");
        if last_seen > 1 {
            let past = range(&mut c, list("/registry/", 1, last_seen - 1))
                .await
                .unwrap_err();
            assert_eq!((past.code(), past.message()), (Code::OutOfRange, COMPACTED));
            assert!(
                range(&mut c, list("/registry/", 1, last_seen))
                    .await
                    .is_ok(),
                "the compact revision itself can be read"
            );
            let twice =
                c.kv.compact(CompactionRequest {
                    revision: last_seen,
                    physical: false,
                })
                .await
                .unwrap_err();
            assert_eq!(
                (twice.code(), twice.message()),
                (Code::OutOfRange, COMPACTED)
            );
        }
        last_seen = won[0];
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_of_an_expired_lease_are_deleted_in_one_revision() {
    const EVENTS: usize = 300;
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let grant = |ttl| LeaseGrantRequest { ttl, id: 0 };
    let granted = Instant::now();
    let short = c
        .lease
        .lease_grant(grant(SHORT_TTL_SECS))
        .await
        .unwrap()
        .into_inner();
    let long = c.lease.lease_grant(grant(600)).await.unwrap().into_inner();

    let prefix = "/registry/events/";
    // In few requests: the keys must exist before the lease expires.
    let put = |i| {
        put_of(
            &format!("{prefix}{i:04}"),
            "1",
            if i % 10 == 0 { long.id } else { short.id },
        )
    };
    let puts: Vec<RequestOp> = (0..EVENTS).map(put).collect();
    for success in puts.chunks(100) {
        txn(&mut c, mod_revision_is("none", 0), success.to_vec(), vec![]).await;
    }
    let before = range(&mut c, list(prefix, 0, 0)).await.unwrap();
    let revision = header_revision(&before.header);
    let expiring: Vec<_> = before
        .kvs
        .iter()
        .filter(|kv| kv.lease == short.id)
        .map(|kv| kv.key.clone())
        .collect();
    assert_eq!(expiring.len(), EVENTS * 9 / 10);
    let mut cache = WatchCache::open(&c, prefix, revision + 1).await;
    let answer = loop {
        let answer = cache.next().await.unwrap();
        if !answer.events.is_empty() {
            break answer;
        }
    };
    let lasted = granted.elapsed();
    assert!(
        lasted >= Duration::from_secs(SHORT_TTL_SECS as u64),
        "a lease of {SHORT_TTL_SECS} s expired after {lasted:?}"
    );
    assert_eq!(
        answer.events.len(),
        expiring.len(),
        "one response has all events of the revision"
    );
    for (event, key) in answer.events.iter().zip(&expiring) {
        let kv = event.kv.as_ref().expect("an event has a key");
        assert_eq!(
            (event.r#type, &kv.key, kv.mod_revision),
            (EventType::Delete as i32, key, revision + 1)
        );
        assert_eq!(event.prev_kv.as_ref().map(|kv| kv.lease), Some(short.id));
    }
    let after = range(&mut c, list(prefix, 0, 0)).await.unwrap();
    assert_eq!(
        (after.count as usize, header_revision(&after.header)),
        (EVENTS / 10, revision + 1)
    );
}
