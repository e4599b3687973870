//! `kubernetes`: the requests of the API servers of a busy cluster.
//!
//! 1. The node leases and pods are created. This is not measured.
//! 2. Each API server lists both kinds in pages, and watches them from the revision of its list.
//! 3. The clients send the requests of [`MIX`]. Every write is a transaction that compares the
//!    revision of its key. A pod is created, bound, started, marked for deletion and deleted.
//!
//! Source of [`KubernetesLoad::has_cached_gets`]: `k8s.io/apiserver` 0.38.0, `pkg/storage/cacher`.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use bytes::Bytes;
use quorate_client::rpc_error::LEASE_NOT_FOUND;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, RangeRequest, RangeResponse,
    TxnRequest, TxnResponse, WatchCreateRequest, compare::CompareResult,
};
use tokio::{sync::Mutex, time::timeout};

use crate::{
    connection::{
        failure::Failure,
        method,
        pool::Pool,
        requests,
        watch_stream::{Progress, WatchStream},
    },
    data::random::draw,
    driver::{
        clients::{drive_steps, prepare},
        interrupt,
        progress::note,
        schedule::Ticket,
    },
    loads::{
        compactor::Compaction,
        kubernetes::{
            objects,
            objects::{Pod, Stage},
        },
    },
    measure::{event_delays::Delays, tally::Tally, usage::Meter},
    report::round::{Part, Report},
    settings::{limits::check_count, place::Usage, run::Settings},
};

/// The kinds of requests, with their names and their shares in percent. The shares are those of a
/// real control plane. Pods also stand for its other large objects, such as deployments and nodes.
const MIX: [Share; 5] = [
    Share {
        kind: RequestKind::RenewNode,
        name: "Node leases",
        percent: 21,
    },
    Share {
        kind: RequestKind::ChangePod,
        name: "Pod changes",
        percent: 37,
    },
    Share {
        kind: RequestKind::RecordEvent,
        name: "Event objects",
        percent: 24,
    },
    Share {
        kind: RequestKind::GetPod,
        name: "Pod gets",
        percent: 17,
    },
    Share {
        kind: RequestKind::ListPods,
        name: "Namespace lists",
        percent: 1,
    },
];
/// Keys in one page of a client's list. This is the default of `kubectl get --chunk-size`.
pub(crate) const PAGE_KEYS: i64 = 500;
/// As in Kubernetes, event objects live for an hour, and those of one minute share a lease.
const EVENT_TTL: Duration = Duration::from_secs(3660);
const LEASE_REUSE: Duration = Duration::from_secs(60);
/// While a GET waits for the cache, the API server requests progress this often.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// After this time, it reads the object from the store instead.
const CACHE_TIMEOUT: Duration = Duration::from_secs(3);
/// Clients that create the first objects.
const SETUP_CLIENTS: usize = 64;
/// Upper limits that catch typing errors.
pub(crate) const OBJECTS_MAX: usize = 10_000_000;
const API_SERVERS_MAX: usize = 1000;

/// Acts as the API servers of a Kubernetes cluster: node leases, pod churn, lists and watches.
#[derive(Clone, Debug)]
pub struct KubernetesLoad {
    /// Nodes, each with a lease object.
    pub nodes: usize,
    /// Pods at the start; each deleted pod is replaced.
    pub pods: usize,
    /// API servers, each of which watches all pods and node leases.
    pub api_servers: usize,
    /// Act as Kubernetes 1.38 does. A GET reads only the current revision, and waits until the
    /// watch has reached it. Watches get no previous values, and writes have no else branch.
    pub has_cached_gets: bool,
    /// Store values that do not compress, as an API server with encryption at rest does.
    pub is_encrypted: bool,
    /// Compactions during the run.
    pub compaction: Compaction,
}

#[derive(Clone, Copy)]
enum RequestKind {
    RenewNode,
    ChangePod,
    RecordEvent,
    GetPod,
    ListPods,
}

