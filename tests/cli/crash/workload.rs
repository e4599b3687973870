//! Clients during a crash test: writers that keep a ledger, and readers and watchers that check
//! responses.
//!
//! A write whose response is lost is never repeated. The ledger records its outcome as unknown.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
    time::Duration,
};

use quorate_proto::etcdserverpb::{
    CompactionRequest, Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp,
    TxnRequest, compare, request_op::Request as Op,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};
use tonic::{Code, Status, transport::Endpoint};

use super::history::{Change, next_changes};
use crate::common::{Clients, DEADLINE, StoreWatch, header_revision};

const CALL_WITHIN: Duration = Duration::from_secs(3);
const AFTER_FAILURE: Duration = Duration::from_millis(50);
/// Pause between a writer's requests, to limit the size of the history.
const BETWEEN_WRITES: Duration = Duration::from_millis(2);
const COUNTER: &str = "counter";

/// The changes of one request: keys with their new values, or `None` for a delete.
pub type Effects = Vec<(String, Option<String>)>;

/// The outcomes of all writes.
#[derive(Debug, Default)]
pub struct Ledger {
    /// Acknowledged writes by revision. Two writes at the same revision are an error.
    pub acknowledged: BTreeMap<i64, Effects>,
    /// Writes without a response.
    pub unknown: Vec<Effects>,
}

impl Ledger {
    pub fn acknowledge(&mut self, revision: i64, effects: Effects) {
        let before = self.acknowledged.insert(revision, effects);
        assert!(
            before.is_none(),
            "two writes were acknowledged at revision {revision}"
        );
    }

    /// Compares the ledger with the history.
    pub fn check(self, history: &[Change]) {
        let mut by_revision: BTreeMap<i64, Effects> = BTreeMap::new();
        for change in history {
            by_revision
                .entry(change.revision)
                .or_default()
                .push((change.key.clone(), change.value.clone()));
        }
        for (revision, effects) in &self.acknowledged {
            let found = by_revision.remove(revision);
            assert_eq!(
                found.as_ref(),
                Some(effects),
                "the history differs from the write acknowledged at revision {revision}"
            );
        }
        // The remaining changes must come from writes without a response, each at most once. Values
        // are unique, but deletes are not.
        let mut unknown_requests = self.unknown;
        for (revision, effects) in by_revision {
            let at = unknown_requests
                .iter()
                .position(|request| *request == effects);
            let at = at.unwrap_or_else(|| {
                panic!("{effects:?} at revision {revision} was not requested, or was applied twice")
            });
            unknown_requests.swap_remove(at);
        }
    }
}

/// State that all clients share.
struct Shared {
    endpoints: Vec<String>,
    stop: AtomicBool,
    /// The newest revision of an acknowledged write.
    acknowledged: AtomicI64,
    /// The revision at which watchers stop. It is set when no writes are left.
    last_revision: AtomicI64,
    /// The newest revision of each watcher. Newer revisions are not compacted, so each watcher sees
    /// the whole history.
    watched: Vec<AtomicI64>,
    /// The last acknowledged compaction.
    compacted: AtomicI64,
    /// The numbers of successful requests.
    writes: AtomicI64,
    reads: AtomicI64,
    compactions: AtomicI64,
}

/// The results of all clients.
pub struct Observed {
    pub ledger: Ledger,
    /// The whole history, which all watchers received identically.
    pub watched_history: Vec<Change>,
}

/// The running clients.
pub struct Workload {
    shared: Arc<Shared>,
    writers: Vec<JoinHandle<Ledger>>,
    readers: Vec<JoinHandle<()>>,
    watchers: Vec<JoinHandle<Vec<Change>>>,
    compactor: Option<JoinHandle<()>>,
}

