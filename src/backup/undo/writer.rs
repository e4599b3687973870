//! Deletes and writes keys in batches. Each key is changed only if it still has the revision that
//! was compared.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use bytes::Bytes;
use quorate_client::{
    Client, call,
    gotext::quote,
    keys::requests::{BATCH_BYTES_MAX, BATCH_KEYS_MAX, modified_at},
};
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest, RequestOp,
    TxnRequest, TxnResponse, request_op::Request, response_op::Response,
};
use quorate_tools::keys::{parts::Parts, tree::run_if};

use super::{
    change::{Change, Stage},
    comparison::Plan,
};
use crate::error::Result;

/// The keys that changed meanwhile and are named. Further ones are only counted.
const NAMED_CONFLICTS_MAX: u64 = 100;
/// Kubernetes learns of each resource through a separate watch, and we cannot ask what it has seen.
/// Without a pause, the garbage collector of 1.34.3 sometimes saw a pod before its owners, and
/// deleted these.
const STAGE_PAUSE: Duration = Duration::from_secs(1);

/// Carries out a [`Plan`]. Its counts stay valid after an error or an interruption.
pub struct Writer<'c> {
    client: &'c Client,
    plan: &'c Plan,
    /// For each lease of the restore point, the one to use now.
    leases: HashMap<i64, i64>,
    /// The operations that are not sent yet, and their size.
    batch: Vec<Operation>,
    batch_bytes: usize,
    /// The keys whose condition has failed.
    changed: HashSet<Bytes>,
    /// The number of changes that are complete.
    pub done: u64,
    /// The number of changes that were not made, because their key has changed meanwhile.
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
    /// Prepares the work. Nothing is sent yet.
    pub fn new(client: &'c Client, plan: &'c Plan) -> Self {
        Self {
            client,
            plan,
            leases: HashMap::new(),
            batch: Vec::new(),
            batch_bytes: 0,
            changed: HashSet::new(),
            done: 0,
            conflicts: 0,
        }
    }

    /// Makes all deletions, the last change first. Then it makes the writes in their order.
    /// `progress` is called with the number of complete changes.
    pub async fn write(&mut self, progress: &dyn Fn(u64)) -> Result<()> {
        let changes = &self.plan.changes;
        self.plan.tree.write_directories(self.client).await?;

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
                progress(self.done);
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
                progress(self.done);
            }
            self.send().await?;
        }
        self.plan.tree.remove_directories(self.client).await
    }

    async fn delete(&mut self, change: &Change) -> Result<()> {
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

    async fn put(&mut self, change: &Change) -> Result<()> {
        let saved = self
            .plan
            .keys
            .get(&change.key)?
            .expect("a key is written only if the restore point has it");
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
    async fn add(&mut self, operation: Operation) -> Result<()> {
        let bytes = operation.key.len() + operation.request.encoded_len();
        if self.batch.len() == BATCH_KEYS_MAX || self.batch_bytes + bytes > BATCH_BYTES_MAX {
            self.send().await?;
        }
        self.batch.push(operation);
        self.batch_bytes += bytes;
        Ok(())
    }

    /// Sends one transaction for each operation of the batch, nested in one request if they fit.
    async fn send(&mut self) -> Result<()> {
        let batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        let mut parts = Parts::new(&batch, BATCH_KEYS_MAX);
        while let Some(part) = parts.current() {
            let put_keys: Vec<_> = part
                .iter()
                .filter(|operation| matches!(operation.request, Request::RequestPut(_)))
                .map(|operation| operation.key.clone())
                .collect();
            let entries = self.plan.tree.entries_for(&put_keys);
            let transactions = part.iter().map(Operation::transaction).collect();
            let result = run_if(self.client, Vec::new(), transactions, entries).await;
            if let Some(reply) = parts.record(result)? {
                self.count(part, reply);
            }
        }
        Ok(())
    }

    /// Counts the complete changes and the conflicts of one request.
    fn count(&mut self, operations: &[Operation], reply: TxnResponse) {
        for (operation, answer) in operations.iter().zip(reply.responses) {
            if matches!(answer.response, Some(Response::ResponseTxn(txn)) if txn.succeeded) {
                if operation.completes {
                    self.done += 1;
                }
                continue;
            }
            self.conflicts += 1;
            if self.conflicts <= NAMED_CONFLICTS_MAX {
                self.client
                    .warn(&format!("{} has changed meanwhile", quote(&operation.key)));
            }
            self.changed.insert(operation.key.clone());
        }
    }

    /// Returns the lease `id` if it still exists, or else a new one with its TTL.
    async fn lease(&mut self, id: i64) -> Result<i64> {
        let Some(&ttl) = self.plan.ttls.get(&id) else {
            return Ok(0);
        };
        if let Some(lease) = self.leases.get(&id) {
            return Ok(*lease);
        }
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let present = call!(self.client, Idempotent, lease.lease_time_to_live(request)).await?;
        let lease = if present.ttl > 0 {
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
