//! Decodes the objects that Kubernetes stores in binary [`formats`], to the form that kubectl shows.
//!
//! For protobuf, `fields.txt` has a line for each message: its name, then `number:name:shape:type` for each
//! field. `generate.py` writes it. Generated Rust types would add minutes to the build, and they
//! lack the JSON names. Fields that the table lacks are shown by their numbers. Of a kind that it
//! lacks, such as a beta version, only the metadata is known: it is field 1 of every object.
//!
//! | shape | meaning |
//! |---|---|
//! | `one` | a single value; without a name, its fields belong to the outer object |
//! | `nonzero` | a single value that is omitted if it is empty, 0 or false |
//! | `list`, `map` | repeated values, without and with names |

mod formats;
#[cfg(test)]
mod tests;

use std::{collections::HashMap, sync::LazyLock};

use base64::{Engine, prelude::BASE64_STANDARD};
use jiff::Timestamp;
use prost::encoding::{WireType, decode_key, decode_varint};
use serde_json::{Map, Value, json};

use self::formats::{CBOR, FRAME, PROTOBUF, decode_cbor, unpack_frame};
pub use self::formats::{is_binary, is_encrypted};
use super::lossless::lossless;

/// Limit of nesting. Deeper values are not decoded.
const DEPTH_MAX: usize = 64;
/// A message of the table that has nothing but the metadata.
const ANY_OBJECT: &str = "meta.v1.PartialObjectMetadata";

/// The name, shape and type of each field, by message and number.
static FIELDS: LazyLock<HashMap<(&str, u32), [&str; 3]>> = LazyLock::new(|| {
    let mut table = HashMap::new();
    for (message, fields) in include_str!("fields.txt")
        .lines()
        .filter_map(|line| line.split_once(' '))
    {
        for field in fields.split(' ') {
            let [number, name, shape, kind] = field
                .split(':')
                .collect::<Vec<_>>()
                .try_into()
                .expect("a field has four parts");
            table.insert(
                (
                    message,
                    number.parse().expect("a field begins with its number"),
                ),
                [name, shape, kind],
            );
        }
    }
    table
});

/// Decodes a stored object. Returns `None` for all other values, for encrypted objects, and for
/// JSON that is not compressed.
pub fn decode(value: &[u8]) -> Option<Value> {
    if !value.starts_with(FRAME) {
        return decode_binary(value);
    }
    let object = unpack_frame(value)?;
    decode_binary(&object).or_else(|| {
        serde_json::from_slice(&object)
            .ok()
            .filter(Value::is_object)
    })
}

fn decode_binary(value: &[u8]) -> Option<Value> {
    if value.starts_with(CBOR) {
        return decode_cbor(value);
    }
    // Field 1 of the envelope has the API version and the kind. Field 2 has the object.
    let envelope = Fields::read(value.strip_prefix(PROTOBUF)?)?;
    let names = Fields::read(envelope.bytes(1))?;
    let api_version = names.text(1)?;
    let kind = names.text(2).filter(|kind| !kind.is_empty())?;
    let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
    let message = format!("{}.{version}.{kind}", group.split('.').next()?);
    let fields = Fields::read(envelope.bytes(2))?;
    let is_known = FIELDS.contains_key(&(message.as_str(), 1));
    let mut object = if is_known {
        object(&message, &fields, 0)?
    } else {
        object(ANY_OBJECT, &fields, 0).or_else(|| object(&message, &fields, 0))?
    };
    object.extend([
        ("apiVersion".into(), api_version.into()),
        ("kind".into(), kind.into()),
    ]);
    Some(object.into())
}

#[derive(Clone, Copy)]
enum Wire<'b> {
    Number(i64),
    Bytes(&'b [u8]),
}

/// The fields of an encoded message, with their numbers.
struct Fields<'b>(Vec<(u32, Wire<'b>)>);

