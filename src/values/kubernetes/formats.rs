//! The formats around and beside protobuf in which Kubernetes stores an object.
//!
//! | a value begins with | format |
//! |---|---|
//! | `k8s 00` | protobuf |
//! | `{` | JSON, for custom resources |
//! | `d9 d9 f7` | CBOR, for custom resources |
//! | `00 k8s` | one of these in a frame of `--storage-compression-config` |
//! | `k8s:enc:` | any of these, encrypted |
//!
//! ```text
//! frame:  00 "k8s" | algorithm 1 | CRC-32C of all other bytes 4 | body
//! body:   the object (algorithm 0), or its length as LEB128 and a DEFLATE stream (algorithm 1)
//! ```
//!
//! Source: `k8s.io/apiserver` 0.38.0.

use std::io::Read;

use flate2::read::DeflateDecoder;
use prost::encoding::decode_varint;
use serde_json::Value;

use crate::lossless::lossless;

pub(super) const PROTOBUF: &[u8] = b"k8s\0";
pub(super) const CBOR: &[u8] = b"\xd9\xd9\xf7";
pub(super) const FRAME: &[u8] = b"\0k8s";
const ENCRYPTED: &[u8] = b"k8s:enc:";

/// A frame may unpack to at most this size. Objects have a few megabytes at most.
const OBJECT_BYTES_MAX: u64 = 64 << 20;

/// Returns whether a value begins like one of Kubernetes' binary formats. It may be malformed.
pub fn is_binary(value: &[u8]) -> bool {
    [PROTOBUF, CBOR, FRAME, ENCRYPTED]
        .iter()
        .any(|format| value.starts_with(format))
}

/// Returns whether the API server has encrypted a value.
pub fn is_encrypted(value: &[u8]) -> bool {
    value.starts_with(ENCRYPTED)
}

/// Returns the object in a frame. `None` if the frame is damaged, or has an unknown algorithm.
pub(super) fn unpack_frame(frame: &[u8]) -> Option<Vec<u8>> {
    let (head, rest) = frame.split_at_checked(FRAME.len() + 1)?;
    let (checksum, mut body) = rest.split_first_chunk()?;
    if crc32c::crc32c_append(crc32c::crc32c(head), body) != u32::from_le_bytes(*checksum) {
        return None;
    }
    match head[FRAME.len()] {
        0 => Some(body.to_vec()),
        1 => {
            let bytes = decode_varint(&mut body).ok()?;
            let mut stream = DeflateDecoder::new(body).take(bytes.min(OBJECT_BYTES_MAX));
            let mut object = Vec::new();
            stream.read_to_end(&mut object).ok()?;
            (object.len() as u64 == bytes).then_some(object)
        }
        _ => None,
    }
}

/// Decodes an object that is stored as CBOR.
pub(super) fn decode_cbor(value: &[u8]) -> Option<Value> {
    from_cbor(ciborium::from_reader(value).ok()?).filter(Value::is_object)
}

/// Converts a value to JSON. Kubernetes writes texts as strings of bytes.
fn from_cbor(value: ciborium::Value) -> Option<Value> {
    use ciborium::Value as Cbor;
    Some(match value {
        Cbor::Null => Value::Null,
        Cbor::Bool(truth) => truth.into(),
        Cbor::Integer(number) => i64::try_from(number).ok()?.into(),
        Cbor::Float(number) => number.into(),
        Cbor::Text(text) => text.into(),
        Cbor::Bytes(bytes) => lossless(&bytes),
        Cbor::Tag(_, inner) => from_cbor(*inner)?,
        Cbor::Array(items) => items.into_iter().map(from_cbor).collect::<Option<_>>()?,
        Cbor::Map(fields) => {
            let field =
                |(name, value)| Some((from_cbor(name)?.as_str()?.into(), from_cbor(value)?));
            Value::Object(fields.into_iter().map(field).collect::<Option<_>>()?)
        }
        _ => return None,
    })
}