/// A row of [`MIX`].
struct Share {
    kind: RequestKind,
    name: &'static str,
    percent: usize,
}

/// The objects of a run.
struct Cluster<'a> {
    load: &'a KubernetesLoad,
    pool: &'a Pool,
    prefix: &'a str,
    seed: u64,
    pods: Vec<Cell<Pod>>,
    /// The revision of each object's key. It is locked during a write.
    pod_revisions: Vec<Mutex<i64>>,
    node_revisions: Vec<Mutex<i64>>,
    /// The unexpired leases of event objects, oldest first.
    leases: Mutex<Vec<(Instant, i64)>>,
    /// The number of values that were encrypted.
    encryptions: Cell<u64>,
    delays: Delays,
    /// The progress of each API server's watch of pods.
    pod_caches: RefCell<Vec<Rc<Progress>>>,
}

impl KubernetesLoad {
    /// Runs the load, and then revokes its leases unless the objects stay.
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_count("--nodes", self.nodes, OBJECTS_MAX)?;
        check_count("--pods", self.pods, OBJECTS_MAX)?;
        check_count("--api-servers", self.api_servers, API_SERVERS_MAX)?;
        let cluster = Cluster {
            load: self,
            pool,
            prefix: &settings.place.prefix,
            seed: settings.seed,
            pods: (0..self.pods)
                .map(|n| Cell::new(Pod::running(settings.seed, n as u64, self.nodes as u64)))
                .collect(),
            pod_revisions: (0..self.pods).map(|_| Mutex::new(0)).collect(),
            node_revisions: (0..self.nodes).map(|_| Mutex::new(0)).collect(),
            leases: Mutex::default(),
            encryptions: Cell::new(0),
            delays: Delays::default(),
            pod_caches: RefCell::default(),
        };
        let report = self
            .compaction
            .during(pool, Box::pin(cluster.measure(settings)))
            .await;
        if settings.place.usage == Usage::Temporary
            && let Err(failure) = cluster.revoke_leases().await
        {
            note(format_args!("Warning: cannot revoke the leases: {failure}"));
        }
        report
    }
}

