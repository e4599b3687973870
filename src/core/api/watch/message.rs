//! Encodes a `WatchResponse`: writes the header and small fields, and copies the events, which the
//! watch hub has already encoded.

use std::sync::Arc;

use bytes::{BufMut, Bytes};
use prost::encoding::{encode_varint, encoded_len_varint};
use quorate_proto::{etcdserverpb::ResponseHeader, put_payload};
use quorate_server::{Account, Charge, Phase};
use quorate_watch::{Delivery, Events, Notice, fragments};

use crate::grpc::streaming::{Pieces, StreamMessage};

// Tags of `etcdserverpb.WatchResponse` and of its header. A tag has the number of its field above
// three bits for the type: 0 for a number, and 2 for bytes with a length.
const HEADER: u8 = 1 << 3 | 2;
const WATCH_ID: u8 = 2 << 3;
const CREATED: u8 = 3 << 3;
const CANCELED: u8 = 4 << 3;
const COMPACT_REVISION: u8 = 5 << 3;
const CANCEL_REASON: u8 = 6 << 3 | 2;
const FRAGMENT: u8 = 7 << 3;
const CLUSTER_ID: u8 = 1 << 3;
const MEMBER_ID: u8 = 2 << 3;
const REVISION: u8 = 3 << 3;
const RAFT_TERM: u8 = 4 << 3;
/// The encoded field `fragment: true`.
const FRAGMENT_FIELD: [u8; 2] = [FRAGMENT, 1];

/// More bytes of events are copied in pieces. Streams share their events, but not these copies.
const COPIED_BYTES_MAX: usize = 2 * 1024 * 1024;
const PIECE_BYTES: usize = 256 * 1024;

/// An encoded response of a watch stream.
#[derive(Debug)]
pub struct WatchMessage {
    /// Its revision is ignored: that of `delivery` is sent.
    header: ResponseHeader,
    delivery: Delivery,
    /// More fragments of the same response follow.
    is_fragment: bool,
    /// Counts events that will be copied in pieces. The box keeps all other messages small.
    charge: Option<Box<Charge>>,
}

impl WatchMessage {
    pub fn new(header: ResponseHeader, delivery: Delivery) -> Self {
        Self {
            header,
            delivery,
            is_fragment: false,
            charge: None,
        }
    }

    /// Lets a large response be sent in pieces. It counts as unread until the last one.
    pub(super) fn charged_to(mut self, memory: &Arc<Account>) -> Self {
        if let Notice::Events(events) = &self.delivery.notice
            && let bytes = events.encoded_len()
            && bytes > COPIED_BYTES_MAX
        {
            self.charge = Some(Box::new(memory.charge(Phase::Unread, bytes)));
        }
        self
    }

    /// Splits a response into fragments if it has `limit` bytes or more and the client accepts
    /// fragments.
    pub fn pieces(self, limit: usize) -> Vec<Self> {
        let events = match &self.delivery.notice {
            Notice::Events(events) if self.delivery.may_fragment && self.encoded_len() >= limit => {
                events
            }
            _ => return vec![self],
        };
        let overhead = self.encoded_len() - events.encoded_len();
        let mut pieces: Vec<Self> = fragments(events, overhead, limit)
            .into_iter()
            .map(|events| Self {
                header: self.header,
                delivery: Delivery {
                    notice: Notice::Events(events),
                    ..self.delivery.clone()
                },
                is_fragment: true,
                charge: None,
            })
            .collect();
        pieces
            .last_mut()
            .expect("there is at least one piece")
            .is_fragment = false;
        pieces
    }

    fn header(&self) -> [(u8, u64); 4] {
        let ResponseHeader {
            cluster_id,
            member_id,
            raft_term,
            ..
        } = self.header;
        [
            (CLUSTER_ID, cluster_id),
            (MEMBER_ID, member_id),
            (REVISION, self.delivery.revision as u64),
            (RAFT_TERM, raft_term),
        ]
    }

