//! Finds a text in a key or its value, also in the fields of a Kubernetes object.

use std::borrow::Cow;

use bytes::Bytes;
use memchr::memmem::Finder;
use quorate_proto::mvccpb::KeyValue;
use serde_json::Value;

use quorate_values::kubernetes;

/// Bytes that are shown on each side of a match.
const CONTEXT_BYTES: usize = 40;

/// A text to search for.
pub struct Pattern {
    finder: Finder<'static>,
    ignores_case: bool,
}

/// The first place at which a key or its value has the text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Match {
    Key,
    /// The part of the line around it.
    Value(Bytes),
    /// A field of a Kubernetes object, such as `spec.containers[0].image: nginx`.
    Field(Bytes),
}

impl Pattern {
    /// Prepares a search. `ignores_case` applies to ASCII letters.
    pub fn new(text: &[u8], ignores_case: bool) -> Self {
        Self {
            finder: Finder::new(&folded(text, ignores_case)).into_owned(),
            ignores_case,
        }
    }

    /// Searches the key, then the decoded object, and then the stored bytes. Only these have the
    /// data of a secret as text.
    pub fn find_in(&self, kv: &KeyValue) -> Option<Match> {
        if self.position_in(&kv.key).is_some() {
            return Some(Match::Key);
        }
        let object = kubernetes::decode(&kv.value).or_else(|| custom_resource(&kv.value));
        let field = object.and_then(|object| self.find_field(&object, &mut String::new()));
        field
            .map(Match::Field)
            .or_else(|| self.excerpt(&kv.value).map(Match::Value))
    }

    /// Searches the fields below `path`, each in the form `path: value`.
    fn find_field(&self, value: &Value, path: &mut String) -> Option<Bytes> {
        let mut find_below = |step: String, value| {
            let length = path.len();
            path.push_str(&step);
            let found = self.find_field(value, path);
            path.truncate(length);
            found
        };
        let text = match value {
            Value::Object(fields) => {
                return fields
                    .iter()
                    .find_map(|(name, value)| find_below(format!(".{name}"), value));
            }
            Value::Array(items) => {
                let mut items = items.iter().enumerate();
                return items.find_map(|(at, value)| find_below(format!("[{at}]"), value));
            }
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let name = path.trim_start_matches('.');
        match self.excerpt(text.as_bytes()) {
            Some(excerpt) => Some([name.as_bytes(), b": ", &excerpt].concat().into()),
            None => self.excerpt(format!("{name}: {text}").as_bytes()),
        }
    }

    /// Returns the first match with the text around it, within its line.
    fn excerpt(&self, bytes: &[u8]) -> Option<Bytes> {
        let start = self.position_in(bytes)?;
        let (before, rest) = bytes.split_at(start);
        let (found, after) = rest.split_at(self.finder.needle().len());
        let is_in_line = |byte: &&u8| **byte != b'\n';
        let mut from = start
            - before
                .iter()
                .rev()
                .take(CONTEXT_BYTES)
                .take_while(is_in_line)
                .count();
        let mut to = start
            + found.len()
            + after
                .iter()
                .take(CONTEXT_BYTES)
                .take_while(is_in_line)
                .count();
        // No character of UTF-8 is cut in two.
        let continues_character = |at: usize| bytes.get(at).is_some_and(|byte| byte & 0xc0 == 0x80);
        while from < start && continues_character(from) {
            from += 1;
        }
        while to > start + found.len() && continues_character(to) {
            to -= 1;
        }
        Some(Bytes::copy_from_slice(&bytes[from..to]))
    }

    fn position_in(&self, bytes: &[u8]) -> Option<usize> {
        self.finder.find(&folded(bytes, self.ignores_case))
    }
}

/// Kubernetes stores custom resources as JSON.
fn custom_resource(value: &[u8]) -> Option<Value> {
    let object: Value = serde_json::from_slice(value).ok()?;
    object.get("apiVersion").is_some().then_some(object)
}

fn folded(bytes: &[u8], ignores_case: bool) -> Cow<'_, [u8]> {
    if ignores_case {
        bytes.to_ascii_lowercase().into()
    } else {
        bytes.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(text: &str, ignores_case: bool, value: &str) -> Option<Match> {
        Pattern::new(text.as_bytes(), ignores_case).find_in(&KeyValue {
            key: "/app/Config".into(),
            value: value.to_owned().into(),
            ..KeyValue::default()
        })
    }

    #[test]
    fn match_is_shown_within_its_line_and_between_whole_characters() {
        assert_eq!(find("config", false, ""), None);
        assert_eq!(find("config", true, ""), Some(Match::Key));
        assert_eq!(
            find("db", false, "a\nhost=db:5\nb"),
            Some(Match::Value("host=db:5".into()))
        );
        let around = |count| format!("{0}db{0}", "€".repeat(count));
        assert_eq!(
            find("db", false, &around(50)),
            Some(Match::Value(around(13).into()))
        );
    }

    #[test]
    fn field_of_an_object_is_found_by_its_value_or_with_its_name() {
        let object = r#"{"apiVersion":"a/v1","spec":{"ports":[{"port":80},{"port":443}]}}"#;
        let field = Some(Match::Field("spec.ports[1].port: 443".into()));
        assert_eq!(find("443", false, object), field);
        assert_eq!(find("port: 44", false, object), field);
        assert_eq!(find("port: 8080", false, object), None);
    }
}
