//! Reads the two trees of the index: that of the current versions, and that of the older ones.

use super::{
    super::{DurableRead, Result, Table, node_cache::SplitNode},
    entry::{
        ChildValue, Entry, IndexTree, REVISION_BYTES, Summary, escape, history_key, unescape,
        with_revision,
    },
    node::{Floor, HEADER_ID, Header, Reader, common_prefix, damaged, find, find_in_pairs},
    position::Node,
    varint::take_varint,
};
use crate::revision::Revision;

/// Returns the newest revision in the index. Later changes are only in memory.
///
/// # Errors
/// If the header of the index cannot be read, or is damaged or lost.
pub fn newest_revision(disk: &dyn DurableRead) -> Result<Revision> {
    Ok(header(disk)?.map_or_default(|header| header.newest))
}

/// Returns the entry of `key` in [`IndexTree::Current`].
///
/// # Errors
/// If a node of the index cannot be read, or is damaged or missing.
pub fn current_entry(disk: &dyn DurableRead, key: &[u8]) -> Result<Option<Entry>> {
    let mut id = IndexTree::Current as u64;
    let mut expected_level = None;
    loop {
        let Some(node) = node_to_search(disk, id, key)? else {
            return Ok(None);
        };
        let &[tree, level, ..] = node else {
            return Err(damaged(id));
        };
        if tree != IndexTree::Current as u8
            || expected_level.is_some_and(|expected| level != expected)
        {
            return Err(damaged(id));
        }
        let decode = |entry| Entry::decode(entry).map(Some).ok_or_else(|| damaged(id));
        let (child, shared) = match find(node, key).ok_or_else(|| damaged(id))? {
            Floor::Exact(entry) if level == 0 => return decode(entry),
            Floor::Exact(child) => (child, key.len()),
            Floor::Before(child, shared) if level > 0 => (child, shared),
            Floor::Before(..) | Floor::None => return Ok(None),
        };
        let child = ChildValue::decode(child).ok_or_else(|| damaged(id))?;
        let in_patch = find_in_pairs(child.patch, key, shared).ok_or_else(|| damaged(id))?;
        if let Floor::Exact(entry) = in_patch {
            return decode(entry);
        }
        id = child.id;
        expected_level = Some(level - 1);
    }
}

/// Starts to read the leaf that [`current_entry`] needs for `key`, and does not wait for it.
///
/// # Errors
/// If a branch of the index cannot be read, or is damaged or missing.
pub fn request_leaf(disk: &dyn DurableRead, key: &[u8]) -> Result<()> {
    let mut id = IndexTree::Current as u64;
    let mut level_above = u8::MAX;
    while let Some(branch @ &[_, level, ..]) = node_to_search(disk, id, key)?
        && (1..level_above).contains(&level)
        && let Some(Floor::Exact(mut child) | Floor::Before(mut child, _)) = find(branch, key)
    {
        id = take_varint(&mut child).ok_or_else(|| damaged(id))?;
        if level == 1 {
            return disk.request(Table::Node, &id.to_be_bytes());
        }
        level_above = level;
    }
    Ok(())
}

/// Returns the part of a cached node that may have `key`, or else the whole stored node.
fn node_to_search<'a>(disk: &'a dyn DurableRead, id: u64, key: &[u8]) -> Result<Option<&'a [u8]>> {
    let copy = || Ok(required_row(disk, id)?.and_then(SplitNode::new));
    if let Some(cache) = disk.node_cache()
        && let Some(cached) = cache.get(id, copy)?
    {
        return Ok(Some(cached.part_for(key)));
    }
    required_row(disk, id)
}

impl Summary {
    /// Returns the summary of a whole tree.
    ///
    /// # Errors
    /// If the root of the tree cannot be read, or is damaged or lost.
    pub fn of_tree(disk: &dyn DurableRead, tree: IndexTree) -> Result<Self> {
        root(disk, tree)?.map_or(Ok(Self::EMPTY), Node::summarize)
    }
}

