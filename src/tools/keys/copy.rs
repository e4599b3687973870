//! Copies or renames keys.
//!
//! A first pass checks that no target exists and that the server would accept all writes, so that a
//! refusal changes nothing. The second pass writes, and each of its transactions checks again.
//!
//! A copy expires when its original would. [`copy_tree`](super::copy_tree) plans the directories
//! and TTLs for that.

use bytes::Bytes;
use quorate_client::{
    Client, Error,
    gotext::quote,
    keys::{
        requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
        scan::Scan,
    },
};
use quorate_proto::{
    etcdserverpb::{PutRequest, RangeRequest},
    mvccpb::KeyValue,
};

use super::{
    copy_tree::{Names, TreeCopy},
    parts::Parts,
    preflight::Preflight,
    tree::TreeEntries,
    write::{KeyWriter, Write, write_directories},
};

/// Whether the originals stay.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Copy,
    Move,
}

/// Keys with their new names.
pub type Batch = Vec<(KeyValue, Bytes)>;

/// What to copy. Source and target must not overlap.
pub struct CopyJob<'c> {
    pub client: &'c Client,
    /// A key, or a directory with its final slash.
    pub source: Bytes,
    /// The new name of the source.
    pub target: Bytes,
    /// Whether source and target are directories.
    pub is_recursive: bool,
    pub mode: Mode,
    /// Whether keys that exist are replaced.
    pub overwrite: bool,
    /// Whether the TTLs of the HTTP keys API are dropped.
    pub permanent: bool,
}

/// The first pass, which changes nothing.
pub struct Check<'j> {
    job: &'j CopyJob<'j>,
    sources: Scan<'j>,
    preflight: Preflight<'j>,
    tree: TreeCopy,
}

