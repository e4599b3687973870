//! etcd's Raft messages, and the frames of its two streams. All numbers in frames are big-endian
//! u64.
//!
//! ```text
//! message   length, message                       a heartbeat without sender is a keep-alive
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

use crate::{
    link_limits::RECEIVE_BYTES_MAX,
    message_type::{APPEND, HEARTBEAT, PROPOSE, Route, SNAPSHOT, route},
};

// The first byte of a frame on the stream of appends.
const FRAME_KEEP_ALIVE: u8 = 0;
const FRAME_ENTRIES: u8 = 1;
const FRAME_MESSAGE: u8 = 2;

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
            Bytes::from_static(&[FRAME_KEEP_ALIVE])
        } else {
            self.frames([&heartbeat])
        }
    }

    /// Encodes messages for this stream, one frame each.
    pub(super) fn frames<'a>(self, messages: impl IntoIterator<Item = &'a RaftMessage>) -> Bytes {
        let mut frames = Vec::new();
        for message in messages {
            if self == Self::Append {
                frames.push(FRAME_MESSAGE);
            }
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
        // An entry takes at least two bytes, so a shorter message cannot have too many.
        if bytes.len() > 2 * ENTRIES_MAX {
            let counted = Entries::decode(bytes).map_err(|error| error.to_string())?;
            if counted.entries.len() > ENTRIES_MAX {
                return Err(format!("a message has more than {ENTRIES_MAX} entries"));
            }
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
        let (applied, v2_store) = match snapshot::decode_message(&self.snapshot) {
            Some(found) if self.kind == SNAPSHOT => found,
            _ => return Err("the message has no snapshot".into()),
        };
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
    /// Begins a stream from the member `from` of etcd to the member `to`.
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
    /// A frame is malformed or too large, or a message is for another member. The stream must
    /// end then.
    pub fn add(&mut self, bytes: &[u8]) -> Result<Vec<wire::Message>, String> {
        self.buffer.extend_from_slice(bytes);
        let mut messages = Vec::new();
        loop {
            let mut rest = &self.buffer[..];
            match self.frame(&mut rest) {
                Ok(message) => {
                    self.buffer.advance(self.buffer.len() - rest.len());
                    if let Some(message) = message {
                        messages.push(self.take(message)?);
                    }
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

    /// Converts a message, and remembers where a following frame of entries continues.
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
            FRAME_MESSAGE
        };
        match kind {
            FRAME_KEEP_ALIVE => Ok(None),
            FRAME_ENTRIES => {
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
            FRAME_MESSAGE => {
                let message = RaftMessage::read(with_length(rest)?).map_err(NoFrame::Invalid)?;
                let is_keep_alive = message.kind == HEARTBEAT && message.from == 0;
                Ok(if is_keep_alive { None } else { Some(message) })
            }
            _ => Err(NoFrame::Invalid(format!("unknown type {kind} of a frame"))),
        }
    }
}

fn number(rest: &mut &[u8]) -> Result<u64, NoFrame> {
    rest.try_get_u64().map_err(|_| NoFrame::Incomplete)
}

/// Reads a length, and returns that many bytes.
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
mod tests;
