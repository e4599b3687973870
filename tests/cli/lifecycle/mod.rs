//! Responses of a member while it starts and while it stops.
//!
//! Other tests wait until a member reports that it is ready. Real clients do not wait. Here
//! [`Probes`] send requests of every kind from before the port is open until the process has
//! exited. Each response must be correct, or an error that clients retry.

pub mod corruption;
mod data_dir;
mod flags;
mod probes;
mod remedies;
mod waiting;
mod way_back;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
    time::Duration,
};

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, MemberAddRequest, PutRequest,
    RangeRequest,
};
use tokio::{task::JoinSet, time::sleep};
use tonic::Status;

use self::probes::{Probes, UnauthenticatedReader};
use crate::common::{Clients, Cluster, Member, auth, header_revision, put, put_all, wait_until};

/// Time for which a member stays down or paused while the others continue.
const OUTAGE: Duration = Duration::from_millis(700);
/// Keys that a joining member must receive before it may answer.
const KEYS: usize = 1_000;

/// Clients that write without a pause and record the highest acknowledged revision.
struct Load {
    stop: Arc<AtomicBool>,
    writers: JoinSet<()>,
}

impl Load {
    fn start(endpoints: &[String], acknowledged: &Arc<AtomicI64>) -> Self {
        let stop = Arc::<AtomicBool>::default();
        let mut writers = JoinSet::new();
        for (number, endpoint) in endpoints.iter().enumerate() {
            let endpoint = endpoint.clone();
            let stop = Arc::clone(&stop);
            let acknowledged = Arc::clone(acknowledged);
            writers.spawn(async move {
                let mut clients = Clients::try_to(&endpoint).await.expect("the member serves");
                while !stop.load(Ordering::SeqCst) {
                    let request = PutRequest {
                        key: format!("load/{number}").into(),
                        value: "x".into(),
                        ..Default::default()
                    };
                    // A member that has just lost leadership refuses writes until the new leader is
                    // known.
                    if let Ok(answer) = clients.kv.put(request).await {
                        acknowledged.fetch_max(
                            header_revision(&answer.into_inner().header),
                            Ordering::SeqCst,
                        );
                    }
                }
            });
        }
        Self { stop, writers }
    }

    async fn end(mut self) {
        self.stop.store(true, Ordering::SeqCst);
        while let Some(ended) = self.writers.join_next().await {
            ended.unwrap();
        }
    }
}

/// Starts a member while probes run, and waits until it has answered them.
async fn start(member: &mut Member, probes: &Probes) {
    probes.set_floor();
    member.start();
    member.ready().await.unwrap_or_else(|text| panic!("{text}"));
    probes.wait_for_responses().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_are_correct_during_start_and_stop() {
    let mut cluster = Cluster::start(3, &[]).await;
    let acknowledged = Arc::new(AtomicI64::new(1));
    let load = Load::start(&cluster.endpoints()[..2], &acknowledged);
    let probes = Probes::start(&cluster.members[2].endpoint(), &acknowledged);
    probes.wait_for_responses().await;

    cluster.members[2].kill();
    start(&mut cluster.members[2], &probes).await;

    cluster.members[2].kill();
    sleep(OUTAGE).await;
    start(&mut cluster.members[2], &probes).await;

    cluster.members[2].pause();
    sleep(OUTAGE).await;
    cluster.members[2].resume();
    probes.wait_for_responses().await;

    for target in [2, 0] {
        cluster.move_leader(target).await;
        probes.wait_for_responses().await;
    }
    cluster.move_leader(2).await;
    for _ in 0..2 {
        let status = cluster.members[2].terminate().await;
        assert!(status.success(), "{status}");
        start(&mut cluster.members[2], &probes).await;
    }
    load.end().await;
    probes.end().await;
}

/// Regression: a member that joined a cluster of 30,000 keys returned "0 keys" for two seconds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn joining_member_answers_only_with_all_keys() {
    let cluster = Cluster::start(1, &["--snapshot-catchup-entries=10"]).await;
    let mut clients = cluster.clients().await;
    let revision = put_all(
        &clients,
        (0..KEYS).map(|number| (format!("key/{number:05}"), "x".repeat(1000))),
    )
    .await;
    let acknowledged = Arc::new(AtomicI64::new(revision));
    let mut joiner = cluster.extra_member("m2");
    let request = MemberAddRequest {
        peer_ur_ls: vec![joiner.peer_url()],
        is_learner: false,
    };
    clients.cluster.member_add(request).await.unwrap();
    let initial = format!(
        "m1={},m2={}",
        cluster.members[0].peer_url(),
        joiner.peer_url()
    );
    joiner.set_initial_cluster(&initial, "existing");
    let probes = Probes::start(&joiner.endpoint(), &acknowledged);
    start(&mut joiner, &probes).await;
    let all = RangeRequest {
        key: "key/".into(),
        range_end: "key0".into(),
        serializable: true,
        count_only: true,
        ..Default::default()
    };
    let found = Clients::to(&joiner.endpoint())
        .await
        .kv
        .range(all)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(found.count, KEYS as i64);
    probes.end().await;
}

