//! Crash tests: members are killed at random while clients write, read and watch.
//!
//! After each run, the test checks that:
//!
//! - every acknowledged write is in the history, at the revision that its response named;
//! - the history contains no other writes, except those with an unknown outcome, and none twice;
//! - all members have the same history and the same hash;
//! - watches received every revision once and in order;
//! - no linearizable read was older than a write acknowledged before it.
//!
//! `QUORATE_TEST_CRASH_SECS` sets how long each test kills members. `QUORATE_TEST_CRASH_SEED` sets
//! the seed for the choice of members.

mod history;
mod workload;

use std::{collections::BTreeMap, time::Duration};

use history::{Change, read_history};
use quorate_proto::etcdserverpb::{CompactionRequest, DeleteRangeRequest, PutRequest};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::time::{Instant, sleep};
use workload::{Observed, Workload};

use crate::common::{
    Clients, Cluster, DEADLINE, ServerCommand, env_number, header_revision, put, put_all,
    range_all, retry, wait_for,
};

const WRITERS: usize = 5;
const WATCHERS: usize = 3;
const READERS: usize = 2;
/// The default of `QUORATE_TEST_CRASH_SECS`.
const CRASH_SECS: u64 = 2;

/// Which members are killed together.
#[derive(Clone, Copy, PartialEq)]
enum Victims {
    /// One or two of three members. Sometimes one is only paused, and resumes with outdated state.
    Some,
    All,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_survive_random_kills() {
    crash_loop(3, Victims::Some, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run` runs"]
async fn writes_survive_kills_of_all_members() {
    crash_loop(3, Victims::All, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run` runs"]
async fn writes_survive_kills_of_a_single_member() {
    crash_loop(1, Victims::All, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn single_member_survives_kills_during_compaction() {
    crash_loop(1, Victims::All, true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn cluster_survives_kills_during_compaction() {
    crash_loop(3, Victims::Some, true).await;
}

/// A member that was offline for longer than the log reaches back receives a snapshot.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_behind_the_log_receives_a_snapshot() {
    const WRITES: i64 = 400;
    let flags: &[&str] = if ServerCommand::is_reference_server() {
        &["--snapshot-count=100"]
    } else {
        &["--snapshot-count=100", "--snapshot-catchup-entries=50"]
    };
    let mut cluster = Cluster::start(3, flags).await;
    for round in 0..2 {
        let behind = (cluster.leader().await + 1) % 3;
        cluster.members[behind].kill();
        let mut c = Clients::to(&cluster.members[(behind + 1) % 3].endpoint()).await;
        let mut revision = put_all(
            &c,
            (0..WRITES).map(|i| (format!("key/{}", i % 40), format!("{round}.{i}"))),
        )
        .await;
        // The history that the member missed is compacted too.
        let compaction = CompactionRequest {
            revision: revision - 100,
            physical: true,
        };
        c.kv.compact(compaction).await.expect("a compaction");
        cluster.members[behind].restart().await;
        let mut restarted = Clients::to(&cluster.members[behind].endpoint()).await;
        let restarted_keys = range_all(&mut restarted)
            .await
            .expect("the member serves linearizable reads");
        assert_eq!(
            restarted_keys,
            range_all(&mut c)
                .await
                .map(|mut all| {
                    all.header.clone_from(&restarted_keys.header);
                    all
                })
                .expect("the other member serves reads")
        );
        let one = c.hash_kv(revision).await.unwrap();
        let other = restarted.hash_kv(revision).await.unwrap();
        assert_eq!(
            (one.hash, one.compact_revision),
            (other.hash, other.compact_revision)
        );
        // The member counts for the quorum again: without another member, writes need it.
        let third = (behind + 2) % 3;
        cluster.members[third].kill();
        let what = "writes succeed with the member that caught up";
        retry(what, async || {
            let request = PutRequest {
                key: "quorum".into(),
                ..Default::default()
            };
            c.kv.put(request).await.ok()
        })
        .await;
        cluster.members[third].restart().await;
        // Later deletes and compactions must also apply to the state from the snapshot.
        for i in (0..40).step_by(2) {
            let request = DeleteRangeRequest {
                key: format!("key/{i}").into(),
                ..Default::default()
            };
            revision = header_revision(
                &c.kv
                    .delete_range(request)
                    .await
                    .expect("a delete")
                    .into_inner()
                    .header,
            );
            let compaction = CompactionRequest {
                revision,
                physical: true,
            };
            restarted
                .kv
                .compact(compaction)
                .await
                .expect("a compaction");
        }
        let keys = [&mut c, &mut restarted].map(async |clients| {
            let all = range_all(clients).await.expect("all keys can be read");
            all.kvs.into_iter().map(|kv| kv.key).collect::<Vec<_>>()
        });
        let [one, other] = keys;
        let one = one.await;
        let other = other.await;
        assert_eq!(one.len(), 21, "half of the 40 keys, and the key `quorum`");
        assert_eq!(one, other);
    }
}

async fn crash_loop(size: usize, victims: Victims, is_compacting: bool) {
    let seed = env_number("QUORATE_TEST_CRASH_SEED").unwrap_or_else(|| rand::rng().random());
    println!("QUORATE_TEST_CRASH_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let mut cluster = Cluster::start(size, &[]).await;
    let workload = Workload::start(
        &cluster.endpoints(),
        WRITERS,
        READERS,
        WATCHERS,
        is_compacting,
        seed,
    );

    let end = Instant::now()
        + Duration::from_secs(env_number("QUORATE_TEST_CRASH_SECS").unwrap_or(CRASH_SECS));
    let mut kills = 0;
    while Instant::now() < end || kills == 0 || !workload.has_done_enough() {
        assert!(
            Instant::now() < end + DEADLINE,
            "the clients make no progress"
        );
        sleep(Duration::from_millis(random.random_range(200..1500))).await;
        let count = match victims {
            Victims::All => size,
            Victims::Some if random.random_ratio(1, 4) => 2,
            Victims::Some => 1,
        };
        let mut order: Vec<usize> = (0..size).collect();
        (1..size).for_each(|i| order.swap(i, random.random_range(0..=i)));
        if victims == Victims::Some && random.random_ratio(1, 4) {
            // A member that is still starting cannot be paused yet.
            cluster.members[order[0]]
                .ready()
                .await
                .expect("a killed member becomes ready");
            cluster.members[order[0]].pause();
            sleep(Duration::from_millis(random.random_range(200..2500))).await;
            cluster.members[order[0]].resume();
            continue;
        }
        for &i in &order[..count] {
            cluster.members[i].kill();
            kills += 1;
        }
        sleep(Duration::from_millis(random.random_range(0..500))).await;
        for &i in &order[..count] {
            cluster.members[i].start();
        }
        // Sometimes the next member is killed while this one is still recovering.
        if random.random_ratio(2, 3) {
            for &i in &order[..count] {
                if let Err(text) = cluster.members[i].ready().await {
                    panic!("a killed member does not start: {text}");
                }
            }
        }
    }
    let revision = wait_until_recovered(&cluster).await;
    let Observed {
        mut ledger,
        watched_history,
    } = workload.finish(revision).await;
    println!(
        "{kills} kills, {} acknowledged, {} unknown, revision {revision}",
        ledger.acknowledged.len(),
        ledger.unknown.len()
    );

    // Writes once more above every compaction: the hash at a compact revision was calculated before
    // the compaction.
    let revision = put(&mut cluster.clients().await, "end", "end").await;
    ledger.acknowledge(revision, vec![("end".into(), Some("end".into()))]);
    for member in &cluster.members {
        let own = range_all(&mut Clients::to(&member.endpoint()).await)
            .await
            .expect("all keys can be read")
            .header;
        assert_eq!(
            header_revision(&own),
            revision,
            "{} is not at the revision of the last write",
            member.name
        );
    }
    let watched_history = check_members(&cluster, revision, watched_history).await;
    check_revisions(&watched_history, revision);
    ledger.check(&watched_history);
}

/// Waits until every member serves linearizable reads. Returns the newest revision.
async fn wait_until_recovered(cluster: &Cluster) -> i64 {
    let mut newest = 0;
    for member in &cluster.members {
        let what = format!("{} serves after the last restart", member.name);
        let answer = wait_for(&what, async || {
            let mut clients = Clients::try_to(&member.endpoint()).await?;
            range_all(&mut clients).await.ok()
        })
        .await;
        newest = newest.max(answer.header.expect("an answer has a header").revision);
    }
    newest
}

/// Compares each member with the history that the watches received: its remaining history, its
/// current keys and its hash. Returns the whole history up to `revision`.
async fn check_members(
    cluster: &Cluster,
    revision: i64,
    mut watched_history: Vec<Change>,
) -> Vec<Change> {
    let watched = watched_history.last().map_or(1, |change| change.revision);
    let mut hashes = Vec::new();
    for member in &cluster.members {
        let mut clients = Clients::to(&member.endpoint()).await;
        let hash = clients
            .hash_kv(revision)
            .await
            .unwrap_or_else(|status| panic!("{}: {status}", member.name));
        hashes.push((hash.hash, hash.compact_revision));
        // Without a compaction this is the whole history.
        let from = hash.compact_revision.max(1);
        let own = read_history(&clients, from, revision).await;
        if member.name == cluster.members[0].name {
            watched_history.extend(
                own.iter()
                    .filter(|change| change.revision > watched)
                    .cloned(),
            );
        }
        let kept: Vec<Change> = watched_history
            .iter()
            .filter(|change| change.revision >= from)
            .cloned()
            .collect();
        // A watch at the compact revision itself returns only those events that the store still
        // needs.
        let above = |changes: &[Change]| {
            changes
                .iter()
                .filter(|change| change.revision > from)
                .cloned()
                .collect::<Vec<_>>()
        };
        assert_eq!(
            above(&own),
            above(&kept),
            "the history of {} differs from that of the watchers",
            member.name
        );
        let present = range_all(&mut clients)
            .await
            .expect("all keys can be read")
            .kvs;
        let present: BTreeMap<String, (i64, String)> = present
            .into_iter()
            .map(|kv| {
                let text = |bytes: bytes::Bytes| {
                    String::from_utf8(bytes.to_vec()).expect("what was written is text")
                };
                (text(kv.key), (kv.mod_revision, text(kv.value)))
            })
            .collect();
        assert_eq!(
            present,
            apply_history(&watched_history),
            "the keys of {} do not match its history",
            member.name
        );
    }
    assert!(
        hashes.windows(2).all(|pair| pair[0] == pair[1]),
        "members have different hashes at revision {revision}: {hashes:?}"
    );
    watched_history
}

/// Returns the keys after all changes of a history, with the revision of their last change.
fn apply_history(history: &[Change]) -> BTreeMap<String, (i64, String)> {
    let mut state = BTreeMap::new();
    for change in history {
        match &change.value {
            Some(value) => state.insert(change.key.clone(), (change.revision, value.clone())),
            None => state.remove(&change.key),
        };
    }
    state
}

/// Checks that there are no gaps: each revision changed at least one key.
fn check_revisions(history: &[Change], newest: i64) {
    let mut expected = 1;
    for change in history {
        assert!(
            change.revision == expected || change.revision == expected + 1,
            "{change:?} follows revision {expected}"
        );
        expected = change.revision;
    }
    assert_eq!(expected, newest, "the history ends at the newest revision");
}
