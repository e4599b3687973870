//! Reads JSON, one record at a time: objects, arrays of them, and responses of etcd with `kvs`.

use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::error::Category;

use super::{
    error::ReadError,
    record::{Dialect, Fields, Records},
    source::Input,
};

pub(super) fn read(input: Input<'_>, records: &mut Records<'_>) -> Result<(), ReadError> {
    let mut parser = serde_json::Deserializer::from_reader(input);
    loop {
        match parser.end() {
            Ok(()) => break,
            Err(error) if error.is_io() => return Err(ReadError::Io(error.into())),
            // Another document follows.
            Err(_) => {}
        }
        let document = Part {
            records,
            dialect: None,
        };
        document.deserialize(&mut parser).map_err(explain)?;
    }
    if records.progress.is_cut() {
        return Err(ReadError::Cut);
    }
    Ok(())
}

fn explain(error: serde_json::Error) -> ReadError {
    let (line, column) = (error.line(), error.column());
    let text = error.to_string();
    let cause = text.trim_end_matches(&format!(" at line {line} column {column}"));
    let reason = match error.classify() {
        Category::Io => return ReadError::Io(error.into()),
        Category::Eof => "the input is cut: it ends inside an object or an array".to_owned(),
        Category::Syntax if cause == "invalid unicode code point" => {
            quorate_net::text::NOT_UNICODE.to_owned()
        }
        Category::Syntax => format!("invalid JSON at column {column}: {cause}"),
        // The parser's text would quote the data.
        Category::Data if cause.starts_with("invalid type") => {
            r#"expected an object with "key" and "value""#.to_owned()
        }
        Category::Data => cause.to_owned(),
    };
    ReadError::Invalid { line, reason }
}

/// An object or an array, at any depth.
struct Part<'p, 'r> {
    records: &'p mut Records<'r>,
    /// It is known inside a response of etcd.
    dialect: Option<Dialect>,
}

impl<'de> DeserializeSeed<'de> for Part<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Part<'_, '_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object or an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let Self { records, dialect } = self;
        while let Some(()) = items.next_element_seed(Part { records, dialect })? {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let Self { records, dialect } = self;
        let mut fields = Fields::default();
        let mut has_keys = false;
        while let Some(name) = object.next_key::<String>()? {
            if name == "kvs" {
                let dialect = Some(Dialect::Etcd);
                object.next_value_seed(Part { records, dialect })?;
                has_keys = true;
            } else {
                // The value of `serde_json` would take the last of two equal names inside it.
                let value: yaml_serde::Value = object.next_value()?;
                let value = serde_json::to_value(value).map_err(de::Error::custom)?;
                fields.add(&name, value).map_err(de::Error::custom)?;
            }
        }
        let done = if has_keys || fields.is_response() {
            end_response(fields, has_keys, records)
        } else {
            let dialect = dialect.map_or_else(|| fields.dialect(), Ok);
            dialect.and_then(|dialect| records.add(fields, dialect))
        };
        done.map_err(de::Error::custom)
    }
}

/// Checks that a response of etcd has all keys of its range, with their values.
fn end_response(
    mut fields: Fields,
    has_keys: bool,
    records: &mut Records<'_>,
) -> Result<(), String> {
    records.progress.end_record();
    fields.take("header");
    let count: Option<u64> = fields.take_number("count")?;
    let has_more = fields.take("more").is_some_and(|more| more == true);
    fields.refuse_rest()?;
    if has_more || (!has_keys && count.unwrap_or(0) > 0) {
        return Err("the response lacks keys, as after `get --limit` or `--count-only`".into());
    }
    if records.end_dump() {
        return Err(
            r#"no key has a value, as after `get --keys-only`; if they are empty, add "value":"""#
                .into(),
        );
    }
    Ok(())
}
