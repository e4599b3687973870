//! The format of snapshot chunks: packed rows, their checksums, and the running totals.
//!
//! A chunk is one allocation, however many rows it has. Its checksum is verified before the lengths
//! in it are used.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use quorate_proto::peer as wire;

/// Bytes before each row: the lengths of its key and value.
const LENGTHS_BYTES: usize = 8;

/// Collects rows of one table for a chunk.
#[derive(Debug)]
pub struct Block {
    /// Size at which the block is full.
    capacity: usize,
    bytes: BytesMut,
    rows: u64,
    /// Where the last key is in `bytes`.
    last_key: Range<usize>,
}

impl Block {
    /// Creates an empty block. It is full at `capacity` bytes, but its last row may exceed that.
    pub fn new(capacity: usize) -> Self {
        Self {
            capacity,
            bytes: BytesMut::new(),
            rows: 0,
            last_key: 0..0,
        }
    }

    /// Adds a row.
    ///
    /// # Panics
    /// If the key or value has 4 GiB or more. The store accepts no such rows.
    pub fn push(&mut self, key: &[u8], value: &[u8]) {
        let length = |bytes: &[u8]| {
            u32::try_from(bytes.len())
                .expect("keys and values are shorter than 4 GiB")
                .to_le_bytes()
        };
        if self.bytes.is_empty() {
            // Reserves a little more, for the row that exceeds the capacity.
            self.bytes.reserve(self.capacity + self.capacity / 16);
        }
        self.bytes.extend_from_slice(&length(key));
        self.bytes.extend_from_slice(&length(value));
        self.bytes.extend_from_slice(key);
        self.last_key = self.bytes.len() - key.len()..self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.rows += 1;
    }

    /// Returns whether the next row belongs into another block.
    pub fn is_full(&self) -> bool {
        self.bytes.len() >= self.capacity
    }

    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// The key of the last row, if there is one.
    pub fn last_key(&self) -> Option<&[u8]> {
        (self.rows > 0).then(|| &self.bytes[self.last_key.clone()])
    }

    /// Converts the block to a chunk with a checksum.
    pub fn seal(self, table: String) -> wire::Rows {
        let mut rows = wire::Rows {
            table,
            rows: self.bytes.freeze(),
            crc32c: 0,
        };
        rows.crc32c = checksum(&rows);
        rows
    }
}

/// Returns the CRC-32C of a chunk: over the length of the table's name, the name, and the rows.
pub(crate) fn checksum(rows: &wire::Rows) -> u32 {
    let length = u32::try_from(rows.table.len()).unwrap_or(u32::MAX);
    let table = crc32c::crc32c_append(crc32c::crc32c(&length.to_le_bytes()), rows.table.as_bytes());
    crc32c::crc32c_append(table, &rows.rows)
}

/// Why a chunk is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    #[error("its checksum is {found:08x}, expected {expected:08x}")]
    Damaged { found: u32, expected: u32 },
    #[error("its last row is truncated")]
    Malformed,
}

/// The rows of a valid chunk. They share the memory of the received message.
#[derive(Clone, Debug)]
pub struct PackedRows {
    bytes: Bytes,
    count: u64,
}

impl PackedRows {
    /// Checks a chunk.
    ///
    /// # Errors
    /// When its checksum or the lengths in it are wrong.
    pub fn check(chunk: &wire::Rows) -> Result<Self, ChunkError> {
        let found = checksum(chunk);
        if found != chunk.crc32c {
            return Err(ChunkError::Damaged {
                found,
                expected: chunk.crc32c,
            });
        }
        let mut rest = &chunk.rows[..];
        let mut count = 0;
        while !rest.is_empty() {
            rest = split_row(rest).ok_or(ChunkError::Malformed)?.1;
            count += 1;
        }
        Ok(Self {
            bytes: chunk.rows.clone(),
            count,
        })
    }

    pub fn count(&self) -> u64 {
        self.count
    }

    /// Total size of keys and values, including their lengths.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Keys and values in order.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut rest = &self.bytes[..];
        std::iter::from_fn(move || {
            let (row, behind) = split_row(rest)?;
            rest = behind;
            Some(row)
        })
    }
}

type Row<'a> = (&'a [u8], &'a [u8]);

/// Splits off the first row.
fn split_row(bytes: &[u8]) -> Option<(Row<'_>, &[u8])> {
    let (lengths, rest) = bytes.split_first_chunk::<LENGTHS_BYTES>()?;
    let [k0, k1, k2, k3, v0, v1, v2, v3] = *lengths;
    let (key, rest) = rest.split_at_checked(u32::from_le_bytes([k0, k1, k2, k3]) as usize)?;
    let (value, rest) = rest.split_at_checked(u32::from_le_bytes([v0, v1, v2, v3]) as usize)?;
    Some(((key, value), rest))
}

/// The totals of all chunks up to a position in a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    chunks: u64,
    rows: u64,
    crc: u32,
}

impl Tally {
    /// Adds a chunk. The total checksum is a CRC over the checksums of the chunks, in order.
    pub fn add(&mut self, rows: u64, crc: u32) {
        self.chunks += 1;
        self.rows += rows;
        self.crc = crc32c::crc32c_append(self.crc, &crc.to_le_bytes());
    }

    pub fn chunks(self) -> u64 {
        self.chunks
    }

    pub fn rows(self) -> u64 {
        self.rows
    }
}