/// Regression: authentication was enabled while a member was down. After its restart it answered
/// 252 reads without a user.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_member_enforces_auth_enabled_while_down() {
    let mut cluster = Cluster::start(3, &["--bcrypt-cost=4"]).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "secret", "value").await;
    cluster.members[2].kill();
    cluster.leader().await;
    auth::enable(&mut clients, &[]).await;
    let reader = UnauthenticatedReader::start_reading("secret", &cluster.members[2].endpoint());
    cluster.members[2].restart().await;
    reader.expect_refusals().await;
}

/// Regression: the header held the store's revision at the time of the reply, which could be later
/// than the deletion.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_revoke_returns_the_revision_of_its_deletes() {
    let cluster = Cluster::single().await;
    let load = Load::start(&vec![cluster.members[0].endpoint(); 8], &Arc::default());
    let mut clients = cluster.clients().await;
    for number in 0..100 {
        let id = clients
            .lease
            .lease_grant(LeaseGrantRequest { ttl: 60, id: 0 })
            .await
            .unwrap()
            .into_inner()
            .id;
        let key = format!("leased/{number}");
        clients
            .kv
            .put(PutRequest {
                key: key.clone().into(),
                lease: id,
                ..Default::default()
            })
            .await
            .unwrap();
        let revoked = clients
            .lease
            .lease_revoke(LeaseRevokeRequest { id })
            .await
            .unwrap()
            .into_inner();
        let revision = header_revision(&revoked.header);
        assert_eq!(
            (
                count_at(&mut clients, &key, revision - 1).await,
                count_at(&mut clients, &key, revision).await
            ),
            (1, 0)
        );
    }
    load.end().await;
}

async fn count_at(clients: &mut Clients, key: &str, revision: i64) -> i64 {
    let request = RangeRequest {
        key: key.to_owned().into(),
        revision,
        ..Default::default()
    };
    clients.kv.range(request).await.unwrap().into_inner().count
}

/// Regression: a stopping member answered writes in flight with "too many requests", which clients
/// do not retry.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_in_flight_at_shutdown_are_retryable() {
    for size in [1, 3] {
        stop_leaders_under_writes(Cluster::start(size, &[]).await).await;
    }
}

async fn stop_leaders_under_writes(mut cluster: Cluster) {
    for _ in 0..3 {
        let leader = cluster.leader().await;
        let mut writers = JoinSet::new();
        for number in 0..32 {
            let endpoint = cluster.members[leader].endpoint();
            writers.spawn(async move { write_until_error(&endpoint, number).await });
        }
        let mut direct = Clients::to(&cluster.members[leader].endpoint()).await;
        wait_until("every writer has written a key", async || {
            count(&mut direct, "writer/").await == Some(32)
        })
        .await;
        let status = cluster.members[leader].terminate().await;
        assert!(status.success(), "{status}");
        while let Some(error) = writers.join_next().await {
            probes::assert_retryable(&error.unwrap());
        }
        cluster.members[leader].restart().await;
        let all = DeleteRangeRequest {
            key: "writer/".into(),
            range_end: "writer0".into(),
            prev_kv: false,
        };
        cluster.clients().await.kv.delete_range(all).await.unwrap();
    }
}

async fn write_until_error(endpoint: &str, number: usize) -> Status {
    let mut clients = Clients::try_to(endpoint).await.expect("the member serves");
    loop {
        let request = PutRequest {
            key: format!("writer/{number}").into(),
            ..Default::default()
        };
        if let Err(status) = clients.kv.put(request).await {
            return status;
        }
    }
}

async fn count(clients: &mut Clients, prefix: &str) -> Option<i64> {
    let end = format!("{}0", prefix.strip_suffix('/')?);
    let request = RangeRequest {
        key: prefix.to_owned().into(),
        range_end: end.into(),
        count_only: true,
        ..Default::default()
    };
    Some(clients.kv.range(request).await.ok()?.into_inner().count)
}
