//! What one revision has changed, for `quorate revert REVISION`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_client::{
    Client, Watch,
    gotext::quote,
    history::read_origins,
    keys::{
        requests::{self, with_prefix},
        scan::after,
    },
};
use quorate_proto::{history::Cause, mvccpb::KeyValue};
use quorate_tools::keys::{history::History, tree::TreeEntries};

use crate::error::{Error, Result};

/// The keys and directories that a revision has changed, as it has left them.
pub(super) struct Reverted {
    pub revision: i64,
    /// In ascending order. A deleted key has the version 0.
    pub keys: Vec<KeyValue>,
    /// The directories that it has created or removed, or whose TTL it has added or removed.
    pub directories: BTreeSet<Bytes>,
    /// All directories of the prefix at this revision.
    pub tree: TreeEntries,
    /// Whether each later revision that was examined is an undo.
    undos: BTreeMap<i64, bool>,
    /// The keys that it has deleted, and whose last change is a later one that is no undo.
    changed_again: BTreeSet<Bytes>,
}

impl Reverted {
    /// Reads the changes of a revision below a prefix. Also returns the directories and TTLs before
    /// it.
    pub(super) async fn read(
        client: &Client,
        prefix: &Bytes,
        revision: i64,
    ) -> Result<(Self, TreeEntries)> {
        // An empty store has the revision 1, and a read of revision 0 would return the newest.
        if revision <= 1 {
            return Err(changes_nothing(prefix, revision));
        }
        // A watch would wait for a future revision, and a read refuses it.
        let first_key = with_prefix(prefix, 0).key;
        requests::get(client, &first_key, revision).await?;
        let keys = changed_keys(client, prefix, revision).await?;
        // The watch skips compacted revisions, and may lack the deletions of the compact one.
        requests::get(client, &first_key, revision - 1).await?;

        let before = TreeEntries::of_prefix(client, prefix, revision - 1).await?;
        let tree = TreeEntries::of_prefix(client, prefix, revision).await?;
        let all = before.directories.keys().chain(tree.directories.keys());
        let directories: BTreeSet<_> = all
            .filter(|key| key.starts_with(prefix) && !before.agrees_on(&tree, key))
            .cloned()
            .collect();
        if keys.is_empty() && directories.is_empty() {
            return Err(changes_nothing(prefix, revision));
        }
        let reverted = Self {
            revision,
            changed_again: changed_again(client, &keys, revision).await?,
            keys,
            directories,
            tree,
            undos: BTreeMap::new(),
        };
        Ok((reverted, before))
    }

    /// Returns a key as the revision has left it, if it has changed that key.
    pub(super) fn find(&self, key: &Bytes) -> Option<&KeyValue> {
        let place = self.keys.binary_search_by(|kv| kv.key.cmp(key)).ok()?;
        Some(&self.keys[place])
    }

    /// Whether the revision has changed a key or a directory inside `directory`.
    pub(super) fn reaches_into(&self, directory: &Bytes) -> bool {
        let place = self.keys.partition_point(|kv| kv.key < directory);
        let next_key = self.keys.get(place).map(|kv| &kv.key);
        let next_directory = self.directories.range(directory.clone()..).next();
        let mut next = next_key.into_iter().chain(next_directory);
        next.any(|key| key.starts_with(directory))
    }

    /// Asks whether an undo has written a present key, if [`Self::has_left`] depends on that.
    pub(super) async fn examine(&mut self, client: &Client, present: &KeyValue) -> Result<()> {
        let later = present.mod_revision;
        if later != self.revision
            && self.has_left_contents(&present.key, Some(present))
            && !self.undos.contains_key(&later)
        {
            let origins = read_origins(client, [later]).await?.unwrap_or_default();
            let cause = origins.get(&later).map(|origin| origin.cause());
            self.undos.insert(later, cause == Some(Cause::Undo));
        }
        Ok(())
    }

    /// Whether a key that the revision has changed is still as it has left it, or an undo has put
    /// it back so. Thus several revisions can be reverted, the newest first.
    pub(super) fn has_left(&self, key: &Bytes, present: Option<&KeyValue>) -> bool {
        let is_own =
            |revision| revision == self.revision || self.undos.get(&revision) == Some(&true);
        let is_untouched = match present {
            Some(kv) => is_own(kv.mod_revision),
            None => !self.changed_again.contains(key),
        };
        is_untouched && self.has_left_contents(key, present)
    }

    fn has_left_contents(&self, key: &Bytes, present: Option<&KeyValue>) -> bool {
        let left = self.find(key).filter(|kv| kv.version != 0);
        left.map(|kv| (&kv.value, kv.lease)) == present.map(|kv| (&kv.value, kv.lease))
    }
}

/// Returns the keys of the revision's events, in ascending order.
async fn changed_keys(client: &Client, prefix: &Bytes, revision: i64) -> Result<Vec<KeyValue>> {
    let mut history = History::of(client, Watch::prefix(prefix.clone())).await?;
    history.first = revision;
    history.last = revision;
    let mut reader = history.read();
    let mut keys = Vec::new();
    while let Some(batch) = reader.next().await? {
        keys.extend(batch.revisions.into_iter().flat_map(|it| it.changes));
    }
    // Nested transactions can change a key twice. Its last event counts.
    keys.reverse();
    keys.sort_by(|one, other| one.key.cmp(&other.key));
    keys.dedup_by(|one, other| one.key == other.key);
    Ok(keys)
}

/// Returns [`Reverted::changed_again`]. Only the history shows that an absent key has existed since.
async fn changed_again(
    client: &Client,
    keys: &[KeyValue],
    revision: i64,
) -> Result<BTreeSet<Bytes>> {
    let deleted = keys.iter().filter(|kv| kv.version == 0);
    let deleted: BTreeSet<_> = deleted.map(|kv| &kv.key).collect();
    let mut changed = BTreeSet::new();
    let Some((&first, &last)) = deleted.first().zip(deleted.last()) else {
        return Ok(changed);
    };
    let range = Watch {
        key: first.clone(),
        range_end: after(last),
        ..Watch::default()
    };
    let mut history = History::of(client, range).await?;
    history.first = revision + 1;
    let mut reader = history.read();
    while let Some(batch) = reader.next().await? {
        for later in batch.revisions {
            let is_undo = later.origin.is_some_and(|it| it.cause() == Cause::Undo);
            for key in later.changes.iter().filter_map(|kv| deleted.get(&kv.key)) {
                if is_undo {
                    changed.remove(*key);
                } else {
                    changed.insert(Bytes::clone(key));
                }
            }
        }
    }
    Ok(changed)
}

fn changes_nothing(prefix: &Bytes, revision: i64) -> Error {
    let mut problem = format!("revision {revision} has changed no key");
    if !prefix.is_empty() {
        problem = format!("{problem} with the prefix {}", quote(prefix));
    }
    Error::refused(problem, "`quorate log` shows the revisions of a key.")
}
