//! `migrate live` with a real etcd 3.5.1 as the source, and with quorate.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AlarmRequest, AlarmType, AuthUserAddRequest, CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, PutRequest,
        RangeRequest, WatchCreateRequest, WatchRequest, alarm_request::AlarmAction, watch_request::RequestUnion,
    },
    migration::{Begin, StatusRequest, Step, migration_client::MigrationClient, step::Action},
};
use tokio::task::JoinHandle;
use tonic::Code;

use crate::{
    common::{
        Clients, Cluster, DEADLINE, ServerCommand, StoreWatch,
        auth::{self, with_token},
        blocking::quorate,
        migration::{Copying, STEPS, data, fail, run, text, write_randomly},
        put, range_all, wait_until,
    },
    programs,
};

pub async fn etcd(size: usize) -> Cluster {
    let etcd = ServerCommand::from_line(text(&programs::etcd().await.join("etcd")));
    Cluster::start_with(&etcd, size, &["--bcrypt-cost=4"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_move_from_a_running_etcd() {
    let (source, target) = (etcd(1).await, Cluster::start(3, &["--bcrypt-cost=4"]).await);
    let mut early = StoreWatch::from(&target.clients().await, 1).await.unwrap();
    assert!(early.next().await.unwrap().created);
    let mut theirs = source.clients().await;
    write_randomly(&mut theirs, 1, STEPS).await;
    auth::enable(&mut theirs, &[(Type::Readwrite, "app/", "app0"), (Type::Read, "other", "")]).await;
    let copying = Copying::start(&source, &target);
    // A watch from before cannot see keys without permission.
    let ended = tokio::time::timeout(DEADLINE, early.next()).await.unwrap();
    assert!(ended.unwrap_err().message().contains("authentication was enabled"));

    // Changes while the command follows.
    let token = auth::log_in(&mut theirs, "root").await;
    theirs.lease.lease_grant(with_token(&token, LeaseGrantRequest { id: 77, ttl: 600 })).await.unwrap();
    let late = PutRequest { key: "app/late".into(), value: "v".into(), lease: 77, ..PutRequest::default() };
    theirs.kv.put(with_token(&token, late.clone())).await.unwrap();
    let carol = AuthUserAddRequest { name: "carol".into(), password: auth::PASSWORD.into(), ..Default::default() };
    theirs.auth.user_add(with_token(&token, carol)).await.unwrap();
    wait_until("the target is less than a second behind", async || {
        let status = run(&source, &target, &["--status"]);
        assert!(status.contains("state: copying"), "{status}");
        status.contains("lag: 0.")
    })
    .await;

    // The new cluster has the users, and refuses writes.
    let mut ours = target.clients().await;
    let our_token = auth::log_in(&mut ours, "root").await;
    let renewal = tokio_stream::once(quorate_proto::etcdserverpb::LeaseKeepAliveRequest { id: 77 });
    let mut renewed = ours.lease.lease_keep_alive(with_token(&our_token, renewal)).await.unwrap().into_inner();
    assert_eq!(renewed.message().await.unwrap_err().code(), Code::Unavailable, "the lease has not expired");
    let refused = ours.kv.put(with_token(&our_token, late.clone())).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert!(refused.message().contains("receives data"), "{refused}");

    let finished = run(&source, &target, &["--finish", "--clients-stopped"]);
    assert!(finished.contains("Writes were refused for"), "{finished}");
    drop(copying);
    let expected = data(&source).await;
    assert_eq!((expected.leases.len(), expected.users.len()), (6, 4));
    assert_eq!(expected, data(&target).await);
    let frozen = theirs.kv.put(with_token(&token, late.clone())).await.unwrap_err();
    assert_eq!(frozen.code(), Code::DataLoss);
    let mut ours = Clients::to(&target.members[1].endpoint()).await;
    let our_token = auth::log_in(&mut ours, "carol").await;
    assert_eq!(ours.kv.put(with_token(&our_token, late.clone())).await.unwrap_err().code(), Code::PermissionDenied);
    let our_token = auth::log_in(&mut ours, "alice").await;
    ours.kv.put(with_token(&our_token, late)).await.unwrap();
}

/// Writers with separate keys.
pub struct Writers {
    tasks: Vec<JoinHandle<BTreeMap<String, i64>>>,
    stop: Arc<AtomicBool>,
}

impl Writers {
    /// Number of keys of each writer.
    const KEYS: i64 = 50;

    pub async fn start(cluster: &Cluster) -> Self {
        let (stop, mut tasks) = (Arc::new(AtomicBool::new(false)), Vec::new());
        for (number, endpoint) in cluster.endpoints().iter().enumerate() {
            tasks.push(tokio::spawn(Self::write(number, Clients::to(endpoint).await, Arc::clone(&stop))));
        }
        Self { tasks, stop }
    }

    /// Returns the last acknowledged value of each key. A later one may have been written too.
    async fn write(number: usize, mut clients: Clients, stop: Arc<AtomicBool>) -> BTreeMap<String, i64> {
        let mut acknowledged = BTreeMap::new();
        for value in 1.. {
            if stop.load(Ordering::Relaxed) {
                break;
            }
            let key = format!("w{number}/{}", value % Self::KEYS);
            let request = PutRequest { key: key.clone().into(), value: value.to_string().into(), ..PutRequest::default() };
            match clients.kv.put(request).await {
                Ok(_) => _ = acknowledged.insert(key, value),
                // The member was killed, there is no leader, or the cluster is frozen.
                Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
        acknowledged
    }

    /// Checks that a cluster has all acknowledged writes.
    pub async fn check(self, clients: &mut Clients) {
        self.stop.store(true, Ordering::Relaxed);
        let found = range_all(clients).await.unwrap().kvs;
        let found: BTreeMap<&[u8], i64> =
            found.iter().filter_map(|kv| Some((&*kv.key, std::str::from_utf8(&kv.value).ok()?.parse().ok()?))).collect();
        for task in self.tasks {
            for (key, value) in task.await.unwrap() {
                assert!(found[key.as_bytes()] >= value, "{key}: {} instead of {value}", found[key.as_bytes()]);
            }
        }
    }
}

/// Watches all keys of a cluster, and checks that no revision is missing.
async fn watch_all(mut clients: Clients, from: i64, to: i64) {
    let watch = WatchCreateRequest { key: "\0".into(), range_end: "\0".into(), start_revision: from, ..Default::default() };
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(watch)) };
    let (requests, receiver) = tokio::sync::mpsc::channel(1);
    requests.send(create).await.unwrap();
    let stream = tokio_stream::wrappers::ReceiverStream::new(receiver);
    let mut replies = clients.watch.watch(stream).await.unwrap().into_inner();
    let mut last = from - 1;
    while last < to {
        for event in replies.message().await.unwrap().unwrap().events {
            let revision = event.kv.unwrap().mod_revision;
            assert!(revision == last || revision == last + 1, "{revision} after {last}");
            last = revision;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_migration_survives_failures_on_both_sides() {
    let (mut source, mut target) = (etcd(3).await, Cluster::start(3, &[]).await);
    let writers = Writers::start(&source).await;
    let copying = Copying::start(&source, &target);
    let mut theirs = source.clients().await;
    let watched_from = put(&mut theirs, "watched", "v").await;

    // The command is killed, and the source compacts what the target has not received.
    drop(copying);
    wait_until("the source goes on", async || put(&mut theirs, "gone", "v").await > watched_from + 200).await;
    let revision = put(&mut theirs, "kept", "v").await;
    theirs.kv.compact(CompactionRequest { revision, physical: true }).await.unwrap();
    let copying = Copying::start(&source, &target);

    // Both leaders are killed.
    for cluster in [&mut source, &mut target] {
        let leader = cluster.leader().await;
        cluster.members[leader].kill();
        cluster.leader().await;
        cluster.members[leader].restart().await;
    }
    let finished = run(&source, &target, &["--finish", "--clients-stopped"]);
    assert!(finished.contains("Writes were refused for"), "{finished}");
    drop(copying);
    let mut theirs = source.clients().await;
    for member in &target.members {
        let mut ours = Clients::to(&member.endpoint()).await;
        let hashes = [theirs.hash_kv(0).await.unwrap(), ours.hash_kv(0).await.unwrap()];
        assert_eq!(hashes[0].hash, hashes[1].hash);
    }
    let mut ours = target.clients().await;
    writers.check(&mut ours).await;
    let last = put(&mut ours, "after", "v").await;
    tokio::time::timeout(DEADLINE, watch_all(ours, revision + 1, last)).await.unwrap();
}

/// Leaves both clusters as a command does that was killed after it had frozen the source.
async fn freeze(source: &Cluster, target: &Cluster, session: u64) {
    let mut theirs = source.clients().await;
    let header = theirs.kv.range(RangeRequest { key: "k".into(), ..Default::default() }).await.unwrap().into_inner().header;
    let mut steps = MigrationClient::new(target.clients().await.channel);
    let previous = steps.status(StatusRequest {}).await.unwrap().into_inner().session;
    let begin = Action::Begin(Begin { source: header.unwrap().cluster_id, freezes: true, previous });
    steps.apply(Step { session, number: 1, action: Some(begin) }).await.unwrap();
    raise(&mut theirs, AlarmType::Nospace, session).await;
    raise(&mut theirs, AlarmType::Corrupt, session).await;
}

async fn raise(clients: &mut Clients, alarm: AlarmType, member_id: u64) {
    let alarm = AlarmRequest { action: AlarmAction::Activate.into(), member_id, alarm: alarm.into() };
    clients.maintenance.alarm(alarm).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_switch_can_be_undone_or_finished() {
    let (source, target) = (etcd(1).await, Cluster::single().await);
    let mut theirs = source.clients().await;
    put(&mut theirs, "k", "v").await;

    freeze(&source, &target, 5).await;
    let request = PutRequest { key: "k".into(), value: "w".into(), ..PutRequest::default() };
    assert_eq!(theirs.kv.put(request.clone()).await.unwrap_err().code(), Code::DataLoss);
    assert!(run(&source, &target, &["--status"]).contains("the source is frozen"));
    run(&source, &target, &["--abort"]);
    theirs.kv.put(request.clone()).await.unwrap();

    // Without enough time, the command releases the source.
    assert!(fail(&source, &target, &["--finish", "--clients-stopped", "--max-freeze=0s"]).contains("took longer than"));
    theirs.kv.put(request.clone()).await.unwrap();

    freeze(&source, &target, 6).await;
    run(&source, &target, &["--finish", "--clients-stopped"]);
    let mut ours = target.clients().await;
    assert_eq!(range_all(&mut theirs).await.unwrap().kvs, range_all(&mut ours).await.unwrap().kvs);
    ours.kv.put(request.clone()).await.unwrap();

    // Now the source must stay frozen, also for deletes after its disk is full.
    raise(&mut theirs, AlarmType::Nospace, 1).await;
    let delete = DeleteRangeRequest { key: "k".into(), ..Default::default() };
    assert_eq!(theirs.kv.delete_range(delete).await.unwrap_err().code(), Code::DataLoss);
    assert!(fail(&source, &target, &["--abort"]).contains("complete"));
    assert_eq!(theirs.kv.put(request).await.unwrap_err().code(), Code::DataLoss);
    assert!(run(&source, &target, &["--finish", "--clients-stopped"]).contains("complete"));
}

/// etcd 3.5.1 drops a delete at the compact revision, so a watch cannot copy it.
#[tokio::test]
async fn compaction_of_one_more_revision_is_noticed() {
    let (source, target) = (etcd(1).await, Cluster::single().await);
    let change = |words: &[&str]| quorate(&[&["--endpoints", &source.endpoints()[0]], words].concat());
    change(&["put", "deleted", "v"]);
    change(&["compaction", "2", "--physical"]);
    drop(Copying::start(&source, &target));
    change(&["del", "deleted"]);
    change(&["compaction", "3", "--physical"]);
    change(&["put", "kept", "v"]);
    run(&source, &target, &["--finish", "--clients-stopped"]);
    assert_eq!(range_all(&mut target.clients().await).await.unwrap().count, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn etcd_that_serves_v2_is_not_switched_while_clients_may_run() {
    let with_v2 = ServerCommand::from_line(text(&programs::etcd().await.join("etcd")));
    let (source, target) = (Cluster::start_with(&with_v2, 1, &["--enable-v2"]).await, Cluster::single().await);
    assert!(fail(&source, &target, &["--finish"]).contains("serves a v2 store"));
    assert!(run(&etcd(1).await, &target, &["--finish"]).contains("open for writes"));
}
