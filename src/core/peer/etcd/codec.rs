//! etcd's Raft messages, and the frames of its two streams. All numbers in frames are big-endian
//! u64.
//!
//! ```text
//! message   length, message                       a heartbeat without sender keeps the stream alive
//! msgapp    0                                     keeps the stream alive
//!           1, count, (length, entry)*, commit    continues the last append
//!           2, length, message                    an append
//! ```
//!
//! Source: etcd 3.7, `msg_codec.go` and `msgappv2_codec.go` in `server/etcdserver/api/rafthttp`.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use prost::Message;
use quorate_proto::peer as wire;
use quorate_raft::{AppliedState, LogEntry, LogKind};
use quorate_state::etcd::{to_etcd_entry, to_log_entry};
use quorate_storage::etcd_log::{EtcdEntry, snapshot};

use crate::peer::{
    limits::RECEIVE_BYTES_MAX,
    message_type::{APPEND, HEARTBEAT, PROPOSE, Route, SNAPSHOT, route},
};

/// One of the two streams from a member to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamKind {
    Message,
    /// Carries only appends, so that they delay no heartbeat.
    Append,
}

impl StreamKind {
    pub(super) const ALL: [Self; 2] = [Self::Message, Self::Append];

    /// Returns the path of the stream, without the id of its reader.
    pub(super) fn path(self) -> &'static str {
        match self {
            Self::Message => "/raft/stream/message/",
            Self::Append => "/raft/stream/msgapp/",
        }
    }

    /// Returns a frame that only keeps the stream alive.
    pub(super) fn keep_alive(self) -> Bytes {
        let heartbeat = RaftMessage {
            kind: HEARTBEAT,
            ..RaftMessage::default()
        };
        if self == Self::Append {
            Bytes::from_static(&[0])
        } else {
            self.frames([&heartbeat])
        }
    }

    pub(super) fn frames<'a>(self, messages: impl IntoIterator<Item = &'a RaftMessage>) -> Bytes {
        let mut frames = Vec::new();
        for message in messages {
            frames.extend((self == Self::Append).then_some(2));
            frames.put_u64(message.encoded_len() as u64);
            message.encode_raw(&mut frames);
        }
        frames.into()
    }
}

/// `raftpb.Message`. Up to field 8 it has the same fields as ours.
#[derive(Clone, PartialEq, Message)]
pub(super) struct RaftMessage {
    #[prost(int32, tag = "1")]
    pub kind: i32,
    #[prost(uint64, tag = "2")]
    to: u64,
    #[prost(uint64, tag = "3")]
    from: u64,
    #[prost(uint64, tag = "4")]
    term: u64,
    #[prost(uint64, tag = "5")]
    log_term: u64,
    #[prost(uint64, tag = "6")]
    index: u64,
    #[prost(message, repeated, tag = "7")]
    entries: Vec<EtcdEntry>,
    #[prost(uint64, tag = "8")]
    commit: u64,
    /// An encoded snapshot. etcd 3.5 puts an empty one into every message.
    #[prost(bytes = "bytes", tag = "9")]
    pub snapshot: Bytes,
    #[prost(bool, tag = "10")]
    reject: bool,
    #[prost(uint64, tag = "11")]
    reject_hint: u64,
    #[prost(bytes = "bytes", tag = "12")]
    context: Bytes,
}

/// etcd puts at most 1 MiB of entries into a message, or a single larger one. A decoded entry takes
/// 100 bytes.
const ENTRIES_MAX: usize = 1 << 18;

impl RaftMessage {
    /// Decodes a message. Its entries are counted before they take memory.
    pub(super) fn read(bytes: &[u8]) -> Result<Self, String> {
        #[derive(Message)]
        struct Entries {
            #[prost(message, repeated, tag = "7")]
            entries: Vec<()>,
        }
        if bytes.len() > 2 * ENTRIES_MAX
            && Entries::decode(bytes)
                .map_err(|error| error.to_string())?
                .entries
                .len()
                > ENTRIES_MAX
        {
            return Err(format!("a message has more than {ENTRIES_MAX} entries"));
        }
        Self::decode(bytes).map_err(|error| error.to_string())
    }

