//! What a series of consecutive records says: the state of the log, and where its entries are.

use std::collections::VecDeque;

use quorate_raft::{LogPoint, LogState};

use super::format::{Block, Head};

/// The log after consecutive records. It lacks the entries that only earlier records have.
#[derive(Default)]
pub(super) struct Extent {
    /// The sequence number of the last record; 0 if there is none.
    pub sequence: u64,
    pub state: LogState,
    /// Entries without a gap, up to the last one. They may begin before the start of the log.
    blocks: VecDeque<Block>,
}

impl Extent {
    /// Adds the next record.
    pub(super) fn add(&mut self, head: &Head, blocks: Vec<Block>) {
        for block in blocks {
            self.end_at(block.first);
            self.blocks.push_back(block);
        }
        self.end_at(head.state.last.index + 1);
        self.sequence = head.sequence;
        self.state = head.state;
    }

    /// Removes the entries from index `end` on. If the others do not reach up to it, the log was
    /// reset, and they are removed too.
    fn end_at(&mut self, end: u64) {
        while self.blocks.back().is_some_and(|block| block.first >= end) {
            self.blocks.pop_back();
        }
        match self.blocks.back_mut() {
            Some(block) if block.end() >= end => block.count = (end - block.first) as u8,
            _ => self.blocks.clear(),
        }
    }

    /// Forgets the blocks before the start of the log.
    pub(super) fn drop_cut_blocks(&mut self) {
        let first = self.state.start.index + 1;
        let cut = self.blocks.partition_point(|block| block.end() <= first);
        self.blocks.drain(..cut);
        if self.blocks.capacity() > 4 * self.blocks.len() + 1024 {
            self.blocks.shrink_to_fit();
        }
    }

    /// The first segment with an entry.
    pub(super) fn first_segment(&self) -> Option<u64> {
        self.blocks.front().map(|block| block.segment)
    }

    /// Returns the block with the entry at `index`.
    pub(super) fn block_of(&self, index: u64) -> Option<Block> {
        let at = self.blocks.partition_point(|block| block.end() <= index);
        let block = self.blocks.get(at)?;
        (block.first <= index).then_some(*block)
    }

    /// Whether all entries after `index` are there.
    pub(super) fn has_all_after(&self, index: u64) -> bool {
        index == self.state.last.index || self.block_of(index + 1).is_some()
    }

    /// Whether the entries continue a state that ends at `applied`. Entries before the start of the
    /// log count too: a cut removes only committed ones.
    pub(super) fn continues(&self, applied: LogPoint) -> bool {
        let LogState {
            start,
            snapshot_index,
            ..
        } = self.state;
        // A snapshot may have replaced the entries up to its index.
        let replaced = snapshot_index.min(start.index);
        let term = if applied.index == start.index {
            Some(start.term)
        } else {
            let block = self.block_of(applied.index);
            block.filter(|_| applied.index > replaced).map(|it| it.term)
        };
        applied.index >= replaced
            && self.has_all_after(applied.index)
            && term.is_none_or(|term| term == applied.term)
    }
}
