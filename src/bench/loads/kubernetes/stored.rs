//! `objects`: one operation on many stored objects, as a Kubernetes cluster runs it all day.
//!
//! The objects are in 100 folders. A run first writes those that are missing, which is not
//! measured.

use std::{cell::RefCell, collections::HashMap, time::Duration};

use anyhow::{Context, ensure};
use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    CompactionRequest, HashKvRequest, RangeRequest, RangeResponse, TxnRequest, TxnResponse,
    WatchCreateRequest, compare::CompareResult,
};

use crate::{
    connection::{failure::Failure, method, pool::Pool, requests, watch_stream::WatchStream},
    data::random::{draw, random_value},
    driver::{
        clients::{drive_steps, measure_steps, prepare},
        schedule::Ticket,
    },
    loads::compactor::Compaction,
    loads::kubernetes::{
        api_servers::{OBJECTS_MAX, PAGE_KEYS},
        names::digest,
        objects::Pod,
    },
    loads::occupancy,
    measure::{event_delays::Delays, usage::Meter},
    report::round::{Part, Report},
    settings::{
        limits::{check_count, check_sizes},
        pace::Pace,
        run::Settings,
    },
};

const FOLDERS: usize = 100;
/// The objects belong to this many deployments.
const DEPLOYMENTS: usize = 1000;
/// An object has a random id of 64 characters in each part of this size, as a pod has.
const BYTES_PER_ID: usize = 1000;
/// Each of the two operations on history opens this many watches.
const WATCHES: usize = 100;
/// The recent history consists of the last changes of this many objects.
const RECENT_OBJECTS: usize = 5000;
/// Objects are written ahead of a run in transactions of at most this many keys and bytes.
const TXN_KEYS: usize = 100;
const TXN_BYTES: usize = 1 << 20;
/// Time that a server gets to finish the work of writes in the background.
const SETTLING: Duration = Duration::from_secs(2);

/// Updates, counts, lists, watches, compacts or hashes many Kubernetes objects.
#[derive(Clone, Debug)]
pub struct ObjectsLoad {
    /// What each request does.
    pub operation: ObjectsOperation,
    /// The objects that the server must have.
    pub objects: StoredObjects,
    /// Watchers of all objects during [`ObjectsOperation::Update`].
    pub watchers: usize,
    /// Whether they also get the previous values, as an API server does.
    pub prev_kv: bool,
    /// Compactions during [`ObjectsOperation::Update`].
    pub compaction: Compaction,
    /// Whether [`ObjectsOperation::Compact`] may remove the history of keys outside the prefix.
    pub compacts_all: bool,
}

/// The objects that a server must have.
#[derive(Clone, Copy, Debug)]
pub struct StoredObjects {
    /// Number of objects.
    pub count: usize,
    /// Size of each object in bytes.
    pub object_size: usize,
    /// How often each object is written.
    pub versions: usize,
    /// Whether the values are random, like those of an API server with encryption at rest.
    pub is_encrypted: bool,
}

/// What each request of an [`ObjectsLoad`] does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectsOperation {
    /// Create an object with a transaction; the run ends when all exist.
    Create,
    /// Replace a random object with a transaction.
    Update,
    /// Count all objects.
    Count,
    /// Get the first object, with the number of all.
    First,
    /// Get one page of 500 objects, anywhere in the list.
    Page,
    /// List all objects in pages of 500, at one revision.
    Pages,
    /// List the objects of one folder.
    Folder,
    /// List all keys without their values.
    Keys,
    /// Open 100 watches, and receive the whole history of one object on each.
    KeyHistory,
    /// Open 100 watches, and receive the recent history of one folder on each.
    FolderHistory,
    /// Get the hash of all keys and their history.
    Hash,
    /// Compact the history of the whole cluster, once.
    Compact,
    /// List the objects after all were deleted.
    Deleted,
}

