//! Encodes and decodes the parts of a segment. All numbers are little-endian.
//!
//! ```text
//! segment:  header | record ..                                     then possibly zeros
//! header:   checksum 4 | "QRAFTLOG" | version 4 | cluster 8 | member 8 | log id 8
//! record:   head | block ..
//! head:     checksum 4 | "RCRD" | sequence 8 | bytes of the blocks 8 | state 64
//! state:    start (index 8, term 8) | last (index 8, term 8) | term 8 | vote 8 | commit 8 |
//!           snapshot index 8
//! block:    checksum 4 | bytes of the payload 4 | first index 8 | term 8 | entries 1 |
//!           is compressed 1 | payload
//! payload:  entry .., or these entries as one zstd frame
//! entry:    kind 1 | bytes of the context 4 | bytes of the data 4 | context | data
//! ```
//!
//! Each checksum covers the rest of its part. Those of heads and blocks also cover their [`Place`].

use bytes::{Buf, BufMut, Bytes};
use quorate_raft::{HardState, LogEntry, LogKind, LogPoint, LogState};

use crate::{
    batch_compression::{BatchCompressor, ENTRY_BYTES_MAX, decompress},
    data_dir::LogOwner,
};

pub(super) const HEADER_BYTES: usize = 40;
pub(super) const HEAD_BYTES: usize = 88;
pub(super) const BLOCK_HEAD_BYTES: usize = 26;
pub(super) const CHECKSUM_BYTES: usize = 4;
/// Follows the checksum of each head, so that a search finds the records behind damage.
pub(super) const HEAD_MAGIC: &[u8] = b"RCRD";
const HEADER_MAGIC: &[u8] = b"QRAFTLOG";
const VERSION: u32 = 1;
/// How the segments of the layouts up to 8 begin.
const OLD_MAGIC: &[u8] = b"RAFT-LOG-FILE-HEADER";

/// Limits of a block. A read of one entry checks and decompresses its whole block.
const BLOCK_ENTRIES_MAX: usize = 64;
const BLOCK_BYTES_MAX: usize = 256 << 10;
/// No log reaches this index or sequence number. The limit keeps sums from overflowing.
const NUMBER_MAX: u64 = 1 << 62;

/// A position in one particular log. Bytes from any other position fail their checksum there, so
/// neither a client's value nor a misplaced file can pass for a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Place {
    pub log_id: u64,
    pub segment: u64,
    pub offset: u64,
}

impl Place {
    /// Returns the position that is `bytes` further.
    pub(super) fn after(self, bytes: usize) -> Self {
        Self {
            offset: self.offset + bytes as u64,
            ..self
        }
    }

    fn checksum(self, parts: &[&[u8]]) -> [u8; CHECKSUM_BYTES] {
        let place = [self.log_id, self.segment, self.offset].map(u64::to_le_bytes);
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(place.as_flattened());
        for part in parts {
            hasher.update(part);
        }
        hasher.finalize().to_le_bytes()
    }

    /// Fills in the checksum at the start of `part`. `rest` follows `part` in the file.
    pub(super) fn seal(self, part: &mut [u8], rest: &[u8]) {
        let (checksum, content) = part.split_at_mut(CHECKSUM_BYTES);
        checksum.copy_from_slice(&self.checksum(&[content, rest]));
    }

    /// Returns the content of a part after its checksum, if that is correct.
    pub(super) fn verified(self, part: &[u8]) -> Option<&[u8]> {
        let (checksum, content) = part.split_first_chunk()?;
        (*checksum == self.checksum(&[content])).then_some(content)
    }
}

/// What the start of a segment says.
pub(super) enum Header {
    Of(LogOwner),
    OtherVersion,
    Damaged,
}

impl Header {
    pub(super) fn encode(owner: LogOwner) -> Vec<u8> {
        let mut header = vec![0; CHECKSUM_BYTES];
        header.put_slice(HEADER_MAGIC);
        header.put_u32_le(VERSION);
        header.put_u64_le(owner.cluster_id);
        header.put_u64_le(owner.member_id);
        header.put_u64_le(owner.log_id);
        Place::default().seal(&mut header, &[]);
        header
    }

    /// Decodes the first [`HEADER_BYTES`] of a file, or all of a shorter one.
    pub(super) fn decode(bytes: &[u8]) -> Self {
        if bytes.starts_with(OLD_MAGIC) {
            return Self::OtherVersion;
        }
        let content = Place::default()
            .verified(bytes)
            .filter(|_| bytes.len() == HEADER_BYTES)
            .and_then(|content| content.strip_prefix(HEADER_MAGIC));
        let Some(mut content) = content else {
            return Self::Damaged;
        };
        if content.get_u32_le() != VERSION {
            return Self::OtherVersion;
        }
        Self::Of(LogOwner {
            cluster_id: content.get_u64_le(),
            member_id: content.get_u64_le(),
            log_id: content.get_u64_le(),
        })
    }
}

