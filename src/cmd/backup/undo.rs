//! `backup restore --into-cluster`: writes the keys of a prefix back into the running cluster.
//!
//! 1. The keys of the moment are compared with the cluster's at one revision. The differences are shown.
//! 2. Each key is written only if it is still as it was shown.

use std::{
    collections::{BTreeMap, HashMap},
    io::{self, IsTerminal, Write},
};

use bytes::Bytes;
use quorate_backup::Rebuilt;
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest, RequestOp, TxnRequest, request_op::Request,
    response_op::Response,
};
use quorate_proto::mvccpb::KeyValue;

use crate::cmd::support::{
    backup::path_of,
    client::{Client, call},
    context::Session,
    error::{CliError, Kind, note},
    gotext::quote,
    keys::{
        backup_keys::BackupKeys,
        progress,
        requests::{BATCH_BYTES_MAX, BATCH_KEYS_MAX, modified_at, run_if, with_prefix},
        scan::Scan,
        text_diff,
    },
};

/// The keys that changed meanwhile and are named. Further ones are only counted.
const NAMED_CONFLICTS_MAX: u64 = 100;

pub(crate) struct Undo {
    pub prefix: Bytes,
    pub deletes_added: bool,
    pub is_dry: bool,
    /// Whether to ask at a terminal.
    pub asks: bool,
}

impl Undo {
    pub(crate) async fn run(self, session: &Session, rebuilt: Rebuilt) -> Result<(), CliError> {
        let keys = BackupKeys::read(&path_of(&rebuilt.file), &self.prefix)?;
        let changes = self.compare(session, &keys).await?;
        let count = progress::keys(changes.len() as u64);
        if self.is_dry || changes.is_empty() {
            note(format_args!("{count} would be written or deleted; nothing was changed"));
            return Ok(());
        }
        if self.asks && io::stdin().is_terminal() && !agrees(&format!("Write or delete {count}?"))? {
            return Err(CliError::new(Kind::Unmet, "nothing was changed"));
        }
        let mut writer =
            Writer { client: &session.client, keys, ttls: rebuilt.leases, leases: HashMap::new(), done: 0, conflicts: 0 };
        let written = progress::until_signal(writer.write(&changes)).await;
        note(format_args!("{} of {count} written or deleted", writer.done));
        written.map_err(|error| error.hint("Run the command again for the remaining keys."))?;
        if writer.conflicts > 0 {
            let text = format!("{} changed meanwhile, and stayed as they are", progress::keys(writer.conflicts));
            return Err(CliError::new(Kind::Unmet, text).hint("Run the command again to see their differences."));
        }
        Ok(())
    }

    /// Shows the differences. Returns each key to change with its present revision, or 0 if it does not exist.
    async fn compare(&self, Session { client, output }: &Session, keys: &BackupKeys) -> Result<Vec<(Bytes, i64)>, CliError> {
        let (mut present, mut saved) = (Scan::start(client, with_prefix(&self.prefix, 0)).await?, keys.names().peekable());
        let (mut list, mut changes, mut added) = (output.list(), Vec::new(), 0);
        while let Some(key) = present.peek().await?.map(|kv| &kv.key).into_iter().chain(saved.peek().copied()).min().cloned() {
            let is_present = present.peek().await?.is_some_and(|kv| kv.key == key);
            let now = if is_present { present.next().await? } else { None };
            let then = saved.next_if_eq(&&key).map_or(Ok(None), |key| keys.get(key))?;
            if then.is_none() && !self.deletes_added {
                added += 1;
            } else if now.as_ref().map(contents) != then.as_ref().map(contents) {
                // A copy, so that the page of the scan is not kept.
                changes.push((Bytes::copy_from_slice(&key), now.as_ref().map_or(0, |kv| kv.mod_revision)));
                text_diff::print_change(output, &mut list, key, [now, then].map(|kv| Some(kv?.value)), false)?;
            }
        }
        list.end()?;
        if added > 0 {
            note(format_args!("added since that moment, and kept without --delete-added: {}", progress::keys(added)));
        }
        Ok(changes)
    }
}

/// What is compared. A lease may have been replaced by another one.
fn contents(kv: &KeyValue) -> (&Bytes, bool) {
    (&kv.value, kv.lease != 0)
}

fn agrees(question: &str) -> io::Result<bool> {
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}

struct Writer<'c> {
    client: &'c Client,
    keys: BackupKeys,
    /// The TTLs of the moment's leases.
    ttls: BTreeMap<i64, i64>,
    /// For each of these leases, the one to use now.
    leases: HashMap<i64, i64>,
    done: u64,
    conflicts: u64,
}

impl Writer<'_> {
    async fn write(&mut self, changes: &[(Bytes, i64)]) -> Result<(), CliError> {
        let bar = progress::bar("Writing", Some(changes.len() as u64));
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (key, revision) in changes {
            let saved = self.keys.get(key)?;
            let size = 2 * key.len() + saved.as_ref().map_or(0, |kv| kv.value.len());
            if batch.len() == BATCH_KEYS_MAX || (bytes > 0 && bytes + size > BATCH_BYTES_MAX) {
                self.send(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
            let request = match saved {
                Some(kv) => {
                    let lease = self.lease(kv.lease).await?;
                    Request::RequestPut(PutRequest { key: kv.key, value: kv.value, lease, ..PutRequest::default() })
                }
                None => Request::RequestDeleteRange(DeleteRangeRequest { key: key.clone(), ..DeleteRangeRequest::default() }),
            };
            let success = vec![RequestOp { request: Some(request) }];
            batch.push(TxnRequest { compare: vec![modified_at(key, *revision)], success, failure: Vec::new() });
            bytes += size;
            bar.inc(1);
        }
        self.send(batch).await
    }

    /// Sends one transaction for each key, nested in one request.
    async fn send(&mut self, batch: Vec<TxnRequest>) -> Result<(), CliError> {
        let names: Vec<_> = batch.iter().map(|txn| txn.compare[0].key.clone()).collect();
        let reply = run_if(self.client, Vec::new(), batch.into_iter().map(Request::RequestTxn).collect()).await?;
        for (key, answer) in names.iter().zip(reply.responses) {
            if matches!(answer.response, Some(Response::ResponseTxn(txn)) if txn.succeeded) {
                self.done += 1;
                continue;
            }
            self.conflicts += 1;
            if self.conflicts <= NAMED_CONFLICTS_MAX {
                note(format_args!("{} has changed meanwhile", quote(key)));
            }
        }
        Ok(())
    }

    /// Returns the lease `id` if it still exists, or else a new one with its TTL.
    async fn lease(&mut self, id: i64) -> Result<i64, CliError> {
        let Some(&ttl) = self.ttls.get(&id) else { return Ok(0) };
        if let Some(lease) = self.leases.get(&id) {
            return Ok(*lease);
        }
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let lease = if call!(self.client, Idempotent, lease.lease_time_to_live(request)).await?.ttl > 0 {
            id
        } else {
            let request = LeaseGrantRequest { id: 0, ttl };
            call!(self.client, Idempotent, lease.lease_grant(request)).await?.id
        };
        self.leases.insert(id, lease);
        Ok(lease)
    }
}
