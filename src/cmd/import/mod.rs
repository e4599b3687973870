//! `import`: writes the keys of an export.
//!
//! Each batch is read from the cluster first, and only differences are written. So an import needs
//! no saved state to resume, even if the outcome of its last write is unknown.

mod input;

use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use input::{Input, Line};
use quorate_client::{
    Client,
    gotext::quote,
    keys::requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
};
use quorate_proto::{
    etcdserverpb::{ResponseOp, request_op::Request, response_op::Response},
    storage::tree_entry::Action,
};
use quorate_tools::keys::{
    parts::Parts,
    tree::{self, ExpiringDirectories, Tree},
};

use super::support::{
    context::Session,
    error::{CliError, Kind, note},
    keys::progress::{self, RateLimit},
    output::row,
};

const EXPIRING_HINT: &str = "Use --expiring=skip or --expiring=permanent.";

/// Write the keys of an export to the cluster
///
/// The syntax of a file is checked before the first write. Keys that already have their value are
/// not written again. So to resume an interrupted import, run the same command again. A TTL of the
/// HTTP keys API ends at its original time, and what has expired since the export is skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Lines of JSON with "key" and "value", or - for standard input
    file: PathBuf,

    /// What to do with a key or directory that exists with another value or TTL
    #[arg(long, value_name = "ACTION", default_value = "fail")]
    existing: Existing,

    /// What to do with a key that had a lease
    #[arg(long, value_name = "ACTION", default_value = "skip")]
    leased: Leased,

    /// What to do with a key or directory that has a TTL of the HTTP keys API
    #[arg(long, value_name = "ACTION", default_value = "keep")]
    expiring: Expiring,

    /// Limit of keys per second
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,

    /// Count the changes, and write nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Existing {
    Fail,
    Skip,
    Overwrite,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Leased {
    /// Leave it out, so that locks and registrations do not last for ever
    Skip,
    /// Write it without a lease
    Permanent,
    /// Attach it to the same lease, which must exist
    Keep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Expiring {
    /// Write it with its TTL, which etcd cannot do
    Keep,
    /// Leave it out, and all that is in such a directory
    Skip,
    /// Write it without a TTL, unless it has expired
    Permanent,
}

/// Numbers of keys, unless they name directories.
#[derive(Default)]
struct Counts {
    written: u64,
    unchanged: u64,
    existing: u64,
    leased: u64,
    /// Those with a TTL that has ended, or that --expiring skips.
    expiring: u64,
    written_directories: u64,
    /// The cluster cannot have directories.
    unsupported_directories: u64,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let mut job = Import {
            args: &self,
            client,
            counts: Counts::default(),
            directories: ExpiringDirectories::default(),
        };
        let done = progress::until_signal(Box::pin(job.run())).await;
        let counts = job.counts;
        let Counts {
            written, unchanged, ..
        } = counts;
        if done.is_err() && written > 0 && !self.dry_run {
            note(format_args!(
                "Wrote at least {}. Run the command again to resume.",
                progress::keys(written)
            ));
        }
        done?;
        self.warn_of_skipped(&counts);

        let verb = if self.dry_run { "Would write" } else { "Wrote" };
        let skipped = counts.existing + counts.leased + counts.expiring;
        let what = progress::keys_and_directories(written, counts.written_directories);
        let row = row![
            "written" => written,
            "directories" => counts.written_directories,
            "unchanged" => unchanged,
            "skipped" => skipped,
            "dry_run" => self.dry_run,
        ];
        output.result(
            &format!("{verb} {what}; {unchanged} unchanged, {skipped} skipped"),
            row,
        )
    }

    fn warn_of_skipped(&self, counts: &Counts) {
        if counts.leased > 0 {
            note(format_args!(
                "Warning: skipped {} with a lease; see --leased",
                progress::keys(counts.leased)
            ));
        }
        if counts.expiring > 0 {
            let reason = if self.expiring == Expiring::Skip {
                "with a TTL"
            } else {
                "whose TTL has ended"
            };
            note(format_args!(
                "Warning: skipped {} {reason}",
                progress::keys(counts.expiring)
            ));
        }
        if counts.unsupported_directories > 0 {
            note(
                "Warning: etcd and a cluster in etcd mode have no directories, so empty ones are \
                 left out",
            );
        }
    }
}

/// An import in progress.
struct Import<'a> {
    args: &'a Args,
    client: &'a Client,
    counts: Counts,
    directories: ExpiringDirectories,
}

