//! The definition of a flag: name, kind, default, key in the configuration file, and whether it
//! works here.
//!
//! [`super::flags`] lists all flags. Parsing, environment variables, the configuration file, the
//! help text and the clap command are made from that one list.

use super::{
    super::gotext::{parse_bool, parse_int, parse_nanos, parse_uint},
    urls,
};

/// One flag.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    pub name: &'static str,
    pub kind: Kind,
    /// In the syntax of the flag.
    pub default: &'static str,
    pub file_key: FileKey,
    pub state: State,
    /// An imperative sentence without a full stop.
    pub help: &'static str,
}

/// The key of a flag in the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKey {
    /// The flag's name, at the top level.
    Same,
    /// Under this path.
    Path(&'static [&'static str]),
    /// None.
    Absent,
}

/// Whether a flag works here.
#[derive(Clone, Copy, Debug)]
pub enum State {
    /// It works.
    Built,
    /// Accepted and checked, but without effect on this server, for this reason.
    NoEffect(&'static str),
    /// Will never be supported, for this reason. Refused unless the value is the default.
    Refused(&'static str),
}

/// The syntax of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `--flag`, `--flag=true`, `--flag=false`.
    Bool,
    /// An integer in `[min, max]`.
    Number {
        min: i128,
        max: i128,
    },
    /// Go's notation, such as `1h0m0s`, `100ms` or `1µs`. In nanoseconds.
    Duration,
    Text,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// URLs separated by commas, sorted and without duplicates. May be empty.
    Urls,
    /// Words separated by commas.
    List,
    /// Any value. etcd accepts such flags for old scripts and ignores them.
    Anything,
}

/// A checked value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Bool(bool),
    Number(i128),
    /// In nanoseconds, as in Go.
    Duration(i64),
    Text(String),
    List(Vec<String>),
}

impl Kind {
    pub const UINT: Kind = Kind::Number { min: 0, max: u64::MAX as i128 };
    pub const UINT32: Kind = Kind::Number { min: 0, max: u32::MAX as i128 };
    pub const INT: Kind = Kind::Number { min: i64::MIN as i128, max: i64::MAX as i128 };

    /// Whether the flag needs no value: the next argument is never its value.
    pub fn is_bare(self) -> bool {
        matches!(self, Kind::Bool | Kind::Anything)
    }

    /// Parses a value.
    ///
    /// # Errors
    /// What was expected instead, for the end of the error message.
    pub fn parse(self, text: &str) -> Result<Value, String> {
        match self {
            Kind::Bool => parse_bool(text).map(Value::Bool).map_err(|_| "expected true or false".to_owned()),
            Kind::Number { min, max } => parse_int(text, 0)
                .map(i128::from)
                .or_else(|_| parse_uint(text, 0).map(i128::from))
                .ok()
                .filter(|value| (min..=max).contains(value))
                .map(Value::Number)
                .ok_or_else(|| format!("expected a whole number from {min} to {max}")),
            Kind::Duration => parse_nanos(text)
                .map(Value::Duration)
                .map_err(|_| "expected a duration such as 100ms, 5s or 1h30m (a number needs its unit)".to_owned()),
            Kind::Text | Kind::Anything => Ok(Value::Text(text.to_owned())),
            Kind::Choice(words) if words.contains(&text) => Ok(Value::Text(text.to_owned())),
            Kind::Choice(words) => Err(format!("expected one of {}", quoted(words))),
            Kind::Urls if text.is_empty() => Ok(Value::List(Vec::new())),
            Kind::Urls => urls::parse_list(text).map(Value::List).map_err(|error| error.to_string()),
            Kind::List if text.is_empty() => Ok(Value::List(Vec::new())),
            Kind::List => Ok(Value::List(text.split(',').map(|word| word.trim().to_owned()).collect())),
        }
    }

    /// The placeholder of the value in the help text. Empty if no value is needed.
    pub fn placeholder(self) -> &'static str {
        match self {
            Kind::Bool | Kind::Anything => "",
            Kind::Number { .. } => "NUMBER",
            Kind::Duration => "DURATION",
            Kind::Text => "TEXT",
            Kind::Choice(_) => "WORD",
            Kind::Urls => "URLS",
            Kind::List => "LIST",
        }
    }
}

impl Flag {
    /// A flag that works and has the same name in the configuration file.
    pub const fn new(name: &'static str, kind: Kind, default: &'static str, help: &'static str) -> Self {
        Self { name, kind, default, file_key: FileKey::Same, state: State::Built, help }
    }

    /// Has this key in the configuration file.
    pub const fn at(mut self, path: &'static [&'static str]) -> Self {
        self.file_key = FileKey::Path(path);
        self
    }

    /// Cannot be set in the configuration file.
    pub const fn not_in_file(mut self) -> Self {
        self.file_key = FileKey::Absent;
        self
    }

    /// Is accepted without effect.
    pub const fn no_effect(mut self, why: &'static str) -> Self {
        self.state = State::NoEffect(why);
        self
    }

    /// Will never be supported.
    pub const fn refused(mut self, why: &'static str) -> Self {
        self.state = State::Refused(why);
        self
    }

    /// The name of its environment variable.
    pub fn env_name(&self) -> String {
        format!("ETCD_{}", self.name.replace('-', "_").to_ascii_uppercase())
    }

    /// The default as a value. A test parses all of them.
    pub fn default_value(&self) -> Value {
        self.kind.parse(self.default).expect("every default in the table is of its flag's kind")
    }

    /// Whether `value` has the same effect as leaving the flag out.
    pub fn acts_like_default(&self, value: &Value) -> bool {
        *value == self.default_value()
    }
}

fn quoted(words: &[&str]) -> String {
    let words: Vec<String> = words.iter().map(|word| format!("\"{word}\"")).collect();
    words.join(", ")
}
