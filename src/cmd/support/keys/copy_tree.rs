//! The directories and TTLs of the HTTP keys API, for `cp` and `mv`.
//!
//! A directory is copied with its TTL. That is not possible if it lies above the source, or if the
//! target exists: a new TTL would delete other keys there. Each copied node then inherits the TTL.

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::Compare,
    mvccpb::KeyValue,
    storage::{TreeEntry, tree_entry::Action},
};

use super::{
    requests::{
        BATCH_KEYS_MAX, {self},
    },
    tree::{
        ExpiringDirectories, Tree, {self},
    },
};
use crate::cmd::support::{
    client::Client,
    error::{CliError, Kind},
    gotext::quote,
    key,
};

/// The old and the new name of a key, or of a directory with its final slash.
#[derive(Clone, Copy)]
pub(super) struct Names<'a> {
    pub source: &'a Bytes,
    pub target: &'a Bytes,
    pub is_recursive: bool,
}

/// What one revision of the source needs at the target.
#[derive(Default)]
pub(super) struct TreeCopy {
    /// The directories of the source, each before those in it.
    pub sources: Vec<Bytes>,
    /// A directory of the source whose TTL the copies inherit.
    pub inherited_from: Option<Bytes>,
    /// Whether the new name of a directory is no path, so that only its keys are copied.
    pub loses_directories: bool,
    /// The directories to create, unless they exist.
    pub targets: Vec<TreeEntry>,
    /// It has the TTLs of the source's files.
    tree: Tree,
    /// The earliest TTL of the directories that contain the source, but not the target.
    from_above: Option<u64>,
    /// By their new names.
    expiring: ExpiringDirectories,
}

impl TreeCopy {
    /// Plans the copy of `tree`, and changes nothing. With `permanent`, all TTLs are dropped.
    pub(super) async fn plan(
        client: &Client,
        mut tree: Tree,
        names: Names<'_>,
        permanent: bool,
    ) -> Result<Self, CliError> {
        let mut plan = Self::default();
        for (source, ttl) in std::mem::take(&mut tree.directories) {
            let ttl = ttl.filter(|_| !permanent);
            match source
                .strip_prefix(&names.source[..])
                .filter(|_| names.is_recursive)
            {
                Some(rest) => {
                    plan.add_directory(
                        client,
                        &source,
                        [&names.target[..], rest].concat().into(),
                        ttl,
                    )
                    .await?
                }
                None if ttl.is_some() && !names.target.starts_with(&source) => {
                    plan.from_above = plan.from_above.into_iter().chain(ttl).min();
                    plan.inherited_from = Some(source);
                }
                None => {}
            }
        }
        if !permanent {
            plan.tree = tree;
        }
        Ok(plan)
    }

    /// Returns the entries to write together with keys that get new names.
    ///
    /// # Errors
    /// If a new name cannot have the TTL that it needs.
    pub(super) fn entries_for(
        &self,
        batch: &[(KeyValue, Bytes)],
    ) -> Result<Vec<TreeEntry>, CliError> {
        let mut entries = self.expiring.guards(batch.iter().map(|(_, target)| target));
        for (kv, target) in batch {
            let ttl = self.ttl(target, self.tree.ttl(kv));
            if ttl.is_some() && !tree::is_path(target) {
                return Err(no_path(&kv.key, target));
            }
            entries.extend(tree::file_entry(target, ttl));
        }
        Ok(entries)
    }

    pub(super) async fn create_targets(&self, client: &Client) -> Result<(), CliError> {
        for entries in self.targets.chunks(BATCH_KEYS_MAX) {
            tree::run_if(client, Vec::new(), Vec::new(), entries.to_vec()).await?;
        }
        Ok(())
    }

    /// Removes the directories of the source, the inner ones first, while no key has the prefix
    /// `source`.
    pub(super) async fn remove_sources(
        &self,
        client: &Client,
        source: &Bytes,
    ) -> Result<(), CliError> {
        let is_empty = Compare {
            range_end: key::prefix_end(source),
            ..requests::modified_at(source, 0)
        };
        for keys in self.sources.rchunks(BATCH_KEYS_MAX) {
            let entries = keys
                .iter()
                .map(|key| tree::entry(Action::Remove, key.clone(), None))
                .collect();
            if !tree::run_if(client, vec![is_empty.clone()], Vec::new(), entries)
                .await?
                .succeeded
            {
                return Err(CliError::new(
                    Kind::Unmet,
                    format!("another client has created a key below {}", quote(source)),
                ));
            }
        }
        Ok(())
    }

    async fn add_directory(
        &mut self,
        client: &Client,
        source: &Bytes,
        target: Bytes,
        own: Option<u64>,
    ) -> Result<(), CliError> {
        self.sources.push(source.clone());
        let ttl = self.ttl(&target, own);
        let is_path = quorate_core::is_entry_key(&target);
        self.loses_directories |= !is_path;
        if ttl.is_some() && !(is_path && accepts_ttl(client, &target, ttl).await?) {
            self.expiring.add_inherited(&target, ttl);
            self.inherited_from.get_or_insert_with(|| source.clone());
        } else if is_path {
            self.expiring.add_copied(&target, ttl);
            self.targets.push(tree::entry(Action::Keep, target, ttl));
        }
        Ok(())
    }

    fn ttl(&self, target: &Bytes, own: Option<u64>) -> Option<u64> {
        self.expiring
            .ttl(target, own)
            .into_iter()
            .chain(self.from_above)
            .min()
    }
}

/// Whether a directory is missing, or has this TTL already.
async fn accepts_ttl(
    client: &Client,
    directory: &Bytes,
    ttl: Option<u64>,
) -> Result<bool, CliError> {
    match Tree::of_keys(client, vec![directory.clone()], 0)
        .await?
        .directories
        .get(directory)
    {
        Some(present) => Ok(*present == ttl),
        None => Ok(!tree::has_keys(client, directory).await?),
    }
}

fn no_path(source: &[u8], target: &[u8]) -> CliError {
    let text = format!(
        "{} expires, but {} cannot have a TTL of the HTTP keys API",
        quote(source),
        quote(target)
    );
    CliError::new(Kind::Unmet, text)
        .hint("Choose a path such as /a/b as the new name, or use --permanent.")
}
