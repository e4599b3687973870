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
    LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest, ResponseOp, response_op::Response,
};
use quorate_tools::keys::{
    preflight::Preflight,
    write::{KeyWriter, Write},
};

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
    /// Marks its writes as an undo.
    client: Client,
    plan: &'c Plan,
    /// For each saved lease, the one to use now.
    leases: HashMap<i64, i64>,
    /// The writes that are not sent yet, their keys, and their size.
    batch: Vec<Write>,
    batch_keys: Vec<WrittenKey>,
    batch_bytes: usize,
    /// The keys whose condition has failed.
    changed: HashSet<Bytes>,
    /// The number of changes that are complete.
    pub done: u64,
    /// The number of changes that were not made, because their key has changed meanwhile.
    pub conflicts: u64,
}

/// The key of a put or a delete.
struct WrittenKey {
    key: Bytes,
    /// Whether it is the last operation for its key.
    completes: bool,
}

impl<'c> Writer<'c> {
    /// Prepares the work. Nothing is sent yet.
    pub fn new(client: &Client, plan: &'c Plan) -> Self {
        Self {
            client: client.for_undo(),
            plan,
            leases: HashMap::new(),
            batch: Vec::new(),
            batch_keys: Vec::new(),
            batch_bytes: 0,
            changed: HashSet::new(),
            done: 0,
            conflicts: 0,
        }
    }

    /// Checks that the cluster would accept all changes, and makes none.
    ///
    /// # Errors
    /// `Error::Cluster` with the refusal, or `Error::Scratch` if a saved value cannot be read.
    pub async fn check(&self) -> Result<()> {
        let mut preflight = Preflight::start(&self.client).await?;
        // The order is that of `write`, in which deletions free quota first.
        let mut ordered: Vec<_> = self.plan.changes.iter().collect();
        ordered.sort_by_key(|change| change.writes);
        for changes in ordered.chunks(BATCH_KEYS_MAX) {
            let mut writes = Vec::new();
            for change in changes {
                writes.push(if change.writes {
                    Write::put(self.saved_put(change)?, None)
                } else {
                    Write::delete(change.key.clone())
                });
            }
            preflight.add(&writes).await?;
        }
        Ok(preflight.finish().await?)
    }

    /// Makes all deletions, the last change first. Then it makes the writes in their order.
    /// `progress` is called with the number of complete changes.
    ///
    /// # Errors
    /// `Error::Cluster` if a request fails, or `Error::Scratch` if a saved value cannot be read.
    /// The changes made until then remain.
    pub async fn write(&mut self, progress: &dyn Fn(u64)) -> Result<()> {
        let changes = &self.plan.changes;
        self.plan.tree.write_directories(&self.client).await?;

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
            self.begin_stage(place).await?;
            for change in stage {
                self.delete(change).await?;
                progress(self.done);
            }
        }
        // A transaction cannot delete and put the same key. Otherwise the writes join the last
        // deletions, so that a small undo is one revision.
        if deletions.iter().any(|change| change.writes) {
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
            self.begin_stage(place).await?;
            for change in stage {
                self.put(change).await?;
                progress(self.done);
            }
        }
        self.send().await?;
        self.plan.tree.remove_directories(&self.client).await
    }

    /// Completes the stage before this `place`, if there is one, and pauses.
    async fn begin_stage(&mut self, place: usize) -> Result<()> {
        if place > 0 {
            self.send().await?;
            tokio::time::sleep(STAGE_PAUSE).await;
        }
        Ok(())
    }

    async fn delete(&mut self, change: &Change) -> Result<()> {
        let is_unchanged = modified_at(&change.key, change.revision);
        let written = WrittenKey {
            key: change.key.clone(),
            completes: !change.writes,
        };
        self.add(
            Write::delete(change.key.clone()).only_if(is_unchanged),
            written,
        )
        .await
    }

    /// Returns the put of a saved key.
    fn saved_put(&self, change: &Change) -> Result<PutRequest> {
        let saved = self
            .plan
            .keys
            .get(&change.key)?
            .expect("a key is written only if it is saved");
        Ok(PutRequest {
            key: saved.key,
            value: saved.value,
            lease: saved.lease,
            ..PutRequest::default()
        })
    }

    async fn put(&mut self, change: &Change) -> Result<()> {
        let mut put = self.saved_put(change)?;
        put.lease = self.lease(put.lease).await?;
        let ttl = self.plan.tree.ttl_to_restore(&change.key);
        let revision = if change.deletes { 0 } else { change.revision };
        let is_unchanged = modified_at(&change.key, revision);
        let written = WrittenKey {
            key: change.key.clone(),
            completes: true,
        };
        self.add(Write::put(put, ttl).only_if(is_unchanged), written)
            .await
    }

    /// Adds a write to the batch. A full batch is sent first.
    async fn add(&mut self, write: Write, key: WrittenKey) -> Result<()> {
        // A conflict must not stop the writes of other keys.
        let write = write.independent();
        let bytes = write.bytes();
        if self.batch.len() == BATCH_KEYS_MAX || self.batch_bytes + bytes > BATCH_BYTES_MAX {
            self.send().await?;
        }
        self.batch.push(write);
        self.batch_keys.push(key);
        self.batch_bytes += bytes;
        Ok(())
    }

    async fn send(&mut self) -> Result<()> {
        let batch = std::mem::take(&mut self.batch);
        let mut keys = std::mem::take(&mut self.batch_keys).into_iter();
        self.batch_bytes = 0;
        let client = self.client.clone();
        let mut writer = KeyWriter::new(&client, &batch).below(self.plan.tree.expiring());
        while let Some(sent) = writer.send_next().await? {
            self.count(
                keys.by_ref().take(sent.count).collect(),
                sent.response.responses,
            );
        }
        Ok(())
    }

    /// Counts the complete changes and the conflicts of one request.
    fn count(&mut self, keys: Vec<WrittenKey>, answers: Vec<ResponseOp>) {
        for (written, answer) in keys.into_iter().zip(answers) {
            if matches!(answer.response, Some(Response::ResponseTxn(txn)) if txn.succeeded) {
                if written.completes {
                    self.done += 1;
                }
                continue;
            }
            self.conflicts += 1;
            if self.conflicts <= NAMED_CONFLICTS_MAX {
                self.client
                    .warn(&format!("{} has changed meanwhile", quote(&written.key)));
            }
            self.changed.insert(written.key);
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
