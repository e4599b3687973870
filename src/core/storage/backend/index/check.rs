//! Checks that the trees are complete and in order, and that their summaries are true.

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    num::Wrapping,
};

use super::{
    super::{
        BackendError, DurableRead, Result, Table,
        table::{lease_key, meta},
    },
    entry::{ChildValue, IndexTree, Summary},
    node::{HEADER_ID, damaged},
    position::Node,
    read::{Cursor, header, root},
};
use crate::revision::Revision;

/// Checks a whole index, such as that of a received snapshot.
///
/// # Errors
/// [`BackendError::Damaged`] with the id of a node that is missing or wrong, or that of the header.
/// It also fails if the state file cannot be read.
pub fn check_all(disk: &dyn DurableRead) -> Result<()> {
    check_header(disk)?;
    for tree in [IndexTree::Current, IndexTree::History] {
        // No branch describes a root, so its entries are decoded here.
        Summary::of_tree(disk, tree)?;
        check_from(disk, tree, &[], usize::MAX)?;
    }
    Ok(())
}

/// Checks that a store with values has an index, and that new nodes will not overwrite others.
pub(crate) fn check_header(disk: &dyn DurableRead) -> Result<()> {
    let is_sound = if let Some(header) = header(disk)? {
        let next_id = header.next_id.to_be_bytes();
        disk.last(Table::Node)?
            .is_some_and(|(last_id, _)| last_id < next_id.as_slice())
    } else {
        let last_record = disk
            .last(Table::Record)?
            .and_then(|(key, _)| Revision::from_record_key(key));
        last_record.is_none_or(|(_, tombstone)| tombstone)
    };
    if !is_sound {
        return Err(damaged(HEADER_ID));
    }
    Ok(())
}

/// Checks that the stored revision and the index are as new as the last record.
///
/// Each flush writes all three. If a disk loses the write of a page, the page has valid rows from an
/// earlier commit, which no checksum reveals.
///
/// # Errors
/// [`BackendError::Damaged`] with the row that is too old.
pub fn check_last_record(disk: &dyn DurableRead) -> Result<()> {
    let last = disk.last(Table::Record)?;
    let Some((last, is_tombstone)) = last.and_then(|(key, _)| Revision::from_record_key(key))
    else {
        return Ok(());
    };
    if meta::revision(disk, meta::CURRENT_REVISION)? < Some(last.main) {
        return Err(BackendError::damaged(Table::Meta, meta::CURRENT_REVISION));
    }
    if !is_tombstone && Summary::of_tree(disk, IndexTree::Current)?.newest < last.main {
        return Err(damaged(HEADER_ID));
    }
    Ok(())
}

/// Checks that each record has exactly one entry, and that only compacted entries lack their record.
/// It reads all of both, and finds what a lost write has left in the index.
///
/// # Errors
/// [`BackendError::Damaged`] with the id of the header if they differ. It also fails if the state
/// file cannot be read or is damaged.
pub fn check_all_records(disk: &dyn DurableRead) -> Result<()> {
    let mut difference = Wrapping(0);
    for row in disk.scan(Table::Record, &[])? {
        difference += hash(row?.0);
    }
    let compact = meta::revision(disk, meta::COMPACT_REVISION)?.unwrap_or(-1);
    for tree in [IndexTree::Current, IndexTree::History] {
        let mut cursor = Cursor::new(disk, tree, &[], None)?;
        while let Some(entry) = cursor.next_entry(|_| true)? {
            let key = entry.revision.record_key(entry.version.tombstone);
            // A sweep deletes records before their entries.
            let is_compacted = entry.until.is_some_and(|until| until <= compact);
            if !is_compacted || disk.get(Table::Record, key.as_ref())?.is_some() {
                difference -= hash(key.as_ref());
            }
        }
    }
    if difference != Wrapping(0) {
        return Err(damaged(HEADER_ID));
    }
    Ok(())
}

/// Checks that [`Table::Attach`] has exactly the current keys whose leases exist.
///
/// One state fails without damage: a key came from etcd without its lease, and a client has chosen
/// that id for a new lease. A restore from the records attaches the key, as a start of etcd does.
///
/// # Errors
/// [`BackendError::Damaged`] if they differ. It also fails if the state file cannot be read.
pub fn check_attached_keys(disk: &dyn DurableRead) -> Result<()> {
    let mut difference = Wrapping(0);
    for row in disk.scan(Table::Attach, &[])? {
        let (lease_and_revision, key) = row?;
        difference += hash((lease_and_revision.first_chunk::<8>(), key));
    }
    let mut cursor = Cursor::new(disk, IndexTree::Current, &[], None)?;
    while let Some(entry) = cursor.next_entry(|_| true)? {
        let lease = lease_key(entry.version.lease);
        // etcd's files may have keys without their lease.
        if entry.version.lease != 0 && disk.get(Table::Lease, &lease)?.is_some() {
            difference -= hash((Some(&lease), cursor.key()));
        }
    }
    if difference != Wrapping(0) {
        return Err(BackendError::damaged(Table::Attach, &[]));
    }
    Ok(())
}

/// Returns a hash whose sums compare two lists in any order.
fn hash(item: impl Hash) -> Wrapping<u64> {
    Wrapping(BuildHasherDefault::<DefaultHasher>::new().hash_one(item))
}

/// Checks the order of keys and the summaries of a tree, in about `nodes_max` nodes.
///
/// `from` is a position in the tree, and empty at first. Returns the position for the next call, or
/// `None` after the last node.
///
/// # Errors
/// [`BackendError::Damaged`] with the id of a node that is
/// wrong.
pub fn check_from(
    disk: &dyn DurableRead,
    tree: IndexTree,
    from: &[u8],
    mut nodes_max: usize,
) -> Result<Option<Vec<u8>>> {
    let Some(root) = root(disk, tree)? else {
        return Ok(None);
    };
    check_node(disk, root, &[], None, from, &mut nodes_max)
}

/// Checks a node whose keys must be in `[low, high)`, and its children that have keys from `from`
/// on.
fn check_node<'a>(
    disk: &'a dyn DurableRead,
    mut node: Node<'a>,
    low: &[u8],
    high: Option<&[u8]>,
    from: &[u8],
    nodes_left: &mut usize,
) -> Result<Option<Vec<u8>>> {
    let id = node.id;
    let mut key = Vec::new();
    *nodes_left = nodes_left.saturating_sub(1);
    while let Some(value) = node.reader.value {
        key.clone_from(&node.reader.key);
        node.advance()?;
        let next = if node.reader.value.is_some() {
            Some(&node.reader.key[..])
        } else {
            high
        };
        if *key < *low || next.is_some_and(|next| *next <= *key) {
            return Err(damaged(id));
        }
        if node.reader.level == 0 || next.is_some_and(|next| next <= from) {
            continue;
        }
        if *nodes_left == 0 && *key > *from {
            return Ok(Some(key));
        }
        let child = ChildValue::decode(value).ok_or_else(|| damaged(id))?;
        let found = node.child(disk, &key, &child, &[])?.summarize()?;
        if !child.summary.describes(&found) {
            return Err(damaged(child.id));
        }
        let child = node.child(disk, &key, &child, &[])?;
        if let Some(stop) = check_node(disk, child, &key, next, from, nodes_left)? {
            return Ok(Some(stop));
        }
    }
    Ok(None)
}