    /// Converts a message, without its snapshot. `None` if it has an entry that etcd does not know.
    pub(super) fn of(message: wire::Message) -> Option<Self> {
        let wire::Message {
            r#type: kind,
            to,
            from,
            term,
            log_term,
            index,
            commit,
            reject,
            reject_hint,
            context,
            ..
        } = message;
        let convert = |wire::Entry {
                           r#type,
                           term,
                           index,
                           data,
                           context,
                       }| match kind {
            APPEND | PROPOSE => to_etcd_entry(LogEntry {
                index,
                term,
                kind: LogKind::from_number(r#type)?,
                data,
                context,
            }),
            // The entry of a read has its context as data.
            _ => Some(EtcdEntry {
                kind: 0,
                term,
                index,
                data,
            }),
        };
        let entries = message
            .entries
            .into_iter()
            .map(convert)
            .collect::<Option<_>>()?;
        Some(Self {
            kind,
            to,
            from,
            term,
            log_term,
            index,
            entries,
            commit,
            snapshot: Bytes::new(),
            reject,
            reject_hint,
            context,
        })
    }

    /// Converts a message that `member` has received, other than a snapshot.
    pub(super) fn received_by(self, member: u64) -> Result<wire::Message, String> {
        if matches!(route(self.kind), Route::Snapshot | Route::Local) {
            return Err(format!(
                "a message of type {} cannot be sent in this way",
                self.kind
            ));
        }
        self.convert(member)
    }

    /// Converts the message of a snapshot. Also returns the snapshot's position and its v2 store.
    pub(super) fn snapshot_for(
        self,
        member: u64,
    ) -> Result<(wire::Message, AppliedState, Vec<u8>), String> {
        let found = snapshot::decode_message(&self.snapshot).filter(|_| self.kind == SNAPSHOT);
        let (applied, v2_store) = found.ok_or("the message has no snapshot")?;
        let voters = applied.configuration.voters.clone();
        let learners = applied.configuration.learners.clone();
        let snapshot = Some(wire::Snapshot {
            index: applied.index,
            term: applied.term,
            voters,
            learners,
            ..Default::default()
        });
        Ok((
            wire::Message {
                snapshot,
                ..self.convert(member)?
            },
            applied,
            v2_store,
        ))
    }

    fn convert(self, member: u64) -> Result<wire::Message, String> {
        let Self {
            kind,
            to,
            from,
            term,
            log_term,
            index,
            entries,
            commit,
            snapshot: _,
            reject,
            reject_hint,
            context,
        } = self;
        if to != member {
            return Err(format!("a message for member {to:x} came to {member:x}"));
        }
        let convert = |entry: EtcdEntry| {
            if !matches!(kind, APPEND | PROPOSE) {
                return Ok(wire::Entry {
                    data: entry.data,
                    ..wire::Entry::default()
                });
            }
            let LogEntry {
                index,
                term,
                kind,
                data,
                context,
            } = to_log_entry(&entry).ok_or_else(|| {
                format!(
                    "entry {} has an operation that this build does not know",
                    entry.index
                )
            })?;
            Ok(wire::Entry {
                r#type: kind as i32,
                term,
                index,
                data,
                context,
            })
        };
        let entries = entries
            .into_iter()
            .map(convert)
            .collect::<Result<_, String>>()?;
        Ok(wire::Message {
            r#type: kind,
            to,
            from,
            term,
            log_term,
            index,
            entries,
            commit,
            reject,
            reject_hint,
            context,
            ..Default::default()
        })
    }
}

/// Decodes a stream of etcd that a member receives.
pub struct StreamDecoder {
    kind: StreamKind,
    buffer: BytesMut,
    /// The append that a frame of type 1 continues, without entries.
    next_append: RaftMessage,
}

/// Why no message can be taken from a stream.
enum NoFrame {
    Incomplete,
    Invalid(String),
}

impl StreamDecoder {
    pub fn new(kind: StreamKind, from: u64, to: u64) -> Self {
        Self {
            kind,
            buffer: BytesMut::new(),
            next_append: RaftMessage {
                kind: APPEND,
                from,
                to,
                ..RaftMessage::default()
            },
        }
    }

    /// Adds the next bytes of the stream, and returns the messages that are complete.
    ///
    /// # Errors
    /// A frame is malformed or above 64 MiB, or a message is for another member. The stream must
    /// end then.
    pub fn add(&mut self, bytes: &[u8]) -> Result<Vec<wire::Message>, String> {
        self.buffer.extend_from_slice(bytes);
        let mut messages = Vec::new();
        loop {
            let mut rest = &self.buffer[..];
            match self.frame(&mut rest) {
                Ok(message) => {
                    self.buffer.advance(self.buffer.len() - rest.len());
                    messages.extend(message.map(|message| self.take(message)).transpose()?);
                }
                Err(NoFrame::Incomplete) if self.buffer.len() <= RECEIVE_BYTES_MAX => {
                    return Ok(messages);
                }
                Err(NoFrame::Incomplete) => {
                    return Err(format!("a frame has more than {RECEIVE_BYTES_MAX} bytes"));
                }
                Err(NoFrame::Invalid(reason)) => return Err(reason),
            }
        }
    }

    fn take(&mut self, message: RaftMessage) -> Result<wire::Message, String> {
        let next = &mut self.next_append;
        next.term = message.term;
        next.log_term = message.term;
        next.index = message
            .entries
            .last()
            .map_or(message.index, |last| last.index);
        message.received_by(next.to)
    }

