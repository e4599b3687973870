//! Writes an encoded message as JSON, without decoding it first.
//!
//! A decoded message would need a map of fields for each key of a range. Only the types that the
//! client API uses are supported.

use base64::{Engine, prelude::BASE64_STANDARD};
use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde::{
    Serialize, Serializer,
    ser::{Error, SerializeMap},
};

use super::Style;

/// Deeper messages are refused, so that they cannot exhaust the stack. prost has the same limit.
const DEPTH_MAX: usize = 100;
const MALFORMED: &str = "the message is malformed";

/// An encoded message.
#[derive(Clone, Copy)]
pub(super) struct Object<'a> {
    pub kind: &'a MessageDescriptor,
    pub encoded: &'a [u8],
    pub style: Style,
    /// The number of messages around this one.
    pub depth: usize,
}

/// A value as protobuf encodes it.
#[derive(Clone, Copy)]
enum Wire<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

/// One value of a field of `parent`.
struct Item<'a> {
    parent: &'a Object<'a>,
    kind: &'a Kind,
    value: Wire<'a>,
}

impl Serialize for Object<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.depth > DEPTH_MAX {
            return Err(Error::custom("the message is nested too deeply"));
        }
        let mut values = split(self.encoded).ok_or_else(|| Error::custom(MALFORMED))?;
        values.sort_by_key(|(number, _)| *number);
        let mut map = serializer.serialize_map(None)?;
        for of_field in values.chunk_by(|one, next| one.0 == next.0) {
            // A later release of etcd may have further fields.
            if let Some(field) = self.kind.get_field(of_field[0].0) {
                self.write_field(&mut map, &field, of_field)?;
            }
        }
        map.end()
    }
}

impl Object<'_> {
    fn write_field<M: SerializeMap>(
        &self,
        map: &mut M,
        field: &FieldDescriptor,
        values: &[(u32, Wire<'_>)],
    ) -> Result<(), M::Error> {
        let (parent, kind) = (self, &field.kind());
        if field.is_list() {
            let values = elements(kind, values).ok_or_else(|| Error::custom(MALFORMED))?;
            let item = |value| Item {
                parent,
                kind,
                value,
            };
            let items: Vec<_> = values.into_iter().map(item).collect();
            if items.is_empty() {
                return Ok(());
            }
            return map.serialize_entry(field.name(), &items);
        }

        // Of several values the last one counts, but the parts of a message are merged.
        let merged;
        let value = match (kind, values) {
            (Kind::Message(_), [_, _, ..]) => {
                merged = concatenated(values).ok_or_else(|| Error::custom(MALFORMED))?;
                Wire::Bytes(&merged)
            }
            _ => values[values.len() - 1].1,
        };
        if matches!(value, Wire::Number(0) | Wire::Bytes([])) && !field.supports_presence() {
            return Ok(());
        }
        let item = Item {
            parent,
            kind,
            value,
        };
        map.serialize_entry(field.name(), &item)
    }
}

impl Serialize for Item<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let is_gateway = self.parent.style == Style::Gateway;
        match (self.kind, self.value) {
            (Kind::Message(kind), Wire::Bytes(encoded)) => Object {
                kind,
                encoded,
                style: self.parent.style,
                depth: self.parent.depth + 1,
            }
            .serialize(serializer),
            (Kind::Bytes, Wire::Bytes(bytes)) => {
                serializer.serialize_str(&BASE64_STANDARD.encode(bytes))
            }
            (Kind::String, Wire::Bytes(bytes)) => {
                serializer.serialize_str(str::from_utf8(bytes).map_err(Error::custom)?)
            }
            (Kind::Bool, Wire::Number(number)) => serializer.serialize_bool(number != 0),
            (Kind::Uint32, Wire::Number(number)) => serializer.serialize_u32(number as u32),
            (Kind::Int64, Wire::Number(number)) if is_gateway => {
                serializer.collect_str(&number.cast_signed())
            }
            (Kind::Int64, Wire::Number(number)) => serializer.serialize_i64(number.cast_signed()),
            (Kind::Uint64, Wire::Number(number)) if is_gateway => serializer.collect_str(&number),
            (Kind::Uint64, Wire::Number(number)) => serializer.serialize_u64(number),
            (Kind::Enum(kind), Wire::Number(number)) => match kind.get_value(number as i32) {
                Some(value) if is_gateway => serializer.serialize_str(value.name()),
                _ => serializer.serialize_i32(number as i32),
            },
            _ => Err(Error::custom(MALFORMED)),
        }
    }
}