impl Import<'_> {
    async fn run(&mut self) -> Result<(), CliError> {
        let bar = progress::bar("Importing", self.check_file().await?);
        let mut input =
            Input::open(&self.args.file, self.client.options().request_bytes_max).await?;
        let mut limit = RateLimit::new(self.args.rate);
        let mut batch = Vec::<Line>::new();
        let mut bytes = 0;
        while let Some(mut line) = input.next().await? {
            bar.inc(1);
            if line.put.lease != 0 && self.args.leased == Leased::Skip {
                self.counts.leased += 1;
                continue;
            }
            if self.args.leased == Leased::Permanent {
                line.put.lease = 0;
            }
            // The key is sent twice: in the compare and in the put.
            let size = 2 * line.put.key.len() + line.put.value.len();
            let is_full =
                batch.len() == BATCH_KEYS_MAX.min(limit.step()) || bytes + size > BATCH_BYTES_MAX;
            // A transaction cannot write a key twice.
            let repeats_key = batch.iter().any(|earlier| earlier.put.key == line.put.key);
            let changes_kind = batch
                .last()
                .is_some_and(|last| last.is_directory != line.is_directory);
            if is_full || repeats_key || changes_kind {
                limit.admit(batch.len()).await;
                self.write(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
            bytes += size;
            batch.push(line);
        }
        limit.admit(batch.len()).await;
        self.write(batch).await
    }

    /// Parses the input and counts its lines, if it can be read twice. Fails if the cluster cannot
    /// keep its TTLs.
    async fn check_file(&self) -> Result<Option<u64>, CliError> {
        let file = &self.args.file;
        if file == Path::new("-") || !file.is_file() {
            return Ok(None);
        }
        let mut input = Input::open(file, self.client.options().request_bytes_max).await?;
        let bar = progress::bar("Checking", None);
        let mut with_ttl = None;
        while let Some(line) = input.next().await? {
            bar.inc(1);
            if self.args.expiring == Expiring::Keep
                && line.ttl.is_some_and(|ttl| !tree::has_passed(ttl))
            {
                with_ttl.get_or_insert(line.put.key);
            }
        }
        if let Some(key) = with_ttl
            && Tree::of_keys(self.client, vec![key.clone()], 0)
                .await?
                .is_unsupported
        {
            return Err(unsupported(&key));
        }
        Ok(Some(bar.position()))
    }

    /// Writes lines that are all keys or all directories.
    async fn write(&mut self, batch: Vec<Line>) -> Result<(), CliError> {
        if batch.first().is_some_and(|line| line.is_directory) {
            return self.write_directories(batch).await;
        }
        let count = batch.len();
        let batch: Vec<_> = batch
            .into_iter()
            .filter_map(|line| self.with_final_ttl(line))
            .collect();
        self.counts.expiring += (count - batch.len()) as u64;
        self.write_keys(batch).await
    }

    /// Gives a line the TTL that its copy gets. Returns `None` if it is skipped.
    fn with_final_ttl(&self, line: Line) -> Option<Line> {
        let ttl = self.directories.ttl(&line.put.key, line.ttl);
        match self.args.expiring {
            _ if self.directories.has_expired(&line.put.key, ttl) => None,
            Expiring::Skip if ttl.is_some() => None,
            Expiring::Permanent => Some(Line { ttl: None, ..line }),
            Expiring::Keep | Expiring::Skip => Some(Line { ttl, ..line }),
        }
    }

    /// Creates directories or sets their TTLs. Where a directory is left as it is, its keys inherit
    /// the TTL from the input.
    async fn write_directories(&mut self, batch: Vec<Line>) -> Result<(), CliError> {
        let present = Tree::of_keys(
            self.client,
            batch.iter().map(|line| line.put.key.clone()).collect(),
            0,
        )
        .await?;
        let mut entries = Vec::new();
        for line in batch {
            let key = line.put.key.clone();
            let own = line.ttl;
            let Some(Line {
                ttl, is_partial, ..
            }) = self.with_final_ttl(line)
            else {
                self.directories.add_inherited(&key, own);
                continue;
            };
            if present.is_unsupported {
                if ttl.is_some() {
                    return Err(unsupported(&key));
                }
                self.counts.unsupported_directories += 1;
                continue;
            }
            let now = present.directories.get(&key).copied();
            // A new TTL would delete the keys that are there already.
            let differs = match now {
                Some(now) => now != ttl,
                None => ttl.is_some() && tree::has_keys(self.client, &key).await?,
            };
            match self.args.existing {
                // Its other keys are not part of the input, so --existing does not cover them.
                _ if differs && is_partial => self.directories.add_inherited(&key, ttl),
                Existing::Fail if differs => {
                    return Err(exists(format!("{} exists with another TTL", quote(&key))));
                }
                Existing::Skip if differs => self.directories.add_inherited(&key, ttl),
                _ => {
                    self.directories.add_copied(&key, ttl);
                    if differs {
                        entries.push(tree::entry(Action::Set, key, ttl));
                    } else if now.is_none() {
                        entries.push(tree::entry(Action::Keep, key, ttl));
                    }
                }
            }
        }
        let count = entries.len() as u64;
        if count > 0 && !self.args.dry_run {
            tree::write_entries(self.client, &entries).await?;
        }
        self.counts.written_directories += count;
        Ok(())
    }

    /// Writes the keys that differ from the cluster's, unless another client changes one meanwhile.
    async fn write_keys(&mut self, batch: Vec<Line>) -> Result<(), CliError> {
        let mut responses = read_keys(self.client, &batch).await?.into_iter();
        let paths = batch
            .iter()
            .map(|line| line.put.key.clone())
            .filter(|key| tree::is_path(key));
        let present_ttls = Tree::of_keys(self.client, paths.collect(), 0).await?;
        let mut changes = Vec::new();
        for line in batch {
            let (put, ttl) = (&line.put, line.ttl);
            let Some(Response::ResponseRange(present)) =
                responses.next().and_then(|op| op.response)
            else {
                return Err(CliError::new(
                    Kind::General,
                    "the server did not respond to a read in a transaction",
                ));
            };
            let present = present.kvs.first();
            if let Some(kv) = present {
                let is_unchanged =
                    kv.value == put.value && kv.lease == put.lease && present_ttls.ttl(kv) == ttl;
                if is_unchanged {
                    self.counts.unchanged += 1;
                    continue;
                }
                match self.args.existing {
                    Existing::Overwrite => {}
                    Existing::Skip => {
                        self.counts.existing += 1;
                        continue;
                    }
                    Existing::Fail => {
                        let key = quote(&put.key);
                        return Err(exists(format!(
                            "{key} exists with another value, lease or TTL"
                        )));
                    }
                }
            }
            if ttl.is_some() {
                check_can_expire(&put.key, &present_ttls)?;
            }
            let revision = present.map_or(0, |kv| kv.mod_revision);
            changes.push((line, revision));
        }
        if self.args.dry_run {
            self.counts.written += changes.len() as u64;
            return Ok(());
        }
        self.write_changes(&changes).await
    }

    /// Writes lines whose keys must still have these revisions.
    async fn write_changes(&mut self, changes: &[(Line, i64)]) -> Result<(), CliError> {
        let mut parts = Parts::new(changes, BATCH_KEYS_MAX);
        while let Some(part) = parts.current() {
            let mut compares = Vec::new();
            let mut writes = Vec::new();
            let mut entries = Vec::new();
            for (Line { put, ttl, .. }, revision) in part {
                compares.push(requests::modified_at(&put.key, *revision));
                entries.extend(tree::file_entry(&put.key, *ttl));
                writes.push(Request::RequestPut(put.clone()));
            }
            entries.extend(
                self.directories
                    .guards(compares.iter().map(|compare| &compare.key)),
            );
            let result = tree::run_if(self.client, compares, writes, entries).await;
            let Some(reply) = parts.record(result)? else {
                continue;
            };
            if !reply.succeeded {
                return Err(CliError::new(
                    Kind::Unmet,
                    "another client has changed one of the keys",
                ));
            }
            self.counts.written += part.len() as u64;
        }
        Ok(())
    }
}

/// Reads the present version of each line's key.
async fn read_keys(client: &Client, lines: &[Line]) -> Result<Vec<ResponseOp>, CliError> {
    let mut responses = Vec::new();
    let mut parts = Parts::new(lines, BATCH_KEYS_MAX);
    while let Some(part) = parts.current() {
        let reads = part
            .iter()
            .map(|line| Request::RequestRange(requests::with_key(&line.put.key)))
            .collect();
        if let Some(reply) = parts.record(requests::run_if(client, Vec::new(), reads).await)? {
            responses.extend(reply.responses);
        }
    }
    Ok(responses)
}

fn exists(text: String) -> CliError {
    CliError::new(Kind::Unmet, text).hint("Use --existing=overwrite or --existing=skip.")
}

fn unsupported(key: &[u8]) -> CliError {
    CliError::from(tree::unsupported(key)).hint(EXPIRING_HINT)
}

/// Fails if the cluster cannot give this key a TTL.
fn check_can_expire(key: &[u8], present: &Tree) -> Result<(), CliError> {
    if present.is_unsupported {
        return Err(unsupported(key));
    }
    if !tree::is_path(key) {
        let text = format!(
            "{} is no path, so it cannot get the TTL of its directory",
            quote(key)
        );
        return Err(CliError::new(Kind::Unmet, text).hint(EXPIRING_HINT));
    }
    Ok(())
}