impl CopyJob<'_> {
    /// Whether the source and the target have keys in common.
    pub fn overlaps(&self) -> bool {
        if self.is_recursive {
            self.source.starts_with(&self.target) || self.target.starts_with(&self.source)
        } else {
            self.source == self.target
        }
    }

    /// Returns the new name of a key or directory of the source.
    pub fn renamed(&self, key: &[u8]) -> Bytes {
        let rest = &key[self.source.len()..];
        [&self.target[..], rest].concat().into()
    }

    /// Begins the first pass, which checks the copy and writes nothing.
    ///
    /// # Errors
    /// The error of a failed request, or [`Error::TreeForgotten`] if the cluster no longer has the
    /// directories and TTLs of the revision that is read.
    pub async fn check(&self) -> Result<Check<'_>, Error> {
        let sources = Scan::start(self.client, self.range()).await?;
        let tree = self.plan_tree(sources.revision()).await?;
        Ok(Check {
            job: self,
            sources,
            preflight: Preflight::start(self.client).await?,
            tree,
        })
    }

    /// Runs the second pass, and returns the number of directories. `on_written` gets the number
    /// of keys in each transaction.
    ///
    /// # Errors
    /// [`Error::Conflict`] if another client interferes. Earlier transactions stay in effect.
    pub async fn write(&self, on_written: &mut (dyn FnMut(u64) + Send)) -> Result<u64, Error> {
        let mut scan = Scan::start(self.client, self.range()).await?;
        let tree = self.plan_tree(scan.revision()).await?;
        write_directories(self.client, &tree.targets).await?;

        while let Some(page) = scan.page().await? {
            let writes = page.into_iter().map(|kv| self.write_for(kv, &tree));
            let writes = writes.collect::<Result<Vec<_>, _>>()?;
            KeyWriter::new(self.client, &writes)
                .below(&tree.expiring)
                .send_all(on_written)
                .await?;
        }

        if self.mode == Mode::Move && self.is_recursive {
            self.check_source_is_empty().await?;
            tree.remove_sources(self.client, &self.source).await?;
        }
        Ok(tree.targets.len() as u64)
    }

    /// Returns the request for all keys of the source, at the newest revision.
    fn range(&self) -> RangeRequest {
        if self.is_recursive {
            requests::with_prefix(&self.source, 0)
        } else {
            requests::with_key(&self.source)
        }
    }

    /// Plans the directories and TTLs of one revision of the source.
    async fn plan_tree(&self, revision: i64) -> Result<TreeCopy, Error> {
        let tree = if self.is_recursive {
            TreeEntries::of_prefix(self.client, &self.source, revision).await?
        } else {
            TreeEntries::of_keys(self.client, vec![self.source.clone()], revision).await?
        };
        let names = Names {
            source: &self.source,
            target: &self.target,
            is_recursive: self.is_recursive,
        };
        TreeCopy::plan(self.client, tree, names, self.permanent).await
    }

    /// Checks in one transaction that no target exists. If one does, it finds out which.
    async fn check_targets(&self, batch: &[(KeyValue, Bytes)]) -> Result<(), Error> {
        let absent = batch
            .iter()
            .map(|(_, target)| requests::modified_at(target, 0))
            .collect();
        let check = requests::run_if(self.client, absent, Vec::new()).await?;
        if check.succeeded {
            return Ok(());
        }
        for (_, target) in batch {
            if self.client.get(target.clone()).await?.is_some() {
                return Err(Error::TargetExists(target.clone()));
            }
        }
        Ok(())
    }

    /// Returns the copy or move of a key. It fails if a key to move has changed, or if the target
    /// exists and `overwrite` is off.
    fn write_for(&self, kv: KeyValue, tree: &TreeCopy) -> Result<Write, Error> {
        let target = self.renamed(&kv.key);
        let ttl = tree.ttl_of_copy(&kv, &target)?;
        let is_absent = requests::modified_at(&target, 0);
        let put = PutRequest {
            key: target,
            value: kv.value,
            lease: kv.lease,
            ..Default::default()
        };
        let mut write = Write::put(put, ttl);
        if !self.overwrite {
            write = write.only_if(is_absent);
        }
        if self.mode == Mode::Move {
            let is_unchanged = requests::modified_at(&kv.key, kv.mod_revision);
            write = write.and(Write::delete(kv.key).only_if(is_unchanged));
        }
        Ok(write)
    }

    async fn check_source_is_empty(&self) -> Result<(), Error> {
        let request = RangeRequest {
            count_only: true,
            ..self.range()
        };
        let keys = match requests::range(self.client, request).await?.count {
            0 => return Ok(()),
            1 => "1 key".to_owned(),
            count => format!("{count} keys"),
        };
        Err(Error::Conflict(format!(
            "another client has created {keys} below {}",
            quote(&self.source)
        )))
    }
}

impl Check<'_> {
    /// Returns the number of keys in the source.
    pub fn key_count(&self) -> u64 {
        self.sources.count
    }

    /// Returns the directories of the source, each before those in it.
    pub fn directories(&self) -> &[Bytes] {
        &self.tree.sources
    }

    /// Whether the new name of a directory is no path, so that only its keys are copied.
    pub fn loses_directories(&self) -> bool {
        self.tree.loses_directories
    }

    /// Returns a directory of the source whose TTL the copies inherit.
    pub fn inherited_from(&self) -> Option<&Bytes> {
        self.tree.inherited_from.as_ref()
    }

    /// Checks the next keys, and returns them. The check is complete when it returns `None`.
    ///
    /// # Errors
    /// [`Error::TargetExists`], [`Error::TtlNeedsPath`], or those of a [`Preflight`].
    pub async fn next_batch(&mut self) -> Result<Option<Batch>, Error> {
        let Some(page) = self.sources.page().await? else {
            self.preflight.finish().await?;
            return Ok(None);
        };
        let mut batch = Batch::new();
        let mut writes = Vec::new();
        for kv in page {
            let target = self.job.renamed(&kv.key);
            writes.push(self.job.write_for(kv.clone(), &self.tree)?);
            batch.push((kv, target));
        }
        if !self.job.overwrite {
            let mut parts = Parts::new(&batch, BATCH_KEYS_MAX)
                .with_bytes_max(BATCH_BYTES_MAX, |(_, target)| target.len());
            while let Some(part) = parts.current() {
                parts.record(self.job.check_targets(part).await)?;
            }
        }
        self.preflight.add(&writes).await?;
        Ok(Some(batch))
    }
}
