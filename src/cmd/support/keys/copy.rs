//! Copies or renames keys, for `cp` and `mv`.
//!
//! A first pass checks that no target exists, so that a refusal usually changes nothing. The second
//! pass writes, and each of its transactions checks again.

use super::{
    children::directory,
    progress,
    requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
    scan::Scan,
    ttl,
};
use crate::cmd::support::{
    client::Client,
    context::Session,
    error::{CliError, Kind},
    gotext::quote,
    key,
    output::{Cell, row},
};
use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, request_op::Request},
    mvccpb::KeyValue,
};
use std::ffi::OsString;

#[derive(Debug, clap::Args)]
pub(crate) struct CopyArgs {
    /// Key, or directory with --recursive
    source: OsString,

    /// Its new name, or a directory that ends with /
    target: OsString,

    /// Take all keys below SOURCE/ and put them below TARGET/
    #[arg(short, long)]
    recursive: bool,

    /// Replace keys that exist
    #[arg(long)]
    overwrite: bool,

    /// List the old and new names, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Copy,
    Move,
}

impl CopyArgs {
    pub(crate) async fn run(self, Session { client, output }: &Session, mode: Mode) -> Result<(), CliError> {
        let [source, mut target] =
            [self.source, self.target].map(key::bytes).map(|name| if self.recursive { directory(&name) } else { name });
        if !self.recursive && target.ends_with(b"/") {
            target = [&target[..], source.rsplit(|byte| *byte == b'/').next().unwrap_or_default()].concat().into();
        }
        if source == target || self.recursive && (source.starts_with(&target) || target.starts_with(&source)) {
            return Err(CliError::bad_args(format!("{} and {} overlap", quote(&source), quote(&target))));
        }
        let (key, range_end) = key::open_range(source.clone(), self.recursive, false);
        let range = RangeRequest { key, range_end, ..Default::default() };
        let mut names = Scan::start(client, RangeRequest { keys_only: true, ..range.clone() }).await?;
        if names.count == 0 {
            let error = CliError::new(Kind::General, format!("{} does not exist", quote(&source)));
            return Err(if self.recursive { error } else { error.hint("For a directory, use --recursive.") });
        }
        let mut job = CopyJob { client, source, target, mode, overwrite: self.overwrite, done: 0 };
        let (mut plan, mut overwrites) = (output.list(), ttl::Overwrites::default());
        while let Some(batch) = job.next_batch(&mut names).await? {
            job.check_targets(&batch).await?;
            for (_, target) in batch.iter().filter(|_| self.overwrite) {
                overwrites.check(client, target).await?;
            }
            for (kv, target) in batch.into_iter().filter(|_| self.dry_run) {
                plan.push(row!["source" => Cell::Key(kv.key), "target" => Cell::Key(target)])?;
            }
        }
        ttl::warn_of_copies(client, &range).await?;
        if self.dry_run {
            return plan.end();
        }
        let (verb, advice) = if mode == Mode::Move { ("Moved", "") } else { ("Copied", " with --overwrite") };
        match progress::until_signal(Box::pin(job.write(range))).await {
            Ok(()) => output.result(&format!("{verb} {}", progress::keys(job.done)), row!["keys" => job.done]),
            Err(error) if job.done == 0 => Err(error),
            Err(error) => {
                Err(error.hint(format!("{verb} at least {}. Run the command again{advice} to finish.", progress::keys(job.done))))
            }
        }
    }
}

/// Keys with their new names.
type Batch = Vec<(KeyValue, Bytes)>;

struct CopyJob<'c> {
    client: &'c Client,
    source: Bytes,
    target: Bytes,
    mode: Mode,
    overwrite: bool,
    done: u64,
}

impl CopyJob<'_> {
    async fn next_batch(&self, scan: &mut Scan<'_>) -> Result<Option<Batch>, CliError> {
        let (mut batch, mut bytes) = (Batch::new(), 0);
        while let Some(kv) = scan.peek().await? {
            let target: Bytes = [&self.target[..], &kv.key[self.source.len()..]].concat().into();
            bytes += 2 * (kv.key.len() + target.len()) + kv.value.len();
            if batch.len() == BATCH_KEYS_MAX || bytes > BATCH_BYTES_MAX && !batch.is_empty() {
                break;
            }
            batch.extend(scan.next().await?.map(|kv| (kv, target)));
        }
        Ok(Some(batch).filter(|batch| !batch.is_empty()))
    }

    async fn check_targets(&self, batch: &Batch) -> Result<(), CliError> {
        let absent = batch.iter().map(|(_, target)| requests::modified_at(target, 0)).collect();
        if self.overwrite || requests::run_if(self.client, absent, Vec::new()).await?.succeeded {
            return Ok(());
        }
        for (_, target) in batch {
            if requests::get(self.client, target, 0).await?.0.is_some() {
                return Err(
                    CliError::new(Kind::Unmet, format!("{} exists", quote(target))).hint("Use --overwrite to replace it.")
                );
            }
        }
        Ok(())
    }

    async fn write(&mut self, range: RangeRequest) -> Result<(), CliError> {
        let mut scan = Scan::start(self.client, range.clone()).await?;
        let bar = progress::bar("Writing", Some(scan.count));
        while let Some(batch) = self.next_batch(&mut scan).await? {
            let (mut compares, mut writes, count) = (Vec::new(), Vec::new(), batch.len() as u64);
            for (kv, target) in batch {
                if !self.overwrite {
                    compares.push(requests::modified_at(&target, 0));
                }
                writes.push(Request::RequestPut(PutRequest {
                    key: target,
                    value: kv.value,
                    lease: kv.lease,
                    ..Default::default()
                }));
                if self.mode == Mode::Move {
                    compares.push(requests::modified_at(&kv.key, kv.mod_revision));
                    writes.push(Request::RequestDeleteRange(DeleteRangeRequest { key: kv.key, ..Default::default() }));
                }
            }
            if !requests::run_if(self.client, compares, writes).await?.succeeded {
                return Err(CliError::new(Kind::Unmet, "another client has changed one of the keys"));
            }
            self.done += count;
            bar.inc(count);
        }
        if self.mode == Mode::Move && !range.range_end.is_empty() {
            let left = requests::range(self.client, RangeRequest { count_only: true, ..range }).await?.count;
            if left > 0 {
                let text = format!("another client has created {} below {}", progress::keys(left as u64), quote(&self.source));
                return Err(CliError::new(Kind::Unmet, text));
            }
        }
        Ok(())
    }
}