impl From<Tally> for wire::SnapshotTally {
    fn from(Tally { chunks, rows, crc }: Tally) -> Self {
        Self {
            chunks,
            rows,
            crc32c: crc,
        }
    }
}

impl From<wire::SnapshotTally> for Tally {
    fn from(
        wire::SnapshotTally {
            chunks,
            rows,
            crc32c,
        }: wire::SnapshotTally,
    ) -> Self {
        Self {
            chunks,
            rows,
            crc: crc32c,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(rows: &[(&str, &str)]) -> Block {
        let mut block = Block::new(100);
        rows.iter()
            .for_each(|(key, value)| block.push(key.as_bytes(), value.as_bytes()));
        block
    }

    #[test]
    fn packed_rows_read_back_in_order() {
        let rows = [
            ("a", "1"),
            ("", ""),
            ("key", ""),
            ("", "value"),
            ("z", "26"),
        ];
        let block = block(&rows);
        assert_eq!(block.last_key(), Some(&b"z"[..]));
        let packed = PackedRows::check(&block.seal("kv".into())).unwrap();
        assert_eq!(packed.count(), 5);
        assert!(
            packed.iter().eq(rows
                .iter()
                .map(|(key, value)| (key.as_bytes(), value.as_bytes())))
        );
        assert_eq!(Block::new(100).last_key(), None);
        assert_eq!(
            PackedRows::check(&Block::new(100).seal("kv".into()))
                .unwrap()
                .count(),
            0
        );
    }

    #[test]
    fn block_is_full_at_its_capacity() {
        let mut block = Block::new(64 * 1024);
        let value = [0; 1000];
        while !block.is_full() {
            block.push(b"k", &value);
        }
        let bytes = block.seal(String::new()).rows.len();
        assert!((64 * 1024..64 * 1024 + 1009).contains(&bytes));
    }

    #[test]
    fn changed_bytes_and_wrong_lengths_are_detected() {
        let whole = block(&[("ab", "c"), ("d", "ef")]).seal("kv".into());
        for at in 0..whole.rows.len() {
            let mut bytes = whole.rows.to_vec();
            bytes[at] ^= 1;
            let changed = wire::Rows {
                rows: bytes.into(),
                ..whole.clone()
            };
            assert!(
                matches!(PackedRows::check(&changed), Err(ChunkError::Damaged { .. })),
                "byte {at}"
            );
        }
        let renamed = wire::Rows {
            table: "kw".into(),
            ..whole.clone()
        };
        assert!(matches!(
            PackedRows::check(&renamed),
            Err(ChunkError::Damaged { .. })
        ));
        // Wrong lengths are detected even if the checksum is right.
        for length in (0..whole.rows.len()).filter(|length| ![0, 11].contains(length)) {
            let mut cut = wire::Rows {
                rows: whole.rows.slice(..length),
                ..whole.clone()
            };
            cut.crc32c = checksum(&cut);
            assert_eq!(
                PackedRows::check(&cut).unwrap_err(),
                ChunkError::Malformed,
                "length {length}"
            );
        }
    }

    #[test]
    fn checksum_covers_boundaries_of_table_key_and_value() {
        let of = |table: &str, rows: &[(&str, &str)]| block(rows).seal(table.into()).crc32c;
        let all = [
            of("kv", &[("ab", "c")]),
            of("kv", &[("a", "bc")]),
            of("kv", &[("abc", "")]),
            of("kv", &[("a", "b"), ("c", "")]),
            of("kv", &[]),
            of("k", &[("ab", "c")]),
        ];
        all.iter()
            .enumerate()
            .for_each(|(at, crc)| assert!(!all[..at].contains(crc), "{at} equals an earlier one"));
    }

    #[test]
    fn tally_depends_on_chunk_order() {
        let tally = |chunks: &[(u64, u32)]| {
            let mut tally = Tally::default();
            chunks.iter().for_each(|(rows, crc)| tally.add(*rows, *crc));
            tally
        };
        assert_eq!(
            (
                tally(&[(1, 7), (2, 9)]).chunks(),
                tally(&[(1, 7), (2, 9)]).rows()
            ),
            (2, 3)
        );
        assert_ne!(tally(&[(1, 7), (2, 9)]), tally(&[(2, 9), (1, 7)]));
        assert_ne!(tally(&[(1, 7), (1, 7)]), tally(&[(2, 7)]));
    }

    #[test]
    fn mangled_rows_are_refused_or_consistent() {
        let mut block = Block::new(1 << 16);
        for (key, value) in [(&b"a"[..], &b"1"[..]), (b"", b""), (&[7; 300], &[8; 2_000])] {
            block.push(key, value);
        }
        let good = block.seal("record".into()).rows.to_vec();
        quorate_testing::mangle::never_panics(&[good], |bytes| {
            // The checksum is made to fit, so that only the lengths can be wrong.
            let mut chunk = wire::Rows {
                table: "record".into(),
                rows: Bytes::copy_from_slice(bytes),
                crc32c: 0,
            };
            chunk.crc32c = checksum(&chunk);
            if let Ok(packed) = PackedRows::check(&chunk) {
                assert_eq!(packed.iter().count() as u64, packed.count());
                let inside: usize = packed
                    .iter()
                    .map(|(key, value)| key.len() + value.len() + LENGTHS_BYTES)
                    .sum();
                assert_eq!(inside, packed.bytes());
            }
        });
    }
}
