//! Responses to watch clients, and the trait [`Outlet`] that takes them.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, decode_varint, encoded_len_varint, skip_field};
use quorate_proto::{etcdserverpb::WatchResponse, mvccpb::Event};

/// Field number and wire type of `WatchResponse.events`.
pub(super) const EVENT_TAG: u8 = 11 << 3 | 2;

/// The watch id of a response that belongs to no single watcher.
pub(super) const NO_WATCH_ID: i64 = -1;

/// One response to a client, without the header fields of this member. Cheap to copy: watchers
/// share the bytes of events.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The id of the watcher, or -1 for a refused creation and the response to a progress request.
    pub watch_id: i64,
    /// The revision in the header. 0 when a watcher ends because its history is compacted.
    pub revision: i64,
    /// Whether large events may be split into several messages.
    pub may_fragment: bool,
    pub notice: Notice,
}

/// The content of a response.
#[derive(Clone, Debug)]
pub enum Notice {
    Events(Events),
    Created,
    /// Canceled by the client, or because the needed history is compacted (`compact_revision` is
    /// not 0).
    Canceled {
        compact_revision: i64,
    },
    /// Canceled because the events of this revision exceed the limit for one response. The client is
    /// told that it is compacted, so that it lists its keys again and watches from there.
    TooLarge {
        revision: i64,
    },
    /// A creation was refused.
    Rejected(Rejection),
    /// Everything up to the header's revision has been sent.
    Progress,
}

impl Notice {
    /// Returns the response's `cancel_reason`, if it has one.
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Rejected(rejection) => Some(rejection.reason()),
            Self::TooLarge { .. } => Some(
                "quorate: this member has too little memory for the events of one revision; list \
                 the keys again, or watch without previous values",
            ),
            _ => None,
        }
    }
}

/// Why a creation was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    NegativeStart,
    EmptyRange,
    DuplicateId,
    /// The limit of watchers is reached, for this stream or in total. etcd has no such limit.
    TooMany,
    /// Permission denied, with the reason for the client.
    Denied(String),
}

impl Rejection {
    /// Returns the response's `cancel_reason`. Clients compare these texts, so they must not
    /// change. Source: etcd 3.7, `server/storage/mvcc/watcher.go` and
    /// `api/v3rpc/rpctypes/error.go`.
    pub fn reason(&self) -> &str {
        match self {
            Self::NegativeStart => "etcdserver: mvcc: required revision has been compacted",
            Self::EmptyRange => "mvcc: watcher range is empty",
            Self::DuplicateId => "mvcc: duplicate watch ID provided on the WatchStream",
            Self::TooMany => "quorate: too many watchers",
            Self::Denied(reason) => reason,
        }
    }
}

/// Encoded `WatchResponse.events` fields, one after the other. Each part holds one or more whole
/// events.
#[derive(Clone, Debug)]
pub enum Events {
    One(Bytes),
    Many(Arc<[Bytes]>),
}

impl Events {
    /// The encoded parts, in order.
    pub fn parts(&self) -> &[Bytes] {
        match self {
            Self::One(part) => std::slice::from_ref(part),
            Self::Many(parts) => parts,
        }
    }

    /// Encoded size in bytes.
    pub fn encoded_len(&self) -> usize {
        self.parts().iter().map(Bytes::len).sum()
    }

    /// Decodes the events. They share their keys and values with the encoded parts.
    pub fn decode(&self) -> Vec<Event> {
        let mut response = WatchResponse::default();
        for part in self.parts() {
            response
                .merge(part.clone())
                .expect("the hub encoded these events");
        }
        response.events
    }

    /// Calls `visit` with the key and the encoded size of each event. It decodes and copies nothing
    /// else.
    pub fn visit_keys(&self, mut visit: impl FnMut(&[u8], usize)) {
        for part in self.parts() {
            let mut rest = &part[..];
            while let [EVENT_TAG, after_tag @ ..] = rest {
                let mut body = after_tag;
                let length = decode_varint(&mut body).expect("the hub encoded this length");
                let (event, later) = body.split_at(length as usize);
                // These are the fields `kv` and `key`.
                let key = field_of(event, 2).and_then(|kv| field_of(kv, 1));
                visit(key.unwrap_or_default(), rest.len() - later.len());
                rest = later;
            }
        }
    }

    /// Returns each event separately, still encoded.
    pub fn split(&self) -> Vec<Bytes> {
        let mut events = Vec::new();
        for part in self.parts() {
            let mut at = 0;
            while at < part.len() {
                assert_eq!(part[at], EVENT_TAG, "parts hold whole events");
                let mut rest = &part[at + 1..];
                let body = decode_varint(&mut rest).expect("the hub encoded this length") as usize;
                let end = at + 1 + encoded_len_varint(body as u64) + body;
                events.push(part.slice(at..end));
                at = end;
            }
        }
        events
    }
}

