//! `kubernetes`: the requests of the API servers of a busy cluster.
//!
//! 1. The node leases and pods are created. This is not measured.
//! 2. Each API server lists both kinds in pages, and watches them from the revision of its list.
//! 3. The clients send the requests of [`MIX`]. Every write is a transaction that compares the
//!    revision of its key. A pod is created, bound, started, marked for deletion and deleted.
//! 4. The prefix is deleted.
//!
//! [`objects`] makes the values.

mod encoding;
mod objects;
pub(super) mod stored;

use std::{
    cell::{Cell, RefCell},
    time::{Duration, Instant},
};

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use objects::{Pod, Stage};
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, RangeRequest, RangeResponse,
    TxnRequest, TxnResponse, WatchCreateRequest, compare::CompareResult,
};
use tokio::sync::Mutex;

use super::{
    compactor::CompactArgs,
    driver::drive_steps,
    events::{Delays, WatchStream},
    failure::Failure,
    flags::{Load, check},
    keys::draw,
    method,
    pace::{Pace, Ticket},
    pool::Pool,
    progress::Progress,
    report::{Part, Report},
    requests,
    tally::Tally,
    usage::Meter,
};
use crate::cmd::support::{error::note, rpc_error::LEASE_NOT_FOUND, signals::Signals};

/// The kinds of requests, with their names and their shares in percent.
const MIX: [(RequestKind, &str, usize); 5] = [
    (RequestKind::RenewNode, "Node leases", 30),
    (RequestKind::ChangePod, "Pod changes", 40),
    (RequestKind::RecordEvent, "Event objects", 10),
    (RequestKind::GetPod, "Pod gets", 19),
    (RequestKind::ListPods, "Namespace lists", 1),
];
/// Keys in one page of a client's list. This is the default of `kubectl get --chunk-size`.
const PAGE_KEYS: i64 = 500;
/// As in Kubernetes, event objects live for an hour, and those of one minute share a lease.
const EVENT_TTL: Duration = Duration::from_secs(3660);
const LEASE_REUSE: Duration = Duration::from_secs(60);
/// Clients that create the first objects.
const SETUP_CLIENTS: usize = 64;
/// Upper limits that catch typing errors.
const OBJECTS_MAX: usize = 10_000_000;
const API_SERVERS_MAX: usize = 1000;

/// Act as the API servers of a Kubernetes cluster: node leases, pod churn, lists and watches
#[derive(clap::Args, Clone, Debug)]
#[command(
    after_help = "Examples:\n  quorate bench kubernetes --pods 15000 --clients 100 --duration 1m"
)]
pub(crate) struct KubernetesArgs {
    /// Nodes, each with a lease object
    #[arg(long, default_value_t = 100)]
    nodes: usize,
    /// Pods at the start; each deleted pod is replaced
    #[arg(long, default_value_t = 1000)]
    pods: usize,
    /// API servers, each of which watches all pods and node leases
    #[arg(long, default_value_t = 3)]
    api_servers: usize,
    /// Prefix for the objects; it must have no keys
    #[arg(long, default_value = "/quorate-bench/")]
    prefix: String,
    /// Keep the objects instead of deleting the prefix afterwards
    #[arg(long)]
    keep: bool,
    #[command(flatten)]
    compaction: CompactArgs,
}

#[derive(Clone, Copy)]
enum RequestKind {
    RenewNode,
    ChangePod,
    RecordEvent,
    GetPod,
    ListPods,
}

/// The objects of a run.
struct Cluster<'a> {
    args: &'a KubernetesArgs,
    pool: &'a Pool,
    seed: u64,
    pods: Vec<Cell<Pod>>,
    /// The revision of each object's key. It is locked during a write.
    pod_revisions: Vec<Mutex<i64>>,
    node_revisions: Vec<Mutex<i64>>,
    /// The unexpired leases of event objects, oldest first.
    leases: Mutex<Vec<(Instant, i64)>>,
    delays: Delays,
}

impl KubernetesArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check("--nodes", self.nodes, OBJECTS_MAX)?;
        check("--pods", self.pods, OBJECTS_MAX)?;
        check("--api-servers", self.api_servers, API_SERVERS_MAX)?;
        let prefix = &self.prefix;
        ensure!(!prefix.is_empty(), "--prefix must not be empty");
        let found: RangeResponse = pool
            .call(
                0,
                method::RANGE,
                &RangeRequest {
                    limit: 1,
                    ..requests::with_prefix(prefix)
                },
            )
            .await?;
        ensure!(
            found.kvs.is_empty(),
            "prefix {prefix:?} has keys: give another --prefix, or delete them"
        );
        let cluster = Cluster {
            args: self,
            pool,
            seed: load.seed,
            pods: (0..self.pods)
                .map(|n| Cell::new(Pod::running(load.seed, n as u64, self.nodes as u64)))
                .collect(),
            pod_revisions: (0..self.pods).map(|_| Mutex::new(0)).collect(),
            node_revisions: (0..self.nodes).map(|_| Mutex::new(0)).collect(),
            leases: Mutex::default(),
            delays: Delays::default(),
        };
        let report = self
            .compaction
            .during(pool, Box::pin(cluster.measure(load)))
            .await;
        if !self.keep
            && let Err(failure) = cluster.remove().await
        {
            note(format_args!(
                "Warning: cannot remove the objects below {prefix}: {failure}"
            ));
        }
        report
    }
}