    /// Reads one frame. `None` if it only keeps the stream alive.
    fn frame(&self, rest: &mut &[u8]) -> Result<Option<RaftMessage>, NoFrame> {
        let kind = if self.kind == StreamKind::Append {
            rest.try_get_u8().map_err(|_| NoFrame::Incomplete)?
        } else {
            2
        };
        match kind {
            0 => Ok(None),
            1 => {
                // Nothing is decoded before the frame is complete.
                let count = number(rest)?;
                if count > ENTRIES_MAX as u64 {
                    return Err(NoFrame::Invalid(format!("a frame has {count} entries")));
                }
                let entries = (0..count)
                    .map(|_| with_length(rest))
                    .collect::<Result<Vec<_>, _>>()?;
                let commit = number(rest)?;
                let entries = entries.into_iter().map(decode).collect::<Result<_, _>>()?;
                Ok(Some(RaftMessage {
                    entries,
                    commit,
                    ..self.next_append.clone()
                }))
            }
            2 => Ok(
                Some(RaftMessage::read(with_length(rest)?).map_err(NoFrame::Invalid)?)
                    .filter(|message| (message.kind, message.from) != (HEARTBEAT, 0)),
            ),
            _ => Err(NoFrame::Invalid(format!("unknown type {kind} of a frame"))),
        }
    }
}

fn number(rest: &mut &[u8]) -> Result<u64, NoFrame> {
    rest.try_get_u64().map_err(|_| NoFrame::Incomplete)
}

fn with_length<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], NoFrame> {
    match number(rest)? {
        length if length > RECEIVE_BYTES_MAX as u64 => {
            Err(NoFrame::Invalid(format!("a frame has {length} bytes")))
        }
        length => rest.split_off(..length as usize).ok_or(NoFrame::Incomplete),
    }
}

fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, NoFrame> {
    M::decode(bytes).map_err(|error| NoFrame::Invalid(error.to_string()))
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::PutRequest;
    use quorate_state::apply::{Command, Proposal};

    use super::*;

    fn entry(index: u64, command: Command) -> wire::Entry {
        wire::Entry {
            term: 3,
            index,
            data: Proposal {
                id: index,
                author: Default::default(),
                command,
            }
            .encode(),
            ..Default::default()
        }
    }

    fn append(index: u64, commit: u64) -> wire::Message {
        let entries = vec![entry(
            index + 1,
            Command::Put(PutRequest {
                key: "k".into(),
                ..PutRequest::default()
            }),
        )];
        wire::Message {
            r#type: APPEND,
            from: 1,
            to: 2,
            term: 3,
            log_term: 3,
            index,
            entries,
            commit,
            ..Default::default()
        }
    }

    #[test]
    fn entries_of_a_message_are_limited() {
        let with = |count| {
            RaftMessage {
                entries: vec![EtcdEntry::default(); count],
                ..RaftMessage::default()
            }
            .encode_to_vec()
        };
        assert!(RaftMessage::read(&with(ENTRIES_MAX)).is_ok());
        assert!(RaftMessage::read(&with(ENTRIES_MAX + 1)).is_err());
    }

    /// Returns a stream with a whole append, a sign of life, and a frame that continues the append.
    fn appends() -> Vec<u8> {
        let [first, second] =
            [append(7, 5), append(8, 6)].map(|message| RaftMessage::of(message).unwrap());
        let number = u64::to_be_bytes;
        let entry = second.entries[0].encode_to_vec();
        [
            &StreamKind::Append.frames([&first])[..],
            &[0, 1],
            &number(1),
            &number(entry.len() as u64),
            &entry,
            &number(6),
        ]
        .concat()
    }

    #[test]
    fn streams_are_decoded_across_any_boundary() {
        let messages = [
            &StreamKind::Message.keep_alive()[..],
            &StreamKind::Message.frames(&RaftMessage::of(append(7, 5))),
        ]
        .concat();
        for (kind, stream, expected) in [
            (
                StreamKind::Append,
                appends(),
                vec![append(7, 5), append(8, 6)],
            ),
            (StreamKind::Message, messages, vec![append(7, 5)]),
        ] {
            for size in 1..=stream.len() {
                let mut decoder = StreamDecoder::new(kind, 1, 2);
                assert_eq!(
                    stream
                        .chunks(size)
                        .flat_map(|bytes| decoder.add(bytes).unwrap())
                        .collect::<Vec<_>>(),
                    expected
                );
            }
        }
    }

    #[test]
    fn own_operations_are_neither_sent_nor_accepted() {
        let end = entry(8, Command::EndEtcdMode);
        let mut forged = RaftMessage::of(append(7, 5)).unwrap();
        forged.entries[0].data = end.data.clone();
        assert!(forged.received_by(2).unwrap_err().contains("entry 8"));
        assert_eq!(
            RaftMessage::of(wire::Message {
                entries: vec![end],
                ..append(7, 5)
            }),
            None
        );
    }

    #[test]
    fn malformed_streams_are_errors() {
        let add = |to, bytes: &[u8]| StreamDecoder::new(StreamKind::Append, 1, to).add(bytes);
        assert!(add(9, &appends()).unwrap_err().contains("came to 9"));
        assert!(add(2, &[3]).is_err() && add(2, &[2, 1, 0, 0, 0, 0, 0, 0, 0]).is_err());
        quorate_testing::mangle::never_panics(&[appends()], |bytes| drop(add(2, bytes)));
    }
}
