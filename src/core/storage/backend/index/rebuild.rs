//! Builds a damaged index again, for a salvage.
//!
//! 1. A [`VersionList`] collects the entries of the remaining leaves and patches. The caller adds
//!    the versions that only the records still show.
//! 2. [`replace_trees`] adds them to empty trees, in the order in which they were written.
//!
//! The list is a temporary store, because it may not fit into memory. The key of a row is a
//! revision. Its value is the length of the client's key as a varint, that key, and the entry.

use std::collections::HashSet;

use prost::Message;
use quorate_proto::mvccpb::KeyValue;

use super::{
    super::{
        BackendError, Batch, DurableRead, Result, Table,
        table::{meta, revision_key},
    },
    entry::{ChildValue, Entry, IndexTree, Version, unescape},
    node::{Floor, HEADER_ID, Reader, find},
    patch::Patch,
    varint::{push_varint, take_varint},
    write::{KeyVersion, add_versions},
};
use crate::revision::Revision;

/// The table of the temporary store that holds the list.
const LIST: Table = Table::Node;
/// Versions that are sorted together, so that each node is written less often.
const VERSIONS_SORTED: usize = 1_000_000;

/// The versions for a new index, while they are written to a temporary store.
pub struct VersionList<'a>(pub &'a mut dyn Batch);

impl VersionList<'_> {
    /// Adds the entries of all leaves and patches of `disk`, whether or not a branch leads to them.
    ///
    /// # Errors
    /// If `disk` cannot be read, or the list cannot be written. [`BackendError::Damaged`] if a row
    /// has a wrong checksum, or the step to the next pair of a node fails.
    pub fn add_leaves(&mut self, disk: &dyn DurableRead) -> Result<()> {
        let compact = meta::revision(disk, meta::COMPACT_REVISION)?.unwrap_or(-1);
        // The history has these versions, unless they were swept. They must not return then.
        let mut replaced = HashSet::new();
        each_pair(disk, 1, |tree, child_key, value| {
            let Some(child) = ChildValue::decode(value) else {
                return Ok(());
            };
            let Some(patch) = Patch::decode(tree, child_key, child.patch) else {
                return Ok(());
            };
            for (key, entry) in patch.entries() {
                let Some(entry) = Entry::decode(entry) else {
                    continue;
                };
                let in_leaf = revision_in_leaf(disk, child.id, key)?;
                replaced.extend(in_leaf.filter(|in_leaf| *in_leaf < entry.revision));
                self.add_unless_swept(disk, compact, tree, key, entry)?;
            }
            Ok(())
        })?;
        each_pair(disk, 0, |tree, key, value| match Entry::decode(value) {
            Some(entry) if tree == IndexTree::History || !replaced.contains(&entry.revision) => {
                self.add_unless_swept(disk, compact, tree, key, entry)
            }
            _ => Ok(()),
        })
    }

    /// Adds an entry with its key in `tree`. A swept value is left out: without its successor it
    /// would look like the current one. A tombstone stays, because its record may be lost rather
    /// than swept.
    fn add_unless_swept(
        &mut self,
        disk: &dyn DurableRead,
        compact: i64,
        tree: IndexTree,
        key: &[u8],
        entry: Entry,
    ) -> Result<()> {
        if !entry.version.tombstone && entry.is_swept(disk, compact)? {
            return Ok(());
        }
        let mut client_key = key.to_vec();
        if tree == IndexTree::History {
            unescape(key, &mut client_key);
        }
        self.add(&client_key, entry.revision, entry.version)
    }

    /// Adds a version, or replaces the one with this revision.
    ///
    /// # Errors
    /// If the temporary store cannot be written.
    pub fn add(&mut self, key: &[u8], revision: Revision, version: Version) -> Result<()> {
        let mut row = Vec::new();
        push_varint(key.len() as u64, &mut row);
        row.extend_from_slice(key);
        Entry::new(revision, version, None).encode(&mut row);
        self.0.put(LIST, &revision_key(revision), &row)
    }

    /// Returns the key that the list has for a revision, if it has that revision.
    ///
    /// # Errors
    /// If the temporary store cannot be read, or the row in it is damaged.
    pub fn key_at(&mut self, revision: Revision) -> Result<Option<Vec<u8>>> {
        let at = revision_key(revision);
        let Some(row) = self.0.get(LIST, &at)? else {
            return Ok(None);
        };
        let (key, ..) = decode_row(row).ok_or_else(|| BackendError::damaged(LIST, &at))?;
        Ok(Some(key.to_vec()))
    }
}