/// The start of a record.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Head {
    /// Counts the records of the log from 1, across all segments.
    pub sequence: u64,
    pub block_bytes: u64,
    /// The log after this record.
    pub state: LogState,
}

impl Head {
    fn encode(&self, at: Place, out: &mut [u8]) {
        let LogState {
            start,
            last,
            hard_state: HardState { term, vote, commit },
            snapshot_index,
        } = self.state;
        let mut rest = &mut out[CHECKSUM_BYTES..];
        rest.put_slice(HEAD_MAGIC);
        rest.put_u64_le(self.sequence);
        rest.put_u64_le(self.block_bytes);
        for word in [start.index, start.term, last.index, last.term] {
            rest.put_u64_le(word);
        }
        for word in [term, vote, commit, snapshot_index] {
            rest.put_u64_le(word);
        }
        at.seal(out, &[]);
    }

    /// Returns `None` unless `bytes` are the [`HEAD_BYTES`] of a head that was written at `at`.
    pub(super) fn decode(bytes: &[u8], at: Place) -> Option<Self> {
        let mut content = at
            .verified(bytes.get(..HEAD_BYTES)?)?
            .strip_prefix(HEAD_MAGIC)?;
        let mut word = || content.get_u64_le();
        let head = Self {
            sequence: word(),
            block_bytes: word(),
            state: LogState {
                start: LogPoint {
                    index: word(),
                    term: word(),
                },
                last: LogPoint {
                    index: word(),
                    term: word(),
                },
                hard_state: HardState {
                    term: word(),
                    vote: word(),
                    commit: word(),
                },
                snapshot_index: word(),
            },
        };
        let LogState { start, last, .. } = head.state;
        let is_possible = [start.index, last.index, NUMBER_MAX].is_sorted()
            && head.sequence.max(head.block_bytes) < NUMBER_MAX;
        is_possible.then_some(head)
    }
}

/// A stored block: consecutive entries of one term.
#[derive(Clone, Copy, Debug)]
pub(super) struct Block {
    pub segment: u64,
    pub offset: u64,
    /// Its size, including the checksum.
    pub bytes: u32,
    pub first: u64,
    /// The number of its entries that still belong to the log. A later write may replace the others.
    pub count: u8,
    pub term: u64,
}

impl Block {
    /// Decodes the first [`BLOCK_HEAD_BYTES`] of a block. The checksum is not verified.
    pub(super) fn decode_head(bytes: &[u8], at: Place) -> Option<Self> {
        let mut head = bytes.get(CHECKSUM_BYTES..BLOCK_HEAD_BYTES)?;
        let block = Self {
            segment: at.segment,
            offset: at.offset,
            bytes: head.get_u32_le().checked_add(BLOCK_HEAD_BYTES as u32)?,
            first: head.get_u64_le(),
            term: head.get_u64_le(),
            count: head.get_u8(),
        };
        ((1..NUMBER_MAX).contains(&block.first) && block.count > 0).then_some(block)
    }

    /// The index after its last entry.
    pub(super) fn end(&self) -> u64 {
        self.first + u64::from(self.count)
    }

    /// Verifies the bytes of this block, and returns its entries. `None` if they are damaged.
    pub(super) fn decode(&self, log_id: u64, stored: Bytes) -> Option<Vec<LogEntry>> {
        let at = Place {
            log_id,
            segment: self.segment,
            offset: self.offset,
        };
        at.verified(&stored)?;
        let is_compressed = *stored.get(BLOCK_HEAD_BYTES - 1)? != 0;
        let mut payload = stored.slice(BLOCK_HEAD_BYTES..);
        if is_compressed {
            payload = decompress(&payload).ok()?;
        }
        (self.first..self.end())
            .map(|index| take_entry(&mut payload, index, self.term))
            .collect()
    }
}

fn take_entry(payload: &mut Bytes, index: u64, term: u64) -> Option<LogEntry> {
    let kind = LogKind::from_number(payload.try_get_u8().ok()?.into())?;
    let context_bytes = payload.try_get_u32_le().ok()? as usize;
    let data_bytes = payload.try_get_u32_le().ok()? as usize;
    let mut take = |bytes| (bytes <= payload.len()).then(|| payload.split_to(bytes));
    Some(LogEntry {
        index,
        term,
        kind,
        context: take(context_bytes)?,
        data: take(data_bytes)?,
    })
}

