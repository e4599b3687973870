//! Finds the timestamps in an encoded `WatchResponse`, at a fraction of the cost of decoding it.

use prost::{
    DecodeError,
    encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field},
};

// Field numbers in `WatchResponse`, `Event` and `KeyValue`.
const RESPONSE_CREATED: u32 = 3;
const RESPONSE_CANCELED: u32 = 4;
const RESPONSE_EVENTS: u32 = 11;
const EVENT_KV: u32 = 2;
const KV_VALUE: u32 = 5;

/// The kind of a message on a watch stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageKind {
    Created,
    Canceled,
    /// Events, or a progress notification without events.
    Events,
}

/// Scans a `WatchResponse` without decoding it, and passes the timestamp of each event to `each`.
pub(crate) fn scan(message: &[u8], mut each: impl FnMut(u64)) -> Result<MessageKind, DecodeError> {
    let mut kind = MessageKind::Events;
    fields(message, |tag, field| {
        match (tag, field) {
            (RESPONSE_CREATED, Field::Varint(1)) if kind == MessageKind::Events => {
                kind = MessageKind::Created;
            }
            (RESPONSE_CANCELED, Field::Varint(1)) => kind = MessageKind::Canceled,
            (RESPONSE_EVENTS, Field::Bytes(event)) => {
                // Events from other writers have no timestamp and are not counted.
                if let Some(stamp) = timestamp(event)? {
                    each(stamp);
                }
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(kind)
}

/// Returns the timestamp at the start of an event's value, if the value is long enough.
fn timestamp(event: &[u8]) -> Result<Option<u64>, DecodeError> {
    let mut stamp = None;
    fields(event, |tag, field| match field {
        Field::Bytes(kv) if tag == EVENT_KV => fields(kv, |tag, field| {
            if tag == KV_VALUE
                && let Field::Bytes(value) = field
            {
                stamp = value.first_chunk().copied();
            }
            Ok(())
        }),
        _ => Ok(()),
    })?;
    Ok(stamp.map(u64::from_be_bytes))
}

enum Field<'a> {
    Varint(u64),
    Bytes(&'a [u8]),
}

/// Iterates over the fields of an encoded message.
fn fields<'a>(
    mut message: &'a [u8],
    mut each: impl FnMut(u32, Field<'a>) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    while !message.is_empty() {
        let (tag, wire_type) = decode_key(&mut message)?;
        match wire_type {
            WireType::Varint => each(tag, Field::Varint(decode_varint(&mut message)?))?,
            WireType::LengthDelimited => {
                let length = usize::try_from(decode_varint(&mut message)?).unwrap_or(usize::MAX);
                let Some((bytes, rest)) = message.split_at_checked(length) else {
                    // Produces the library's error for a truncated field.
                    return skip_field(
                        wire_type,
                        tag,
                        &mut &[0xff, 0x01][..],
                        DecodeContext::default(),
                    );
                };
                message = rest;
                each(tag, Field::Bytes(bytes))?;
            }
            other => skip_field(other, tag, &mut message, DecodeContext::default())?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use quorate_proto::{
        etcdserverpb::{ResponseHeader, WatchResponse},
        mvccpb::{Event, KeyValue},
    };

    use super::*;

    fn event(value: &[u8]) -> Event {
        let kv = KeyValue {
            key: "k".into(),
            mod_revision: 9,
            value: value.to_vec().into(),
            ..KeyValue::default()
        };
        Event {
            kv: Some(kv.clone()),
            prev_kv: Some(kv),
            ..Event::default()
        }
    }

    fn scanned(response: &WatchResponse) -> (MessageKind, Vec<u64>) {
        let mut stamps = Vec::new();
        let kind = scan(&response.encode_to_vec(), |stamp| stamps.push(stamp)).unwrap();
        (kind, stamps)
    }

    #[test]
    fn events_without_stamp_are_skipped() {
        let mut response = WatchResponse {
            header: Some(ResponseHeader {
                revision: 9,
                ..ResponseHeader::default()
            }),
            watch_id: 3,
            events: vec![
                event(&7u64.to_be_bytes()),
                event(b"short"),
                event(&[0, 0, 0, 0, 0, 0, 1, 0, b'x']),
            ],
            ..WatchResponse::default()
        };
        assert_eq!(scanned(&response), (MessageKind::Events, vec![7, 256]));
        response.events.clear();
        response.created = true;
        assert_eq!(scanned(&response), (MessageKind::Created, vec![]));
        response.canceled = true;
        assert_eq!(scanned(&response), (MessageKind::Canceled, vec![]));
    }

    #[test]
    fn truncated_message_is_an_error() {
        let whole = WatchResponse {
            events: vec![event(&7u64.to_be_bytes())],
            ..WatchResponse::default()
        }
        .encode_to_vec();
        for length in 1..whole.len() {
            assert!(scan(&whole[..length], |_| ()).is_err(), "{length}");
        }
    }
}
