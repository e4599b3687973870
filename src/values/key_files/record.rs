//! Turns the fields of a record into a key or a directory, in the same way for every format.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_client::gotext::{parse_int, quote};
use quorate_proto::etcdserverpb::PutRequest;
use quorate_proto::tree_path::is_path;
use serde_json::{Map, Value};

use super::{line::Line, source::Progress};
use crate::lossless::from_lossless;

/// The history of a key. Each cluster counts these itself, so no import can write them.
const REVISIONS: [&str; 3] = ["version", "create_revision", "mod_revision"];
/// The same in Consul's HTTP API.
const CONSUL_INDEXES: [&str; 3] = ["createindex", "modifyindex", "lockindex"];

/// The program that has written a record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Keys and values are text or `{"base64": "…"}`, and a lease is hexadecimal.
    Quorate,
    /// Keys and values are base64, a lease is decimal, and an empty value is left out.
    Etcd,
    /// Keys are text, and values are base64.
    Consul,
}

/// The fields of a record, by their names in lower case.
#[derive(Default)]
pub(super) struct Fields(Map<String, Value>);

impl Fields {
    pub(super) fn add(&mut self, name: &str, value: Value) -> Result<(), String> {
        match self.0.insert(name.trim().to_lowercase(), value) {
            Some(_) => Err(format!(
                "the field {} is there twice",
                quote(name.as_bytes())
            )),
            None => Ok(()),
        }
    }

    /// Removes a field. Null counts as absent.
    pub(super) fn take(&mut self, name: &str) -> Option<Value> {
        self.0.remove(name).filter(|value| !value.is_null())
    }

