//! The encoding of log entries, hard state and log positions.
//!
//! ```text
//! entry:       kind 1 | term 8 | index 8 | context length 4 | context | data
//! (all little-endian)
//! hard state:  term 8 | vote 8 | commit 8
//! point:       index 8 | term 8
//! ```
//!
//! `raft-engine` requires entries to be messages of `rust-protobuf`. [`RawEntry`] implements that
//! trait, but its encoding is the layout above, not Protocol Buffers.

use std::{any::Any, io::Read, sync::LazyLock};

use bytes::{Buf, BufMut, Bytes};
use protobuf::{
    Clear, CodedInputStream, CodedOutputStream, Message, ProtobufResult, UnknownFields,
    reflect::MessageDescriptor,
};
use quorate_raft::{HardState, LogEntry, LogKind, LogPoint};
use raft_engine::MessageExt;

const HEAD_BYTES: usize = 21;
/// Set in the kind of an entry whose data is in one of the [`blocks`](super::blocks).
const IN_BLOCK: u8 = 0x80;

/// A log entry in encoded form.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct RawEntry {
    index: u64,
    head: [u8; HEAD_BYTES],
    context: Bytes,
    /// After reading, this contains the context followed by the data, and `head` is filled.
    data: Bytes,
    unknown: UnknownFields,
}

/// Tells the engine that entries are [`RawEntry`] values.
pub(super) struct Entries;

impl MessageExt for Entries {
    type Entry = RawEntry;

    fn index(entry: &RawEntry) -> u64 {
        entry.index
    }
}

impl RawEntry {
    pub(crate) fn new(entry: &LogEntry) -> Self {
        let mut head = [0; HEAD_BYTES];
        let mut rest = &mut head[..];
        rest.put_u8(entry.kind as u8);
        rest.put_u64_le(entry.term);
        rest.put_u64_le(entry.index);
        rest.put_u32_le(entry.context.len() as u32);
        Self {
            index: entry.index,
            head,
            context: entry.context.clone(),
            data: entry.data.clone(),
            unknown: UnknownFields::default(),
        }
    }

    /// Encodes an entry with its `place` in a block instead of its data.
    pub(super) fn in_block(entry: &LogEntry, place: Bytes) -> Self {
        let mut raw = Self::new(entry);
        raw.head[0] |= IN_BLOCK;
        raw.data = place;
        raw
    }

    /// Whether the data of the decoded entry is only its place in a block.
    pub(super) fn is_in_block(&self) -> bool {
        self.head[0] & IN_BLOCK != 0
    }

    /// Decodes an entry that was read. The error says what is wrong with it.
    pub(crate) fn into_entry(self) -> Result<LogEntry, String> {
        let mut head = &self.head[..];
        let kind = head.get_u8() & !IN_BLOCK;
        let term = head.get_u64_le();
        let index = head.get_u64_le();
        let context = head.get_u32_le() as usize;
        let kind =
            LogKind::from_number(kind.into()).ok_or_else(|| format!("unknown kind {kind}"))?;
        if context > self.data.len() {
            return Err(format!(
                "context of {context} bytes in an entry of {}",
                self.data.len()
            ));
        }
        let mut data = self.data.clone();
        let context = data.split_to(context);
        Ok(LogEntry {
            index,
            term,
            kind,
            data,
            context,
        })
    }
}

impl Clear for RawEntry {
    fn clear(&mut self) {
        *self = Self::default();
    }
}

impl Message for RawEntry {
    fn descriptor(&self) -> &'static MessageDescriptor {
        unreachable!("log entries are not used with reflection")
    }

    fn is_initialized(&self) -> bool {
        true
    }

    fn merge_from(&mut self, stream: &mut CodedInputStream<'_>) -> ProtobufResult<()> {
        stream.read_exact(&mut self.head)?;
        let mut rest = Vec::new();
        stream.read_to_end(&mut rest)?;
        self.data = rest.into();
        self.index = u64::from_le_bytes(self.head[9..17].try_into().expect("eight bytes"));
        Ok(())
    }

    fn write_to_with_cached_sizes(&self, stream: &mut CodedOutputStream<'_>) -> ProtobufResult<()> {
        stream.write_raw_bytes(&self.head)?;
        stream.write_raw_bytes(&self.context)?;
        stream.write_raw_bytes(&self.data)
    }

    /// The engine calls this. The default would go through the library's stream, which is slower.
    fn write_to_vec(&self, out: &mut Vec<u8>) -> ProtobufResult<()> {
        // The engine appends an index and a checksum. That must not move a large entry.
        let bytes = self.compute_size() as usize;
        out.reserve(bytes + bytes / 16);
        for part in [&self.head[..], &self.context, &self.data] {
            out.extend_from_slice(part);
        }
        Ok(())
    }

    fn compute_size(&self) -> u32 {
        (HEAD_BYTES + self.context.len() + self.data.len()) as u32
    }

    fn get_cached_size(&self) -> u32 {
        self.compute_size()
    }

    fn get_unknown_fields(&self) -> &UnknownFields {
        &self.unknown
    }

    fn mut_unknown_fields(&mut self) -> &mut UnknownFields {
        &mut self.unknown
    }

    fn as_any(&self) -> &dyn Any {
        self
    }

    fn new() -> Self {
        Self::default()
    }

    fn default_instance() -> &'static Self {
        static EMPTY: LazyLock<RawEntry> = LazyLock::new(RawEntry::default);
        &EMPTY
    }
}