impl Workload {
    pub fn start(
        endpoints: &[String],
        writers: usize,
        readers: usize,
        watchers: usize,
        is_compacting: bool,
        seed: u64,
    ) -> Self {
        let shared = Arc::new(Shared {
            endpoints: endpoints.to_vec(),
            stop: AtomicBool::new(false),
            acknowledged: AtomicI64::new(0),
            last_revision: AtomicI64::new(0),
            watched: (0..watchers).map(|_| AtomicI64::new(0)).collect(),
            compacted: AtomicI64::new(0),
            writes: AtomicI64::new(0),
            reads: AtomicI64::new(0),
            compactions: AtomicI64::new(0),
        });
        let client = |number: usize| Client {
            shared: shared.clone(),
            number,
            at: number,
            clients: None,
            random: StdRng::seed_from_u64(seed ^ number as u64),
        };
        Self {
            writers: (0..writers)
                .map(|i| tokio::spawn(write(client(i))))
                .collect(),
            readers: (0..readers)
                .map(|i| tokio::spawn(read(client(100 + i))))
                .collect(),
            watchers: (0..watchers)
                .map(|i| tokio::spawn(watch_all(client(200 + i), i)))
                .collect(),
            compactor: is_compacting.then(|| tokio::spawn(compact(client(300)))),
            shared,
        }
    }

    /// Whether enough requests of each kind have succeeded for the checks to prove something.
    pub fn has_done_enough(&self) -> bool {
        let Shared {
            writes,
            reads,
            compactions,
            ..
        } = &*self.shared;
        let is_compacted = self.compactor.is_none() || compactions.load(Ordering::SeqCst) > 1;
        writes.load(Ordering::SeqCst) > 100 && reads.load(Ordering::SeqCst) > 20 && is_compacted
    }

    /// Stops the clients. The store has reached at least `revision`.
    pub async fn finish(self, revision: i64) -> Observed {
        self.shared.stop.store(true, Ordering::SeqCst);
        if let Some(compactor) = self.compactor {
            compactor.await.expect("the compactor does not fail");
        }
        let mut all = Ledger::default();
        for writer in self.writers {
            let ledger = writer.await.expect("a writer does not fail");
            all.unknown.extend(ledger.unknown);
            for (revision, effects) in ledger.acknowledged {
                all.acknowledge(revision, effects);
            }
        }

        for reader in self.readers {
            reader.await.expect("a reader does not fail");
        }

        let last = all
            .acknowledged
            .keys()
            .last()
            .copied()
            .unwrap_or(0)
            .max(revision);
        self.shared.last_revision.store(last, Ordering::SeqCst);
        let mut watched_history: Option<Vec<Change>> = None;
        for watcher in self.watchers {
            let seen = timeout(DEADLINE, watcher)
                .await
                .expect("a watcher receives the last revision")
                .expect("a watcher does not fail");
            let seen: Vec<Change> = seen
                .into_iter()
                .filter(|change| change.revision <= last)
                .collect();
            let first = watched_history.get_or_insert_with(|| seen.clone());
            assert_eq!(*first, seen, "two watchers received different histories");
        }
        Observed {
            ledger: all,
            watched_history: watched_history.expect("there are watchers"),
        }
    }
}

/// A client. It changes to the next member only after a failure.
struct Client {
    shared: Arc<Shared>,
    number: usize,
    at: usize,
    clients: Option<Clients>,
    random: StdRng,
}

impl Client {
    fn stopped(&self) -> bool {
        self.shared.stop.load(Ordering::SeqCst)
    }

    async fn connected(&mut self) -> Option<Clients> {
        if self.clients.is_none() {
            let endpoint = &self.shared.endpoints[self.at % self.shared.endpoints.len()];
            let target = Endpoint::from_shared(format!("http://{endpoint}")).expect("an address");
            let channel = target.connect().await;
            self.clients = channel.ok().map(Clients::over);
        }
        if self.clients.is_none() {
            self.next_member().await;
        }
        self.clients.clone()
    }

    async fn next_member(&mut self) {
        self.clients = None;
        self.at += 1;
        sleep(AFTER_FAILURE).await;
    }
}

/// Whether the outcome of a failed write is unknown. Any other error is a finding, because all
/// requests here are valid.
fn is_unknown(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable
            | Code::Unknown
            | Code::Cancelled
            | Code::DeadlineExceeded
            | Code::Internal
            | Code::Aborted
    )
}