/// Returns the values of a message, each with the number of its field.
fn split(mut encoded: &[u8]) -> Option<Vec<(u32, Wire<'_>)>> {
    let mut values = Vec::with_capacity(8);
    while !encoded.is_empty() {
        let (number, wire_type) = decode_key(&mut encoded).ok()?;
        let length = match wire_type {
            WireType::Varint => {
                values.push((number, Wire::Number(decode_varint(&mut encoded).ok()?)));
                continue;
            }
            WireType::LengthDelimited => decode_varint(&mut encoded).ok()?.try_into().ok()?,
            WireType::SixtyFourBit => 8,
            WireType::ThirtyTwoBit => 4,
            WireType::StartGroup | WireType::EndGroup => return None,
        };
        values.push((number, Wire::Bytes(encoded.split_off(..length)?)));
    }
    Some(values)
}

/// Returns the elements of a list. Numbers may be packed into bytes.
fn elements<'a>(kind: &Kind, values: &[(u32, Wire<'a>)]) -> Option<Vec<Wire<'a>>> {
    let has_numbers = !matches!(kind, Kind::Message(_) | Kind::Bytes | Kind::String);
    let mut elements = Vec::with_capacity(values.len());
    for (_, value) in values {
        match *value {
            Wire::Bytes(mut packed) if has_numbers => {
                while !packed.is_empty() {
                    elements.push(Wire::Number(decode_varint(&mut packed).ok()?));
                }
            }
            value => elements.push(value),
        }
    }
    Some(elements)
}

fn concatenated(values: &[(u32, Wire<'_>)]) -> Option<Vec<u8>> {
    let mut whole = Vec::new();
    for (_, value) in values {
        let Wire::Bytes(part) = value else {
            return None;
        };
        whole.extend_from_slice(part);
    }
    Some(whole)
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use prost_reflect::{DynamicMessage, SerializeOptions};

    use super::*;
    use crate::{
        etcdserverpb::{
            RangeResponse, ResponseHeader, ResponseOp, TxnResponse, response_op::Response,
        },
        json::{MessageType, TYPES},
        mvccpb::KeyValue,
    };

    #[test]
    fn client_api_has_only_supported_types() {
        use Kind::{Bool, Bytes, Enum, Int64, Message, String, Uint32, Uint64};
        for message in TYPES.all_messages() {
            for field in message.fields() {
                let is_supported = matches!(
                    field.kind(),
                    Bool | Bytes | Enum(_) | Int64 | Message(_) | String | Uint32 | Uint64
                );
                assert!(is_supported && !field.is_map(), "{}", field.full_name());
            }
        }
    }

    #[test]
    fn messages_are_written_as_the_library_does() {
        let header = Some(ResponseHeader {
            member_id: u64::MAX,
            revision: -1,
            ..Default::default()
        });
        let kv = KeyValue {
            key: "key".into(),
            version: 3,
            ..Default::default()
        };
        let range = RangeResponse {
            header,
            kvs: vec![kv.clone(), KeyValue::default(), kv],
            more: true,
            count: 3,
        };
        let txn = TxnResponse {
            header,
            succeeded: true,
            responses: vec![ResponseOp {
                response: Some(Response::ResponseRange(range.clone())),
            }],
        };
        // In two joined messages, fields are repeated and out of order.
        let samples = [
            (
                "etcdserverpb.RangeResponse",
                range.encode_to_vec().repeat(2),
            ),
            ("etcdserverpb.TxnResponse", txn.encode_to_vec()),
        ];
        let options = SerializeOptions::new().use_proto_field_name(true);
        for (name, sample) in samples {
            let kind = MessageType::named(name);
            let write = |bytes: &[u8]| {
                serde_json::to_string(&kind.json(bytes.to_vec().into(), Style::Gateway))
            };
            let mut expected = serde_json::Serializer::new(Vec::new());
            DynamicMessage::decode(kind.0.clone(), &*sample)
                .unwrap()
                .serialize_with_options(&mut expected, &options)
                .unwrap();
            assert_eq!(write(&sample).unwrap().as_bytes(), expected.into_inner());
            quorate_testing::mangle::never_panics(&[sample], |bytes| drop(write(bytes)));
        }
    }
}
