//! The directories and TTLs of the HTTP keys API, for an undo.
//!
//! - As for leases, only whether a node has a TTL is compared. So a later refresh stays.
//! - A TTL that is written back ends at its original time. A node whose TTL has ended is left as it
//!   is now.
//! - A directory gets no TTL if it has nodes that stay as they are. The restored nodes then inherit
//!   that TTL.
//! - The revert of a revision changes only the directories that this revision has changed.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_client::{
    Client,
    gotext::quote,
    keys::{requests::with_prefix, scan::Scan},
};
use quorate_proto::{
    mvccpb::KeyValue,
    storage::{TreeEntry, tree_entry::Action},
};
use quorate_tools::keys::{
    tree::{self, ExpiringDirectories, TreeEntries},
    write::write_directories,
};

use super::{
    reverted::Reverted,
    selection::{LaterChanges, Undo},
};
use crate::{
    error::{Error, Result},
    restore::SavedKeys,
};

/// The saved and the present directories and TTLs. The default changes nothing.
#[derive(Default)]
pub(super) struct TreeUndo {
    saved: TreeEntries,
    present: TreeEntries,
    expiring: ExpiringDirectories,
    /// The directories to write before the keys.
    changes: Vec<TreeEntry>,
    /// The directories to remove after the keys, the inner ones first.
    removals: Vec<TreeEntry>,
    /// The directories of a reverted revision that have changed again since.
    pub changed_since: Vec<Bytes>,
}

impl TreeUndo {
    /// Compares the `saved` directories with the cluster's, and reports the differences.
    ///
    /// # Errors
    /// If the cluster cannot keep a saved TTL.
    pub(super) async fn compare(
        client: &Client,
        undo: &Undo,
        saved: TreeEntries,
        keys: &SavedKeys,
        reverted: Option<&Reverted>,
    ) -> Result<Self> {
        let prefix = undo.selection.prefix();
        let mut plan = Self {
            saved,
            present: TreeEntries::of_prefix(client, prefix, 0).await?,
            ..Self::default()
        };
        let chosen = match reverted {
            Some(reverted) => plan.choose_directories(client, undo, reverted).await?,
            None => BTreeSet::new(),
        };
        let is_selected = |key: &Bytes| match reverted {
            Some(_) => chosen.contains(key),
            None => key.starts_with(prefix),
        };
        for (key, ttl) in plan.saved.directories.clone() {
            // The TTL of a directory above the selected nodes applies to them too.
            let is_above = ttl.is_some() && reverted.is_none_or(|it| it.reaches_into(&key));
            if !(is_selected(&key) || is_above) || plan.present.agrees_on(&plan.saved, &key) {
                continue;
            }
            // A new TTL of a directory would also delete the nodes in it that are not restored.
            let has_other_nodes = if !is_selected(&key) {
                tree::has_keys(client, &key).await?
            } else if plan.expiring.ttl(&key, ttl).is_none() {
                false
            } else if let Some(reverted) = reverted {
                plan.has_added_directories(&key) || has_later_keys(client, &key, reverted).await?
            } else {
                !undo.deletes_added && plan.has_added_nodes(client, &key, keys).await?
            };
            plan.restore_directory(key, ttl, has_other_nodes);
        }
        if plan.present.is_unsupported {
            plan.leave_out_directories(client)?;
        }
        if undo.deletes_added {
            plan.remove_added_directories(is_selected);
        }
        plan.report(client);
        Ok(plan)
    }

    /// Returns the directories to revert, and notes those that have changed since.
    async fn choose_directories(
        &mut self,
        client: &Client,
        undo: &Undo,
        reverted: &Reverted,
    ) -> Result<BTreeSet<Bytes>> {
        let mut chosen = BTreeSet::new();
        for key in &reverted.directories {
            if self.present.agrees_on(&self.saved, key) {
                continue;
            }
            // Without the directory's TTL, the keys that were put into it since would be permanent.
            let loses_ttl = self
                .present
                .directories
                .get(key)
                .is_some_and(Option::is_some);
            let has_changed = !self.present.agrees_on(&reverted.tree, key)
                || (loses_ttl && has_later_keys(client, key, reverted).await?);
            if has_changed {
                self.changed_since.push(key.clone());
            }
            if !has_changed || undo.later_changes == LaterChanges::Overwrite {
                chosen.insert(key.clone());
            }
        }
        Ok(chosen)
    }

    fn remove_added_directories(&mut self, is_selected: impl Fn(&Bytes) -> bool) {
        for key in self.present.directories.keys().rev() {
            if is_selected(key) && !self.saved.directories.contains_key(key) {
                self.removals
                    .push(tree::entry(Action::Remove, key.clone(), None));
            }
        }
    }