async fn write(mut client: Client) -> Ledger {
    let mut ledger = Ledger::default();
    let mut turn = 0u64;
    while !client.stopped() {
        sleep(BETWEEN_WRITES).await;
        let Some(mut clients) = client.connected().await else {
            continue;
        };
        turn += 1;
        let value = format!("{}.{turn}", client.number);
        let key = format!("writer/{}/{}", client.number, turn % 5);
        let (effects, answer) = match client.random.random_range(0..10) {
            0..6 => put(&mut clients, key, value).await,
            6..8 => put_two_keys(&mut clients, key, value).await,
            8 => delete(&mut clients, key).await,
            _ => replace_counter(&mut clients, value).await,
        };
        match answer {
            Ok(Some(revision)) => {
                client
                    .shared
                    .acknowledged
                    .fetch_max(revision, Ordering::SeqCst);
                client.shared.writes.fetch_add(1, Ordering::SeqCst);
                ledger.acknowledge(revision, effects);
            }
            Ok(None) => {} // nothing was written
            Err(status) => {
                assert!(is_unknown(&status), "a valid write was refused: {status}");
                ledger.unknown.push(effects);
                client.next_member().await;
            }
        }
    }
    ledger
}

type Outcome = (Effects, Result<Option<i64>, Status>);

async fn bounded<T>(
    call: impl Future<Output = Result<tonic::Response<T>, Status>>,
) -> Result<T, Status> {
    let answer = timeout(CALL_WITHIN, call)
        .await
        .map_err(|_| Status::deadline_exceeded("no answer in time"))?;
    answer.map(tonic::Response::into_inner)
}

async fn put(clients: &mut Clients, key: String, value: String) -> Outcome {
    let request = PutRequest {
        key: key.clone().into(),
        value: value.clone().into(),
        ..Default::default()
    };
    let answer = bounded(clients.kv.put(request)).await;
    (
        vec![(key, Some(value))],
        answer.map(|answer| Some(header_revision(&answer.header))),
    )
}

/// Puts two keys in one transaction.
async fn put_two_keys(clients: &mut Clients, key: String, value: String) -> Outcome {
    let twin = format!("{key}/twin");
    let one = |key: &str| {
        let put = PutRequest {
            key: key.to_owned().into(),
            value: value.clone().into(),
            ..Default::default()
        };
        RequestOp {
            request: Some(Op::RequestPut(put)),
        }
    };
    let request = TxnRequest {
        success: vec![one(&key), one(&twin)],
        ..Default::default()
    };
    let answer = bounded(clients.kv.txn(request)).await;
    let effects = vec![(key, Some(value.clone())), (twin, Some(value))];
    (
        effects,
        answer.map(|answer| Some(header_revision(&answer.header))),
    )
}

async fn delete(clients: &mut Clients, key: String) -> Outcome {
    let request = DeleteRangeRequest {
        key: key.clone().into(),
        ..Default::default()
    };
    let answer = bounded(clients.kv.delete_range(request)).await;
    let revision =
        answer.map(|answer| (answer.deleted > 0).then(|| header_revision(&answer.header)));
    (vec![(key, None)], revision)
}

/// Reads a shared key and replaces it if it has not changed since.
async fn replace_counter(clients: &mut Clients, value: String) -> Outcome {
    let effects = vec![(COUNTER.to_owned(), Some(value.clone()))];
    let get = RangeRequest {
        key: COUNTER.into(),
        ..Default::default()
    };
    // No write was sent yet, so the outcome is known.
    let Ok(current) = bounded(clients.kv.range(get)).await else {
        return (effects, Ok(None));
    };
    let expected = current.kvs.first().map_or(0, |kv| kv.mod_revision);
    let compare = Compare {
        target: compare::CompareTarget::Mod as i32,
        key: COUNTER.into(),
        target_union: Some(compare::TargetUnion::ModRevision(expected)),
        ..Default::default()
    };
    let put = PutRequest {
        key: COUNTER.into(),
        value: value.into(),
        ..Default::default()
    };
    let success = vec![RequestOp {
        request: Some(Op::RequestPut(put)),
    }];
    let answer = bounded(clients.kv.txn(TxnRequest {
        compare: vec![compare],
        success,
        failure: vec![],
    }))
    .await;
    (
        effects,
        answer.map(|answer| answer.succeeded.then(|| header_revision(&answer.header))),
    )
}