/// Returns the content of the first field with this number in an encoded message.
fn field_of(mut message: &[u8], number: u32) -> Option<&[u8]> {
    loop {
        let (found, wire_type) = decode_key(&mut message).ok()?;
        if found == number {
            let length = decode_varint(&mut message).ok()?;
            return message.get(..length as usize);
        }
        skip_field(wire_type, found, &mut message, DecodeContext::default()).ok()?;
    }
}

impl From<Vec<Bytes>> for Events {
    fn from(mut parts: Vec<Bytes>) -> Self {
        match parts.len() {
            1 => Self::One(parts.swap_remove(0)),
            _ => Self::Many(parts.into()),
        }
    }
}

/// Bytes of the `fragment` flag in a response.
const FRAGMENT_FLAG_BYTES: usize = 2;

/// Splits events into pieces, so that each response stays below `limit` bytes. `overhead` is the
/// size of a response without events. An event that is larger than the limit is sent alone.
///
/// Source: etcd 3.7, `server/etcdserver/api/v3rpc/watch.go`.
pub fn fragments(events: &Events, overhead: usize, limit: usize) -> Vec<Events> {
    if overhead + events.encoded_len() < limit {
        return vec![events.clone()];
    }
    let mut pieces = Vec::new();
    let mut piece: Vec<Bytes> = Vec::new();
    let mut piece_bytes = overhead + FRAGMENT_FLAG_BYTES;
    for event in events.split() {
        if !piece.is_empty() && piece_bytes + event.len() >= limit {
            pieces.push(std::mem::take(&mut piece).into());
            piece_bytes = overhead + FRAGMENT_FLAG_BYTES;
        }
        piece_bytes += event.len();
        piece.push(event);
    }
    pieces.push(piece.into());
    pieces
}

/// The outlet of a stream is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Full;

/// The memory of a watcher, which counts for its client until this is dropped.
pub type Reservation = Box<dyn Send + Sync>;

/// The queue of responses from a watch stream to its client, with limited capacity. A closed one
/// accepts everything and drops it.
pub trait Outlet: Send + Sync {
    /// Queues events, progress or the end of a compacted watcher.
    ///
    /// # Errors
    /// [`Full`] if the queue is full; nothing was queued. [`super::WatchHub::on_capacity`] must be
    /// called once it has capacity.
    fn try_send(&self, delivery: Delivery) -> Result<(), Full>;
    /// Whether [`Self::try_send`] would now accept this many bytes of events. `false` counts as a
    /// refusal, after which the hub must be notified of capacity.
    fn accepts(&self, bytes: usize) -> bool;
    /// Queues the response to a request of this stream. It is always accepted: the caller limits
    /// the number of unanswered requests.
    fn reply(&self, delivery: Delivery);
    /// Reserves `bytes` of memory for a new watcher of this stream.
    ///
    /// # Errors
    /// [`Full`] if the client has used up its share.
    fn reserve(&self, bytes: usize) -> Result<Reservation, Full>;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(body: usize) -> Vec<u8> {
        let mut encoded = vec![EVENT_TAG];
        prost::encoding::encode_varint(body as u64, &mut encoded);
        encoded.resize(encoded.len() + body, 7);
        encoded
    }

    #[test]
    fn events_are_split_at_their_boundaries() {
        let all: Vec<u8> = [event(0), event(5), event(300)].concat();
        let sizes: Vec<usize> = Events::One(all.into())
            .split()
            .iter()
            .map(Bytes::len)
            .collect();
        assert_eq!(sizes, [2, 7, 303]);
    }

    #[test]
    fn events_below_the_limit_stay_together() {
        let events = Events::from(vec![Bytes::from(event(10)), Bytes::from(event(10))]);
        assert_eq!(fragments(&events, 6, 31).len(), 1);
        assert_eq!(
            fragments(&events, 6, 30).len(),
            2,
            "a piece as large as the limit is split"
        );
    }

    #[test]
    fn an_oversized_event_is_sent_alone() {
        let events = Events::One(
            [event(10), event(1000), event(10), event(10)]
                .concat()
                .into(),
        );
        let pieces: Vec<usize> = fragments(&events, 10, 100)
            .iter()
            .map(|piece| piece.split().len())
            .collect();
        assert_eq!(pieces, [1, 1, 2]);
        let alone = Events::One(event(1000).into());
        assert_eq!(fragments(&alone, 10, 100).len(), 1);
    }

    #[test]
    fn fragments_joined_are_the_whole() {
        let all = (0..50).flat_map(event).collect::<Vec<u8>>();
        let pieces = fragments(&Events::One(all.clone().into()), 20, 128);
        assert!(pieces.len() > 5);
        let joined: Vec<u8> = pieces
            .iter()
            .flat_map(|piece| piece.parts().iter().flatten().copied())
            .collect();
        assert_eq!(joined, all);
    }
}