/// Replaces the index of `disk` by one with the versions of `list`, and writes the missing records
/// of their tombstones. `batch` is the next commit of `disk`.
///
/// # Errors
/// If `disk` or `list` cannot be read or has a damaged row, or if `batch` cannot be written.
pub fn replace_trees(
    disk: &dyn DurableRead,
    batch: &mut dyn Batch,
    list: &dyn DurableRead,
) -> Result<()> {
    for row in disk.scan(Table::Node, &[])? {
        let (id, _) = row?;
        batch.delete(Table::Node, id)?;
    }

    let mut rows = list.scan(LIST, &[])?.peekable();
    while rows.peek().is_some() {
        let mut versions = Vec::new();
        for row in rows.by_ref().take(VERSIONS_SORTED) {
            let (at, row) = row?;
            let (key, revision, version) =
                decode_row(row).ok_or_else(|| BackendError::damaged(LIST, at))?;
            if version.tombstone {
                restore_tombstone(batch, key, revision)?;
            }
            versions.push((key, revision, version));
        }
        versions.sort_unstable_by_key(|&(key, revision, _)| (key, revision));
        add_versions(batch, versions)?;
    }
    Ok(())
}

impl Entry {
    /// Whether an unfinished sweep up to main revision `compact` has deleted this version's record.
    ///
    /// # Errors
    /// If the record of a compacted version cannot be read, or is damaged.
    pub fn is_swept(&self, disk: &dyn DurableRead, compact: i64) -> Result<bool> {
        let is_compacted = self.until.is_some_and(|until| until <= compact);
        let record = self.revision.record_key(self.version.tombstone);
        Ok(is_compacted && disk.get(Table::Record, record.as_ref())?.is_none())
    }
}

/// Calls `each` with the tree, the key and the value of each pair in the nodes of this level.
fn each_pair(
    disk: &dyn DurableRead,
    level: u8,
    mut each: impl FnMut(IndexTree, &[u8], &[u8]) -> Result<()>,
) -> Result<()> {
    for row in disk.scan(Table::Node, &(HEADER_ID + 1).to_be_bytes())? {
        let (id, node) = row?;
        let Some(mut node) = Reader::new(node).filter(|node| node.level == level) else {
            continue;
        };
        while let Some(value) = node.value {
            each(node.tree, &node.key, value)?;
            node.advance()
                .ok_or_else(|| BackendError::damaged(Table::Node, id))?;
        }
    }
    Ok(())
}

/// Returns the revision that the leaf with this id has for `key`, without its patch. `None` if the
/// leaf lacks the key, or is lost.
fn revision_in_leaf(disk: &dyn DurableRead, id: u64, key: &[u8]) -> Result<Option<Revision>> {
    let leaf = disk.get(Table::Node, &id.to_be_bytes())?;
    Ok(match leaf.and_then(|leaf| find(leaf, key)) {
        Some(Floor::Exact(entry)) => Entry::decode(entry).map(|entry| entry.revision),
        _ => None,
    })
}

fn decode_row(mut row: &[u8]) -> Option<KeyVersion<&[u8]>> {
    let key_bytes = take_varint(&mut row)?;
    let (key, entry) = row.split_at_checked(key_bytes as usize)?;
    let entry = Entry::decode(entry)?;
    Some((key, entry.revision, entry.version))
}

/// Writes the record of a delete if it is missing. A backup without it would bring the key back.
fn restore_tombstone(batch: &mut dyn Batch, key: &[u8], revision: Revision) -> Result<()> {
    let at = revision.record_key(true);
    if batch.get(Table::Record, at.as_ref())?.is_some() {
        return Ok(());
    }
    let record = KeyValue {
        key: key.to_vec().into(),
        ..KeyValue::default()
    };
    batch.put(Table::Record, at.as_ref(), &record.encode_to_vec())
}