impl<'b> Fields<'b> {
    fn read(mut bytes: &'b [u8]) -> Option<Self> {
        let mut fields = Vec::new();
        while !bytes.is_empty() {
            let (number, wire_type) = decode_key(&mut bytes).ok()?;
            let varint = decode_varint(&mut bytes).ok()?;
            fields.push(match wire_type {
                WireType::Varint => (number, Wire::Number(varint as i64)),
                WireType::LengthDelimited => {
                    (number, Wire::Bytes(bytes.split_off(..varint as usize)?))
                }
                _ => return None,
            });
        }
        Some(Self(fields))
    }

    fn get(&self, number: u32) -> Option<Wire<'b>> {
        self.0
            .iter()
            .rfind(|field| field.0 == number)
            .map(|field| field.1)
    }

    fn bytes(&self, number: u32) -> &'b [u8] {
        if let Some(Wire::Bytes(bytes)) = self.get(number) {
            bytes
        } else {
            &[]
        }
    }

    fn text(&self, number: u32) -> Option<&'b str> {
        str::from_utf8(self.bytes(number)).ok()
    }

    fn number(&self, number: u32) -> i64 {
        if let Some(Wire::Number(value)) = self.get(number) {
            value
        } else {
            0
        }
    }
}

/// Converts a message of the named type to JSON. Returns `None` if it is malformed.
fn object(message: &str, fields: &Fields<'_>, depth: usize) -> Option<Map<String, Value>> {
    let mut object = Map::new();
    for &(number, wire) in &fields.0 {
        let unknown = format!("field {number}");
        let [name, shape, kind] = FIELDS
            .get(&(message, number))
            .copied()
            .unwrap_or([&unknown, "list", "string"]);
        if shape == "map"
            && let Wire::Bytes(entry) = wire
        {
            let entry = Fields::read(entry)?;
            let map = object
                .entry(name)
                .or_insert_with(|| json!({}))
                .as_object_mut()?;
            map.insert(
                entry.text(1)?.into(),
                value(kind, entry.get(2).unwrap_or(Wire::Bytes(&[])), depth)?,
            );
            continue;
        }
        match value(kind, wire, depth)? {
            value if shape == "list" => object
                .entry(name)
                .or_insert_with(|| json!([]))
                .as_array_mut()?
                .push(value),
            Value::Object(inner) if name.is_empty() => object.extend(inner),
            value
                if shape == "nonzero"
                    && [json!(null), json!(""), json!(0), json!(false)].contains(&value) => {}
            value => {
                object.insert(name.into(), value);
            }
        }
    }
    Some(object)
}

/// Converts one value of the type `kind` to JSON. `depth` counts the messages around it.
fn value(kind: &str, wire: Wire<'_>, depth: usize) -> Option<Value> {
    let fields = match (kind, wire) {
        ("bool", Wire::Number(number)) => return Some((number != 0).into()),
        (_, Wire::Number(number)) => return Some(number.into()),
        ("string", Wire::Bytes(bytes)) => return Some(lossless(bytes)),
        ("bytes", Wire::Bytes(bytes)) => return Some(BASE64_STANDARD.encode(bytes).into()),
        _ if depth >= DEPTH_MAX => return None,
        (_, Wire::Bytes(bytes)) => Fields::read(bytes)?,
    };
    let time = || Timestamp::new(fields.number(1), fields.number(2).try_into().ok()?).ok();
    // These types have their own JSON form.
    Some(match kind.rsplit('.').next()? {
        "Time" | "MicroTime" if fields.0.is_empty() => Value::Null,
        "Time" => format!("{:.0}", time()?).into(),
        "MicroTime" => format!("{:.6}", time()?).into(),
        "Quantity" => fields.text(1)?.into(),
        "IntOrString" if fields.number(1) == 0 => fields.number(2).into(),
        "IntOrString" => fields.text(3)?.into(),
        "FieldsV1" | "RawExtension" => {
            serde_json::from_slice(fields.bytes(1)).unwrap_or_else(|_| lossless(fields.bytes(1)))
        }
        "ExtraValue" | "Verbs" => object(kind, &fields, depth + 1)?
            .remove("items")
            .unwrap_or_default(),
        _ => object(kind, &fields, depth + 1)?.into(),
    })
}
