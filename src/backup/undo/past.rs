//! The earlier state that is written back. It comes from a backup, or from the cluster's history.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::{
    Client, call,
    gotext::quote,
    keys::{
        requests::{BATCH_KEYS_MAX, with_prefix},
        scan::Scan,
    },
};
use quorate_proto::{etcdserverpb::LeaseTimeToLiveRequest, mvccpb::KeyValue};
use quorate_tools::keys::{preflight::read_keys, tree::TreeEntries};

use super::{
    reverted::Reverted,
    selection::{Selection, Undo},
};
use crate::{
    error::{Error, Result},
    restore::{Rebuilt, SavedKeys},
};

const REQUESTS_AT_A_TIME: usize = 32;

/// The selected keys at an earlier revision, with their leases, directories and TTLs.
pub struct Past {
    pub(super) keys: SavedKeys,
    pub(super) tree: TreeEntries,
    /// The TTLs of the leases, in seconds.
    pub(super) ttls: BTreeMap<i64, i64>,
    /// The leases that have ended, and whose TTL is unknown. Their keys are not written.
    pub(super) lost_leases: HashSet<i64>,
    /// The leases that are known to exist still. Their keys return to them.
    pub(super) live_leases: HashSet<i64>,
    /// If it is set, only what that revision has changed is written back.
    pub(super) reverted: Option<Reverted>,
    /// The part of a sentence that says how to repeat the command for the same state.
    pub(super) rerun: String,
}

impl Past {
    /// Reads the selected keys of a restore point.
    ///
    /// # Errors
    /// If the restore point has nothing to write back, or its file cannot be read.
    pub fn of_backup(undo: &Undo, rebuilt: Rebuilt) -> Result<Self> {
        let keys = rebuilt.keys(&|key| undo.selection.contains(key))?;
        let mut tree = TreeEntries::default();
        match &undo.selection {
            Selection::Prefix(prefix) => tree.add(rebuilt.tree(prefix)?),
            // Kubernetes does not use the HTTP keys API.
            Selection::Namespace(namespace) => namespace.check_saved(&keys)?,
        }
        // Without --rev, the next run might take another restore point, because the backup records
        // these changes too.
        let rerun = format!(
            "run the command again, with --rev {} as its restore point",
            rebuilt.revision
        );
        let past = Self {
            ttls: rebuilt.leases,
            ..Self::new(keys, tree, rerun)
        };
        past.check_has_keys(
            undo,
            "that restore point",
            "Check --prefix, or name a restore point before the deletion with --at or --rev.",
        )?;
        Ok(past)
    }

    /// Reads the keys of the prefix as the cluster had them at `revision`. A lease that has ended
    /// is replaced by one of `lease_ttl` seconds.
    ///
    /// # Errors
    /// If there is nothing to write back, or the cluster refuses to read that revision.
    pub async fn at_revision(
        client: &Client,
        undo: &Undo,
        revision: i64,
        lease_ttl: Option<i64>,
    ) -> Result<Self> {
        let prefix = undo.selection.prefix();
        let mut scan = Scan::start(client, with_prefix(prefix, revision)).await?;
        let tree = TreeEntries::of_prefix(client, prefix, revision).await?;
        // A time such as "5m ago" would mean another revision in the next run.
        let rerun = format!("run the command again, with --to {revision}");
        let mut reader = HistoryReader::new(tree, rerun)?;
        while let Some(kv) = scan.next().await? {
            reader.add(&kv)?;
        }
        let past = reader.finish(client, lease_ttl).await?;
        past.check_has_keys(
            undo,
            &format!("revision {revision}"),
            "Check --prefix and --to. To delete the keys that it has now, give --delete-added.",
        )?;
        Ok(past)
    }

    /// Reads the keys of the prefix that `revision` has changed, as they were before it. A lease
    /// that has ended is replaced by one of `lease_ttl` seconds.
    ///
    /// # Errors
    /// If the revision has changed nothing there, or the cluster refuses to read it.
    pub async fn before_revision(
        client: &Client,
        undo: &Undo,
        revision: i64,
        lease_ttl: Option<i64>,
    ) -> Result<Self> {
        let (reverted, tree) = Reverted::read(client, undo.selection.prefix(), revision).await?;
        let mut reader = HistoryReader::new(tree, "run the command again".into())?;
        for keys in reverted.keys.chunks(BATCH_KEYS_MAX) {
            let names: Vec<_> = keys.iter().map(|kv| kv.key.clone()).collect();
            let found = read_keys(client, &names, revision - 1).await?;
            for kv in found.iter().flatten() {
                reader.add(kv)?;
            }
        }
        Ok(Self {
            reverted: Some(reverted),
            ..reader.finish(client, lease_ttl).await?
        })
    }

    fn new(keys: SavedKeys, tree: TreeEntries, rerun: String) -> Self {
        Self {
            keys,
            tree,
            ttls: BTreeMap::new(),
            lost_leases: HashSet::new(),
            live_leases: HashSet::new(),
            reverted: None,
            rerun,
        }
    }

    /// Refuses a prefix that had no key, and is probably mistyped. `name` is that of this state.
    fn check_has_keys(&self, undo: &Undo, name: &str, remedy: &str) -> Result<()> {
        let has_entries = !self.tree.directories.is_empty() || !self.tree.files.is_empty();
        if self.keys.names().next().is_some() || has_entries || undo.deletes_added {
            return Ok(());
        }
        let prefix = quote(undo.selection.prefix());
        let problem = format!("no key of {name} has the prefix {prefix}");
        Err(Error::refused(problem, remedy))
    }
}

/// Collects keys from the cluster's history.
struct HistoryReader {
    past: Past,
    /// The TTLs of files as the cluster has sent them. Some may belong to replaced versions.
    files: TreeEntries,
    leases: HashSet<i64>,
}

impl HistoryReader {
    fn new(mut tree: TreeEntries, rerun: String) -> Result<Self> {
        let files = TreeEntries {
            files: std::mem::take(&mut tree.files),
            ..TreeEntries::default()
        };
        Ok(Self {
            past: Past::new(SavedKeys::new()?, tree, rerun),
            files,
            leases: HashSet::new(),
        })
    }

    fn add(&mut self, kv: &KeyValue) -> Result<()> {
        // A copy, so that the response with this key is not kept.
        let key = Bytes::copy_from_slice(&kv.key);
        if self.files.ttl(kv).is_some() {
            self.past
                .tree
                .files
                .extend(self.files.files.remove_entry(&key));
        }
        if kv.lease != 0 {
            self.leases.insert(kv.lease);
        }
        self.past.keys.insert(key, kv)
    }

    /// Asks for the TTL of each lease. The history has none, so an ended lease gets `lease_ttl`.
    async fn finish(self, client: &Client, lease_ttl: Option<i64>) -> Result<Past> {
        let Self {
            mut past, leases, ..
        } = self;
        let ask = async |id| {
            let request = LeaseTimeToLiveRequest { id, keys: false };
            let lease = call!(client, Idempotent, lease.lease_time_to_live(request)).await?;
            let granted = (lease.granted_ttl > 0).then_some(lease.granted_ttl);
            Ok::<_, Error>((id, granted))
        };
        let mut answers = stream::iter(leases)
            .map(ask)
            .buffer_unordered(REQUESTS_AT_A_TIME);
        while let Some((id, granted)) = answers.try_next().await? {
            past.live_leases.extend(granted.map(|_| id));
            if let Some(ttl) = granted.or(lease_ttl) {
                past.ttls.insert(id, ttl);
            } else {
                past.lost_leases.insert(id);
            }
        }
        Ok(past)
    }
}
