//! Changes the trees, many keys at a time.
//!
//! Changes are sorted, so each node is read and written once. A leaf with few changes is not
//! written at all, but gets a [patch](super::patch).
//!
//! A node that has become too large or too small is packed again together with its neighbours.
//! That keeps nodes about four fifths full, in whatever order keys arrive.

use super::{
    super::{Batch, Result, Table},
    entry::{ChildValue, Entry, IndexTree, Summary, Version, history_key, write_history_key},
    node::{
        Builder, Change, Floor, HEADER_ID, Header, NODE_BYTES, Reader, common_prefix, damaged,
        find, first_key, is_empty, summarize_entry,
    },
    patch::{Patch, are_patches_allowed, extended_patch},
};
use crate::revision::Revision;

/// A node is packed together with up to this many neighbours on each side.
const NEIGHBOURS: usize = 2;
/// Each update adds to the history, so its full nodes are packed more cheaply, and a little less
/// tightly.
const GROWING_HISTORY_NEIGHBOURS: usize = 1;
/// Nodes are packed to at most this size, so that the next changes fit.
const PACKED_BYTES: usize = NODE_BYTES / 16 * 15;
/// A branch gets at least this many children, however long their keys are.
const CHILDREN_MIN: usize = 4;
/// Versions that are added in one pass over the trees. The next pass reuses their memory.
const VERSIONS_PER_PASS: usize = 4096;
/// A pass also ends when its keys have this many bytes, because it copies each several times.
const KEY_BYTES_PER_PASS: usize = 1 << 20;

/// A version of a key.
pub type KeyVersion<K> = (K, Revision, Version);

/// Adds versions, which must be sorted by key and then by revision. Each must be newer than those
/// that the index has of its key.
///
/// # Errors
/// If a node of the index is damaged or missing, or `batch` cannot be read or written.
pub fn add_versions<K: AsRef<[u8]>>(
    batch: &mut dyn Batch,
    versions: impl IntoIterator<Item = KeyVersion<K>>,
) -> Result<()> {
    let mut rest = versions.into_iter().peekable();
    while rest.peek().is_some() {
        let versions = next_pass(&mut rest);
        let mut writer = Writer::open(batch)?;
        let by_key: Vec<_> = versions
            .chunk_by(|a, b| a.0.as_ref() == b.0.as_ref())
            .collect();
        // The last version of each key replaces its current entry, or removes it.
        let mut current = Changes::default();
        for (key, revision, version) in by_key.iter().filter_map(|versions| versions.last()) {
            current.push(
                key.as_ref(),
                (!version.tombstone).then(|| Entry::new(*revision, *version, None)),
            );
            writer.header.newest = writer.header.newest.max(*revision);
        }
        let replaced = writer.change(IndexTree::Current, &current)?;

        // The replaced entries and all other new versions go to the history.
        let mut history = Changes::default();
        let mut key = Vec::new();
        for (versions, replaced) in by_key.iter().zip(replaced) {
            let newest_first = versions
                .iter()
                .rev()
                .map(|(_, revision, version)| (*revision, *version));
            // A salvage may add a version again whose record was lost.
            let replaced = replaced.filter(|entry| entry.revision < versions[0].1);
            let mut next = None;
            for (revision, version) in
                newest_first.chain(replaced.map(|entry| (entry.revision, entry.version)))
            {
                let entry = Entry::new(revision, version, next);
                next = Some((revision, version));
                if entry.until.is_some() {
                    write_history_key(versions[0].0.as_ref(), revision, &mut key);
                    history.push(&key, Some(entry));
                }
            }
        }
        writer.change(IndexTree::History, &history)?;
        writer.close()?;
    }
    Ok(())
}

/// Takes the versions of one pass.
fn next_pass<K: AsRef<[u8]>>(rest: impl Iterator<Item = KeyVersion<K>>) -> Vec<KeyVersion<K>> {
    let mut versions = Vec::new();
    let mut key_bytes = 0;
    for version in rest.take(VERSIONS_PER_PASS) {
        key_bytes += version.0.as_ref().len();
        versions.push(version);
        if key_bytes >= KEY_BYTES_PER_PASS {
            break;
        }
    }
    versions
}