/// What a [`Cursor`] does with a subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visit {
    Skip,
    Enter,
    /// Return its summary instead of its entries. The subtree must be inside the range.
    Take,
}

/// A subtree that may have keys of a cursor's range.
pub struct Subtree<'a> {
    pub summary: Summary,
    /// Whether all its keys are in the range.
    pub is_inside: bool,
    tree: IndexTree,
    low: &'a [u8],
    high: Option<&'a [u8]>,
}

impl Subtree<'_> {
    /// Returns bytes that all its keys begin with.
    pub fn common_prefix(&self) -> Vec<u8> {
        let mut prefix =
            self.low[..common_prefix(self.low, self.high.unwrap_or_default())].to_vec();
        if self.tree == IndexTree::History {
            unescape(&prefix.clone(), &mut prefix);
        }
        prefix
    }
}

/// What a [`Cursor`] has found.
#[derive(Clone, Copy, Debug)]
pub enum Item {
    Entry(Entry),
    Subtree(Summary),
}

/// Where a step of a [`Cursor`] has ended.
enum Reached {
    Entry,
    Subtree(Summary),
    End,
}

/// Iterates over a range of one tree in its order, and lets the caller leave out subtrees.
pub struct Cursor<'a> {
    disk: &'a dyn DurableRead,
    tree: IndexTree,
    /// The range, as keys of the tree.
    start: Vec<u8>,
    end: Option<Vec<u8>>,
    /// The nodes from the root down. Each branch is at the child after the one that is being read.
    path: Vec<Node<'a>>,
    /// Whether the leaf at the end of `path` is at an entry that was already returned.
    has_returned: bool,
    /// Whether the last node that was entered lies before the end of the range.
    is_before_end: bool,
    /// The child of the last branch in which the range begins, until it is offered.
    first_child: Option<&'a [u8]>,
    /// The key of the last child that was offered to the caller. If the range begins inside that
    /// child, it is only the part that it shares with `start`.
    low: Vec<u8>,
    /// The key of the last item, unless a leaf of [`IndexTree::Current`] has it.
    key: Vec<u8>,
    /// The last entry. Scans borrow it, because copying it through each `Result` took most of their
    /// time.
    entry: Option<Entry>,
}

impl<'a> Cursor<'a> {
    /// Opens a cursor on the keys in `[start, end)`. `None` is no upper bound.
    ///
    /// # Errors
    /// If the root of the tree cannot be read, or is damaged or lost.
    pub fn new(
        disk: &'a dyn DurableRead,
        tree: IndexTree,
        start: &[u8],
        end: Option<&[u8]>,
    ) -> Result<Self> {
        let bound = if tree == IndexTree::History {
            escape
        } else {
            <[u8]>::to_vec
        };
        Self::between(disk, tree, bound(start), end.map(bound))
    }

    /// Like [`Self::new`], with bounds that are encoded as the keys of the tree.
    fn between(
        disk: &'a dyn DurableRead,
        tree: IndexTree,
        start: Vec<u8>,
        end: Option<Vec<u8>>,
    ) -> Result<Self> {
        let mut cursor = Self {
            disk,
            tree,
            start,
            end,
            path: Vec::new(),
            has_returned: false,
            is_before_end: false,
            first_child: None,
            low: Vec::new(),
            key: Vec::new(),
            entry: None,
        };
        if let Some(root) = root(disk, tree)? {
            cursor.enter(root)?;
        }
        Ok(cursor)
    }

    /// Returns the newest entry of `key` in [`IndexTree::History`] whose main revision is at most
    /// `main`.
    ///
    /// # Errors
    /// If a node of the index cannot be read, or is damaged or missing.
    pub fn newest_in_history(
        disk: &dyn DurableRead,
        key: &[u8],
        main: i64,
    ) -> Result<Option<Entry>> {
        let start = history_key(key, Revision::new(main, u32::MAX));
        let mut cursor = Cursor::between(disk, IndexTree::History, start, None)?;
        let entry = cursor.next_entry(|_| true)?;
        Ok(if cursor.key() == key { entry } else { None })
    }

