//! Copies or renames keys, for `cp` and `mv`.
//!
//! A first pass checks that no target exists, so that a refusal usually changes nothing. The second
//! pass writes, and each of its transactions checks again.
//!
//! A copy expires when its original would. [`copy_tree`](super::copy_tree) plans the directories
//! and TTLs for that.

use std::ffi::OsString;

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, request_op::Request},
    mvccpb::KeyValue,
};

use super::{
    children::directory,
    copy_tree::{Names, TreeCopy},
    progress,
    requests::{
        BATCH_BYTES_MAX, BATCH_KEYS_MAX, {self},
    },
    scan::Scan,
    tree,
};
use crate::cmd::support::{
    client::Client,
    context::Session,
    error::{CliError, Kind, note},
    gotext::quote,
    key,
    output::{Cell, row},
};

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

    /// Drop the TTLs of the HTTP keys API, so that the new keys do not expire
    #[arg(long)]
    permanent: bool,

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
    pub(crate) async fn run(
        self,
        Session { client, output }: &Session,
        mode: Mode,
    ) -> Result<(), CliError> {
        let [source, mut target] = [self.source, self.target].map(key::bytes).map(|name| {
            if self.recursive {
                directory(&name)
            } else {
                name
            }
        });
        if !self.recursive && target.ends_with(b"/") {
            target = [
                &target[..],
                source
                    .rsplit(|byte| *byte == b'/')
                    .next()
                    .unwrap_or_default(),
            ]
            .concat()
            .into();
        }
        if source == target
            || self.recursive && (source.starts_with(&target) || target.starts_with(&source))
        {
            return Err(CliError::bad_args(format!(
                "{} and {} overlap",
                quote(&source),
                quote(&target)
            )));
        }
        let (key, range_end) = key::open_range(source.clone(), self.recursive, false);
        let range = RangeRequest {
            key,
            range_end,
            ..Default::default()
        };
        let mut names = Scan::start(
            client,
            RangeRequest {
                keys_only: true,
                ..range.clone()
            },
        )
        .await?;
        let mut job = CopyJob {
            client,
            source,
            target,
            mode,
            overwrite: self.overwrite,
            permanent: self.permanent,
            done: 0,
        };
        let tree = job.plan_tree(&range, &names).await?;
        if names.count == 0 && tree.sources.is_empty() {
            let error = CliError::new(
                Kind::General,
                format!("{} does not exist", quote(&job.source)),
            );
            return Err(if self.recursive {
                error
            } else {
                error.hint("For a directory, use --recursive.")
            });
        }
        let mut plan = output.list();
        for source in tree.sources.iter().filter(|_| self.dry_run) {
            plan.push(row!["source" => Cell::Key(source.clone()), "target" => Cell::Key(job.renamed(source))])?;
        }
        while let Some(batch) = job.next_batch(&mut names).await? {
            job.check_targets(&batch).await?;
            tree.entries_for(&batch)?;
            for (kv, target) in batch.into_iter().filter(|_| self.dry_run) {
                plan.push(row!["source" => Cell::Key(kv.key), "target" => Cell::Key(target)])?;
            }
        }
        if tree.loses_directories {
            note(
                "Warning: the new names are no paths of the HTTP keys API, so empty directories are left out",
            );
        }
        if let Some(directory) = &tree.inherited_from {
            note(format_args!(
                "Warning: the new keys get the TTL of {}, unless --permanent is given",
                quote(directory)
            ));
        }
        if self.dry_run {
            return plan.end();
        }
        let (verb, advice) = if mode == Mode::Move {
            ("Moved", "")
        } else {
            ("Copied", " with --overwrite")
        };
        match progress::until_signal(Box::pin(job.write(range))).await {
            Ok(directories) => {
                let what = progress::keys_and_directories(job.done, directories);
                output.result(
                    &format!("{verb} {what}"),
                    row!["keys" => job.done, "directories" => directories],
                )
            }
            Err(error) if job.done == 0 => Err(error),
            Err(error) => Err(error.hint(format!(
                "{verb} at least {}. Run the command again{advice} to finish.",
                progress::keys(job.done)
            ))),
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
    permanent: bool,
    done: u64,
}

impl CopyJob<'_> {
    fn renamed(&self, key: &[u8]) -> Bytes {
        [&self.target[..], &key[self.source.len()..]]
            .concat()
            .into()
    }

    /// Plans the directories and TTLs of the revision that `scan` reads.
    async fn plan_tree(&self, range: &RangeRequest, scan: &Scan<'_>) -> Result<TreeCopy, CliError> {
        let is_recursive = !range.range_end.is_empty();
        let tree = if is_recursive {
            tree::Tree::of_prefix(self.client, &self.source, scan.revision()).await?
        } else {
            tree::Tree::of_keys(self.client, vec![self.source.clone()], scan.revision()).await?
        };
        let names = Names {
            source: &self.source,
            target: &self.target,
            is_recursive,
        };
        TreeCopy::plan(self.client, tree, names, self.permanent).await
    }

    async fn next_batch(&self, scan: &mut Scan<'_>) -> Result<Option<Batch>, CliError> {
        let mut batch = Batch::new();
        let mut bytes = 0;
        while let Some(kv) = scan.peek().await? {
            let target = self.renamed(&kv.key);
            bytes += 2 * (kv.key.len() + target.len()) + kv.value.len();
            if batch.len() == BATCH_KEYS_MAX || bytes > BATCH_BYTES_MAX && !batch.is_empty() {
                break;
            }
            batch.extend(scan.next().await?.map(|kv| (kv, target)));
        }
        Ok(Some(batch).filter(|batch| !batch.is_empty()))
    }

    async fn check_targets(&self, batch: &Batch) -> Result<(), CliError> {
        let absent = batch
            .iter()
            .map(|(_, target)| requests::modified_at(target, 0))
            .collect();
        if self.overwrite
            || requests::run_if(self.client, absent, Vec::new())
                .await?
                .succeeded
        {
            return Ok(());
        }
        for (_, target) in batch {
            if requests::get(self.client, target, 0).await?.0.is_some() {
                return Err(
                    CliError::new(Kind::Unmet, format!("{} exists", quote(target)))
                        .hint("Use --overwrite to replace it."),
                );
            }
        }
        Ok(())
    }

    /// Returns the number of directories.
    async fn write(&mut self, range: RangeRequest) -> Result<u64, CliError> {
        let mut scan = Scan::start(self.client, range.clone()).await?;
        let tree = self.plan_tree(&range, &scan).await?;
        tree.create_targets(self.client).await?;
        let bar = progress::bar("Writing", Some(scan.count));
        while let Some(batch) = self.next_batch(&mut scan).await? {
            let mut compares = Vec::new();
            let mut writes = Vec::new();
            let count = batch.len() as u64;
            let entries = tree.entries_for(&batch)?;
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
                    writes.push(Request::RequestDeleteRange(DeleteRangeRequest {
                        key: kv.key,
                        ..Default::default()
                    }));
                }
            }
            if !tree::run_if(self.client, compares, writes, entries)
                .await?
                .succeeded
            {
                return Err(CliError::new(
                    Kind::Unmet,
                    "another client has changed one of the keys",
                ));
            }
            self.done += count;
            bar.inc(count);
        }
        if self.mode == Mode::Move && !range.range_end.is_empty() {
            let left = requests::range(
                self.client,
                RangeRequest {
                    count_only: true,
                    ..range
                },
            )
            .await?
            .count;
            if left > 0 {
                let text = format!(
                    "another client has created {} below {}",
                    progress::keys(left as u64),
                    quote(&self.source)
                );
                return Err(CliError::new(Kind::Unmet, text));
            }
            tree.remove_sources(self.client, &self.source).await?;
        }
        Ok(tree.targets.len() as u64)
    }
}
