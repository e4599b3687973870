//! The definition of a flag: its name, type, default, key in the configuration file, and support.
//!
//! [`super::table`] lists all flags. Parsing, environment variables, the configuration file,
//! the help text and the clap command are made from that one list.

use std::{
    marker::PhantomData,
    ops::Deref,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_client::gotext::{from_nanos, parse_bool, parse_int, parse_nanos, parse_uint};

use crate::urls;

/// Defines a [`TypedFlag`] constant for each entry, and `SECTIONS`, which lists them all.
macro_rules! flags {
    ($($title:literal {
        $(
            $constant:ident: $type:ty = $default:literal,
            $help:literal
            $(, $method:ident($($argument:expr)?))*;
        )*
    })*) => {
        $($(
            #[doc = $help]
            pub(crate) const $constant: &super::definition::TypedFlag<$type> = &{
                use super::definition::{FlagType, TypedFlag, kebab_case};

                const NAME: [u8; stringify!($constant).len()] = kebab_case(stringify!($constant));
                let Ok(name) = str::from_utf8(&NAME) else { panic!("the name of a flag is ASCII") };
                let flag = Flag::new(name, <$type as FlagType>::SYNTAX, $default, $help);
                TypedFlag(flag$(.$method($($argument)?))*, std::marker::PhantomData)
            };
        )*)*

        /// The flags in the order of the help text.
        pub(crate) static SECTIONS: &[Section] = &[
            $(Section { title: $title, flags: &[$(&$constant.0),*] }),*
        ];
    };
}
pub(crate) use flags;

/// The flags under one heading of the help text.
pub(crate) struct Section {
    pub title: &'static str,
    pub flags: &'static [&'static Flag],
}

/// A flag whose value is read as a `T`.
pub(crate) struct TypedFlag<T>(pub Flag, pub PhantomData<T>);

impl<T> Deref for TypedFlag<T> {
    type Target = Flag;

    fn deref(&self) -> &Flag {
        &self.0
    }
}

/// A flag of any type.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Flag {
    pub name: &'static str,
    pub syntax: Syntax,
    /// In the syntax of the flag.
    pub default: &'static str,
    /// The key in the configuration file, with dots between its levels.
    pub file_key: Option<&'static str>,
    pub support: Support,
    /// etcd's warning about a deprecated flag, after the name of the flag.
    pub deprecation: Option<&'static str>,
    /// Set only in [`super::former`].
    pub successor: Option<Successor>,
    /// An imperative sentence without a full stop.
    pub help: &'static str,
}

