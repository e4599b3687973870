//! Stores the data of neighbouring entries as one compressed block.
//!
//! The engine can only compress all large writes or none, and that makes large values expensive.
//! Here each entry keeps its own record, whose data is replaced by its place in a block:
//!
//! ```text
//! entries since the first 1 | start 4 | end 4 | the block, in the first entry only
//! ```
//!
//! An entry depends only on an earlier one of the same write. So the end of the log can be replaced
//! as usual. But a cut must keep the first entry of a block while a later one remains.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use quorate_raft::LogEntry;

use super::record::RawEntry;
use crate::batch_compression::{BatchCompressor, ENTRY_BYTES_MAX, decompress};

/// Limits of a block. A read of one entry decompresses all of it.
pub(super) const BLOCK_ENTRIES_MAX: usize = 64;
const BLOCK_BYTES_MAX: usize = 256 << 10;
const PLACE_BYTES: usize = 9;

/// Forms the blocks of a log.
#[derive(Default)]
pub(super) struct BlockWriter {
    compressor: BatchCompressor,
    /// The last index when the log was opened. The blocks up to there are not known.
    pub opened_at: u64,
    /// The indexes of each later block that is not cut. Replaced blocks do no harm here.
    blocks: Vec<Range<u64>>,
}

impl BlockWriter {
    /// Encodes consecutive entries, in blocks where that pays.
    pub(super) fn encode(&mut self, mut entries: &[LogEntry]) -> Vec<RawEntry> {
        let mut raw = Vec::with_capacity(entries.len());
        while let Some(first) = entries.first() {
            let (count, bytes) = measure_block(entries);
            let (run, rest) = entries.split_at(count.max(1));
            entries = rest;
            let content = || {
                run.iter()
                    .map(|entry| &entry.data[..])
                    .collect::<Vec<_>>()
                    .concat()
            };
            match self.compressor.compress(bytes, content) {
                Some(block) => {
                    self.blocks.push(first.index..first.index + count as u64);
                    add_block(&mut raw, run, &block);
                }
                None => raw.extend(run.iter().map(RawEntry::new)),
            }
        }
        raw
    }

    /// Notes that the log now begins at `first`, and returns the first index that must stay stored.
    pub(super) fn cut(&mut self, first: u64) -> u64 {
        self.blocks.retain(|block| block.end > first);
        if first <= self.opened_at {
            return first.saturating_sub(BLOCK_ENTRIES_MAX as u64);
        }
        self.blocks
            .iter()
            .map(|block| block.start)
            .fold(first, u64::min)
    }
}

/// Returns how many of the first entries fit into one block, and the bytes of their data.
fn measure_block(entries: &[LogEntry]) -> (usize, usize) {
    let mut count = 0;
    let mut bytes = 0;
    for entry in entries.iter().take(BLOCK_ENTRIES_MAX) {
        let fits = entry.data.len() <= ENTRY_BYTES_MAX.min(BLOCK_BYTES_MAX - bytes);
        if !fits || entry.term != entries[0].term {
            break;
        }
        count += 1;
        bytes += entry.data.len();
    }
    (count, bytes)
}

/// Adds the records of `entries`, whose data is in `block`.
fn add_block(raw: &mut Vec<RawEntry>, entries: &[LogEntry], mut block: &[u8]) {
    let mut end = 0;
    for (distance, entry) in entries.iter().enumerate() {
        let mut place = Vec::with_capacity(PLACE_BYTES + block.len());
        place.put_u8(distance as u8);
        place.put_u32_le(end);
        end += entry.data.len() as u32;
        place.put_u32_le(end);
        place.put_slice(std::mem::take(&mut block));
        raw.push(RawEntry::in_block(entry, place.into()));
    }
}

/// The decompressed data of a block.
pub(super) struct Block {
    /// The index of its first entry.
    pub index: u64,
    term: u64,
    content: Bytes,
}

impl Block {
    /// Returns the index of the entry that has the block of `stored`.
    pub(super) fn index_of(stored: &LogEntry) -> u64 {
        let distance = stored.data.first().copied().unwrap_or_default();
        stored.index.saturating_sub(distance.into())
    }

    /// Decompresses the block in its first entry. Returns `None` if that has no valid block.
    pub(super) fn open(first: &LogEntry) -> Option<Self> {
        Some(Self {
            index: first.index,
            term: first.term,
            content: decompress(first.data.get(PLACE_BYTES..)?).ok()?,
        })
    }

    /// Returns the data of `stored`, or `None` if that entry does not belong to this block.
    pub(super) fn data_of(&self, stored: &LogEntry) -> Option<Bytes> {
        let mut place = stored.data.get(1..PLACE_BYTES)?;
        let range = place.get_u32_le() as usize..place.get_u32_le() as usize;
        let data = self.content.get(range)?;
        (stored.term == self.term).then(|| self.content.slice_ref(data))
    }
}
