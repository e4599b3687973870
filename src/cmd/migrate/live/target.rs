//! The new cluster, which receives the data.

use quorate_proto::{
    etcdserverpb::HashKvRequest,
    migration::{Begin, Kept, Lease, Leases, Open, Position, Record, Records, State, StatusRequest, Step, Users, step::Action},
};
use tokio::time::Instant;

use crate::cmd::support::{
    args::global::Global,
    client::{Client, Retry, RpcError},
    error::{CliError, Kind},
};
use quorate_core::offline::backup::position;
use std::time::Duration;

/// Bytes of records in one step.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

/// Consecutive records of the source, which continue those that the target already has.
#[derive(Debug, Default)]
pub(crate) struct Chunk {
    pub records: Vec<Record>,
    /// All records up to this revision have been read. 0 while the records must not become readable.
    pub complete: i64,
    /// The source has compacted its history up to here, and the target has not.
    pub gaps_until: i64,
}

pub(crate) struct Target {
    client: Client,
    source_id: u64,
    session: u64,
    /// The number of steps that this session has sent.
    steps: u64,
    pub state: State,
}

impl Target {
    /// Connects, and asks for the state of the migration.
    pub(crate) async fn connect(global: &Global, source_id: u64) -> Result<Self, CliError> {
        let client = Client::new(global)?;
        let asking = client.call(Retry::Idempotent, StatusRequest {}, async |to, request| to.migration().status(request).await);
        let state = asking.await.map_err(explain)?;
        // A target that has received nothing accepts another source.
        if state.source != source_id && state.received.is_some_and(|received| received.main > 1) {
            let text = format!("the target receives data from cluster {:x}, not from {source_id:x}", state.source);
            return Err(CliError::new(Kind::General, text));
        }
        Ok(Self { client, source_id, session: 0, steps: 0, state })
    }

    /// Asks for the state again.
    pub(crate) async fn refresh(&mut self) -> Result<(), CliError> {
        self.state = self
            .client
            .call(Retry::Idempotent, StatusRequest {}, async |to, request| to.migration().status(request).await)
            .await?;
        Ok(())
    }