impl ObjectsOperation {
    /// Returns the name in reports.
    fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Count => "count",
            Self::First => "first",
            Self::Page => "page",
            Self::Pages => "pages",
            Self::Folder => "folder",
            Self::Keys => "keys",
            Self::KeyHistory => "key-history",
            Self::FolderHistory => "folder-history",
            Self::Hash => "hash",
            Self::Compact => "compact",
            Self::Deleted => "deleted",
        }
    }
}

impl ObjectsLoad {
    /// Whether a second round would have to write the objects again.
    pub(crate) fn is_run_once(&self) -> bool {
        matches!(
            self.operation,
            ObjectsOperation::Create | ObjectsOperation::Compact | ObjectsOperation::Deleted
        )
    }

    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        let objects = self.objects;
        let operation = self.operation;
        check_count("--objects", objects.count, OBJECTS_MAX)?;
        check_count("--versions", objects.versions, OBJECTS_MAX)?;
        let prefix = &directory(settings);
        check_sizes(prefix.len(), objects.object_size)?;
        ensure!(
            operation == ObjectsOperation::Update
                || (self.watchers == 0 && self.compaction.interval.is_zero()),
            "--watchers and --compact-interval work only with the operation `update`"
        );
        ensure!(
            self.watchers > 0 || !self.prev_kv,
            "--prev-kv needs --watchers"
        );
        if operation == ObjectsOperation::Compact && !self.compacts_all {
            ensure!(
                occupancy::count(pool, "").await? == occupancy::count(pool, prefix).await?,
                "a compaction would remove the history of the other keys in the store: give \
                 --compact-all if that is meant"
            );
        }
        if operation != ObjectsOperation::Create {
            objects
                .write_missing(pool, prefix)
                .await
                .context("cannot write the objects")?;
        }
        if matches!(
            operation,
            ObjectsOperation::Create | ObjectsOperation::Deleted
        ) {
            pool.send(
                0,
                method::DELETE,
                &requests::deletion(requests::with_prefix(prefix)),
            )
            .await?;
            tokio::time::sleep(SETTLING).await;
        }
        let name = format!("objects {}", operation.name());
        let total = match operation {
            ObjectsOperation::Create => objects.count as u64,
            ObjectsOperation::Compact => 1,
            ObjectsOperation::Update => {
                let updating = Box::pin(self.update(&name, pool, settings));
                return self.compaction.during(pool, updating).await;
            }
            _ => {
                return measure_steps(&name, pool, settings, &|n, at| {
                    Box::pin(self.send(pool, prefix, n, at.step as usize))
                })
                .await;
            }
        };
        let meter = Meter::start(pool, settings).await?;
        let pace = Pace {
            total: Some(total),
            duration: None,
            ..settings.pace
        };
        let run = drive_steps(pace, settings.clients, &settings.title, &|n, at| {
            Box::pin(self.send(pool, prefix, n, at.step as usize))
        })
        .await?;
        tokio::time::sleep(SETTLING).await;
        Ok(Report::new(
            &name,
            pool,
            settings,
            &run,
            meter.used().await?,
        ))
    }

    /// Updates random objects, while the watchers receive each change.
    async fn update(&self, name: &str, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        let prefix = &directory(settings);
        let mut streams = Vec::new();
        for watcher in 0..self.watchers {
            let RangeRequest { key, range_end, .. } = requests::with_prefix(prefix);
            let mut stream = WatchStream::open(pool, watcher).await?;
            let everything = WatchCreateRequest {
                key,
                range_end,
                prev_kv: self.prev_kv,
                ..WatchCreateRequest::default()
            };
            stream.create(everything).await?;
            streams.push(stream);
        }
        let delays = Delays::default();
        let update = &async |client: usize, ticket: Ticket| {
            let random = draw(settings.seed, ticket.step) as usize;
            let n = random % self.objects.count;
            let key = key(prefix, n);
            let txn = TxnRequest {
                compare: vec![requests::modified(key.clone(), CompareResult::Greater, 0)],
                success: vec![requests::put(key.clone(), self.objects.value(n, random), 0)],
                failure: vec![requests::get(requests::one_key(key))],
            };
            let response: TxnResponse = pool.call(client, method::TXN, &txn).await?;
            if !response.succeeded {
                return Err(Failure::Other("an object is missing".to_owned()));
            }
            delays.expect(requests::revision(&response.header), self.watchers);
            Ok(())
        };
        let meter = Meter::start(pool, settings).await?;
        let run = async {
            drive_steps(
                settings.pace,
                settings.clients,
                &settings.title,
                &|n, at| Box::pin(update(n, at)),
            )
            .await
        };
        let (run, events) = delays
            .during(streams, settings.timeout, Box::pin(run))
            .await?;
        let mut report = Report::new(name, pool, settings, &run, meter.used().await?);
        if self.watchers > 0 {
            let part = Part::new("Watch events", &events.tally, events.elapsed);
            report.parts.push(part);
            report.add_errors(&events.tally);
        }
        Ok(report)
    }

    /// Sends request number `step`.
    async fn send(
        &self,
        pool: &Pool,
        prefix: &str,
        client: usize,
        step: usize,
    ) -> Result<(), Failure> {
        let objects = self.objects;
        let all = requests::with_prefix(prefix);
        let get = async |request: RangeRequest| {
            pool.call::<RangeResponse>(client, method::RANGE, &request)
                .await
        };
        let range = match self.operation {
            ObjectsOperation::Create => {
                let compare = vec![requests::modified(
                    key(prefix, step),
                    CompareResult::Equal,
                    0,
                )];
                let success = vec![requests::put(key(prefix, step), objects.value(step, 0), 0)];
                return pool
                    .send(
                        client,
                        method::TXN,
                        &TxnRequest {
                            compare,
                            success,
                            failure: Vec::new(),
                        },
                    )
                    .await;
            }
            ObjectsOperation::Update => unreachable!("updates have their own function"),
            ObjectsOperation::Count => RangeRequest {
                count_only: true,
                ..all
            },
            ObjectsOperation::First => RangeRequest { limit: 1, ..all },
            ObjectsOperation::Page => RangeRequest {
                key: folder(prefix, step).key,
                limit: PAGE_KEYS,
                ..all
            },
            ObjectsOperation::Pages => {
                return requests::list(pool, client, all, PAGE_KEYS).await.map(drop);
            }
            ObjectsOperation::Folder => folder(prefix, step),
            ObjectsOperation::Keys => RangeRequest {
                keys_only: true,
                ..all
            },
            ObjectsOperation::Deleted => all,
            ObjectsOperation::KeyHistory => {
                let keys = (0..WATCHES)
                    .map(|n| requests::one_key(key(prefix, n * objects.count / WATCHES)));
                let start = get(requests::one_key(key(prefix, 0)))
                    .await?
                    .kvs
                    .first()
                    .map_or(1, |kv| kv.create_revision);
                return watch(pool, client, keys, start, WATCHES * objects.versions).await;
            }
            ObjectsOperation::FolderHistory => {
                // The history begins with the first object of a transaction.
                let first = objects.count.saturating_sub(RECENT_OBJECTS) / objects.txn_keys()
                    * objects.txn_keys();
                let start =
                    requests::mod_revision(&get(requests::one_key(key(prefix, first))).await?);
                return watch(
                    pool,
                    client,
                    (0..FOLDERS).map(|n| folder(prefix, n)),
                    start,
                    objects.count - first,
                )
                .await;
            }
            ObjectsOperation::Hash => {
                return pool
                    .send(client, method::HASH_KV, &HashKvRequest::default())
                    .await;
            }
            ObjectsOperation::Compact => {
                let revision =
                    requests::revision(&get(requests::one_key(key(prefix, 0))).await?.header);
                return pool
                    .send(
                        client,
                        method::COMPACT,
                        &CompactionRequest {
                            revision,
                            physical: true,
                        },
                    )
                    .await;
            }
        };
        pool.send(client, method::RANGE, &range).await
    }
}