    /// The numeric fields in the order of their tags. Zeros are not written.
    fn numbers(&self) -> [(u8, u64); 4] {
        let notice = &self.delivery.notice;
        // etcd reports a rejected watcher as both created and canceled.
        let created = matches!(notice, Notice::Created | Notice::Rejected(_));
        let canceled = matches!(notice, Notice::Canceled { .. }) || notice.reason().is_some();
        let compact_revision = match notice {
            Notice::Canceled { compact_revision } => *compact_revision as u64,
            Notice::TooLarge { revision } => *revision as u64 + 1,
            _ => 0,
        };
        [
            (WATCH_ID, self.delivery.watch_id as u64),
            (CREATED, created.into()),
            (CANCELED, canceled.into()),
            (COMPACT_REVISION, compact_revision),
        ]
    }

    /// Returns the number of bytes that [`Self::write`] writes.
    pub fn encoded_len(&self) -> usize {
        let header = numbers_len(&self.header());
        let rest = match &self.delivery.notice {
            Notice::Events(events) => events.encoded_len(),
            other => other
                .reason()
                .map_or(0, |reason| delimited_len(reason.len())),
        };
        let fragment = if self.is_fragment {
            FRAGMENT_FIELD.len()
        } else {
            0
        };
        delimited_len(header) + numbers_len(&self.numbers()) + fragment + rest
    }

    /// Appends the encoded `WatchResponse` to `out`.
    pub fn write(&self, out: &mut impl BufMut) {
        let header = self.header();
        out.put_u8(HEADER);
        encode_varint(numbers_len(&header) as u64, out);
        write_numbers(&header, out);
        write_numbers(&self.numbers(), out);
        if let Some(reason) = self.delivery.notice.reason() {
            out.put_u8(CANCEL_REASON);
            encode_varint(reason.len() as u64, out);
            out.put_slice(reason.as_bytes());
        }
        if self.is_fragment {
            out.put_slice(&FRAGMENT_FIELD);
        }
        if let Notice::Events(events) = &self.delivery.notice {
            for part in events.parts() {
                put_payload(out, part);
            }
        }
    }
}

impl StreamMessage for WatchMessage {
    fn bytes(&self) -> usize {
        self.encoded_len()
    }

    fn append_to(&self, out: &mut Vec<u8>) {
        self.write(out);
    }

    fn split_off_end(&mut self) -> Option<Pieces> {
        let charge = self.charge.take()?;
        let Notice::Events(events) = &mut self.delivery.notice else {
            unreachable!("only events are charged")
        };
        Some(Box::new(EventPieces {
            events: std::mem::replace(events, Events::One(Bytes::new())),
            part: 0,
            copied: 0,
            charge: Some(*charge),
        }))
    }
}

/// Copies encoded events in pieces of [`PIECE_BYTES`].
struct EventPieces {
    events: Events,
    /// The part with which the next piece begins, and its bytes that earlier pieces have.
    part: usize,
    copied: usize,
    /// `None` after the last piece.
    charge: Option<Charge>,
}

impl Iterator for EventPieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let mut piece = Vec::with_capacity(PIECE_BYTES);
        while piece.len() < PIECE_BYTES
            && let Some(part) = self.events.parts().get(self.part)
        {
            let end = part.len().min(self.copied + PIECE_BYTES - piece.len());
            piece.extend_from_slice(&part[self.copied..end]);
            self.copied = end;
            if end == part.len() {
                (self.part, self.copied) = (self.part + 1, 0);
            }
        }
        // The JSON gateway asks for nothing more until it has converted the response. That needs
        // this memory.
        if self.part == self.events.parts().len() {
            self.events = Events::One(Bytes::new());
            self.charge.take();
        }
        (!piece.is_empty()).then(|| piece.into())
    }
}

/// Returns the size of a field with its tag, its length and `bytes` of content.
fn delimited_len(bytes: usize) -> usize {
    1 + encoded_len_varint(bytes as u64) + bytes
}

/// Returns the encoded size of these tags and numbers.
fn numbers_len(fields: &[(u8, u64)]) -> usize {
    fields
        .iter()
        .filter(|(_, value)| *value != 0)
        .map(|(_, value)| 1 + encoded_len_varint(*value))
        .sum()
}

