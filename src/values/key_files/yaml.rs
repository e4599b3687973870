//! Reads a YAML list of records. The parser needs the whole file in memory.
//!
//! A value such as `007` or `1.10` must stay as it is written. The parser returns that text only to
//! a reader that asks for a string. So a first pass finds the fields that are no structures.

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize,
    de::{self, DeserializeSeed, MapAccess, SeqAccess, Visitor},
};
use serde_json::Value;
use yaml_serde::Deserializer;

use super::{
    error::ReadError,
    record::{Dialect, Fields, Records},
    source::Input,
};

/// The fields of a record with the types that YAML gives them.
type Typed = BTreeMap<String, Value>;

/// Whether the text begins with an item of a list, after any comments.
pub(super) fn begins_list(text: &str) -> bool {
    let is_preamble = |line: &&str| line.is_empty() || line.starts_with('#') || *line == "---";
    let mut lines = text.split(['\r', '\n']).map(str::trim);
    let first = lines.find(|line| !is_preamble(line));
    first.is_some_and(|line| line == "-" || line.starts_with("- "))
}

pub(super) fn read(input: Input<'_>, records: &mut Records<'_>) -> Result<(), ReadError> {
    let mut bytes = Vec::new();
    input.into_inner().without_limit().read_to_end(&mut bytes)?;
    let text = str::from_utf8(&bytes).map_err(|error| ReadError::Invalid {
        line: bytes[..error.valid_up_to()]
            .split(|byte| *byte == b'\n')
            .count(),
        reason: quorate_net::text::NOT_UNICODE.to_owned(),
    })?;
    refuse_binary_tag(text)?;
    for (first, second) in Deserializer::from_str(text).zip(Deserializer::from_str(text)) {
        let Some(typed) = Option::<Vec<Typed>>::deserialize(first).map_err(explain)? else {
            continue;
        };
        de::Deserializer::deserialize_seq(second, List { typed, records }).map_err(explain)?;
    }
    Ok(())
}

/// The parser would drop the tag `!!binary`, and return the base64 as text. It fails at a tag with
/// one `!`, which also tells a tag from the same letters in a value.
fn refuse_binary_tag(text: &str) -> Result<(), ReadError> {
    if !text.contains("!!binary") {
        return Ok(());
    }
    let changed = text.replace("!!binary", "!binary");
    let mut documents = Deserializer::from_str(&changed);
    let Some(error) = documents.find_map(|it| Option::<Vec<Typed>>::deserialize(it).err()) else {
        return Ok(());
    };
    if !error.to_string().contains("invalid type: enum") {
        return Err(explain(error));
    }
    let reason = "!!binary is not decoded; write {base64: ...} instead".to_owned();
    Err(ReadError::at(error.location().map_or(1, |at| at.line()))(
        reason,
    ))
}

fn explain(error: yaml_serde::Error) -> ReadError {
    let text = error.to_string();
    // The parser's text would quote the data.
    let reason = if text.contains("invalid type") {
        "expected a list whose items have key and value"
    } else {
        let cause = text.split(" at line ").next().unwrap_or_default();
        // The position in the list, such as `.[2]: `, says no more than the line.
        let without_path = cause.strip_prefix('.').and_then(|it| it.split_once(": "));
        without_path.map_or(cause, |(_, cause)| cause)
    };
    ReadError::Invalid {
        line: error.location().map_or(1, |at| at.line()),
        reason: reason.to_owned(),
    }
}

struct List<'l, 'r> {
    typed: Vec<Typed>,
    records: &'l mut Records<'r>,
}

impl<'de> Visitor<'de> for List<'_, '_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let records = self.records;
        for typed in self.typed {
            items.next_element_seed(Item { typed, records })?;
        }
        Ok(())
    }
}

struct Item<'i, 'r> {
    typed: Typed,
    records: &'i mut Records<'r>,
}

impl<'de> DeserializeSeed<'de> for Item<'_, '_> {
    type Value = ();

    fn deserialize<D: de::Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Item<'_, '_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let mut fields = Fields::default();
        while let Some(name) = map.next_key::<String>()? {
            let value = match self.typed.get(&name) {
                Some(Value::Number(_) | Value::Bool(_)) if name != "partial" => {
                    Value::String(map.next_value()?)
                }
                _ => map.next_value()?,
            };
            fields.add(&name, value).map_err(de::Error::custom)?;
        }
        let added = self.records.add(fields, Dialect::Quorate);
        added.map_err(de::Error::custom)
    }
}