    /// Returns the key of the last entry. After a subtree, it returns a lower bound of that one's
    /// keys.
    #[inline]
    pub fn key(&self) -> &[u8] {
        match self.path.last() {
            Some(leaf) if self.tree == IndexTree::Current && self.has_returned => &leaf.reader.key,
            _ => &self.key,
        }
    }

    /// Returns the next entry, from the subtrees whose summaries are `wanted`.
    ///
    /// # Errors
    /// If a node of the index cannot be read, or is damaged or missing.
    #[inline]
    pub fn next_entry(&mut self, wanted: impl FnMut(&Summary) -> bool) -> Result<Option<Entry>> {
        let is_found = self.step_to_entry(wanted)?;
        Ok(self.entry.filter(|_| is_found))
    }

    /// Moves to the next entry of the `wanted` subtrees. Returns whether there is one.
    #[inline]
    fn step_to_entry(&mut self, mut wanted: impl FnMut(&Summary) -> bool) -> Result<bool> {
        let reached = self.step(|subtree| {
            if wanted(&subtree.summary) {
                Visit::Enter
            } else {
                Visit::Skip
            }
        })?;
        Ok(matches!(reached, Reached::Entry))
    }

    /// Returns the next entry for a scan at a main revision. It skips most entries that are not
    /// visible then, but returns at least one for each key that it passes in a leaf.
    ///
    /// # Errors
    /// If a node of the index cannot be read, or is damaged or missing.
    #[inline]
    pub fn next_at(&mut self, main: i64) -> Result<Option<&Entry>> {
        let is_current = self.tree == IndexTree::Current;
        let may_be_visible =
            |summary: &Summary| summary.oldest <= main && (is_current || main < summary.newest);
        while self.step_to_entry(may_be_visible)?
            && let Some(entry) = &self.entry
        {
            let Some(leaf) = self
                .path
                .last_mut()
                .filter(|leaf| leaf.reader.repeats_key && !entry.is_visible_at(main))
            else {
                return Ok(self.entry.as_ref());
            };
            // The key has many versions. Revision 0 sorts after all of them.
            let wanted = if entry.revision.main > main {
                Revision::new(main, u32::MAX)
            } else {
                Revision::default()
            };
            let key = &leaf.reader.key;
            let wanted = with_revision(key[..key.len() - REVISION_BYTES].to_vec(), wanted);
            if leaf.reader.is_before(&wanted) {
                leaf.seek(&wanted)?;
                self.has_returned = false;
            }
        }
        Ok(None)
    }