pub(super) fn encode_hard_state(state: &HardState) -> Vec<u8> {
    [state.term, state.vote, state.commit]
        .iter()
        .flat_map(|word| word.to_le_bytes())
        .collect()
}

pub(super) fn decode_hard_state(bytes: &[u8]) -> Option<HardState> {
    let [term, vote, commit] = words(bytes)?;
    Some(HardState { term, vote, commit })
}

pub(super) fn encode_point(point: &LogPoint) -> Vec<u8> {
    [point.index, point.term]
        .iter()
        .flat_map(|word| word.to_le_bytes())
        .collect()
}

pub(super) fn decode_point(bytes: &[u8]) -> Option<LogPoint> {
    let [index, term] = words(bytes)?;
    Some(LogPoint { index, term })
}

fn words<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let (words, rest) = bytes.as_chunks::<8>();
    let words: &[[u8; 8]; N] = words.try_into().ok()?;
    rest.is_empty().then(|| words.map(u64::from_le_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_round_trips() {
        for (data, context) in [("", ""), ("data", ""), ("", "context"), ("data", "context")] {
            let entry = LogEntry {
                index: 1 << 40,
                term: 7,
                kind: LogKind::ConfChange,
                data: data.into(),
                context: context.into(),
            };
            let bytes = RawEntry::new(&entry).write_to_bytes().unwrap();
            assert_eq!(bytes.len(), HEAD_BYTES + data.len() + context.len());
            let read = RawEntry::parse_from_bytes(&bytes).unwrap();
            assert_eq!(Entries::index(&read), entry.index);
            assert_eq!(read.into_entry().unwrap(), entry);
        }
    }

    #[test]
    fn malformed_entries_are_refused() {
        assert!(RawEntry::parse_from_bytes(&[0; HEAD_BYTES - 1]).is_err());
        let mut bytes = [0; HEAD_BYTES];
        bytes[0] = 9;
        assert!(
            RawEntry::parse_from_bytes(&bytes)
                .unwrap()
                .into_entry()
                .is_err()
        );
        bytes[0] = 0;
        bytes[17] = 1;
        assert!(
            RawEntry::parse_from_bytes(&bytes)
                .unwrap()
                .into_entry()
                .is_err()
        );
    }

    #[test]
    fn hard_state_round_trips_and_wrong_lengths_are_refused() {
        let state = HardState {
            term: 1,
            vote: u64::MAX,
            commit: 3,
        };
        assert_eq!(decode_hard_state(&encode_hard_state(&state)), Some(state));
        assert_eq!(decode_point(&encode_hard_state(&state)), None);
        assert_eq!(decode_point(&[0; 15]), None);
    }

    #[test]
    fn mangled_record_is_refused_or_round_trips() {
        let of = |data: &'static str, context: &'static str| {
            let entry = LogEntry {
                index: 3,
                term: 7,
                kind: LogKind::Proposal,
                data: data.into(),
                context: context.into(),
            };
            RawEntry::new(&entry).write_to_bytes().unwrap()
        };
        let state = encode_hard_state(&HardState {
            term: 1,
            vote: 2,
            commit: 3,
        });
        quorate_testing::mangle::never_panics(
            &[of("data", "context"), of("", ""), state],
            |bytes| {
                if let Ok(raw) = RawEntry::parse_from_bytes(bytes)
                    && let Ok(entry) = raw.clone().into_entry()
                {
                    let again = if raw.is_in_block() {
                        RawEntry::in_block(&entry, entry.data.clone())
                    } else {
                        RawEntry::new(&entry)
                    };
                    assert_eq!(again.write_to_bytes().unwrap(), bytes);
                }
                assert!(
                    decode_hard_state(bytes).is_none_or(|state| encode_hard_state(&state) == bytes)
                );
                assert!(decode_point(bytes).is_none_or(|point| encode_point(&point) == bytes));
            },
        );
    }
}