impl Cluster<'_> {
    async fn measure(&self, load: &Load) -> anyhow::Result<Report> {
        self.create_objects()
            .await
            .context("cannot create the objects")?;
        let (streams, lists) = tokio::select! {
            started = self.list_and_watch() => started.context("cannot list and watch the objects")?,
            Ok(()) = Signals::next() => bail!("interrupted"),
        };
        let tallies = MIX.map(|_| RefCell::new(Tally::default()));
        let rows: Vec<usize> = MIX
            .iter()
            .enumerate()
            .flat_map(|(row, &(_, _, share))| vec![row; share])
            .collect();
        let request = &async |client: usize, ticket: Ticket| {
            // 37 and 100 have no common factor, so every 100 requests have exactly the shares.
            let row = rows[ticket.step as usize * 37 % rows.len()];
            let outcome = self
                .send(client, MIX[row].0, draw(self.seed, ticket.step))
                .await;
            tallies[row]
                .borrow_mut()
                .add_since(ticket.intended, outcome.clone());
            outcome
        };
        let meter = Meter::start(self.pool, load).await?;
        let run = async {
            drive_steps(load.pace, load.clients, &load.progress, &|n, ticket| {
                Box::pin(request(n, ticket))
            })
            .await
        };
        let (run, events) = self
            .delays
            .during(streams, load.timeout, Box::pin(run))
            .await?;

        let mut report = Report::new("kubernetes", self.pool, load, &run, meter.used().await?);
        report.parts.push(lists);
        report.parts.extend(
            MIX.iter()
                .zip(&tallies)
                .map(|(&(_, name, _), tally)| Part::new(name, &tally.borrow(), run.elapsed)),
        );
        report
            .parts
            .push(Part::new("Watch events", &events.tally, events.elapsed));
        report.add_errors(&events.tally);
        Ok(report)
    }

    async fn create_objects(&self) -> anyhow::Result<()> {
        let create = &async |client: usize, n: usize| match n.checked_sub(self.args.pods) {
            Some(node) => self.renew_node(client, node).await.map(drop),
            None => self.change_pod(client, n, |pod| pod).await.map(drop),
        };
        let pace = Pace {
            total: Some((self.args.pods + self.args.nodes) as u64),
            ..Pace::default()
        };
        let progress = Progress::on_terminal("creating objects", &pace);
        let run = drive_steps(pace, SETUP_CLIENTS, &progress, &|n, ticket| {
            Box::pin(create(n, ticket.step as usize))
        })
        .await?;
        ensure!(!run.interrupted, "interrupted");
        match run.tally.errors().keys().next() {
            Some(error) => bail!("{error}"),
            None => Ok(()),
        }
    }

    async fn list_and_watch(&self) -> Result<(Vec<WatchStream>, Part), Failure> {
        let mut streams = Vec::new();
        let mut lists = Tally::default();
        let started = Instant::now();
        for server in 0..self.args.api_servers {
            for kind in ["pods", "leases"] {
                let range = requests::with_prefix(&format!("{}{kind}/", self.args.prefix));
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
                    prev_kv: true,
                    progress_notify: true,
                    ..Default::default()
                };
                let mut stream = WatchStream::open(self.pool, server).await?;
                stream.create(watch).await?;
                streams.push(stream);
            }
        }
        Ok((
            streams,
            Part::new("Initial lists", &lists, started.elapsed()),
        ))
    }

    async fn send(&self, client: usize, kind: RequestKind, random: u64) -> Result<(), Failure> {
        let n = random as usize % self.pods.len();
        let pod = self.pods[n].get();
        let expect_events = |revision| self.delays.expect(revision, self.args.api_servers);
        match kind {
            RequestKind::RenewNode => self
                .renew_node(client, random as usize % self.args.nodes)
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
            RequestKind::GetPod => {
                self.pool
                    .send(
                        client,
                        method::RANGE,
                        &requests::one_key(self.key(&pod.path())),
                    )
                    .await
            }
            RequestKind::ListPods => {
                let range = requests::with_prefix(&format!(
                    "{}pods/{}/",
                    self.args.prefix,
                    pod.namespace()
                ));
                requests::list(self.pool, client, range, PAGE_KEYS)
                    .await
                    .map(drop)
            }
        }
    }

    async fn renew_node(&self, client: usize, node: usize) -> Result<i64, Failure> {
        let mut revision = self.node_revisions[node].lock().await;
        let (path, value) = objects::node_lease(node as u64);
        self.write(client, &path, Some(value), 0, &mut revision)
            .await
    }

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
        let txn = TxnRequest {
            compare: vec![requests::modified(
                key.clone(),
                CompareResult::Equal,
                *known,
            )],
            failure: vec![requests::get(requests::one_key(key.clone()))],
            success: vec![match value {
                Some(value) => requests::put(key, value, lease),
                None => requests::delete(key),
            }],
        };
        let response: TxnResponse = self.pool.call(client, method::TXN, &txn).await?;
        if !response.succeeded {
            *known = requests::ranges(&response)
                .next()
                .map_or(0, requests::mod_revision);
            return Err(Failure::Other(
                "an object has an unexpected revision".to_owned(),
            ));
        }
        let revision = requests::revision(&response.header);
        *known = if is_put { revision } else { 0 };
        Ok(revision)
    }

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

    async fn remove(&self) -> Result<(), Failure> {
        self.pool
            .send(
                0,
                method::DELETE,
                &requests::deletion(requests::with_prefix(&self.args.prefix)),
            )
            .await?;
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

    fn key(&self, path: &str) -> Bytes {
        format!("{}{path}", self.args.prefix).into()
    }
}
