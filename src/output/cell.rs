//! Rows of named cells: the data that a command prints, independent of the layout.

use bytes::Bytes;
use console::Color;
use quorate_client::gotext::{Hex16, human_bytes};
use serde_json::Value;

use super::decode::{Decode, printable};

/// Cells with the names of their columns, in `snake_case`.
pub type Row<'n> = Vec<(&'n str, Cell)>;

#[derive(Clone, Debug)]
pub enum Cell {
    /// Text, a number, a truth value, a structure, or null for an unknown value.
    Data(Value),
    /// Text that has a colour on a terminal.
    Coloured(Color, String),
    /// A number of bytes. Tables round it and add a unit.
    Size(i64),
    /// A key, shown as `--decode` requires.
    Key(Bytes),
    /// The value of a key, shown as `--decode` requires.
    Value(Bytes),
}

/// Builds a [`Row`]: `row!["name" => "a", "size" => Cell::Size(3)]`.
#[macro_export]
macro_rules! row {
    ($($name:literal => $cell:expr),* $(,)?) => {
        vec![$(($name, $crate::Cell::from($cell))),*]
    };
}

impl<T: Into<Value>> From<T> for Cell {
    fn from(value: T) -> Self {
        Self::Data(value.into())
    }
}

impl Cell {
    /// An unknown or absent value.
    pub const NULL: Self = Self::Data(Value::Null);

    /// A member id, in the form that commands accept.
    pub fn member(id: u64) -> Self {
        format!("{id:x}").into()
    }

    /// A lease id, in the form that commands accept. Null for no lease.
    pub fn lease(id: i64) -> Self {
        (id != 0).then(|| Hex16(id).to_string()).into()
    }

    /// The cell for JSON and YAML.
    pub fn data(&self, decode: Decode) -> Value {
        match self {
            Self::Data(value) => value.clone(),
            Self::Coloured(_, text) => text.as_str().into(),
            Self::Size(bytes) => (*bytes).into(),
            Self::Key(key) => decode.for_keys().data(key),
            Self::Value(value) => decode.data(value),
        }
    }

    /// The cell as text for programs.
    pub fn text(&self, decode: Decode) -> String {
        match self.data(decode) {
            Value::Null => String::new(),
            Value::String(text) => text,
            Value::Array(list)
                if matches!(self, Self::Data(_)) && list.iter().all(Value::is_string) =>
            {
                list.iter()
                    .filter_map(Value::as_str)
                    .collect::<Vec<_>>()
                    .join(",")
            }
            other => other.to_string(),
        }
    }

    /// The cell as text for people. It cannot control a terminal.
    pub fn display(&self, decode: Decode) -> String {
        match self {
            Self::Size(bytes) => human_bytes((*bytes).max(0).unsigned_abs()),
            Self::Key(key) => decode.display_key(key),
            Self::Value(value) => decode.display(value),
            _ => printable(self.text(decode).as_bytes()),
        }
    }
}