fn write_numbers(fields: &[(u8, u64)], out: &mut impl BufMut) {
    for &(tag, value) in fields.iter().filter(|(_, value)| *value != 0) {
        out.put_u8(tag);
        encode_varint(value, out);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use prost::Message;
    use quorate_proto::{
        etcdserverpb::WatchResponse,
        mvccpb::{Event, KeyValue},
    };
    use quorate_watch::{Events, Rejection};

    use super::*;

    const MEMBER: ResponseHeader = ResponseHeader {
        cluster_id: u64::MAX,
        member_id: 7,
        revision: 0,
        raft_term: 300,
    };

    fn message(watch_id: i64, revision: i64, notice: Notice) -> WatchMessage {
        WatchMessage::new(
            MEMBER,
            Delivery {
                watch_id,
                revision,
                may_fragment: true,
                notice,
            },
        )
    }

    fn decode(message: &WatchMessage) -> WatchResponse {
        let mut bytes = Vec::new();
        message.write(&mut bytes);
        assert_eq!(bytes.len(), message.encoded_len());
        WatchResponse::decode(bytes.as_slice()).unwrap()
    }

    fn response(watch_id: i64, revision: i64) -> WatchResponse {
        let header = ResponseHeader {
            cluster_id: MEMBER.cluster_id,
            member_id: 7,
            revision,
            raft_term: 300,
        };
        WatchResponse {
            header: Some(header),
            watch_id,
            ..WatchResponse::default()
        }
    }

    fn events(count: usize, value: usize) -> Vec<Event> {
        let kv = KeyValue {
            key: Bytes::from("k"),
            value: vec![7; value].into(),
            mod_revision: 5,
            ..KeyValue::default()
        };
        vec![
            Event {
                r#type: 0,
                kv: Some(kv),
                prev_kv: None
            };
            count
        ]
    }

    #[test]
    fn notices_are_encoded_as_watch_responses() {
        assert_eq!(
            decode(&message(0, 9, Notice::Created)),
            WatchResponse {
                created: true,
                ..response(0, 9)
            }
        );
        assert_eq!(decode(&message(-1, 9, Notice::Progress)), response(-1, 9));
        assert_eq!(
            decode(&message(
                3,
                9,
                Notice::Canceled {
                    compact_revision: 0
                }
            )),
            WatchResponse {
                canceled: true,
                ..response(3, 9)
            }
        );
        assert_eq!(
            decode(&message(
                3,
                0,
                Notice::Canceled {
                    compact_revision: 5
                }
            )),
            WatchResponse {
                canceled: true,
                compact_revision: 5,
                ..response(3, 0)
            }
        );
        let cancel_reason = "mvcc: watcher range is empty".to_owned();
        assert_eq!(
            decode(&message(-1, 9, Notice::Rejected(Rejection::EmptyRange))),
            WatchResponse {
                created: true,
                canceled: true,
                cancel_reason,
                ..response(-1, 9)
            }
        );
    }

    #[test]
    fn large_responses_are_sent_in_marked_pieces_below_the_limit() {
        let whole = WatchResponse {
            events: events(10, 100),
            ..response(1, 9)
        };
        let encoded = WatchResponse {
            events: whole.events.clone(),
            ..WatchResponse::default()
        }
        .encode_to_vec();
        let message = || message(1, 9, Notice::Events(Events::One(encoded.clone().into())));
        assert_eq!(decode(&message()), whole);
        assert_eq!(message().pieces(whole.encoded_len() + 1).len(), 1);
        let pieces: Vec<WatchResponse> = message().pieces(400).iter().map(decode).collect();
        assert_eq!(
            pieces
                .iter()
                .map(|piece| piece.events.len())
                .collect::<Vec<_>>(),
            [3, 3, 3, 1]
        );
        assert_eq!(
            pieces
                .iter()
                .map(|piece| piece.fragment)
                .collect::<Vec<_>>(),
            [true, true, true, false]
        );
        assert!(pieces.iter().all(|piece| piece.encoded_len() < 400
            && piece.header == whole.header
            && piece.watch_id == 1));
        let mut unmarked = message();
        unmarked.delivery.may_fragment = false;
        assert_eq!(unmarked.pieces(400).len(), 1);
    }
}
