//! The structure of a YAML file, as etcd's library (`sigs.k8s.io/yaml`) reads it.
//!
//! - Only the first document counts, and tags are ignored.
//! - Of two equal keys the last counts. A merge (`<<`) also replaces the keys before it.

use std::{collections::BTreeMap, fmt};

use serde::de::{
    Deserialize, Deserializer, EnumAccess, IgnoredAny, MapAccess, SeqAccess, VariantAccess, Visitor,
};

/// A part of a file. Numbers and truth values are texts, because the flag decides their type.
#[derive(Debug)]
pub(crate) enum Node {
    Null,
    Scalar(String),
    List(Vec<Node>),
    Mapping(BTreeMap<String, Node>),
}

/// Parses the first document of a file.
pub(crate) fn parse(text: &str) -> Result<Node, serde_norway::Error> {
    serde_norway::Deserializer::from_str(text)
        .next()
        .map_or(Ok(Node::Null), Node::deserialize)
}

/// Whether a file has a second document that is not empty.
pub(crate) fn has_second_document(text: &str) -> bool {
    let second = serde_norway::Deserializer::from_str(text).nth(1);
    second.is_some_and(|document| !matches!(Node::deserialize(document), Ok(Node::Null)))
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

macro_rules! visit_scalars {
    ($($method:ident: $type:ty),*) => {$(
        fn $method<E>(self, value: $type) -> Result<Node, E> {
            Ok(Node::Scalar(value.to_string()))
        }
    )*};
}

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a value of YAML")
    }

    visit_scalars!(visit_bool: bool, visit_f64: f64, visit_str: &str);
    visit_scalars!(visit_i64: i64, visit_u64: u64, visit_i128: i128, visit_u128: u128);

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_none<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Node, A::Error> {
        tagged.variant::<IgnoredAny>()?.1.newtype_variant()
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose())
            .collect::<Result<_, _>>()
            .map(Node::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Node, A::Error> {
        let mut mapping = BTreeMap::new();
        while let Some((key, value)) = entries.next_entry::<String, Node>()? {
            if key != "<<" {
                mapping.insert(key, value);
                continue;
            }
            let merges = match value {
                Node::List(list) => list,
                single => vec![single],
            };
            // In a list of merges the first counts.
            for merged in merges.into_iter().rev() {
                let Node::Mapping(merged) = merged else {
                    return Err(serde::de::Error::custom("<< needs a mapping"));
                };
                mapping.extend(merged);
            }
        }
        Ok(Node::Mapping(mapping))
    }
}