    /// Begins a session, which ends all others. Returns `false` if the migration is complete.
    pub(crate) async fn begin(&mut self, freezes: bool) -> Result<bool, CliError> {
        let previous = self.state.session;
        (self.session, self.steps) = (rand::random::<u64>().max(1), 0);
        match self.try_step(Action::Begin(Begin { source: self.source_id, freezes, previous })).await {
            Ok(()) => Ok(true),
            Err(RpcError::Status(status)) if status.message().ends_with("the migration to this cluster is complete") => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// The id under which this session freezes the source.
    pub(crate) fn session(&self) -> u64 {
        self.session
    }

    /// The last record that was received.
    pub(crate) fn received(&self) -> Position {
        self.state.received.unwrap_or_default()
    }

    pub(crate) async fn add(&mut self, chunk: Chunk) -> Result<(), CliError> {
        if chunk.records.is_empty() && chunk.complete <= self.state.revision {
            return Ok(());
        }
        let Chunk { records, complete, gaps_until } = chunk;
        let mut parts = parts(records).into_iter().peekable();
        while let Some(records) = parts.next() {
            // The last revision of this part may continue in the next one.
            let next = parts.peek().and_then(|next| position(&next[0]));
            let complete = next.map_or(complete, |next| complete.min(next.main - 1));
            self.step(Action::Records(Records { after: Some(self.received()), records, complete, compact: 0, gaps_until }))
                .await?;
        }
        Ok(())
    }

    /// Makes the history up to `complete` readable, and that below `compact` unreadable.
    pub(crate) async fn compact(&mut self, complete: i64, compact: i64) -> Result<(), CliError> {
        self.step(Action::Records(Records { after: Some(self.received()), complete, compact, ..Records::default() })).await
    }

    pub(crate) async fn delete_unkept(&mut self, kept: Kept) -> Result<(), CliError> {
        self.step(Action::Kept(kept)).await
    }

    pub(crate) async fn set_users(&mut self, users: Users) -> Result<(), CliError> {
        self.step(Action::Users(users)).await
    }

    /// Replaces all leases.
    pub(crate) async fn set_leases(&mut self, leases: Vec<Lease>) -> Result<(), CliError> {
        let mut next = Leases { first: true, leases: Vec::new() };
        let mut bytes = 0;
        for Lease { id, granted_secs, keys } in leases {
            if bytes > CHUNK_BYTES {
                let rest = Leases { first: false, leases: Vec::new() };
                self.step(Action::Leases(std::mem::replace(&mut next, rest))).await?;
                bytes = 0;
            }
            next.leases.push(Lease { id, granted_secs, keys: Vec::new() });
            bytes += 24;
            for key in keys {
                if bytes + key.len() > CHUNK_BYTES {
                    let rest = Leases { first: false, leases: vec![Lease { id, granted_secs, keys: Vec::new() }] };
                    self.step(Action::Leases(std::mem::replace(&mut next, rest))).await?;
                    bytes = 0;
                }
                bytes += key.len() + 4;
                next.leases.last_mut().expect("pushed above").keys.push(key);
            }
        }
        self.step(Action::Leases(next)).await
    }

    /// Opens the cluster for changes by clients.
    pub(crate) async fn open(&mut self, revision: i64) -> Result<(), CliError> {
        self.step(Action::Open(Open { revision })).await
    }

    /// Returns the target's hash at `revision`, after compacting it at `compact` as the source was.
    /// Returns `None` if a compaction makes the hash incomparable.
    pub(crate) async fn hash_at(&mut self, revision: i64, compact: i64) -> Result<Option<u32>, CliError> {
        // After this request, the member that answers has applied all steps.
        self.refresh().await?;
        if compact > self.state.compact_revision {
            self.compact(self.state.revision, compact).await?;
        }
        let is_current = self.state.revision == revision;
        // At the compact revision, servers return an older hash, except for the current revision.
        if self.state.compact_revision > compact || (revision == compact && !is_current) {
            return Ok(None);
        }
        let request = HashKvRequest { revision: if is_current { 0 } else { revision } };
        let hashing =
            self.client.call_until(None, Retry::Idempotent, request, async |to, request| to.maintenance().hash_kv(request).await);
        Ok(Some(hashing.await?.hash))
    }

    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    async fn step(&mut self, action: Action) -> Result<(), CliError> {
        self.try_step(action).await.map_err(explain)
    }

    async fn try_step(&mut self, action: Action) -> Result<(), RpcError> {
        self.steps += 1;
        let step = Step { session: self.session, number: self.steps, action: Some(action) };
        let deadline = Some(Instant::now() + PATIENCE);
        let applying =
            self.client.call_until(deadline, Retry::Idempotent, step, async |to, step| to.migration().apply(step).await);
        self.state = applying.await?;
        Ok(())
    }
}

fn explain(error: RpcError) -> CliError {
    let text = error.to_string();
    let cli = CliError::from(error);
    if text.contains("request is too large") {
        cli.hint("The source has larger values than the target accepts. Give the target's members a higher --max-request-bytes")
    } else if text.contains("unknown service") {
        cli.hint("--endpoints must name a quorate cluster; --from names the one to copy")
    } else {
        cli
    }
}

/// Splits records into parts of about [`CHUNK_BYTES`].
pub(crate) fn parts(records: Vec<Record>) -> Vec<Vec<Record>> {
    let (mut parts, mut bytes) = (vec![Vec::new()], 0);
    for record in records {
        let size = record.value.len() + record.revision.len();
        if bytes > 0 && bytes + size > CHUNK_BYTES {
            parts.push(Vec::new());
            bytes = 0;
        }
        bytes += size;
        parts.last_mut().expect("there is one").push(record);
    }
    parts
}

/// How long to try a request, also while a cluster elects a leader.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_core::offline::backup::record;

    #[test]
    fn large_revisions_are_sent_in_parts() {
        let row = |size| record(Position { main: 2, sub: 0 }, false, vec![0; size].into());
        let sizes =
            |sizes: &[usize]| parts(sizes.iter().map(|size| row(*size)).collect()).iter().map(Vec::len).collect::<Vec<_>>();
        assert_eq!(sizes(&[]), [0]);
        assert_eq!(sizes(&[CHUNK_BYTES / 2, CHUNK_BYTES / 3, CHUNK_BYTES / 3]), [2, 1]);
        assert_eq!(sizes(&[2 * CHUNK_BYTES, 1]), [1, 1]);
    }
}
