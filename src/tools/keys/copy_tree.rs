//! The directories and TTLs of the HTTP keys API, for copies and renames.
//!
//! A directory is copied with its TTL. That is not possible if it lies above the source, or if the
//! target exists: a new TTL would delete other keys there. Each copied node then inherits the TTL.

use bytes::Bytes;
use quorate_client::{
    Client, Error,
    gotext::quote,
    keys::{range::prefix_end, requests},
};
use quorate_proto::{
    etcdserverpb::Compare,
    mvccpb::KeyValue,
    storage::{TreeEntry, tree_entry::Action},
    tree_path::is_entry_key,
};

use super::{
    tree::{self, ExpiringDirectories, TreeEntries},
    write::{KeyWriter, Write},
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
    tree: TreeEntries,
    /// The earliest TTL of the directories that contain the source, but not the target.
    from_above: Option<u64>,
    /// The directories with a TTL, by their new names.
    pub expiring: ExpiringDirectories,
}

impl TreeCopy {
    /// Plans the copy of `tree`, and changes nothing. With `permanent`, all TTLs are dropped.
    pub(super) async fn plan(
        client: &Client,
        mut tree: TreeEntries,
        names: Names<'_>,
        permanent: bool,
    ) -> Result<Self, Error> {
        let mut plan = Self::default();
        for (source, ttl) in std::mem::take(&mut tree.directories) {
            let ttl = if permanent { None } else { ttl };
            if names.is_recursive
                && let Some(rest) = source.strip_prefix(&names.source[..])
            {
                let target = [&names.target[..], rest].concat().into();
                plan.add_directory(client, &source, target, ttl).await?;
            } else if ttl.is_some() && !names.target.starts_with(&source) {
                // The directory lies above the source, and the copy leaves it.
                plan.from_above = earliest(plan.from_above, ttl);
                plan.inherited_from = Some(source);
            }
        }
        if !permanent {
            plan.tree = tree;
        }
        Ok(plan)
    }

    /// Returns the TTL of the copy of `kv` with the name `target`.
    ///
    /// # Errors
    /// [`Error::TtlNeedsPath`] if that name cannot have the TTL that it needs.
    pub(super) fn ttl_of_copy(&self, kv: &KeyValue, target: &Bytes) -> Result<Option<u64>, Error> {
        let ttl = self.ttl(target, self.tree.ttl(kv));
        if ttl.is_some() && !tree::is_path(target) {
            return Err(Error::TtlNeedsPath {
                from: kv.key.clone(),
                to: target.clone(),
            });
        }
        Ok(ttl)
    }

    /// Removes the directories of the source, the inner ones first, while no key has the prefix
    /// `source`.
    pub(super) async fn remove_sources(
        &self,
        client: &Client,
        source: &Bytes,
    ) -> Result<(), Error> {
        let is_empty = Compare {
            range_end: prefix_end(source),
            ..requests::modified_at(source, 0)
        };
        let removals: Vec<_> = self
            .sources
            .iter()
            .rev()
            .map(|key| tree::entry(Action::Remove, key.clone(), None))
            .map(|entry| Write::directory(entry).only_if(is_empty.clone()))
            .collect();
        let mut writer = KeyWriter::new(client, &removals);
        while let Some(sent) = writer.send_next().await? {
            if !sent.response.succeeded {
                return Err(Error::Conflict(format!(
                    "another client has created a key below {}",
                    quote(source)
                )));
            }
        }
        Ok(())
    }

    /// Plans the copy of a directory with the TTL `own`.
    async fn add_directory(
        &mut self,
        client: &Client,
        source: &Bytes,
        target: Bytes,
        own: Option<u64>,
    ) -> Result<(), Error> {
        self.sources.push(source.clone());
        let ttl = self.ttl(&target, own);
        let is_path = is_entry_key(&target);
        self.loses_directories |= !is_path;
        let can_have_ttl = match ttl {
            Some(_) => is_path && accepts_ttl(client, &target, ttl).await?,
            None => true,
        };
        if !can_have_ttl {
            self.expiring.add_inherited(&target, ttl);
            self.inherited_from.get_or_insert_with(|| source.clone());
        } else if is_path {
            self.expiring.add_copied(&target, ttl);
            self.targets.push(tree::entry(Action::Keep, target, ttl));
        }
        Ok(())
    }

    /// Returns the TTL of a copy: the earliest of its own and those that it inherits.
    fn ttl(&self, target: &Bytes, own: Option<u64>) -> Option<u64> {
        earliest(self.expiring.ttl(target, own), self.from_above)
    }
}

/// Whether a directory is missing, or has this TTL already.
async fn accepts_ttl(client: &Client, directory: &Bytes, ttl: Option<u64>) -> Result<bool, Error> {
    let tree = TreeEntries::of_keys(client, vec![directory.clone()], 0).await?;
    match tree.directories.get(directory) {
        Some(present) => Ok(*present == ttl),
        None => Ok(!tree::has_keys(client, directory).await?),
    }
}

/// Returns the TTL that ends first. `None` means permanent.
fn earliest(first: Option<u64>, second: Option<u64>) -> Option<u64> {
    first.into_iter().chain(second).min()
}
