//! A migration while the command and the leaders of both clusters are killed at random moments.
//!
//! `QUORATE_TEST_SEEDS=7,8,9` runs these seeds.

use std::{
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use quorate_proto::etcdserverpb::{
    CompactionRequest, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest, PutRequest,
};
use rand::{Rng, SeedableRng, rngs::StdRng};
use tokio::{task::JoinHandle, time::sleep};

use super::live::{Writers, etcd};
use crate::common::{Clients, Cluster, DEADLINE, StoreWatch, migration::live, put};

/// The lease ends if it is not renewed for this long.
const TTL_SECS: i64 = 20;
const LEASE: i64 = 77;
/// Runs of `--finish` that are disturbed.
const DISTURBED: u32 = 4;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_move_despite_failures_at_random_moments() {
    let seeds = std::env::var("QUORATE_TEST_SEEDS").unwrap_or_else(|_| "1".to_owned());
    for seed in seeds.split(',') {
        eprintln!("seed {seed}");
        migrate(StdRng::seed_from_u64(seed.trim().parse().unwrap())).await;
    }
}

async fn migrate(mut random: StdRng) {
    let (mut source, mut target) = (etcd(3).await, Cluster::start(3, &[]).await);
    let mut theirs = source.clients().await;
    theirs.lease.lease_grant(LeaseGrantRequest { id: LEASE, ttl: TTL_SECS }).await.unwrap();
    let lock = PutRequest { key: "lock".into(), value: "held".into(), lease: LEASE, ..PutRequest::default() };
    let locked = theirs.kv.put(lock).await.unwrap().into_inner().header.unwrap().revision;
    let writers = Writers::start(&source).await;
    let clients = MovingClients::new(&source, &target);
    let (holder, watcher) = (clients.hold_lease(), clients.watch(locked));

    let mut copying = start(&source, &target, &[]);
    for _ in 0..4 {
        pause(&mut random, 2000).await;
        match random.random_range(0..4) {
            0 => {
                kill(copying);
                copying = start(&source, &target, &[]);
            }
            1 => kill_leader(&mut source).await,
            2 => kill_leader(&mut target).await,
            _ => compact(&source).await,
        }
    }
    assert!(copying.try_wait().unwrap().is_none(), "the command gave up");
    for attempt in 0.. {
        let mut finishing = start(&source, &target, &["--finish", "--clients-stopped"]);
        if attempt < DISTURBED {
            pause(&mut random, 1500).await;
            match random.random_range(0..3) {
                0 => finishing.kill().unwrap(),
                1 => kill_leader(&mut source).await,
                _ => kill_leader(&mut target).await,
            }
        }
        let finished = tokio::task::spawn_blocking(move || finishing.wait().unwrap()).await.unwrap();
        if finished.success() {
            break;
        }
        assert!(attempt < DISTURBED, "the switch failed although nothing else did");
    }
    kill(copying);

    let hash = source.clients().await.hash_kv(0).await.unwrap().hash;
    for member in &target.members {
        assert_eq!(Clients::to(&member.endpoint()).await.hash_kv(0).await.unwrap().hash, hash);
    }
    clients.phase.store(MOVED, Ordering::SeqCst);
    let mut ours = target.clients().await;
    writers.check(&mut ours).await;
    // Without renewals, the lease would end.
    sleep(Duration::from_secs(TTL_SECS.cast_unsigned() + 2)).await;
    let request = LeaseTimeToLiveRequest { id: LEASE, keys: true };
    let lease = ours.lease.lease_time_to_live(request).await.unwrap().into_inner();
    assert_eq!((lease.granted_ttl, lease.keys), (TTL_SECS, vec!["lock".into()]));
    clients.phase.store(put(&mut ours, "last", "v").await, Ordering::SeqCst);
    tokio::time::timeout(DEADLINE, watcher).await.unwrap().unwrap();
    holder.await.unwrap();
}

fn start(source: &Cluster, target: &Cluster, more: &[&str]) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(live(source, target, more)).stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap()
}