/// Reads linearizably. No response may be older than a write acknowledged before the read began.
async fn read(mut client: Client) {
    while !client.stopped() {
        sleep(BETWEEN_WRITES).await;
        let Some(mut clients) = client.connected().await else {
            continue;
        };
        let before = client.shared.acknowledged.load(Ordering::SeqCst);
        let request = RangeRequest {
            key: COUNTER.into(),
            ..Default::default()
        };
        match bounded(clients.kv.range(request)).await {
            Ok(answer) => {
                let revision = header_revision(&answer.header);
                assert!(
                    revision >= before,
                    "a read at revision {revision} after a write acknowledged at {before}"
                );
                client.shared.reads.fetch_add(1, Ordering::SeqCst);
            }
            Err(_) => client.next_member().await,
        }
    }
}

/// Compacts repeatedly, up to the revision that all watchers have reached.
async fn compact(mut client: Client) {
    while !client.stopped() {
        sleep(Duration::from_millis(client.random.random_range(50..500))).await;
        let watched = client
            .shared
            .watched
            .iter()
            .map(|watched| watched.load(Ordering::SeqCst))
            .min()
            .unwrap_or(0);
        if watched <= client.shared.compacted.load(Ordering::SeqCst) {
            continue;
        }
        let Some(mut clients) = client.connected().await else {
            continue;
        };
        let request = CompactionRequest {
            revision: watched,
            physical: client.random.random(),
        };
        match bounded(clients.kv.compact(request)).await {
            Ok(_) => {
                client.shared.compacted.store(watched, Ordering::SeqCst);
                client.shared.compactions.fetch_add(1, Ordering::SeqCst);
            }
            // An earlier compaction was applied, but its response was lost.
            Err(status) if status.code() == Code::OutOfRange => {
                client.shared.compacted.store(watched, Ordering::SeqCst);
            }
            Err(_) => client.next_member().await,
        }
    }
}

/// Watches all keys from the first revision. After a failure it resumes at the next member.
async fn watch_all(mut client: Client, number: usize) -> Vec<Change> {
    let mut seen: Vec<Change> = Vec::new();
    let mut last_of: BTreeSet<(i64, String)> = BTreeSet::new();
    loop {
        let Some(clients) = client.connected().await else {
            continue;
        };
        let from = seen.last().map_or(1, |change| change.revision + 1);
        let Ok(Ok(mut stream)) = timeout(CALL_WITHIN, StoreWatch::from(&clients, from)).await
        else {
            client.next_member().await;
            continue;
        };
        loop {
            let end = client.shared.last_revision.load(Ordering::SeqCst);
            if end > 0 && seen.last().is_some_and(|change| change.revision >= end) {
                return seen;
            }
            match timeout(CALL_WITHIN, next_changes(&mut stream)).await {
                Ok(Ok(changes)) => {
                    for change in changes {
                        let newest = seen.last().map_or(1, |change| change.revision);
                        let next = change.revision == newest || change.revision == newest + 1;
                        assert!(
                            next && change.revision >= from,
                            "{change:?} follows revision {newest}"
                        );
                        assert!(
                            last_of.insert((change.revision, change.key.clone())),
                            "{change:?} was received twice"
                        );
                        seen.push(change);
                    }
                    // All events of a revision arrive together, so this revision is complete.
                    let newest = seen.last().map_or(0, |change| change.revision);
                    client.shared.watched[number].store(newest, Ordering::SeqCst);
                }
                // Silence is not an error. Another member is tried anyway, to test resuming.
                Ok(Err(_)) | Err(_) => break,
            }
        }
        client.next_member().await;
    }
}