/// The setting that has replaced a flag.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Successor {
    Flag(&'static Flag),
    /// The feature gate of this name.
    Gate(&'static str),
    /// `--log-level=debug`.
    DebugLevel,
}

/// Whether Quorate supports a flag.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Support {
    Built,
    /// Accepted and checked, but without effect on this server, for this reason.
    NoEffect(&'static str),
    /// Will never be supported, for this reason. Refused unless the value is the default.
    Refused(&'static str),
}

/// The syntax of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Syntax {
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
    /// One of these words, in any case.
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
pub(crate) enum Value {
    Bool(bool),
    Number(i128),
    /// In nanoseconds, as in Go.
    Duration(i64),
    Text(String),
    List(Vec<String>),
}

/// Words or URLs that were separated by commas.
pub(crate) type List = Vec<String>;
/// A path, or `None` if the flag is empty.
pub(crate) type OptionalPath = Option<PathBuf>;

/// A type that a flag can have.
pub(crate) trait FlagType {
    const SYNTAX: Syntax;

    /// Converts a value that [`Self::SYNTAX`] has parsed.
    fn from_value(value: Value) -> Self;
}

macro_rules! flag_types {
    ($($type:ty: $syntax:expr, $variant:ident($value:ident) => $converted:expr;)*) => {$(
        impl FlagType for $type {
            const SYNTAX: Syntax = $syntax;

            fn from_value(value: Value) -> Self {
                let Value::$variant($value) = value else {
                    unreachable!("the type of a flag decides its syntax")
                };
                $converted
            }
        }
    )*};
}

// The casts lose nothing, because the syntax limits each number to the range of its type.
flag_types! {
    bool: Syntax::Bool, Bool(value) => value;
    u32: Syntax::Number { min: 0, max: u32::MAX as i128 }, Number(number) => number as u32;
    u64: Syntax::Number { min: 0, max: u64::MAX as i128 }, Number(number) => number as u64;
    usize: Syntax::Number { min: 0, max: usize::MAX as i128 }, Number(number) => number as usize;
    i64: Syntax::Number { min: i64::MIN as i128, max: i64::MAX as i128 },
        Number(number) => number as i64;
    Duration: Syntax::Duration, Duration(nanos) => from_nanos(nanos);
    String: Syntax::Text, Text(text) => text;
    OptionalPath: Syntax::Text, Text(text) => (!text.is_empty()).then(|| text.into());
    List: Syntax::List, List(words) => words;
}

impl Syntax {
    /// Whether the flag needs no value: the next argument is never its value.
    pub(crate) fn is_bare(self) -> bool {
        matches!(self, Syntax::Bool | Syntax::Anything)
    }

    /// Parses a value.
    ///
    /// # Errors
    /// What was expected instead, for the end of the error message.
    pub(crate) fn parse(self, text: &str) -> Result<Value, String> {
        let text = without_line_end(text)?;
        match self {
            Syntax::Bool => parse_bool(text)
                .map(Value::Bool)
                .map_err(|_| "expected true or false".to_owned()),
            Syntax::Number { min, max } => parse_int(text, 0)
                .map(i128::from)
                .or_else(|_| parse_uint(text, 0).map(i128::from))
                .ok()
                .filter(|value| (min..=max).contains(value))
                .map(Value::Number)
                .ok_or_else(|| format!("expected a whole number from {min} to {max}")),
            Syntax::Duration => parse_nanos(text).map(Value::Duration).map_err(|_| {
                "expected a duration such as 100ms, 5s or 1h30m (a number needs its unit)"
                    .to_owned()
            }),
            Syntax::Text | Syntax::Anything => Ok(Value::Text(text.to_owned())),
            Syntax::Choice(words) => {
                match words.iter().find(|word| word.eq_ignore_ascii_case(text)) {
                    Some(word) => Ok(Value::Text((*word).to_owned())),
                    None => Err(format!("expected one of {}", quoted(words))),
                }
            }
            Syntax::Urls if text.is_empty() => Ok(Value::List(Vec::new())),
            Syntax::Urls => urls::parse_list(text)
                .map(Value::List)
                .map_err(|error| error.to_string()),
            Syntax::List if text.is_empty() => Ok(Value::List(Vec::new())),
            Syntax::List => Ok(Value::List(
                text.split(',').map(|word| word.trim().to_owned()).collect(),
            )),
        }
    }

    /// The placeholder of the value in the help text. Empty if no value is needed.
    pub(crate) fn placeholder(self) -> &'static str {
        match self {
            Syntax::Bool | Syntax::Anything => "",
            Syntax::Number { .. } => "NUMBER",
            Syntax::Duration => "DURATION",
            Syntax::Text => "TEXT",
            Syntax::Choice(_) => "WORD",
            Syntax::Urls => "URLS",
            Syntax::List => "LIST",
        }
    }
}

// These methods run at compile time, so a failed assertion is a compile error.
impl Flag {
    /// Defines a flag that works and has the same name in the configuration file.
    pub(crate) const fn new(
        name: &'static str,
        syntax: Syntax,
        default: &'static str,
        help: &'static str,
    ) -> Self {
        Self {
            name,
            syntax,
            default,
            file_key: Some(name),
            support: Support::Built,
            deprecation: None,
            successor: None,
            help,
        }
    }

    /// Accepts only these words.
    pub(crate) const fn one_of(self, words: &'static [&'static str]) -> Self {
        assert!(
            matches!(self.syntax, Syntax::Text),
            "one_of needs the type String"
        );
        Self {
            syntax: Syntax::Choice(words),
            ..self
        }
    }

    /// Accepts only URLs.
    pub(crate) const fn urls(self) -> Self {
        assert!(
            matches!(self.syntax, Syntax::List),
            "urls needs the type List"
        );
        Self {
            syntax: Syntax::Urls,
            ..self
        }
    }

    /// Accepts only numbers up to `limit`.
    pub(crate) const fn at_most(self, limit: i128) -> Self {
        match self.syntax {
            Syntax::Number { min, max } if limit <= max => Self {
                syntax: Syntax::Number { min, max: limit },
                ..self
            },
            _ => panic!("at_most needs an integer type that can hold the limit"),
        }
    }

    /// Sets the key in the configuration file.
    pub(crate) const fn file_key(self, key: &'static str) -> Self {
        Self {
            file_key: Some(key),
            ..self
        }
    }

    /// Leaves the flag out of the configuration file.
    pub(crate) const fn not_in_file(self) -> Self {
        Self {
            file_key: None,
            ..self
        }
    }

    /// Accepts the flag, but warns that it has no effect.
    pub(crate) const fn no_effect(self, why: &'static str) -> Self {
        Self {
            support: Support::NoEffect(why),
            ..self
        }
    }

    /// Refuses every value except the default.
    pub(crate) const fn refused(self, why: &'static str) -> Self {
        Self {
            support: Support::Refused(why),
            ..self
        }
    }

    /// Warns that the flag is deprecated whenever it is given.
    pub(crate) const fn deprecated(self, warning: &'static str) -> Self {
        Self {
            deprecation: Some(warning),
            ..self
        }
    }

    /// The name of its environment variable.
    pub(crate) fn env_name(&self) -> String {
        format!("ETCD_{}", self.name.replace('-', "_").to_ascii_uppercase())
    }

    /// The default as a value. A test parses all of them.
    pub(crate) fn default_value(&self) -> Value {
        self.syntax
            .parse(self.default)
            .expect("every default in the table is of its flag's syntax")
    }
}

/// Converts `DATA_DIR` to `data-dir`.
pub(crate) const fn kebab_case<const N: usize>(constant: &str) -> [u8; N] {
    let mut name = [0; N];
    let mut at = 0;
    while at < N {
        let byte = constant.as_bytes()[at];
        name[at] = if byte == b'_' {
            b'-'
        } else {
            byte.to_ascii_lowercase()
        };
        at += 1;
    }
    name
}

fn quoted(words: &[&str]) -> String {
    let words: Vec<String> = words
        .iter()
        .filter(|word| !word.is_empty())
        .map(|word| format!("\"{word}\""))
        .collect();
    words.join(", ")
}

/// Removes a final line end, which comes from a file with the line ends of Windows, from a secret
/// of Kubernetes, or from a block of YAML.
fn without_line_end(given: &str) -> Result<&str, String> {
    let text = quorate_net::text::without_line_end(given);
    if text.contains('\r') {
        return Err("expected no carriage return in it".to_owned());
    }
    // etcd keeps the line end. A member must not overlook such a directory, and start empty.
    let is_in_use = |suffix| Path::new(&format!("{given}{suffix}")).exists();
    if text != given && ["", ".etcd"].into_iter().any(is_in_use) {
        return Err(
            "expected no line end in the name of an existing file or directory; rename it"
                .to_owned(),
        );
    }
    Ok(text)
}
