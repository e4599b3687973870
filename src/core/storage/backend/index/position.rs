//! A position in a stored node. In a leaf, it merges the entries with those of the leaf's patch.

use super::{
    super::{DurableRead, Result, Table},
    entry::{ChildValue, Summary},
    node::{Reader, damaged, summarize_entry},
};

/// A position in the node with this id.
pub(super) struct Node<'a> {
    pub id: u64,
    /// At the current pair, which may be one of the patch.
    pub reader: Reader<'a>,
    /// The other one of leaf and patch, while it has pairs. It is at a greater key than `reader`.
    waiting: Option<Reader<'a>>,
    is_in_patch: bool,
}

impl<'a> Node<'a> {
    /// Returns the position of `reader`, in a node without a patch.
    pub(super) fn new(id: u64, reader: Reader<'a>) -> Self {
        Self {
            id,
            reader,
            waiting: None,
            is_in_patch: false,
        }
    }

    /// Reads a child of this branch, which must be in the same tree and one level lower. It leaves
    /// out the entries of the patch before `start`.
    ///
    /// `key` is the key of the child. If that is before `start`, the bytes that both share suffice.
    pub(super) fn child(
        &self,
        disk: &'a dyn DurableRead,
        key: &[u8],
        child: &ChildValue<'a>,
        start: &[u8],
    ) -> Result<Self> {
        let is_child = |node: &Reader<'_>| {
            node.tree == self.reader.tree && node.level == self.reader.level - 1
        };
        let reader = disk
            .get(Table::Node, &child.id.to_be_bytes())?
            .and_then(Reader::new)
            .filter(is_child)
            .ok_or_else(|| damaged(child.id))?;
        let mut node = Self::new(child.id, reader);
        if child.patch.is_empty() {
            return Ok(node);
        }
        let mut patch = Reader::before_patch(self.reader.tree, key, child.patch);
        let moved = if patch.is_before(start) {
            patch.seek(start).map(drop)
        } else {
            patch.advance()
        };
        if moved.is_none() || node.reader.level > 0 {
            return Err(damaged(self.id));
        }
        node.waiting = Some(patch);
        node.choose_reader()?;
        Ok(node)
    }

    /// Moves to the next pair.
    #[expect(
        clippy::inline_always,
        reason = "scans would spend their time on copies of results"
    )]
    #[inline(always)]
    pub(super) fn advance(&mut self) -> Result<()> {
        self.reader.advance().ok_or_else(|| damaged(self.id))?;
        match &self.waiting {
            Some(waiting) if !self.reader.is_before(&waiting.key) => self.choose_reader(),
            _ => Ok(()),
        }
    }

    /// Moves to the first pair at or after `key`, unless the position is there or further.
    pub(super) fn seek(&mut self, key: &[u8]) -> Result<()> {
        for reader in std::iter::once(&mut self.reader).chain(&mut self.waiting) {
            if reader.is_before(key) {
                reader.seek(key).ok_or_else(|| damaged(self.id))?;
            }
        }
        self.choose_reader()
    }

    /// Returns the summary of the pairs from here on.
    pub(super) fn summarize(mut self) -> Result<Summary> {
        let id = self.id;
        if self.waiting.is_none() && !self.is_in_patch {
            return self.reader.summarize().ok_or_else(|| damaged(id));
        }
        let mut sum = Summary::EMPTY;
        while let Some(entry) = self.reader.value {
            let one = summarize_entry(self.reader.tree, &self.reader.key, entry);
            sum.add(&one.ok_or_else(|| damaged(id))?);
            self.advance()?;
        }
        Ok(sum)
    }

    /// Makes `reader` the one with the least key, and skips an entry that the patch replaces.
    fn choose_reader(&mut self) -> Result<()> {
        let Some(waiting) = &mut self.waiting else {
            return Ok(());
        };
        if self.reader.value.is_some() && waiting.value_of(&self.reader.key).is_some() {
            let leaf = if self.is_in_patch {
                &mut *waiting
            } else {
                &mut self.reader
            };
            leaf.advance().ok_or_else(|| damaged(self.id))?;
        }
        if waiting.value.is_some() && !self.reader.is_before(&waiting.key) {
            std::mem::swap(&mut self.reader, waiting);
            self.is_in_patch = !self.is_in_patch;
            // The pair before this one was not its own.
            self.reader.repeats_key = false;
        }
        self.waiting.take_if(|waiting| waiting.value.is_none());
        Ok(())
    }
}
