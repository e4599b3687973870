//! `objects`: one operation on many stored objects, as a Kubernetes cluster runs it all day.
//!
//! The objects are in 100 folders. A run first writes those that are missing, which is not
//! measured, and it leaves them for the next run.

use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    CompactionRequest, HashKvRequest, RangeRequest, RangeResponse, TxnRequest, WatchCreateRequest,
    compare::CompareResult,
};

use crate::{
    connection::{failure::Failure, method, pool::Pool, requests, watch_stream::WatchStream},
    driver::clients::{drive_steps, measure_steps, prepare},
    loads::kubernetes::{
        api_servers::{OBJECTS_MAX, PAGE_KEYS},
        objects::Pod,
    },
    measure::usage::Meter,
    report::round::Report,
    settings::{
        limits::{check_count, check_sizes},
        pace::Pace,
        run::Settings,
    },
};

const PREFIX: &str = "/quorate-objects/pods/";
const FOLDERS: usize = 100;
/// Each of the two operations on history opens this many watches.
const WATCHES: usize = 100;
/// The recent history consists of the last changes of this many objects.
const RECENT_OBJECTS: usize = 5000;
/// Objects are written ahead of a run in transactions of at most this many keys and bytes.
const TXN_KEYS: usize = 100;
const TXN_BYTES: usize = 1 << 20;
/// Time that a server gets to finish the work of writes in the background.
const SETTLING: Duration = Duration::from_secs(2);

/// Counts, lists, watches, compacts or hashes many Kubernetes objects.
#[derive(Clone, Debug)]
pub struct ObjectsLoad {
    /// What each request does.
    pub operation: ObjectsOperation,
    /// The objects that the server must have.
    pub objects: StoredObjects,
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
}

/// What each request of an [`ObjectsLoad`] does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectsOperation {
    /// Create an object with a transaction; the run ends when all exist.
    Create,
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
        check_sizes(PREFIX.len(), objects.object_size)?;
        if operation != ObjectsOperation::Create {
            objects
                .write_missing(pool)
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
                &requests::deletion(requests::with_prefix(PREFIX)),
            )
            .await?;
            tokio::time::sleep(SETTLING).await;
        }
        let name = format!("objects {}", operation.name());
        let total = match operation {
            ObjectsOperation::Create => objects.count as u64,
            ObjectsOperation::Compact => 1,
            _ => {
                return measure_steps(&name, pool, settings, &|n, at| {
                    Box::pin(self.send(pool, n, at.step as usize))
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
            Box::pin(self.send(pool, n, at.step as usize))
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

    /// Sends request number `step`.
    async fn send(&self, pool: &Pool, client: usize, step: usize) -> Result<(), Failure> {
        let objects = self.objects;
        let all = requests::with_prefix(PREFIX);
        let get = async |request: RangeRequest| {
            pool.call::<RangeResponse>(client, method::RANGE, &request)
                .await
        };
        let range = match self.operation {
            ObjectsOperation::Create => {
                let compare = vec![requests::modified(key(step), CompareResult::Equal, 0)];
                let success = vec![requests::put(key(step), objects.value(step, 0), 0)];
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
            ObjectsOperation::Count => RangeRequest {
                count_only: true,
                ..all
            },
            ObjectsOperation::First => RangeRequest { limit: 1, ..all },
            ObjectsOperation::Page => RangeRequest {
                key: folder(step).key,
                limit: PAGE_KEYS,
                ..all
            },
            ObjectsOperation::Pages => {
                return requests::list(pool, client, all, PAGE_KEYS).await.map(drop);
            }
            ObjectsOperation::Folder => folder(step),
            ObjectsOperation::Keys => RangeRequest {
                keys_only: true,
                ..all
            },
            ObjectsOperation::Deleted => all,
            ObjectsOperation::KeyHistory => {
                let keys =
                    (0..WATCHES).map(|n| requests::one_key(key(n * objects.count / WATCHES)));
                let start = get(requests::one_key(key(0)))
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
                let start = requests::mod_revision(&get(requests::one_key(key(first))).await?);
                return watch(
                    pool,
                    client,
                    (0..FOLDERS).map(folder),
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
                let revision = requests::revision(&get(requests::one_key(key(0))).await?.header);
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
    async fn write_missing(self, pool: &Pool) -> anyhow::Result<()> {
        let last: RangeResponse = pool
            .call(0, method::RANGE, &requests::one_key(key(self.count - 1)))
            .await?;
        let stored_versions = last.kvs.first().map_or(0, |kv| kv.version as usize);
        let versions = stored_versions..self.versions;
        let txns = self.count.div_ceil(self.txn_keys());
        let write = &async |step: usize| {
            let first = step % txns * self.txn_keys();
            let version = versions.start + step / txns;
            let numbers = (first..self.count).take(self.txn_keys());
            let success = numbers
                .map(|n| requests::put(key(n), self.value(n, version), 0))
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

    /// Returns pods that are cut to the size of an object.
    fn value(self, n: usize, version: usize) -> Bytes {
        let mut value = Vec::new();
        while value.len() < self.object_size {
            value.extend_from_slice(
                &Pod::running((version + value.len()) as u64, n as u64, 1000).value(),
            );
        }
        Bytes::from(value).slice(..self.object_size)
    }
}

/// Returns the key of object `n`. The checksum scatters the keys within their folder.
fn key(n: usize) -> Bytes {
    format!(
        "{PREFIX}folder-{:02}/pod-{:08x}-{n}",
        n % FOLDERS,
        crc32c::crc32c(&n.to_le_bytes())
    )
    .into()
}

fn folder(n: usize) -> RangeRequest {
    requests::with_prefix(&format!("{PREFIX}folder-{:02}/", n % FOLDERS))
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
