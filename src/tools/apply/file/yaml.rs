//! YAML as a tree in which each node has its line, and each scalar its spelling.
//!
//! The place of a scalar decides its type, so `no`, `010` and `1.10` stay texts. An error never
//! quotes a scalar, which could be a part of a password.

use std::{collections::HashMap, sync::Arc};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use granit_parser::{Event, Parser, ScalarStyle, Tag};

use crate::apply::error::{Place, Result};

/// A valid file needs six levels. The limit also ends an alias that refers to itself.
const DEPTH_MAX: usize = 16;
/// With its aliases replaced, a file may have this many times its size, and [`SPARE_BYTES`].
const GROWTH_MAX: usize = 16;
const SPARE_BYTES: usize = 16 << 20;
/// What a node counts against that limit, besides its text.
const NODE_BYTES: usize = 32;

/// What `!!` stands for.
const STANDARD_TAGS: &str = "tag:yaml.org,2002:";
const UNKNOWN_TAG: &str = "only the tags !!str and !!binary are known; put a text with ! in quotes";

pub(super) struct Node {
    pub place: Place,
    pub value: Value,
}

pub(super) enum Value {
    Null,
    Text(String),
    /// A scalar with the tag `!!binary`.
    Binary(Bytes),
    List(Vec<Node>),
    Mapping(Vec<(Node, Node)>),
}

/// The entries of a mapping whose names are known.
pub(super) struct Fields<'n>(Vec<(&'n str, &'n Node)>);

/// Returns the documents that are not empty.
pub(super) fn parse(file: &Arc<str>, text: &str) -> Result<Vec<Node>> {
    let mut tree = Tree {
        file: file.clone(),
        events: Vec::new(),
        anchors: HashMap::new(),
    };
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| {
            let message = error.info();
            let without_quote = message.split(": `").next().unwrap_or_default();
            let place = tree.place(error.marker().line());
            place.invalid(format_args!("this is not valid YAML: {without_quote}"))
        })?;
        if let Some(anchor) = event.anchor_id() {
            tree.anchors.insert(anchor, tree.events.len());
        }
        if event.is_node() || is_end(&event) {
            tree.events.push((event, span.start.line()));
        }
    }

    let mut bytes_left = GROWTH_MAX * text.len() + SPARE_BYTES;
    let mut documents = Vec::new();
    let mut at = 0;
    while at < tree.events.len() {
        documents.push(tree.node(&mut at, 0, &mut bytes_left)?);
    }
    documents.retain(|document| !document.is_null());
    Ok(documents)
}

/// The events of a file, from which its nodes are built.
struct Tree<'t> {
    file: Arc<str>,
    /// Each has its line.
    events: Vec<(Event<'t>, usize)>,
    /// The position of the event that each anchor marks.
    anchors: HashMap<usize, usize>,
}

impl Tree<'_> {
    fn place(&self, line: usize) -> Place {
        let file = self.file.clone();
        Place { file, line }
    }

    /// Checks the event with the name of an entry.
    fn refuse_merge(&self, at: usize) -> Result<()> {
        let (event, line) = &self.events[at];
        let is_merge = matches!(event.scalar(), Some(("<<", ScalarStyle::Plain { .. })));
        if is_merge && event.tag().is_none() {
            let reason = "merges with << are not supported; write the entries out";
            return Err(self.place(*line).invalid(reason));
        }
        Ok(())
    }

    /// Builds the node that begins with the event `at`, and moves `at` behind it.
    fn node(&self, at: &mut usize, depth: usize, bytes_left: &mut usize) -> Result<Node> {
        let (event, line) = &self.events[*at];
        *at += 1;
        let place = self.place(*line);
        if depth > DEPTH_MAX {
            return Err(place.invalid(format_args!("this has more than {DEPTH_MAX} levels")));
        }
        let size = NODE_BYTES + event.scalar().map_or(0, |(text, _)| text.len());
        *bytes_left = bytes_left
            .checked_sub(size)
            .ok_or_else(|| place.invalid("aliases repeat this too often; use fewer of them"))?;

        let value = match event {
            Event::Alias { anchor_id, .. } => {
                let start = self.anchors.get(anchor_id).copied();
                let mut start = start.ok_or_else(|| place.invalid("this alias has no anchor"))?;
                self.node(&mut start, depth + 1, bytes_left)?.value
            }
            Event::Scalar { value, style, .. } => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                scalar(value, is_plain, event.tag(), &place)?
            }
            _ if event.tag().is_some() => return Err(place.invalid(UNKNOWN_TAG)),
            _ => {
                let mut children = Vec::new();
                while !is_end(&self.events[*at].0) {
                    let is_mapping = matches!(event, Event::MappingStart { .. });
                    if is_mapping && children.len().is_multiple_of(2) {
                        self.refuse_merge(*at)?;
                    }
                    children.push(self.node(at, depth + 1, bytes_left)?);
                }
                *at += 1;
                match event {
                    Event::SequenceStart { .. } => Value::List(children),
                    _ => mapping(children),
                }
            }
        };
        Ok(Node { place, value })
    }
}

