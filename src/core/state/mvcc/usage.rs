//! Counts keys, bytes and versions by path. A subtree of the index whose keys all have the same
//! path is counted from its summary.

use std::{cmp::Reverse, collections::BTreeMap};

use bytes::Bytes;
use quorate_proto::storage::{PrefixUsage, UsageResponse};
use quorate_storage::backend::{
    DurableRead, Result,
    index::{Cursor, IndexTree, Item, Subtree, Summary, Visit},
};

use crate::key_range::{Grouping, parent_path, prefix_end};

/// The largest paths are reported, up to this number. The total includes all.
const PATHS_MAX: usize = 1000;

/// Counts the keys on disk below `prefix`, by their paths below it or one by one.
///
/// # Errors
/// If the state file cannot be read, or its index is damaged.
pub fn usage_by_prefix(
    disk: &dyn DurableRead,
    prefix: &Bytes,
    grouping: Grouping,
) -> Result<UsageResponse> {
    let mut parts = [
        Parts::new(disk, IndexTree::Current, prefix, grouping)?,
        Parts::new(disk, IndexTree::History, prefix, grouping)?,
    ];
    let mut usage = UsageResponse {
        total: Some(PrefixUsage {
            prefix: prefix.clone(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut paths = BTreeMap::<Bytes, PrefixUsage>::new();
    while let Some(next) = parts
        .iter_mut()
        .filter(|parts| parts.summary.is_some())
        .min_by(|a, b| a.cursor.key().cmp(b.cursor.key()))
    {
        if paths.len() > 4 * PATHS_MAX {
            // Small paths are dropped to limit the memory. Those above the next key may still grow,
            // so they stay.
            let open: Vec<_> = paths
                .extract_if(.., |path, _| next.cursor.key().starts_with(path))
                .collect();
            paths = largest(paths, &mut usage.more)
                .into_iter()
                .map(|path| (path.prefix.clone(), path))
                .chain(open)
                .collect();
        }
        let part = next.take_path()?;
        add(usage.total.get_or_insert_default(), &part);
        paths
            .entry(part.prefix.clone())
            .and_modify(|sum| add(sum, &part))
            .or_insert(part);
    }
    usage.paths = largest(paths, &mut usage.more);
    Ok(usage)
}

/// Iterates over the entries and subtrees of one tree, each of which has a single path.
struct Parts<'a> {
    cursor: Cursor<'a>,
    tree: IndexTree,
    prefix_bytes: usize,
    grouping: Grouping,
    /// That of the part at the cursor. `None` at the end.
    summary: Option<Summary>,
    /// The length of its path, with which the cursor's key begins.
    path_bytes: usize,
}

impl<'a> Parts<'a> {
    fn new(
        disk: &'a dyn DurableRead,
        tree: IndexTree,
        prefix: &[u8],
        grouping: Grouping,
    ) -> Result<Self> {
        // Only records that raise the revision have the empty key.
        let cursor = Cursor::new(disk, tree, prefix.max(&[0]), prefix_end(prefix).as_deref())?;
        let mut parts = Self {
            cursor,
            tree,
            prefix_bytes: prefix.len(),
            grouping,
            summary: None,
            path_bytes: 0,
        };
        parts.advance()?;
        Ok(parts)
    }

    /// Returns the usage of the next parts that have the same path.
    fn take_path(&mut self) -> Result<PrefixUsage> {
        let prefix = Bytes::copy_from_slice(self.path());
        let mut sum = Summary::EMPTY;
        while let Some(summary) = self.summary
            && self.path() == prefix
        {
            sum.add(&summary);
            self.advance()?;
        }
        let versions = sum.entries;
        let version_bytes = sum.key_bytes + sum.value_bytes;
        let (keys, bytes) = if self.tree == IndexTree::Current {
            (versions, version_bytes)
        } else {
            (0, 0)
        };
        Ok(PrefixUsage {
            prefix,
            keys,
            bytes,
            versions,
            version_bytes,
        })
    }

    fn path(&self) -> &[u8] {
        &self.cursor.key()[..self.path_bytes]
    }

    /// Moves to the next entry or subtree. At the end, `self.summary` becomes `None`.
    fn advance(&mut self) -> Result<()> {
        let known = self.prefix_bytes;
        let grouping = self.grouping;
        let item = self
            .cursor
            .next(|subtree| match common_path(subtree, known, grouping) {
                Some(path_bytes) => {
                    self.path_bytes = path_bytes;
                    Visit::Take
                }
                None => Visit::Enter,
            })?;
        if let Some(Item::Entry(_)) = item {
            self.path_bytes = grouping.group_of(self.cursor.key(), known).len();
        }
        self.summary = item.map(|item| match item {
            Item::Entry(entry) => Summary::of(self.cursor.key(), &entry),
            Item::Subtree(summary) => summary,
        });
        Ok(())
    }
}

/// Returns the length of the path that all keys of a subtree have, if its bounds and summary show
/// that.
fn common_path(subtree: &Subtree<'_>, known: usize, grouping: Grouping) -> Option<usize> {
    let Grouping::Paths(depth) = grouping else {
        return None;
    };
    let mut common = subtree.common_prefix();
    if !subtree.is_inside || common.len() < known {
        return None;
    }
    let path_bytes = parent_path(&common, known, depth).len();
    let has_all_slashes =
        memchr::memchr_iter(b'/', &common).count() as u64 >= subtree.summary.slashes;
    // Otherwise the path is complete if further slashes would not change it.
    common.extend(b"//");
    (has_all_slashes || parent_path(&common, known, depth).len() == path_bytes)
        .then_some(path_bytes)
}

/// Returns the largest paths, and sets `more` if it drops any.
fn largest(paths: BTreeMap<Bytes, PrefixUsage>, more: &mut bool) -> Vec<PrefixUsage> {
    let mut paths: Vec<_> = paths.into_values().collect();
    paths.sort_by_key(|path| Reverse(path.version_bytes));
    *more |= paths.len() > PATHS_MAX;
    paths.truncate(PATHS_MAX);
    paths
}

fn add(sum: &mut PrefixUsage, part: &PrefixUsage) {
    sum.keys += part.keys;
    sum.bytes += part.bytes;
    sum.versions += part.versions;
    sum.version_bytes += part.version_bytes;
}