    /// Returns the next entry, or the next subtree that `choose` takes.
    ///
    /// # Errors
    /// If a node of the index cannot be read, or is damaged or missing.
    #[inline]
    pub fn next(&mut self, choose: impl FnMut(&Subtree<'_>) -> Visit) -> Result<Option<Item>> {
        Ok(match self.step(choose)? {
            Reached::Entry => self.entry.map(Item::Entry),
            Reached::Subtree(summary) => Some(Item::Subtree(summary)),
            Reached::End => None,
        })
    }

    #[inline]
    fn step(&mut self, mut choose: impl FnMut(&Subtree<'_>) -> Visit) -> Result<Reached> {
        while let Some(node) = self.path.last_mut() {
            if let Some(child) = self.first_child.take() {
                self.visit_child(child, &mut choose)?;
                continue;
            }
            // The leaf has stayed at its entry, so that the caller could borrow the key.
            if std::mem::take(&mut self.has_returned) {
                node.advance()?;
            }
            let Node { id, reader, .. } = node;
            let Some(value) = reader.value else {
                // This node is used up. Its parent may reach beyond the end of the range.
                self.path.pop();
                self.is_before_end = false;
                continue;
            };
            if !self.is_before_end && self.end.as_ref().is_some_and(|end| reader.key >= *end) {
                self.path.clear();
            } else if reader.level == 0 {
                if self.tree == IndexTree::History && !reader.repeats_key {
                    unescape(&reader.key, &mut self.key);
                }
                self.has_returned = true;
                self.entry = Entry::decode(value);
                if self.entry.is_none() {
                    return Err(damaged(*id));
                }
                return Ok(Reached::Entry);
            } else {
                // The key of the next pair is the upper bound of this child.
                self.low.clone_from(&reader.key);
                reader.advance().ok_or_else(|| damaged(*id))?;
                if let Some(summary) = self.visit_child(value, &mut choose)? {
                    return Ok(Reached::Subtree(summary));
                }
            }
        }
        Ok(Reached::End)
    }

    /// Offers the child that the last branch has just passed. Returns its summary if `choose` takes
    /// it.
    fn visit_child(
        &mut self,
        child: &'a [u8],
        choose: &mut dyn FnMut(&Subtree<'_>) -> Visit,
    ) -> Result<Option<Summary>> {
        let id = self.path[self.path.len() - 1].id;
        // The child ends where the next pair begins, in this branch or in one above it.
        let high = self
            .path
            .iter()
            .rev()
            .find(|node| node.reader.value.is_some())
            .map(|node| &node.reader.key[..]);
        let child = ChildValue::decode(child).ok_or_else(|| damaged(id))?;
        let is_before_end = self
            .end
            .as_ref()
            .is_none_or(|end| high.is_some_and(|high| *high <= **end));
        let is_inside = is_before_end && self.low >= self.start;
        match choose(&Subtree {
            summary: child.summary,
            is_inside,
            tree: self.tree,
            low: &self.low,
            high,
        }) {
            Visit::Skip => {}
            Visit::Enter => {
                let branch = &self.path[self.path.len() - 1];
                self.enter(branch.child(self.disk, &self.low, &child, &self.start)?)?;
                self.is_before_end = is_before_end;
            }
            Visit::Take => {
                match self.tree {
                    IndexTree::Current => self.key.clone_from(&self.low),
                    IndexTree::History => unescape(&self.low, &mut self.key),
                }
                return Ok(Some(child.summary));
            }
        }
        Ok(None)
    }

    /// Adds a node to the path, at the first pair of the range.
    fn enter(&mut self, mut node: Node<'a>) -> Result<()> {
        if node.reader.level == 0 {
            node.seek(&self.start)?;
        } else if node.reader.is_before(&self.start) {
            let passed = node
                .reader
                .seek(&self.start)
                .ok_or_else(|| damaged(node.id))?;
            let begins_inside_child = node.reader.value_of(&self.start).is_none();
            self.first_child = begins_inside_child.then_some(passed.value);
            self.start[..passed.shared].clone_into(&mut self.low);
        }
        self.path.push(node);
        Ok(())
    }
}

/// Returns the root of a tree. `None` if nothing was ever written to the index.
pub(super) fn root(disk: &dyn DurableRead, tree: IndexTree) -> Result<Option<Node<'_>>> {
    let id = tree as u64;
    let Some(row) = required_row(disk, id)? else {
        return Ok(None);
    };
    match Reader::new(row) {
        Some(reader) if reader.tree == tree => Ok(Some(Node::new(id, reader))),
        _ => Err(damaged(id)),
    }
}

pub(super) fn header(disk: &dyn DurableRead) -> Result<Option<Header>> {
    required_row(disk, HEADER_ID)?
        .map(Header::decode)
        .transpose()
}

/// Returns the header or a node. It may be missing only if the table is empty: damage must not look
/// like an empty index.
fn required_row(disk: &dyn DurableRead, id: u64) -> Result<Option<&[u8]>> {
    if let Some(row) = disk.get(Table::Node, &id.to_be_bytes())? {
        return Ok(Some(row));
    }
    let has_other_rows = disk.last(Table::Node)?.is_some()
        || disk.row_count(Table::Node)?.is_some_and(|rows| rows > 0);
    if has_other_rows {
        return Err(damaged(id));
    }
    Ok(None)
}
