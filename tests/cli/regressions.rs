//! Bugs of etcd that must not occur here, each with the number of its etcd issue.

use std::time::Duration;

use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest,
        PutRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
        watch_request::RequestUnion,
    },
    mvccpb::event::EventType,
};
use tokio::{
    sync::mpsc,
    time::{sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use crate::common::{
    Clients, Cluster, DEADLINE, SHORT_TTL_SECS, ServerCommand, header_revision, put, range_all,
    wait_until,
};

/// Time to wait before concluding that nothing arrives.
const QUIET_PERIOD: Duration = Duration::from_millis(700);

async fn delete(c: &mut Clients, key: &str) -> i64 {
    let request = DeleteRangeRequest {
        key: key.to_owned().into(),
        ..Default::default()
    };
    header_revision(
        &c.kv
            .delete_range(request)
            .await
            .unwrap()
            .into_inner()
            .header,
    )
}

async fn compact(c: &mut Clients, revision: i64) {
    c.kv.compact(CompactionRequest {
        revision,
        physical: true,
    })
    .await
    .unwrap();
}

struct Watcher {
    requests: mpsc::Sender<WatchRequest>,
    stream: Streaming<WatchResponse>,
}

impl Watcher {
    async fn from(c: &Clients, key: &str, start_revision: i64) -> Self {
        let (requests, outgoing) = mpsc::channel(16);
        let create = WatchCreateRequest {
            key: key.to_owned().into(),
            start_revision,
            ..Default::default()
        };
        requests
            .send(WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(create)),
            })
            .await
            .unwrap();
        let stream = c
            .watch
            .clone()
            .watch(ReceiverStream::new(outgoing))
            .await
            .unwrap()
            .into_inner();
        let mut watcher = Self { requests, stream };
        assert!(watcher.next().await.created);
        watcher
    }

    async fn next(&mut self) -> WatchResponse {
        timeout(DEADLINE, self.stream.message())
            .await
            .expect("a response arrives")
            .unwrap()
            .expect("the stream stays open")
    }
}

/// 17780: after a crash the revision was taken from the newest record, which compaction could have
/// removed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revision_survives_compaction_and_crash() {
    if ServerCommand::is_reference_server() {
        return;
    }
    let mut cluster = Cluster::single().await;
    for _ in 0..4 {
        let mut c = cluster.clients().await;
        put(&mut c, "a", "1").await;
        let mut newest = 0;
        for _ in 0..3 {
            put(&mut c, "b", "1").await;
            newest = delete(&mut c, "b").await;
        }
        delete(&mut c, "a").await;
        newest += 1;
        compact(&mut c, newest).await;
        cluster.members[0].kill();
        cluster.members[0].restart().await;
        let mut c = cluster.clients().await;
        assert_eq!(
            header_revision(&range_all(&mut c).await.unwrap().header),
            newest
        );
        assert_eq!(put(&mut c, "c", "1").await, newest + 1);
        delete(&mut c, "c").await;
    }
}

/// Our own bug: the second compaction removed a tombstone but not the older versions of its key, so
/// the deleted key came back. The first compaction had swept nothing. Found by seed 14 of the watch
/// conformance runs on three members.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_key_stays_deleted_after_compactions() {
    let mut cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    for value in ["1", "2"] {
        put(&mut c, "a", value).await;
    }
    let deleted = delete(&mut c, "a").await;
    put(&mut c, "b", "1").await;
    // The bug occurred only if all records were on disk before the first compaction.
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    let mut c = cluster.clients().await;
    for at in [deleted, deleted + 1] {
        compact(&mut c, at).await;
        let keys: Vec<_> = range_all(&mut c)
            .await
            .unwrap()
            .kvs
            .into_iter()
            .map(|kv| kv.key)
            .collect();
        assert_eq!(keys, ["b"], "after the compaction at {at}");
    }
    let created = put(&mut c, "a", "3").await;
    let all = range_all(&mut c).await.unwrap();
    assert_eq!(
        (all.kvs[0].create_revision, all.kvs[0].version),
        (created, 1)
    );
}