/// Removes versions from [`IndexTree::History`]. They must be in the order of that tree.
///
/// # Errors
/// If a node of the index is damaged or missing, or `batch` cannot be read or written.
pub fn remove_history<K: AsRef<[u8]>>(
    batch: &mut dyn Batch,
    versions: &[(K, Revision)],
) -> Result<()> {
    let mut writer = Writer::open(batch)?;
    let mut changes = Changes::default();
    for (key, revision) in versions {
        changes.push(&history_key(key.as_ref(), *revision), None);
    }
    writer.change(IndexTree::History, &changes)?;
    writer.close()
}

/// Ascending keys of a tree, each with its new entry or without one.
#[derive(Default)]
struct Changes {
    bytes: Vec<u8>,
    /// Where each key begins, where it ends, and where its encoded entry ends.
    places: Vec<[usize; 3]>,
}

impl Changes {
    fn push(&mut self, key: &[u8], entry: Option<Entry>) {
        assert!(
            self.places
                .last()
                .is_none_or(|&[start, end, _]| self.bytes[start..end] < *key),
            "changes ascend"
        );
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        if let Some(entry) = entry {
            entry.encode(&mut self.bytes);
        }
        self.places
            .push([start, start + key.len(), self.bytes.len()]);
    }

    fn list(&self) -> Vec<Change<'_>> {
        let change = |&[start, middle, end]: &[usize; 3]| {
            (
                &self.bytes[start..middle],
                (middle < end).then(|| &self.bytes[middle..end]),
            )
        };
        self.places.iter().map(change).collect()
    }
}

/// A child of a branch.
struct Child {
    /// At most its first key, and greater than the keys of the child before it.
    key: Vec<u8>,
    id: u64,
    summary: Summary,
    /// Encoded for `key`.
    patch: Vec<u8>,
}

impl Child {
    fn patch(&self, tree: IndexTree) -> Result<Patch> {
        Patch::decode(tree, &self.key, &self.patch).ok_or_else(|| damaged(self.id))
    }
}

/// Changes the index within one commit.
struct Writer<'a> {
    batch: &'a mut dyn Batch,
    header: Header,
    may_patch: bool,
    /// For each change so far, the entry that it has replaced or removed.
    replaced: Vec<Option<Entry>>,
}

impl<'a> Writer<'a> {
    /// Reads the header. If there is none, it creates an empty index.
    fn open(batch: &'a mut dyn Batch) -> Result<Self> {
        let stored = batch
            .get(Table::Node, &HEADER_ID.to_be_bytes())?
            .map(Header::decode)
            .transpose()?;
        let empty = Header {
            next_id: IndexTree::History as u64 + 1,
            newest: Revision::default(),
        };
        let mut writer = Self {
            may_patch: are_patches_allowed(batch)?,
            batch,
            header: stored.unwrap_or(empty),
            replaced: Vec::new(),
        };
        if stored.is_some() {
            return Ok(writer);
        }
        for tree in [IndexTree::Current, IndexTree::History] {
            if writer
                .batch
                .get(Table::Node, &(tree as u64).to_be_bytes())?
                .is_some()
            {
                return Err(damaged(HEADER_ID));
            }
            writer.write(tree as u64, &Builder::new(tree, 0).bytes)?;
        }
        Ok(writer)
    }

    /// Writes the header.
    fn close(mut self) -> Result<()> {
        self.write(HEADER_ID, &self.header.encode())
    }

    /// Changes a tree. Returns for each change the entry that its key had.
    fn change(&mut self, tree: IndexTree, changes: &Changes) -> Result<Vec<Option<Entry>>> {
        if changes.places.is_empty() {
            return Ok(Vec::new());
        }
        let id = tree as u64;
        let root = self.read(id)?;
        let (mut root, _) = self.changed(id, &root, None, &changes.list())?;
        // The root keeps its id. It is replaced by its only child, or gets a level above it, until
        // it has the right size.
        loop {
            let reader = Reader::new(&root).ok_or_else(|| damaged(id))?;
            let level = reader.level;
            let children = if level == 0 {
                Vec::new()
            } else {
                children_of(reader).ok_or_else(|| damaged(id))?
            };
            let is_too_narrow_to_split = level > 0 && children.len() < 2 * CHILDREN_MIN;
            root = match &children[..] {
                [] if level > 0 => Builder::new(tree, 0).bytes,
                [only] => self.take(tree, only)?,
                _ if fits(&root) || is_too_narrow_to_split => break,
                _ => branch(tree, level + 1, &self.pack(id, Vec::new(), &[root])?).0,
            };
        }
        self.write(id, &root)?;
        Ok(std::mem::take(&mut self.replaced))
    }

