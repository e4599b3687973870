//! The bytes of a block, which has the origins of up to [`REVISIONS_PER_BLOCK`] revisions.
//!
//! ```text
//! block   entry*
//! entry   head [length requester] [gap] millis [lease]
//! ```
//!
//! | field | content |
//! |---|---|
//! | `head` | the number of the requester in this block × 16, plus 8 if there is a gap, plus the cause |
//! | `requester` | an encoded `history.Requester`, only in the first entry with its number |
//! | `gap` | the revisions without an origin since the previous entry, or the start of the block |
//! | `millis` | the time since the previous entry, or since 1970; it wraps around after a step back |
//! | `lease` | only if the cause is the end of a lease |
//!
//! Numbers are varints, so most entries have two or three bytes. The bytes depend only on the
//! entries, and an entry is added at the end.

use std::collections::BTreeMap;

use prost::encoding::{decode_varint, encode_varint};
use quorate_proto::history::Cause;

/// A block names each requester once. With this size, the names of 1,000 active clients cost about 8
/// bytes per revision, and a block is read in less than 0.1 ms.
pub(super) const REVISIONS_PER_BLOCK: i64 = 8192;

const CAUSE_MASK: u64 = 7;
const HAS_GAP: u64 = 8;
const REQUESTER_SHIFT: u32 = 4;

/// The origin of a revision, with its requester still encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry<'a> {
    pub revision: i64,
    pub millis: u64,
    pub requester: &'a [u8],
    pub cause: Cause,
    pub lease: i64,
}

/// Returns the number of the block to which a revision belongs.
pub(super) fn block_of(revision: i64) -> i64 {
    revision.div_euclid(REVISIONS_PER_BLOCK)
}

fn has_lease(cause: Cause) -> bool {
    matches!(cause, Cause::LeaseExpiry | Cause::LeaseRevocation)
}

/// A block to which entries can be added.
#[derive(Default)]
pub(super) struct BlockWriter {
    pub bytes: Vec<u8>,
    /// The revision and the time of the last entry.
    pub last: Option<(i64, u64)>,
    requesters: BTreeMap<Box<[u8]>, u64>,
}

impl BlockWriter {
    /// Adds an entry. It must belong to the block of the last one, and come after it.
    pub(super) fn add(&mut self, entry: Entry<'_>) {
        let start = block_of(entry.revision) * REVISIONS_PER_BLOCK;
        let (previous, previous_millis) = self.last.unwrap_or((start - 1, 0));
        assert!(
            (start - 1..entry.revision).contains(&previous),
            "the revisions of a block ascend"
        );
        let gap = (entry.revision - previous - 1).cast_unsigned();
        let known = self.requesters.get(entry.requester).copied();
        let number = known.unwrap_or(self.requesters.len() as u64);
        let gap_flag = if gap > 0 { HAS_GAP } else { 0 };

        let out = &mut self.bytes;
        encode_varint(
            number << REQUESTER_SHIFT | gap_flag | entry.cause as u64,
            out,
        );
        if known.is_none() {
            self.requesters.insert(entry.requester.into(), number);
            encode_varint(entry.requester.len() as u64, out);
            out.extend_from_slice(entry.requester);
        }
        if gap > 0 {
            encode_varint(gap, out);
        }
        encode_varint(entry.millis.wrapping_sub(previous_millis), out);
        if has_lease(entry.cause) {
            encode_varint(entry.lease.cast_unsigned(), out);
        }
        self.last = Some((entry.revision, entry.millis));
    }
}

/// Returns the entries of the block with this number. `None` if it is malformed.
pub(super) fn decode(number: i64, mut bytes: &[u8]) -> Option<Vec<Entry<'_>>> {
    let varint = |bytes: &mut &[u8]| decode_varint(bytes).ok();
    let mut entries = Vec::with_capacity((bytes.len() / 2).min(REVISIONS_PER_BLOCK as usize));
    let mut requesters = Vec::new();
    let mut revision = number.checked_mul(REVISIONS_PER_BLOCK)?.checked_sub(1)?;
    let mut millis = 0_u64;
    while !bytes.is_empty() {
        let head = varint(&mut bytes)?;
        let position = usize::try_from(head >> REQUESTER_SHIFT).ok()?;
        if position == requesters.len() {
            let length = usize::try_from(varint(&mut bytes)?).ok()?;
            requesters.push(bytes.split_off(..length)?);
        }
        if head & HAS_GAP != 0 {
            revision = revision.checked_add_unsigned(varint(&mut bytes)?)?;
        }
        revision = revision.checked_add(1)?;
        if block_of(revision) != number {
            return None;
        }
        millis = millis.wrapping_add(varint(&mut bytes)?);
        let cause = Cause::try_from((head & CAUSE_MASK) as i32).ok()?;
        let lease = if has_lease(cause) {
            varint(&mut bytes)?.cast_signed()
        } else {
            0
        };
        entries.push(Entry {
            revision,
            millis,
            requester: requesters.get(position)?,
            cause,
            lease,
        });
    }
    Some(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mangled_blocks_are_refused_or_can_be_written_again() {
        let entries = [
            (3, &b"a"[..], Cause::Request, 0),
            (4, b"", Cause::LeaseExpiry, -7),
            (900, b"a", Cause::NodeExpiry, 0),
        ]
        .map(|(offset, requester, cause, lease)| Entry {
            revision: REVISIONS_PER_BLOCK + offset,
            millis: 1_000_000 * offset.cast_unsigned(),
            requester,
            cause,
            lease,
        });
        let write = |entries: &[Entry<'_>]| {
            let mut writer = BlockWriter::default();
            for entry in entries {
                writer.add(*entry);
            }
            writer.bytes
        };
        assert_eq!(decode(1, &write(&entries)).unwrap(), entries);
        quorate_testing::mangle::never_panics(&[write(&entries)], |bytes| {
            if let Some(entries) = decode(1, bytes) {
                assert_eq!(decode(1, &write(&entries)).unwrap(), entries);
            }
        });
    }
}
