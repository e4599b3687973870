//! The directories and TTLs of the HTTP keys API, for `backup restore --into-cluster`.
//!
//! - As for leases, only whether a node has a TTL is compared. So a refresh since the restore point stays.
//! - A TTL that is written back ends at its original time. A node whose TTL has ended is left as it
//!   is now.
//! - A directory gets no TTL if it has nodes that stay as they are. The restored nodes then inherit
//!   that TTL.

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

use crate::{
    error::{Error, Result},
    restore::{Rebuilt, SavedKeys},
};

/// The directories and TTLs of the restore point and of the cluster. The default changes nothing.
#[derive(Default)]
pub(super) struct TreeUndo {
    saved: TreeEntries,
    present: TreeEntries,
    expiring: ExpiringDirectories,
    /// The directories to write before the keys.
    changes: Vec<TreeEntry>,
    /// The directories to remove after the keys, the inner ones first.
    removals: Vec<TreeEntry>,
}

impl TreeUndo {
    /// Compares the directories of the restore point with the cluster's, and reports the differences.
    ///
    /// # Errors
    /// If the cluster cannot keep a TTL of the restore point.
    pub(super) async fn compare(
        client: &Client,
        rebuilt: &Rebuilt,
        keys: &SavedKeys,
        prefix: &Bytes,
        deletes_added: bool,
    ) -> Result<Self> {
        let mut saved = TreeEntries::default();
        saved.add(rebuilt.tree(prefix)?);
        let present = TreeEntries::of_prefix(client, prefix, 0).await?;
        let mut plan = Self {
            saved,
            present,
            ..Self::default()
        };
        for (key, ttl) in plan.saved.directories.clone() {
            if !plan.has_other_ttl(&key, ttl) {
                continue;
            }
            // A new TTL of a directory would also delete the nodes in it that are not restored.
            let has_other_nodes = if key.starts_with(prefix) {
                let expires = plan.expiring.ttl(&key, ttl).is_some();
                expires && !deletes_added && plan.has_added_nodes(client, &key, keys).await?
            } else {
                tree::has_keys(client, &key).await?
            };
            plan.restore_directory(key, ttl, has_other_nodes);
        }
        if plan.present.is_unsupported {
            plan.leave_out_directories(client)?;
        }
        if deletes_added {
            plan.remove_added_directories(prefix);
        }
        plan.report(client);
        Ok(plan)
    }

    fn remove_added_directories(&mut self, prefix: &Bytes) {
        for key in self.present.directories.keys().rev() {
            if key.starts_with(prefix) && !self.saved.directories.contains_key(key) {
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

    /// Whether the restore point has neither a directory nor a TTL.
    pub(super) fn is_empty(&self) -> bool {
        self.saved.directories.is_empty() && self.saved.files.is_empty()
    }

    /// Whether a key of the restore point has expired since.
    pub(super) fn has_expired(&self, key: &Bytes) -> bool {
        self.expiring.has_expired(key, self.own_ttl(key))
    }

    /// Whether a present key has a TTL and had none at the restore point, or the reverse.
    pub(super) fn differs(&self, now: &KeyValue) -> bool {
        let has_ttl = self.present.ttl(now).is_some();
        has_ttl != self.own_ttl(&now.key).is_some() && has_ttl != self.ttl(&now.key).is_some()
    }

    /// Returns the TTL to write with a key of the restore point.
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

    /// Whether a directory of the restore point is missing, or differs in having a TTL.
    fn has_other_ttl(&self, directory: &Bytes, own: Option<u64>) -> bool {
        self.present
            .directories
            .get(directory)
            .is_none_or(|now| now.is_some() != own.is_some())
    }

    /// Whether a directory has a key or a directory that the restore point lacks.
    async fn has_added_nodes(
        &self,
        client: &Client,
        directory: &Bytes,
        keys: &SavedKeys,
    ) -> Result<bool> {
        let mut inner = self
            .present
            .directories
            .keys()
            .filter(|key| key.starts_with(directory));
        if inner.any(|key| !self.saved.directories.contains_key(key)) {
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

    /// The TTL that the file itself had at the restore point.
    fn own_ttl(&self, key: &Bytes) -> Option<u64> {
        self.saved.files.get(key)?.expires_millis
    }

    /// The TTL that a file is written with: its own, or an earlier one that it inherits.
    fn ttl(&self, key: &Bytes) -> Option<u64> {
        self.expiring.ttl(key, self.own_ttl(key))
    }
}