/// 18089 and 19179: a compaction at the revision of a delete hid that delete from watches that
/// start there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watch_from_compact_revision_includes_its_delete() {
    if ServerCommand::is_reference_server() {
        return;
    }
    let mut cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    put(&mut c, "a", "1").await;
    let at = delete(&mut c, "a").await;
    put(&mut c, "a", "2").await;
    compact(&mut c, at).await;
    for _ in 0..2 {
        let c = cluster.clients().await;
        let mut watcher = Watcher::from(&c, "a", at).await;
        let mut events = Vec::new();
        while events.len() < 2 {
            let answer = watcher.next().await;
            assert!(!answer.canceled, "{answer:?}");
            events.extend(
                answer
                    .events
                    .into_iter()
                    .map(|event| (event.r#type, event.kv.unwrap().mod_revision)),
            );
        }
        assert_eq!(
            events,
            [
                (EventType::Delete as i32, at),
                (EventType::Put as i32, at + 1)
            ]
        );
        cluster.members[0].kill();
        cluster.members[0].restart().await;
    }
}

/// 20221: a watch from a future revision received earlier events and progress, most often on a
/// lagging member.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watch_from_future_revision_gets_no_earlier_events() {
    if ServerCommand::is_reference_server() {
        return;
    }
    let cluster = Cluster::stable(3, &[]).await;
    let mut c = cluster.clients().await;
    let now = put(&mut c, "a", "0").await;
    let start = now + 10;
    let mut watches = Vec::new();
    for endpoint in cluster.endpoints() {
        watches.push(Watcher::from(&Clients::to(&endpoint).await, "a", start).await);
    }
    for revision in now + 1..start {
        assert_eq!(put(&mut c, "a", "early").await, revision);
        for watcher in &watches {
            let request = WatchRequest {
                request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
            };
            watcher.requests.send(request).await.unwrap();
        }
    }
    for watcher in &mut watches {
        let early = timeout(QUIET_PERIOD, watcher.stream.message()).await;
        assert!(
            early.is_err(),
            "a watch sent a response before its start revision: {early:?}"
        );
    }
    assert_eq!(put(&mut c, "a", "due").await, start);
    for watcher in &mut watches {
        let answer = watcher.next().await;
        assert_eq!(
            (
                answer.events.len(),
                answer.events[0].kv.as_ref().unwrap().mod_revision
            ),
            (1, start)
        );
    }
}

/// 15247 and similar: leases and their keys survive a crash, and a lease that expired during the
/// downtime is revoked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leases_and_their_keys_survive_a_crash() {
    let mut cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    for (id, ttl) in [(1, SHORT_TTL_SECS), (2, 600)] {
        c.lease
            .lease_grant(LeaseGrantRequest { ttl, id })
            .await
            .unwrap();
        for key in ["a", "b"] {
            let request = PutRequest {
                key: format!("{key}{id}").into(),
                lease: id,
                ..Default::default()
            };
            c.kv.put(request).await.unwrap();
        }
    }
    put(&mut c, "b2", "detached").await;
    cluster.members[0].kill();
    sleep(Duration::from_secs(1)).await;
    cluster.members[0].restart().await;
    let mut c = cluster.clients().await;
    let held = c
        .lease
        .lease_time_to_live(LeaseTimeToLiveRequest { id: 2, keys: true })
        .await
        .unwrap()
        .into_inner();
    assert_eq!((held.granted_ttl, held.keys), (600, vec!["a2".into()]));
    assert!(held.ttl > 400, "{} s are left", held.ttl);
    wait_until("the short lease expires after the restart", async || {
        let keys: Vec<_> = range_all(&mut c)
            .await
            .unwrap()
            .kvs
            .into_iter()
            .map(|kv| kv.key)
            .collect();
        keys == ["a2", "b2"]
    })
    .await;
    let ended = c
        .lease
        .lease_time_to_live(LeaseTimeToLiveRequest { id: 1, keys: true })
        .await
        .unwrap()
        .into_inner();
    assert_eq!((ended.ttl, ended.granted_ttl), (-1, 0));
}