fn kill(mut command: Child) {
    command.kill().unwrap();
    command.wait().unwrap();
}

async fn pause(random: &mut StdRng, millis_max: u64) {
    sleep(Duration::from_millis(random.random_range(0..millis_max))).await;
}

async fn kill_leader(cluster: &mut Cluster) {
    let leader = cluster.leader().await;
    cluster.members[leader].kill();
    cluster.leader().await;
    cluster.members[leader].restart().await;
}

/// Compacts everything but the current revision. A frozen source refuses that.
async fn compact(source: &Cluster) {
    let mut clients = source.clients().await;
    let revision = clients.hash_kv(0).await.unwrap().header.unwrap().revision;
    clients.kv.compact(CompactionRequest { revision, physical: false }).await.unwrap();
}

/// Clients that use the source, then the target, and end at a revision.
struct MovingClients {
    source: Vec<String>,
    target: Vec<String>,
    /// 0 before the move, [`MOVED`], or the revision at which the clients end.
    phase: Arc<AtomicI64>,
}

const MOVED: i64 = 1;

impl MovingClients {
    fn new(source: &Cluster, target: &Cluster) -> Self {
        Self { source: source.endpoints(), target: target.endpoints(), phase: Arc::default() }
    }

    /// Connects to a running member of the current cluster. `attempt` selects it.
    async fn connect(source: &[String], target: &[String], phase: &AtomicI64, attempt: usize) -> Option<Clients> {
        let endpoints = if phase.load(Ordering::SeqCst) == 0 { source } else { target };
        Clients::try_to(&endpoints[attempt % endpoints.len()]).await
    }

    /// Renews the lease twice a second.
    fn hold_lease(&self) -> JoinHandle<()> {
        let (source, target, phase) = (self.source.clone(), self.target.clone(), Arc::clone(&self.phase));
        tokio::spawn(async move {
            for attempt in 0.. {
                if phase.load(Ordering::SeqCst) > MOVED {
                    return;
                }
                if let Some(mut clients) = Self::connect(&source, &target, &phase, attempt).await {
                    let renewal = tokio_stream::once(LeaseKeepAliveRequest { id: LEASE });
                    // The next attempt asks another member, if this one fails.
                    if let Ok(replies) = clients.lease.lease_keep_alive(renewal).await {
                        drop(tokio::time::timeout(Duration::from_secs(1), replies.into_inner().message()).await);
                    }
                }
                sleep(Duration::from_millis(500)).await;
            }
        })
    }

    /// Watches all keys from a revision on, and checks that none is missing.
    fn watch(&self, from: i64) -> JoinHandle<()> {
        let (source, target, phase) = (self.source.clone(), self.target.clone(), Arc::clone(&self.phase));
        tokio::spawn(async move {
            let (mut last, mut attempt) = (from - 1, 0);
            while phase.load(Ordering::SeqCst) <= MOVED || last < phase.load(Ordering::SeqCst) {
                attempt += 1;
                sleep(Duration::from_millis(50)).await;
                let Some(clients) = Self::connect(&source, &target, &phase, attempt).await else { continue };
                let Ok(mut watch) = StoreWatch::from(&clients, last + 1).await else { continue };
                // A silent watch is opened again, maybe at the other cluster.
                while let Ok(Ok(reply)) = tokio::time::timeout(Duration::from_secs(1), watch.next()).await {
                    if reply.compact_revision > 0 {
                        // The history is gone, as for every client that is too late.
                        last = last.max(reply.compact_revision - 1);
                    }
                    for event in reply.events {
                        let revision = event.kv.unwrap().mod_revision;
                        assert!(revision == last || revision == last + 1, "{revision} after {last}");
                        last = revision;
                    }
                    if reply.canceled || phase.load(Ordering::SeqCst) == last {
                        break;
                    }
                }
            }
        })
    }
}