/// Builds one record after the other. The data of large entries is not copied.
#[derive(Default)]
pub(super) struct RecordBuilder {
    /// Where the record begins.
    at: Place,
    /// The record without the data of large entries.
    buffer: Vec<u8>,
    /// That data, each with the length of the buffer before it.
    large: Vec<(usize, Bytes)>,
    bytes: usize,
    compressor: BatchCompressor,
}

impl RecordBuilder {
    /// A larger buffer is freed after its record.
    const KEPT_BYTES_MAX: usize = 4 << 20;

    /// Begins a record at this position. The last one must be cleared.
    pub(super) fn begin(&mut self, at: Place) {
        self.at = at;
        self.buffer.resize(HEAD_BYTES, 0);
        self.bytes = HEAD_BYTES;
    }

    /// Adds consecutive entries, and appends their blocks to `blocks`.
    pub(super) fn add(&mut self, mut entries: &[LogEntry], blocks: &mut Vec<Block>) {
        while !entries.is_empty() {
            let (block, rest) = entries.split_at(entries_in_block(entries));
            blocks.push(self.add_block(block));
            entries = rest;
        }
    }

    fn add_block(&mut self, entries: &[LogEntry]) -> Block {
        let begin = self.buffer.len();
        let payload = begin + BLOCK_HEAD_BYTES;
        self.buffer.resize(payload, 0);
        let mut large = Bytes::new();
        for entry in entries {
            self.buffer.put_u8(entry.kind as u8);
            self.buffer.put_u32_le(length(entry.context.len()));
            self.buffer.put_u32_le(length(entry.data.len()));
            self.buffer.put_slice(&entry.context);
            if entry.data.len() > ENTRY_BYTES_MAX {
                large = entry.data.clone();
            } else {
                self.buffer.put_slice(&entry.data);
            }
        }
        let is_compressed = large.is_empty() && self.compress_from(payload, entries.len());

        let at = self.at.after(self.bytes);
        let bytes = self.buffer.len() - begin + large.len();
        let block = Block {
            segment: at.segment,
            offset: at.offset,
            bytes: length(bytes),
            first: entries[0].index,
            count: entries.len() as u8,
            term: entries[0].term,
        };
        let mut head = &mut self.buffer[begin + CHECKSUM_BYTES..payload];
        head.put_u32_le(length(bytes - BLOCK_HEAD_BYTES));
        head.put_u64_le(block.first);
        head.put_u64_le(block.term);
        head.put_u8(block.count);
        head.put_u8(is_compressed.into());
        at.seal(&mut self.buffer[begin..], &large);

        if !large.is_empty() {
            self.large.push((self.buffer.len(), large));
        }
        self.bytes += bytes;
        block
    }

    /// Compresses the end of the buffer if that pays, and returns whether it did.
    fn compress_from(&mut self, begin: usize, entries: usize) -> bool {
        let plain = &self.buffer[begin..];
        let Some(compressed) = self.compressor.compress(entries, plain.len(), || plain) else {
            return false;
        };
        self.buffer.truncate(begin);
        self.buffer.put_slice(&compressed);
        true
    }

    /// Completes the record. Returns its head, and its bytes in pieces.
    pub(super) fn finish(&mut self, sequence: u64, state: LogState) -> (Head, Vec<&[u8]>) {
        let head = Head {
            sequence,
            block_bytes: (self.bytes - HEAD_BYTES) as u64,
            state,
        };
        head.encode(self.at, &mut self.buffer[..HEAD_BYTES]);
        let mut pieces = Vec::new();
        let mut begin = 0;
        for (end, data) in &self.large {
            pieces.extend([&self.buffer[begin..*end], data]);
            begin = *end;
        }
        pieces.push(&self.buffer[begin..]);
        (head, pieces)
    }

    /// Releases the entries of the last record.
    pub(super) fn clear(&mut self) {
        self.large.clear();
        self.buffer.clear();
        self.buffer.shrink_to(Self::KEPT_BYTES_MAX);
    }
}

/// Returns how many of the first entries form a block. A large entry is alone in its block.
fn entries_in_block(entries: &[LogEntry]) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&LogEntry| {
        bytes += entry.weight();
        entry.data.len() <= ENTRY_BYTES_MAX
            && bytes <= BLOCK_BYTES_MAX
            && entry.term == entries[0].term
    };
    let fitting = entries.iter().take(BLOCK_ENTRIES_MAX).take_while(fits);
    fitting.count().max(1)
}

fn length(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("the limit of requests keeps an entry below 4 GiB")
}