    fn report(&self, client: &Client) {
        for change in self.changes.iter().chain(&self.removals) {
            let what = match (change.action(), change.expires_millis) {
                (Action::Remove, _) => "is removed",
                (_, Some(_)) => "is restored with its TTL",
                (_, None) => "is restored without a TTL",
            };
            client.warn(&format!("the directory {} {what}", quote(&change.key)));
        }
    }

    /// The number of directories to write or remove.
    pub(super) fn directories(&self) -> u64 {
        (self.changes.len() + self.removals.len()) as u64
    }

    /// Whether a saved key has expired since.
    pub(super) fn has_expired(&self, key: &Bytes) -> bool {
        self.expiring.has_expired(key, self.own_ttl(key))
    }

    /// Whether a present key has a TTL and the saved one has none, or the reverse.
    pub(super) fn differs(&self, now: &KeyValue) -> bool {
        let has_ttl = self.present.ttl(now).is_some();
        has_ttl != self.own_ttl(&now.key).is_some() && has_ttl != self.ttl(&now.key).is_some()
    }

    /// Returns the TTL to write with a saved key.
    pub(super) fn ttl_to_restore(&self, key: &Bytes) -> Option<u64> {
        self.ttl(key).filter(|_| tree::is_path(key))
    }

    /// Returns the directories with a TTL that keys are restored into.
    pub(super) fn expiring(&self) -> &ExpiringDirectories {
        &self.expiring
    }

    pub(super) async fn write_directories(&self, client: &Client) -> Result<()> {
        Ok(write_directories(client, &self.changes).await?)
    }

    pub(super) async fn remove_directories(&self, client: &Client) -> Result<()> {
        Ok(write_directories(client, &self.removals).await?)
    }

    /// Whether a directory has a directory that is not saved.
    fn has_added_directories(&self, directory: &Bytes) -> bool {
        let later = self.present.directories.range(directory.clone()..);
        let mut inner = later.take_while(|(key, _)| key.starts_with(directory));
        inner.any(|(key, _)| !self.saved.directories.contains_key(key))
    }

    /// Whether a directory has a key or a directory that is not saved.
    async fn has_added_nodes(
        &self,
        client: &Client,
        directory: &Bytes,
        keys: &SavedKeys,
    ) -> Result<bool> {
        if self.has_added_directories(directory) {
            return Ok(true);
        }
        let mut scan = Scan::start(client, with_prefix(directory, 0)).await?;
        while let Some(kv) = scan.next().await? {
            if keys.get(&kv.key)?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Plans to write a directory, or else lets its restored nodes inherit its TTL.
    fn restore_directory(&mut self, key: Bytes, own: Option<u64>, has_other_nodes: bool) {
        let ttl = self.expiring.ttl(&key, own);
        if has_other_nodes || self.expiring.has_expired(&key, own) {
            self.expiring.add_inherited(&key, ttl);
        } else if self.present.directories.get(&key) != Some(&ttl) {
            self.expiring.add_copied(&key, ttl);
            self.changes.push(tree::entry(Action::Set, key, ttl));
        }
    }

    /// Prepares for a cluster that has no directories and TTLs.
    fn leave_out_directories(&mut self, client: &Client) -> Result<()> {
        let files = self
            .saved
            .files
            .iter()
            .map(|(key, file)| (key, &file.expires_millis));
        let mut nodes = self.saved.directories.iter().chain(files);
        if let Some((key, _)) =
            nodes.find(|(key, ttl)| ttl.is_some() && !self.expiring.has_expired(key, **ttl))
        {
            return Err(Error::UnsupportedTtl(tree::unsupported(key)));
        }
        if !self.changes.is_empty() {
            self.changes.clear();
            client.warn(
                "Warning: etcd and a cluster in etcd mode have no directories, so empty ones are \
                 left out",
            );
        }
        Ok(())
    }

    /// The TTL that the file itself had.
    fn own_ttl(&self, key: &Bytes) -> Option<u64> {
        self.saved.files.get(key)?.expires_millis
    }

    /// The TTL that a file is written with: its own, or an earlier one that it inherits.
    fn ttl(&self, key: &Bytes) -> Option<u64> {
        self.expiring.ttl(key, self.own_ttl(key))
    }
}

/// Whether a directory has a key that was created after the reverted revision, and is none of its
/// keys. An earlier run of the same revert may have written those.
async fn has_later_keys(client: &Client, directory: &Bytes, reverted: &Reverted) -> Result<bool> {
    let mut scan = Scan::start(client, with_prefix(directory, 0)).await?;
    while let Some(kv) = scan.next().await? {
        if kv.create_revision > reverted.revision && reverted.find(&kv.key).is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}