    /// Returns a node after these changes, which may have any size, and its summary. Its children
    /// are written.
    fn changed(
        &mut self,
        id: u64,
        node: &[u8],
        summary: Option<Summary>,
        changes: &[Change<'_>],
    ) -> Result<(Vec<u8>, Summary)> {
        let reader = Reader::new(node).ok_or_else(|| damaged(id))?;
        if reader.level == 0 {
            return self
                .changed_leaf(reader, summary, changes)
                .ok_or_else(|| damaged(id));
        }
        let tree = reader.tree;
        let level = reader.level;
        let mut old = children_of(reader).ok_or_else(|| damaged(id))?;
        // The first child also gets the keys before its own.
        if let (Some(first), Some((key, _))) = (old.first_mut(), changes.first())
            && **key < *first.key
        {
            first.patch = first.patch(tree)?.encode(key);
            first.key = key.to_vec();
        }
        let mut old = old.into_iter().peekable();
        let mut changes = changes;
        let mut new = Vec::<Child>::new();
        // Returns the next child with the changes that belong to it.
        let mut next_child = || {
            let child = old.next()?;
            let own = old.peek().map_or(changes.len(), |next| {
                changes
                    .iter()
                    .take_while(|(key, _)| **key < *next.key)
                    .count()
            });
            Some((child, changes.split_off(..own)?))
        };
        while let Some((child, changes)) = next_child() {
            if changes.is_empty() {
                new.push(child);
                continue;
            }
            if level == 1
                && self.may_patch
                && let Some((patch, summary)) = self.patched(tree, &child, changes)?
            {
                new.push(Child {
                    summary,
                    patch,
                    ..child
                });
                continue;
            }
            let before = self.read_patched(child.id, &child.patch(tree)?)?;
            let (node, summary) = self.changed(child.id, &before, Some(child.summary), changes)?;
            let has_become_sparse = node.len() < before.len().min(NODE_BYTES / 2);
            if is_empty(&node) {
                self.delete(child.id)?;
            } else if fits(&node) && !has_become_sparse {
                self.write(child.id, &node)?;
                new.push(Child {
                    summary,
                    patch: Vec::new(),
                    ..child
                });
            } else {
                self.delete(child.id)?;
                let neighbours = if tree == IndexTree::History && !fits(&node) {
                    GROWING_HISTORY_NEIGHBOURS
                } else {
                    NEIGHBOURS
                };
                let left = new.split_off(new.len().saturating_sub(neighbours));
                let mut nodes = left
                    .iter()
                    .map(|left| self.take(tree, left))
                    .collect::<Result<Vec<_>>>()?;
                nodes.push(node);
                for (right, changes) in std::iter::from_fn(&mut next_child).take(neighbours) {
                    let before = self.take(tree, &right)?;
                    let (node, _) =
                        self.changed(right.id, &before, Some(right.summary), changes)?;
                    nodes.push(node);
                }
                let first_key = left.into_iter().next().map_or(child.key, |first| first.key);
                new.extend(self.pack(child.id, first_key, &nodes)?);
            }
        }
        Ok(branch(tree, level, &new))
    }

    /// Returns the patch and the summary of a leaf after these changes. `None` if they must be
    /// written to the leaf itself.
    fn patched(
        &mut self,
        tree: IndexTree,
        leaf: &Child,
        changes: &[Change<'_>],
    ) -> Result<Option<(Vec<u8>, Summary)>> {
        let mut replaced = vec![None; changes.len()];
        let in_patch = |at: usize, old: &[u8]| replaced[at] = Entry::decode(old);
        let Some(patch) = extended_patch(tree, &leaf.key, &leaf.patch, changes, in_patch) else {
            return Ok(None);
        };
        let summarize = |&(key, entry): &Change<'_>| summarize_entry(tree, key, entry?);
        let added: Option<Vec<_>> = changes.iter().map(summarize).collect();
        let added = added.ok_or_else(|| damaged(leaf.id))?;

        // A version enters the history only once, unless a salvage repeats it. So an entry that is
        // newer than the whole leaf replaces nothing, and the leaf need not be read.
        let is_newer = |entry: &Summary| entry.newest > leaf.summary.newest;
        if tree == IndexTree::Current || !added.iter().all(is_newer) {
            self.find_replaced(leaf.id, changes, &mut replaced)?;
        }

        let mut summary = leaf.summary;
        for (&(key, new), old) in changes.iter().zip(&replaced) {
            let Some(old) = old else { continue };
            let create = new.and_then(Entry::decode).map(|new| new.version.create);
            let is_update = tree == IndexTree::Current && create == Some(old.version.create);
            match summary.without(&Summary::of(key, old)) {
                Some(rest) if is_update => summary = rest,
                _ => return Ok(None),
            }
        }
        added.iter().for_each(|entry| summary.add(entry));
        self.replaced.extend(replaced);
        Ok(Some((patch, summary)))
    }

    /// Searches a leaf for the entry that each change replaces, unless `replaced` has it already.
    fn find_replaced(
        &mut self,
        id: u64,
        changes: &[Change<'_>],
        replaced: &mut [Option<Entry>],
    ) -> Result<()> {
        let leaf = self.batch.get(Table::Node, &id.to_be_bytes())?;
        let leaf = leaf.ok_or_else(|| damaged(id))?;
        for ((key, _), old) in changes.iter().zip(replaced) {
            if old.is_none()
                && let Floor::Exact(entry) = find(leaf, key).ok_or_else(|| damaged(id))?
            {
                *old = Some(Entry::decode(entry).ok_or_else(|| damaged(id))?);
            }
        }
        Ok(())
    }

    /// Like [`Self::changed`], for a leaf. It updates the old summary if it can, and otherwise
    /// computes a new one. `None` if the leaf is invalid.
    fn changed_leaf(
        &mut self,
        leaf: Reader<'_>,
        mut summary: Option<Summary>,
        changes: &[Change<'_>],
    ) -> Option<(Vec<u8>, Summary)> {
        let tree = leaf.tree;
        let first = self.replaced.len();
        self.replaced.resize(first + changes.len(), None);
        let leaf = leaf.change(changes, |at, old| {
            self.replaced[first + at] = Entry::decode(old);
            // A sweep relies on the exact bounds of the history. So its summary is computed again.
            summary = match tree {
                IndexTree::History => None,
                IndexTree::Current => summary
                    .and_then(|kept| kept.without(&summarize_entry(tree, changes[at].0, old)?)),
            };
        })?;
        let Some(mut summary) = summary else {
            return Reader::new(&leaf)?
                .summarize()
                .map(|summary| (leaf, summary));
        };
        for (key, value) in changes {
            if let Some(value) = value {
                summary.add(&summarize_entry(tree, key, value)?);
            }
        }
        Some((leaf, summary))
    }

    /// Writes the pairs of adjacent nodes as new nodes of about equal size. The first node gets
    /// `key`.
    fn pack(&mut self, id: u64, key: Vec<u8>, nodes: &[Vec<u8>]) -> Result<Vec<Child>> {
        let mut children = Vec::new();
        for (key, node) in split(key, nodes).ok_or_else(|| damaged(id))? {
            let summary = Reader::new(&node)
                .and_then(Reader::summarize)
                .ok_or_else(|| damaged(id))?;
            children.push(Child {
                key,
                id: self.header.next_id,
                summary,
                patch: Vec::new(),
            });
            self.write(self.header.next_id, &node)?;
            self.header.next_id += 1;
        }
        Ok(children)
    }

    fn read(&mut self, id: u64) -> Result<Vec<u8>> {
        self.batch
            .get(Table::Node, &id.to_be_bytes())?
            .map(<[u8]>::to_vec)
            .ok_or_else(|| damaged(id))
    }

    /// Reads a node, and applies its patch.
    fn read_patched(&mut self, id: u64, patch: &Patch) -> Result<Vec<u8>> {
        self.batch
            .get(Table::Node, &id.to_be_bytes())?
            .and_then(|node| patch.apply(node))
            .ok_or_else(|| damaged(id))
    }

    /// Reads a child with its patch, and deletes it.
    fn take(&mut self, tree: IndexTree, child: &Child) -> Result<Vec<u8>> {
        let node = self.read_patched(child.id, &child.patch(tree)?)?;
        self.delete(child.id)?;
        Ok(node)
    }

    fn write(&mut self, id: u64, node: &[u8]) -> Result<()> {
        self.batch.put(Table::Node, &id.to_be_bytes(), node)
    }

    fn delete(&mut self, id: u64) -> Result<()> {
        self.batch.delete(Table::Node, &id.to_be_bytes())
    }
}

/// Whether a node is small enough. At most half a node of its first key counts. So very long keys
/// with a common prefix still share a node.
fn fits(node: &[u8]) -> bool {
    node.len() <= NODE_BYTES + first_key(node).len().saturating_sub(NODE_BYTES / 2)
}

/// Distributes the pairs of adjacent nodes evenly. Returns the new nodes with their keys for the
/// parent.
fn split(mut key: Vec<u8>, nodes: &[Vec<u8>]) -> Option<Vec<(Vec<u8>, Vec<u8>)>> {
    let Reader { tree, level, .. } = Reader::new(nodes.first()?)?;
    let without_first_key = |node: &Vec<u8>| node.len() - first_key(node).len();
    let total: usize = nodes.iter().map(without_first_key).sum();
    let first_key_bytes = nodes
        .iter()
        .map(|node| first_key(node).len())
        .max()?
        .min(NODE_BYTES / 2);
    let new_nodes = total.div_ceil(PACKED_BYTES - first_key_bytes);
    let share = total.div_ceil(new_nodes);
    let pairs_min = if level == 0 { 1 } else { CHILDREN_MIN };

    let mut done = Vec::new();
    let mut new = Builder::new(tree, level);
    let mut pairs = 0;
    for node in nodes {
        let mut old = Reader::new(node)?;
        while let Some(value) = old.value {
            let length = new.bytes.len();
            let shared = common_prefix(&new.last_key, &old.key);
            let has_its_share = without_first_key(&new.bytes) >= share;
            new.push(&old.key, value);
            let is_full = has_its_share || !fits(&new.bytes);
            if is_full && pairs >= pairs_min {
                // The pair is taken back, and begins the next node.
                new.bytes.truncate(length);
                // One byte after the common prefix is enough to tell two leaves apart.
                let key_bytes = if level == 0 {
                    shared + 1
                } else {
                    old.key.len()
                };
                done.push((key, new.bytes));
                key = old.key[..key_bytes].to_vec();
                new = Builder::new(tree, level);
                new.push(&old.key, value);
                pairs = 0;
            }
            pairs += 1;
            old.advance()?;
        }
    }
    if pairs > 0 {
        done.push((key, new.bytes));
    }
    Some(done)
}

fn children_of(mut branch: Reader<'_>) -> Option<Vec<Child>> {
    let mut children = Vec::new();
    while let Some(value) = branch.value {
        let ChildValue { id, summary, patch } = ChildValue::decode(value)?;
        children.push(Child {
            key: branch.key.clone(),
            id,
            summary,
            patch: patch.to_vec(),
        });
        branch.advance()?;
    }
    Some(children)
}

/// Returns a branch with these children, and its summary.
fn branch(tree: IndexTree, level: u8, children: &[Child]) -> (Vec<u8>, Summary) {
    let mut branch = Builder::new(tree, level);
    let mut sum = Summary::EMPTY;
    for child in children {
        let value = ChildValue {
            id: child.id,
            summary: child.summary,
            patch: &child.patch,
        };
        branch.push(&child.key, &value.encode());
        sum.add(&child.summary);
    }
    (branch.bytes, sum)
}