impl Cluster<'_> {
    async fn measure(&self, settings: &Settings) -> anyhow::Result<Report> {
        self.create_objects()
            .await
            .context("cannot create the objects")?;
        let (streams, lists) = tokio::select! {
            started = self.list_and_watch() => {
                started.context("cannot list and watch the objects")?
            }
            Ok(()) = interrupt::next() => bail!("interrupted"),
        };
        let tallies = MIX.map(|_| RefCell::new(Tally::default()));
        // Each row of the mix occurs here once for each percent of its share.
        let rows: Vec<usize> = MIX
            .iter()
            .enumerate()
            .flat_map(|(row, share)| vec![row; share.percent])
            .collect();
        let request = &async |client: usize, ticket: Ticket| {
            // Neither stride has a factor in common with 100, so every 100 requests have exactly the
            // shares. With 37, nearly each GET follows a change of a pod, and would not wait for the cache.
            let stride = if self.load.has_cached_gets { 11 } else { 37 };
            let row = rows[ticket.step as usize * stride % rows.len()];
            let outcome = self
                .send(client, MIX[row].kind, draw(self.seed, ticket.step))
                .await;
            tallies[row]
                .borrow_mut()
                .add_since(ticket.intended, outcome.clone());
            outcome
        };
        let meter = Meter::start(self.pool, settings).await?;
        let run = async {
            drive_steps(
                settings.pace,
                settings.clients,
                &settings.title,
                &|n, ticket| Box::pin(request(n, ticket)),
            )
            .await
        };
        let (run, events) = self
            .delays
            .during(streams, settings.timeout, Box::pin(run))
            .await?;

        let mut report = Report::new("kubernetes", self.pool, settings, &run, meter.used().await?);
        report.parts.push(lists);
        report.parts.extend(
            MIX.iter()
                .zip(&tallies)
                .map(|(share, tally)| Part::new(share.name, &tally.borrow(), run.elapsed)),
        );
        report
            .parts
            .push(Part::new("Watch events", &events.tally, events.elapsed));
        report.add_errors(&events.tally);
        Ok(report)
    }

    async fn create_objects(&self) -> anyhow::Result<()> {
        let create = &async |client: usize, n: usize| match n.checked_sub(self.load.pods) {
            Some(node) => self.renew_node(client, node).await.map(drop),
            None => self.change_pod(client, n, |pod| pod).await.map(drop),
        };
        let total = self.load.pods + self.load.nodes;
        prepare(
            total,
            SETUP_CLIENTS,
            "creating objects",
            &|client, ticket| Box::pin(create(client, ticket.step as usize)),
        )
        .await
    }

    /// Starts the API servers. Returns their watch streams, and the results of their lists.
    async fn list_and_watch(&self) -> Result<(Vec<WatchStream>, Part), Failure> {
        let mut streams = Vec::new();
        let mut lists = Tally::default();
        let started = Instant::now();
        for server in 0..self.load.api_servers {
            for kind in ["pods", "leases"] {
                let range = requests::with_prefix(&format!("{}{kind}/", self.prefix));
                let sent = Instant::now();
                let start_revision =
                    requests::list(self.pool, server, range.clone(), requests::CACHE_PAGE_KEYS)
                        .await?
                        + 1;
                lists.add_since(sent, Ok(()));
                let RangeRequest { key, range_end, .. } = range;
                let watch = WatchCreateRequest {
                    key,
                    range_end,
                    start_revision,
                    prev_kv: !self.load.has_cached_gets,
                    progress_notify: true,
                    ..Default::default()
                };
                let mut stream = WatchStream::open(self.pool, server).await?;
                stream.create(watch).await?;
                if kind == "pods" {
                    self.pod_caches.borrow_mut().push(stream.progress());
                }
                streams.push(stream);
            }
        }
        Ok((
            streams,
            Part::new("Initial lists", &lists, started.elapsed()),
        ))
    }

    /// Sends one request of the mix. `random` selects its object.
    async fn send(&self, client: usize, kind: RequestKind, random: u64) -> Result<(), Failure> {
        let n = random as usize % self.pods.len();
        let pod = self.pods[n].get();
        let expect_events = |revision| self.delays.expect(revision, self.load.api_servers);
        match kind {
            RequestKind::RenewNode => self
                .renew_node(client, random as usize % self.load.nodes)
                .await
                .map(expect_events),
            RequestKind::ChangePod => self
                .change_pod(client, n, Pod::next)
                .await
                .map(expect_events),
            RequestKind::RecordEvent => {
                let (path, value) = pod.event(random);
                self.write(
                    client,
                    &path,
                    Some(value),
                    self.event_lease().await?,
                    &mut 0,
                )
                .await
                .map(drop)
            }
            RequestKind::GetPod => self.get_pod(client, pod).await,
            RequestKind::ListPods => {
                let range =
                    requests::with_prefix(&format!("{}pods/{}/", self.prefix, pod.namespace()));
                requests::list(self.pool, client, range, PAGE_KEYS)
                    .await
                    .map(drop)
            }
        }
    }

    async fn get_pod(&self, client: usize, pod: Pod) -> Result<(), Failure> {
        if self.load.has_cached_gets {
            let server = client % self.load.api_servers;
            let cache = Rc::clone(&self.pod_caches.borrow()[server]);
            let absent = requests::one_key(self.key("pods"));
            let current: RangeResponse = self.pool.call(server, method::RANGE, &absent).await?;
            let is_fresh = cache.reach(requests::revision(&current.header), PROGRESS_INTERVAL);
            if let Ok(reached) = timeout(CACHE_TIMEOUT, is_fresh).await {
                return reached;
            }
        }
        let get = requests::one_key(self.key(&pod.path()));
        self.pool.send(client, method::RANGE, &get).await
    }

    async fn renew_node(&self, client: usize, node: usize) -> Result<i64, Failure> {
        let mut revision = self.node_revisions[node].lock().await;
        let (path, value) = objects::node_lease(node as u64);
        self.write(client, &path, Some(value), 0, &mut revision)
            .await
    }

    /// Stores pod `n` as `change` returns it. Returns the revision of the write.
    async fn change_pod(
        &self,
        client: usize,
        n: usize,
        change: fn(Pod) -> Pod,
    ) -> Result<i64, Failure> {
        let mut revision = self.pod_revisions[n].lock().await;
        let mut pod = change(self.pods[n].get());
        // A deletion may have taken effect although it has timed out.
        if pod.stage == Stage::Deleted && *revision == 0 {
            pod = pod.next();
        }
        let value = (pod.stage != Stage::Deleted).then(|| pod.value());
        let written = self
            .write(client, &pod.path(), value, 0, &mut revision)
            .await?;
        self.pods[n].set(pod);
        Ok(written)
    }

    /// Puts or deletes an object if its key has the `known` revision, and updates `known`. Returns
    /// the revision of the write.
    async fn write(
        &self,
        client: usize,
        path: &str,
        value: Option<Bytes>,
        lease: i64,
        known: &mut i64,
    ) -> Result<i64, Failure> {
        let key = self.key(path);
        let is_put = value.is_some();
        let value = value.map(|value| self.stored_form(value));
        let get = requests::one_key(key.clone());
        let mut txn = TxnRequest {
            compare: vec![requests::modified(
                key.clone(),
                CompareResult::Equal,
                *known,
            )],
            failure: Vec::new(),
            success: vec![match value {
                Some(value) => requests::put(key, value, lease),
                None => requests::delete(key),
            }],
        };
        if !self.load.has_cached_gets {
            txn.failure.push(requests::get(get.clone()));
        }
        let response: TxnResponse = self.pool.call(client, method::TXN, &txn).await?;
        if !response.succeeded {
            *known = match requests::ranges(&response).next() {
                Some(found) => requests::mod_revision(found),
                None => requests::mod_revision(&self.pool.call(client, method::RANGE, &get).await?),
            };
            return Err(Failure::Other(
                "an object has an unexpected revision".to_owned(),
            ));
        }
        let revision = requests::revision(&response.header);
        *known = if is_put { revision } else { 0 };
        Ok(revision)
    }

    /// Returns the lease for a new event object. Grants one if the last is too old to share.
    async fn event_lease(&self) -> Result<i64, Failure> {
        let mut leases = self.leases.lock().await;
        if let Some(&(_, id)) = leases
            .last()
            .filter(|(granted, _)| granted.elapsed() < LEASE_REUSE)
        {
            return Ok(id);
        }
        let request = LeaseGrantRequest {
            ttl: EVENT_TTL.as_secs() as i64,
            id: 0,
        };
        let lease: LeaseGrantResponse = self.pool.call(0, method::GRANT, &request).await?;
        leases.retain(|(granted, _)| granted.elapsed() < EVENT_TTL);
        leases.push((Instant::now(), lease.id));
        Ok(lease.id)
    }

    /// Revokes the leases of the event objects.
    async fn revoke_leases(&self) -> Result<(), Failure> {
        for &(_, id) in self.leases.lock().await.iter() {
            match self
                .pool
                .send(0, method::REVOKE, &LeaseRevokeRequest { id })
                .await
            {
                Err(Failure::Status { message, .. }) if message == LEASE_NOT_FOUND => {}
                revoked => revoked?,
            }
        }
        Ok(())
    }

    fn stored_form(&self, value: Bytes) -> Bytes {
        if !self.load.is_encrypted {
            return value;
        }
        self.encryptions.set(self.encryptions.get() + 1);
        objects::encrypted(&value, draw(self.seed, self.encryptions.get()))
    }

    fn key(&self, path: &str) -> Bytes {
        format!("{}{path}", self.prefix).into()
    }
}
