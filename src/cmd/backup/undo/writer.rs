//! Deletes and writes keys in batches. Each key is changed only if it still has the revision that
//! was compared.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest, RequestOp,
    TxnRequest, request_op::Request, response_op::Response,
};

use super::{directories::TreeUndo, objects::Stage};
use crate::cmd::support::{
    client::{Client, call},
    error::{CliError, note},
    gotext::quote,
    keys::{
        backup_keys::BackupKeys,
        progress,
        requests::{BATCH_BYTES_MAX, BATCH_KEYS_MAX, modified_at},
        tree::run_if,
    },
};

/// The keys that changed meanwhile and are named. Further ones are only counted.
const NAMED_CONFLICTS_MAX: u64 = 100;
/// Kubernetes learns of each resource through a separate watch, and we cannot ask what it has seen.
/// Without a pause, the garbage collector of 1.34.3 sometimes saw a pod before its owners, and
/// deleted these.
const STAGE_PAUSE: Duration = Duration::from_secs(1);

/// A key that differs from the moment.
pub(super) struct Change {
    pub key: Bytes,
    /// The revision of its last change in the cluster, or 0 if it does not exist there.
    pub revision: i64,
    /// Whether the present key is deleted.
    pub deletes: bool,
    /// Whether the key of the moment is written. All deletions come first.
    pub writes: bool,
    pub stage: Stage,
}

pub(super) struct Writer<'c> {
    client: &'c Client,
    keys: BackupKeys,
    tree: TreeUndo,
    /// The TTLs of the moment's leases.
    ttls: BTreeMap<i64, i64>,
    /// For each of these leases, the one to use now.
    leases: HashMap<i64, i64>,
    /// The operations that are not sent yet, and their size.
    batch: Vec<Operation>,
    batch_bytes: usize,
    /// The keys whose condition has failed.
    changed: HashSet<Bytes>,
    /// The number of changes that are complete, and of those that were not made.
    pub done: u64,
    pub conflicts: u64,
}

/// A request for one key, with its condition.
struct Operation {
    key: Bytes,
    revision: i64,
    request: Request,
    /// Whether it is the last operation for its key.
    completes: bool,
}

impl<'c> Writer<'c> {
    pub(super) fn new(
        client: &'c Client,
        keys: BackupKeys,
        tree: TreeUndo,
        ttls: BTreeMap<i64, i64>,
    ) -> Self {
        Self {
            client,
            keys,
            tree,
            ttls,
            leases: HashMap::new(),
            batch: Vec::new(),
            batch_bytes: 0,
            changed: HashSet::new(),
            done: 0,
            conflicts: 0,
        }
    }

    /// Makes all deletions, the last change first. Then it makes the writes in their order.
    pub(super) async fn write(&mut self, changes: &[Change]) -> Result<(), CliError> {
        let bar = progress::bar("Writing", Some(changes.len() as u64));
        self.tree.write_directories(self.client).await?;

        let deletions: Vec<_> = changes
            .iter()
            .rev()
            .filter(|change| change.deletes)
            .collect();
        let is_namespace = |change: &Change| change.stage == Stage::Namespace;
        for (place, stage) in deletions
            .chunk_by(|one, other| is_namespace(one) == is_namespace(other))
            .enumerate()
        {
            pause_unless_first(place).await;
            for change in stage {
                self.delete(change).await?;
                bar.set_position(self.done);
            }
            self.send().await?;
        }

        let writes: Vec<_> = changes
            .iter()
            .filter(|change| change.writes && !self.changed.contains(&change.key))
            .collect();
        for (place, stage) in writes
            .chunk_by(|one, other| one.stage == other.stage)
            .enumerate()
        {
            pause_unless_first(place).await;
            for change in stage {
                self.put(change).await?;
                bar.set_position(self.done);
            }
            self.send().await?;
        }
        self.tree.remove_directories(self.client).await
    }

    async fn delete(&mut self, change: &Change) -> Result<(), CliError> {
        let request = Request::RequestDeleteRange(DeleteRangeRequest {
            key: change.key.clone(),
            ..Default::default()
        });
        self.add(Operation {
            key: change.key.clone(),
            revision: change.revision,
            request,
            completes: !change.writes,
        })
        .await
    }

    async fn put(&mut self, change: &Change) -> Result<(), CliError> {
        let saved = self
            .keys
            .get(&change.key)?
            .expect("a key is written only if the moment has it");
        let lease = self.lease(saved.lease).await?;
        let request = Request::RequestPut(PutRequest {
            key: saved.key,
            value: saved.value,
            lease,
            ..PutRequest::default()
        });
        let revision = if change.deletes { 0 } else { change.revision };
        self.add(Operation {
            key: change.key.clone(),
            revision,
            request,
            completes: true,
        })
        .await
    }

    /// Adds an operation to the batch. A full batch is sent first.
    async fn add(&mut self, operation: Operation) -> Result<(), CliError> {
        let bytes = operation.key.len() + operation.request.encoded_len();
        if self.batch.len() == BATCH_KEYS_MAX || self.batch_bytes + bytes > BATCH_BYTES_MAX {
            self.send().await?;
        }
        self.batch.push(operation);
        self.batch_bytes += bytes;
        Ok(())
    }

    /// Sends one transaction for each operation of the batch, nested in one request.
    async fn send(&mut self) -> Result<(), CliError> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        let puts = batch
            .iter()
            .filter(|operation| matches!(operation.request, Request::RequestPut(_)));
        let entries = self.tree.entries_for(
            &puts
                .map(|operation| operation.key.clone())
                .collect::<Vec<_>>(),
        );
        let reply = run_if(
            self.client,
            Vec::new(),
            batch.iter().map(Operation::transaction).collect(),
            entries,
        )
        .await?;
        for (operation, answer) in batch.into_iter().zip(reply.responses) {
            if matches!(answer.response, Some(Response::ResponseTxn(txn)) if txn.succeeded) {
                self.done += u64::from(operation.completes);
                continue;
            }
            self.conflicts += 1;
            if self.conflicts <= NAMED_CONFLICTS_MAX {
                note(format_args!(
                    "{} has changed meanwhile",
                    quote(&operation.key)
                ));
            }
            self.changed.insert(operation.key);
        }
        Ok(())
    }

    /// Returns the lease `id` if it still exists, or else a new one with its TTL.
    async fn lease(&mut self, id: i64) -> Result<i64, CliError> {
        let Some(&ttl) = self.ttls.get(&id) else {
            return Ok(0);
        };
        if let Some(lease) = self.leases.get(&id) {
            return Ok(*lease);
        }
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let lease = if call!(self.client, Idempotent, lease.lease_time_to_live(request))
            .await?
            .ttl
            > 0
        {
            id
        } else {
            let request = LeaseGrantRequest { id: 0, ttl };
            call!(self.client, Idempotent, lease.lease_grant(request))
                .await?
                .id
        };
        self.leases.insert(id, lease);
        Ok(lease)
    }
}

async fn pause_unless_first(place: usize) {
    if place > 0 {
        tokio::time::sleep(STAGE_PAUSE).await;
    }
}

impl Operation {
    fn transaction(&self) -> Request {
        let success = vec![RequestOp {
            request: Some(self.request.clone()),
        }];
        Request::RequestTxn(TxnRequest {
            compare: vec![modified_at(&self.key, self.revision)],
            success,
            failure: Vec::new(),
        })
    }
}