    /// Removes a field that is a number, or a text with one.
    pub(super) fn take_number<T: std::str::FromStr>(
        &mut self,
        name: &str,
    ) -> Result<Option<T>, String> {
        let parse = |value| match value {
            Value::String(text) => text.parse(),
            other => other.to_string().parse(),
        };
        let number = self.take(name).map(parse).transpose();
        number.map_err(|_| format!(r#""{name}" must be a whole number"#))
    }

    /// Refuses the fields that have not been taken.
    pub(super) fn refuse_rest(&self) -> Result<(), String> {
        match self.0.iter().find(|(_, value)| !value.is_null()) {
            Some((name, _)) => Err(format!(
                "import cannot write the field {}; correct its name, or remove it",
                quote(name.as_bytes())
            )),
            None => Ok(()),
        }
    }

    /// Whether these are the fields of a response of etcd, and not those of a key.
    pub(super) fn is_response(&self) -> bool {
        self.0.contains_key("header") && !self.0.contains_key("key")
    }

    /// Recognises the writer of a JSON object that stands alone.
    pub(super) fn dialect(&self) -> Result<Dialect, String> {
        if self.0.contains_key("flags") {
            return Ok(Dialect::Consul);
        }
        // Our rows always have a lease, which is null or a string.
        let has_our_lease = self.0.get("lease").is_some_and(|lease| !lease.is_number());
        let revision = self.0.get("create_revision").or(self.0.get("mod_revision"));
        if revision.is_none_or(|revision| has_our_lease && revision.is_number()) {
            return Ok(Dialect::Quorate);
        }
        // A filter may have decoded the key or the value, and text such as "/app" is valid base64.
        Err(
            "this is one key from the JSON of etcdctl, which may be in base64; import that whole \
             output, with \"kvs\""
                .into(),
        )
    }

    fn take_bytes(&mut self, name: &str) -> Result<Option<Vec<u8>>, String> {
        let convert = |value: Value| {
            from_lossless(&value).ok_or_else(|| match value {
                Value::Object(_) | Value::Array(_) => format!(
                    r#""{name}" is a structure, so its exact bytes are unknown; use export, or write it as a string"#
                ),
                _ => format!(r#""{name}" must be a string or {{"base64": "..."}}"#),
            })
        };
        self.take(name).map(convert).transpose()
    }

    fn take_base64(&mut self, name: &str) -> Result<Option<Vec<u8>>, String> {
        let convert = |value: Value| {
            from_base64(&value).ok_or_else(|| {
                format!(r#""{name}" must be base64, as etcdctl and Consul write it"#)
            })
        };
        self.take(name).map(convert).transpose()
    }

    fn skip_numbers(&mut self, names: [&str; 3]) -> Result<(), String> {
        for name in names {
            self.take_number::<u64>(name)?;
        }
        Ok(())
    }
}

/// Converts records, and passes them on.
pub(super) struct Records<'a> {
    pub progress: &'a Progress,
    sink: &'a mut dyn FnMut(Line) -> bool,
    /// etcd leaves out an empty value, and with `--keys-only` all values. So the keys without a value
    /// wait here until one has a value.
    without_value: Vec<Line>,
    has_values: bool,
}

impl<'a> Records<'a> {
    pub(super) fn new(progress: &'a Progress, sink: &'a mut dyn FnMut(Line) -> bool) -> Self {
        Self {
            progress,
            sink,
            without_value: Vec::new(),
            has_values: false,
        }
    }

    pub(super) fn add(&mut self, mut fields: Fields, dialect: Dialect) -> Result<(), String> {
        self.progress.end_record();
        let line = match dialect {
            Dialect::Quorate if fields.0.get("directory").is_some_and(|it| !it.is_null()) => {
                directory(fields)?
            }
            Dialect::Quorate => our_key(fields)?,
            Dialect::Consul => consul_key(fields)?,
            Dialect::Etcd => {
                let value = fields.take_base64("value")?;
                self.has_values |= value.is_some();
                let line = etcd_key(fields, value.unwrap_or_default())?;
                if !self.has_values {
                    self.without_value.push(line);
                    return Ok(());
                }
                for earlier in std::mem::take(&mut self.without_value) {
                    self.pass(earlier)?;
                }
                line
            }
        };
        self.pass(line)
    }

    /// Ends a dump of etcd. Returns whether it had keys, and none of them with a value.
    pub(super) fn end_dump(&mut self) -> bool {
        self.has_values = false;
        !self.without_value.is_empty()
    }

    fn pass(&mut self, line: Line) -> Result<(), String> {
        if (self.sink)(line) {
            Ok(())
        } else {
            Err("the import has stopped".into())
        }
    }
}

fn directory(mut fields: Fields) -> Result<Line, String> {
    let path = fields.take_bytes("directory")?.unwrap_or_default();
    let ttl = fields.take_number("expires_millis")?;
    let is_partial = match fields.take("partial") {
        None => false,
        Some(partial) => partial
            .as_bool()
            .ok_or(r#""partial" must be true or false"#)?,
    };
    fields.refuse_rest()?;
    if !path.strip_suffix(b"/").is_some_and(is_path) {
        return Err(r#""directory" must be a path with a final slash, such as "/a/b/""#.into());
    }
    Ok(Line {
        is_directory: true,
        is_partial,
        ttl,
        ..key_line(Some(path), Vec::new(), 0)?
    })
}

fn our_key(mut fields: Fields) -> Result<Line, String> {
    let key = fields.take_bytes("key")?;
    let value = fields.take_bytes("value")?;
    let ttl = fields.take_number("expires_millis")?;
    let lease = match fields.take("lease") {
        None => 0,
        Some(id) => id
            .as_str()
            .and_then(|id| parse_int(id, 16).ok())
            .ok_or(r#""lease" must be a string of hexadecimal digits"#)?,
    };
    fields.skip_numbers(REVISIONS)?;
    fields.refuse_rest()?;
    let value = value.ok_or(r#""value" is missing; an empty value is written as """#)?;
    let line = key_line(key, value, lease)?;
    if ttl.is_some() && !is_path(&line.put.key) {
        return Err(r#"a key with "expires_millis" must be a path, such as "/a/b""#.into());
    }
    Ok(Line { ttl, ..line })
}

fn etcd_key(mut fields: Fields, value: Vec<u8>) -> Result<Line, String> {
    let key = fields.take_base64("key")?;
    let lease = fields.take_number("lease")?;
    fields.skip_numbers(REVISIONS)?;
    fields.refuse_rest()?;
    key_line(key, value, lease.unwrap_or(0))
}

fn consul_key(mut fields: Fields) -> Result<Line, String> {
    let key = fields.take_bytes("key")?;
    // The HTTP API writes an empty value as null.
    let has_value = fields.0.contains_key("value");
    let value = fields.take_base64("value")?;
    if fields.take_number::<u64>("flags")?.unwrap_or(0) != 0 {
        return Err(r#"a key here cannot have Consul's "flags"; set them to 0"#.into());
    }
    for scope in ["namespace", "partition"] {
        if fields.0.get(scope).is_some_and(|name| name == "default") {
            fields.take(scope);
        }
    }
    fields.skip_numbers(CONSUL_INDEXES)?;
    fields.refuse_rest()?;
    if !has_value {
        return Err(r#""value" is missing"#.into());
    }
    key_line(key, value.unwrap_or_default(), 0)
}

fn key_line(key: Option<Vec<u8>>, value: Vec<u8>, lease: i64) -> Result<Line, String> {
    let key = key.ok_or(r#""key" is missing"#)?;
    if key.is_empty() {
        return Err("the key is empty".into());
    }
    Ok(Line {
        put: PutRequest {
            key: key.into(),
            value: value.into(),
            lease,
            ..Default::default()
        },
        is_directory: false,
        is_partial: false,
        ttl: None,
    })
}

fn from_base64(value: &Value) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(value.as_str()?).ok()
}