impl StoredObjects {
    /// Writes all objects in order, until the last one has all its versions.
    async fn write_missing(self, pool: &Pool, prefix: &str) -> anyhow::Result<()> {
        let last: RangeResponse = pool
            .call(
                0,
                method::RANGE,
                &requests::one_key(key(prefix, self.count - 1)),
            )
            .await?;
        let stored_versions = last.kvs.first().map_or(0, |kv| kv.version as usize);
        let versions = stored_versions..self.versions;
        let txns = self.count.div_ceil(self.txn_keys());
        let write = &async |step: usize| {
            let first = step % txns * self.txn_keys();
            let version = versions.start + step / txns;
            let numbers = (first..self.count).take(self.txn_keys());
            let success = numbers
                .map(|n| requests::put(key(prefix, n), self.value(n, version), 0))
                .collect();
            pool.send(
                0,
                method::TXN,
                &TxnRequest {
                    success,
                    ..TxnRequest::default()
                },
            )
            .await
        };
        if versions.is_empty() {
            return Ok(());
        }
        prepare(versions.len() * txns, 1, "writing objects", &|_, ticket| {
            Box::pin(write(ticket.step as usize))
        })
        .await?;
        tokio::time::sleep(SETTLING).await;
        Ok(())
    }

    /// Returns the number of objects that one transaction writes.
    fn txn_keys(self) -> usize {
        (TXN_BYTES / self.object_size.max(1)).clamp(1, TXN_KEYS)
    }

