//! The watches that fill the caches of an API server, and their progress.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_proto::etcdserverpb::RangeRequest;
use tokio::time::timeout;
use tonic::{Code, Request};

use super::{WatchCache, create, list, progress_is_reliable, range, update};
use crate::common::{Clients, Cluster, DEADLINE, ServerCommand, header_revision, wait_for};

const NO_LEADER: &str = "etcdserver: no leader";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watch_progress_never_precedes_events() {
    const WRITES: i64 = 1500;
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let prefix = "/registry/leases/";
    let start = header_revision(&create(&mut c, &format!("{prefix}0"), "1", 0).await.header);
    let reliable = progress_is_reliable(&mut c).await;
    let mut cache = WatchCache::open(&c, prefix, start + 1).await;

    let mut writer = cluster.clients().await;
    // Every revision is an event under this prefix.
    let writing = tokio::spawn(async move {
        let mut revisions = BTreeMap::new();
        for i in 0..WRITES {
            let key = format!("/registry/leases/{}", i % 7);
            let known = revisions
                .get(&key)
                .copied()
                .unwrap_or(if i % 7 == 0 { start } else { 0 });
            let done = update(&mut writer, &key, &i.to_string(), known).await;
            assert!(done.succeeded);
            revisions.insert(key, header_revision(&done.header));
        }
    });
    let mut seen = start;
    let mut progress = 0;
    let end = start + WRITES;
    let mut asked = Instant::now();
    // The last progress response must include the last write.
    while seen < end || (reliable && progress < end) {
        if asked.elapsed() > Duration::from_millis(5) {
            cache.request_progress().await;
            asked = Instant::now();
        }
        let Ok(answer) = timeout(Duration::from_millis(20), cache.stream.message()).await else {
            continue;
        };
        let answer = answer.unwrap().expect("the stream stays open");
        let revision = header_revision(&answer.header);
        if answer.events.is_empty() {
            assert!(!answer.canceled, "{answer:?}");
            assert!(
                !reliable || revision <= seen,
                "progress revision {revision}, but events only up to {seen}"
            );
            assert!(
                revision >= progress && revision >= start,
                "progress goes back from {progress} to {revision}"
            );
            progress = revision;
            continue;
        }
        for event in &answer.events {
            let kv = event.kv.as_ref().expect("an event has a key");
            assert_eq!(
                kv.mod_revision,
                seen + 1,
                "every revision is received once and in order"
            );
            assert!(!reliable || kv.mod_revision > progress);
            assert_eq!(
                event.prev_kv.is_some(),
                kv.create_revision != kv.mod_revision,
                "an update has a previous value"
            );
            seen = kv.mod_revision;
        }
        assert!(revision >= seen, "the header is not older than its events");
    }
    writing.await.expect("the writer does not fail");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_watch_reports_progress_periodically() {
    let interval = if ServerCommand::is_reference_server() {
        "--experimental-watch-progress-notify-interval"
    } else {
        "--watch-progress-notify-interval"
    };
    let cluster = Cluster::start(1, &[&format!("{interval}=100ms")]).await;
    let mut c = cluster.clients().await;
    let mut cache = WatchCache::open(&c, "/registry/idle/", 0).await;
    let written = header_revision(&create(&mut c, "/registry/busy/a", "1", 0).await.header);
    wait_for("progress up to the last write", async || {
        let answer = cache.next().await.unwrap();
        assert!(
            answer.events.is_empty() && !answer.canceled && answer.watch_id == 0,
            "{answer:?}"
        );
        (header_revision(&answer.header) >= written).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn eighty_watches_share_one_connection() {
    const STREAMS: usize = 80;
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let mut caches = Vec::new();
    for i in 0..STREAMS {
        caches.push(WatchCache::open(&c, &format!("/registry/kind-{i:02}/"), 0).await);
    }
    for i in 0..STREAMS {
        assert!(
            create(&mut c, &format!("/registry/kind-{i:02}/a"), "1", 0)
                .await
                .succeeded
        );
    }
    for (i, cache) in caches.iter_mut().enumerate() {
        let answer = cache.next().await.unwrap();
        let key = answer.events[0]
            .kv
            .as_ref()
            .expect("an event has a key")
            .key
            .clone();
        assert_eq!(
            (answer.events.len(), key),
            (1, format!("/registry/kind-{i:02}/a").into())
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_quorum_watches_end_and_serializable_reads_work() {
    let mut cluster = Cluster::start(3, &[]).await;
    let leader = cluster.leader().await;
    let alone = (leader + 1) % 3;
    let mut c = Clients::to(&cluster.members[alone].endpoint()).await;
    create(&mut c, "/registry/a", "1", 0).await;
    let mut cache = WatchCache::open(&c, "/registry/", 0).await;
    for i in (0..3).filter(|&i| i != alone) {
        cluster.members[i].kill();
    }
    let ended = timeout(DEADLINE, async {
        loop {
            if let Err(status) = cache.next().await {
                return status;
            }
        }
    });
    let status = ended.await.expect("the watch ends");
    assert_eq!(
        (status.code(), status.message()),
        (Code::Unavailable, NO_LEADER)
    );

    let mut refused = Request::new(list("/registry/", 0, 0));
    refused
        .metadata_mut()
        .insert("hasleader", "true".parse().expect("a metadata value"));
    let status = c.kv.range(refused).await.unwrap_err();
    assert_eq!(
        (status.code(), status.message()),
        (Code::Unavailable, NO_LEADER)
    );
    let local = range(
        &mut c,
        RangeRequest {
            serializable: true,
            ..list("/registry/", 0, 0)
        },
    )
    .await
    .unwrap();
    assert_eq!(local.count, 1);
    let linearizable = timeout(
        Duration::from_secs(3),
        range(&mut c, list("/registry/", 0, 0)),
    )
    .await;
    assert!(
        !matches!(linearizable, Ok(Ok(_))),
        "a linearizable read needs a quorum: {linearizable:?}"
    );

    for i in (0..3).filter(|&i| i != alone) {
        cluster.members[i].start();
    }
    wait_for("reads succeed with a quorum", async || {
        range(&mut c, list("/registry/", 0, 0)).await.ok()
    })
    .await;
}