fn is_end(event: &Event<'_>) -> bool {
    matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. })
}

fn scalar(text: &str, is_plain: bool, tag: Option<&Tag>, place: &Place) -> Result<Value> {
    let name = tag.map(|tag| tag.suffix_in_namespace(STANDARD_TAGS));
    match name.as_ref().map(Option::as_deref) {
        None if is_plain && matches!(text, "" | "~" | "null" | "Null" | "NULL") => Ok(Value::Null),
        None | Some(Some("str")) => Ok(Value::Text(text.to_owned())),
        Some(Some("binary")) => from_base64(text, place).map(Value::Binary),
        Some(_) => Err(place.invalid(UNKNOWN_TAG)),
    }
}

pub(super) fn from_base64(text: &str, place: &Place) -> Result<Bytes> {
    let joined: String = text.split_ascii_whitespace().collect();
    let decoded = BASE64_STANDARD.decode(joined);
    Ok(decoded
        .map_err(|_| place.invalid("this is not valid base64"))?
        .into())
}

/// Pairs the names and values of a mapping.
fn mapping(children: Vec<Node>) -> Value {
    let mut children = children.into_iter();
    let mut entries = Vec::new();
    while let (Some(name), Some(mut value)) = (children.next(), children.next()) {
        // The parser finds a missing value only in the next line.
        if value.is_null() {
            value.place = name.place.clone();
        }
        entries.push((name, value));
    }
    Value::Mapping(entries)
}

impl Node {
    pub(super) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub(super) fn is_mapping(&self) -> bool {
        matches!(self.value, Value::Mapping(_))
    }

    pub(super) fn text(&self) -> Result<&str> {
        match &self.value {
            Value::Text(text) => Ok(text),
            _ => self.expected("a text, perhaps in quotes"),
        }
    }

    /// Returns a text that is not empty.
    pub(super) fn name(&self) -> Result<&str> {
        match self.text()? {
            "" => Err(self.place.invalid("this name is empty")),
            name => Ok(name),
        }
    }

    pub(super) fn bytes(&self) -> Result<Bytes> {
        match &self.value {
            Value::Binary(bytes) => Ok(bytes.clone()),
            _ => Ok(Bytes::copy_from_slice(self.text()?.as_bytes())),
        }
    }

    pub(super) fn truth(&self) -> Result<bool> {
        match self.text() {
            Ok("true" | "True" | "TRUE") => Ok(true),
            Ok("false" | "False" | "FALSE") => Ok(false),
            _ => self.expected("true or false"),
        }
    }

    pub(super) fn list(&self) -> Result<&[Self]> {
        match &self.value {
            Value::List(items) => Ok(items),
            _ => self.expected("a list, such as [a, b] or []"),
        }
    }

    pub(super) fn entries(&self) -> Result<&[(Self, Self)]> {
        match &self.value {
            Value::Mapping(entries) => Ok(entries),
            _ => self.expected("entries of the form NAME: ..., or {}"),
        }
    }

    /// Returns the entries of a mapping that has only `known` names, and each at most once.
    pub(super) fn fields(&self, known: &[&str]) -> Result<Fields<'_>> {
        let mut fields = Fields(Vec::new());
        for (name, value) in self.entries()? {
            let Some(text) = name.text().ok().filter(|text| known.contains(text)) else {
                let known = known.join(", ");
                let reason = format!("this line has an unknown field; the fields are {known}");
                return Err(name.place.invalid(reason));
            };
            if fields.get(text).is_some() {
                let reason = format!("the field {text} is given twice; keep one");
                return Err(name.place.invalid(reason));
            }
            fields.0.push((text, value));
        }
        Ok(fields)
    }

    pub(super) fn expected<T>(&self, what: &str) -> Result<T> {
        let lack = if self.is_null() {
            "a value is missing or null: "
        } else {
            ""
        };
        Err(self.place.invalid(format_args!("{lack}expected {what}")))
    }
}

impl<'n> Fields<'n> {
    pub(super) fn get(&self, name: &str) -> Option<&'n Node> {
        let found = self.0.iter().find(|(field, _)| *field == name);
        found.map(|(_, value)| *value)
    }

    /// Returns the field if there is exactly one.
    pub(super) fn only(&self) -> Option<(&'n str, &'n Node)> {
        self.0.first().copied().filter(|_| self.0.len() == 1)
    }

    /// Drops the fields that have no value.
    pub(super) fn without_nulls(mut self) -> Self {
        self.0.retain(|(_, value)| !value.is_null());
        self
    }
}