    /// Returns one version of object `n`: that of its deployment, with some random ids.
    fn value(self, n: usize, version: usize) -> Bytes {
        let seed = draw(n as u64, version as u64);
        if self.is_encrypted {
            return random_value(self.object_size, seed);
        }
        let mut value = shared_value(n % DEPLOYMENTS, self.object_size).to_vec();
        let (parts, _rest) = value.as_chunks_mut::<BYTES_PER_ID>();
        for (part, number) in parts.iter_mut().zip(0..) {
            let id = digest(draw(seed, number));
            part[..id.len()].copy_from_slice(id.as_bytes());
        }
        value.into()
    }
}

/// Returns what the objects of a deployment share. It is the end of a pod, or of several, because
/// the beginning has little else than field names.
fn shared_value(deployment: usize, bytes: usize) -> Bytes {
    thread_local!(static PODS: RefCell<HashMap<usize, Bytes>> = RefCell::default());
    let new_pod = || Pod::running(deployment as u64, 0, 1000).value();
    let pod = PODS.with_borrow_mut(|pods| pods.entry(deployment).or_insert_with(new_pod).clone());
    let copies = bytes.div_ceil(pod.len());
    let pods = if copies > 1 {
        pod.repeat(copies).into()
    } else {
        pod
    };
    pods.slice(pods.len() - bytes..)
}

/// Returns the prefix of all objects.
fn directory(settings: &Settings) -> String {
    format!("{}pods/", settings.place.prefix)
}

/// Returns the key of object `n`. The checksum scatters the keys within their folder.
fn key(prefix: &str, n: usize) -> Bytes {
    format!(
        "{prefix}folder-{:02}/pod-{:08x}-{n}",
        n % FOLDERS,
        crc32c::crc32c(&n.to_le_bytes())
    )
    .into()
}

fn folder(prefix: &str, n: usize) -> RangeRequest {
    requests::with_prefix(&format!("{prefix}folder-{:02}/", n % FOLDERS))
}

/// Watches these ranges from a revision on, until this many events have arrived.
async fn watch(
    pool: &Pool,
    client: usize,
    ranges: impl Iterator<Item = RangeRequest>,
    start_revision: i64,
    events: usize,
) -> Result<(), Failure> {
    let mut stream = WatchStream::open(pool, client).await?;
    for RangeRequest { key, range_end, .. } in ranges {
        stream
            .create(WatchCreateRequest {
                key,
                range_end,
                start_revision,
                ..WatchCreateRequest::default()
            })
            .await?;
    }
    stream.receive_events(events as u64).await
}
