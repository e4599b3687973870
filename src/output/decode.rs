//! `--decode`: how the bytes of keys and values are shown.

use std::borrow::Cow;

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_client::gotext::quote;
use quorate_escape::{is_safe, push_hex};
use serde_json::Value;

use super::{kubernetes, lossless::lossless, yaml};

/// A way to show bytes. Values that are not of the requested kind are shown as text or bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Decode {
    #[default]
    Auto,
    Utf8,
    Hex,
    Base64,
    Json,
    K8s,
    /// Nothing is decoded.
    #[value(skip)]
    Exact,
}

impl Decode {
    /// Returns the decoding for keys, which are never parsed as documents.
    pub fn for_keys(self) -> Self {
        if matches!(self, Self::Json | Self::K8s) {
            Self::Auto
        } else {
            self
        }
    }

    /// Decodes bytes for JSON and YAML.
    pub fn data(self, bytes: &[u8]) -> Value {
        self.decoded(bytes).unwrap_or_else(|| lossless(bytes))
    }

    /// Decodes bytes for people.
    pub fn display(self, bytes: &[u8]) -> String {
        printable(&self.unescaped(bytes))
    }

    /// Like [`Self::display`], for a caller that escapes the result itself.
    pub fn unescaped(self, bytes: &[u8]) -> Cow<'_, [u8]> {
        let text = match self.decoded(bytes) {
            None => return bytes.into(),
            Some(value) if self == Self::Json => format!("{value:#}"),
            Some(Value::String(text)) => text,
            Some(value) => yaml::document(&value).trim_end().to_owned(),
        };
        text.into_bytes().into()
    }

    /// Decodes a key for people. It takes one line, so that it cannot pass for two keys.
    pub fn display_key(self, key: &[u8]) -> String {
        let text = self.for_keys().display(key);
        if text.contains('\n') || text.contains('\t') {
            return quote(key);
        }
        text
    }

    /// Returns `None` if the bytes are not of this kind.
    fn decoded(self, bytes: &[u8]) -> Option<Value> {
        match self {
            Self::Exact => None,
            Self::Auto => kubernetes::decode(bytes),
            Self::Utf8 => Some(String::from_utf8_lossy(bytes).into()),
            Self::Hex => {
                let mut text = String::new();
                push_hex(&mut text, "", bytes);
                Some(text.into())
            }
            Self::Base64 => Some(BASE64_STANDARD.encode(bytes).into()),
            Self::Json => {
                let value: Value = serde_json::from_slice(bytes).ok()?;
                let is_exact = outline(value.to_string().as_bytes()) == outline(bytes);
                is_exact.then_some(value)
            }
            // Kubernetes stores custom resources as JSON.
            Self::K8s => kubernetes::decode(bytes)
                .or_else(|| Self::Json.decoded(bytes).filter(Value::is_object)),
        }
    }
}

/// Returns the number of fields and the long numbers of a JSON text. Parsing can lose either, so
/// they are compared before and after.
fn outline(json: &[u8]) -> (usize, Vec<String>) {
    let mut bytes = json.iter();
    let mut in_string = false;
    let mut syntax = String::new();
    while let Some(&byte) = bytes.next() {
        match byte {
            b'"' => in_string = !in_string,
            b'\\' => _ = bytes.next(),
            _ if !in_string => syntax.push(byte.into()),
            _ => {}
        }
    }
    let numbers = syntax.split(|c: char| !c.is_ascii_digit() && c != '.');
    let mut long: Vec<_> = numbers
        .filter(|number| number.len() > f64::DIGITS as usize)
        .map(str::to_owned)
        .collect();
    long.sort();
    (syntax.matches(':').count(), long)
}

/// Returns text unchanged. Binary data and text with control characters is quoted and escaped.
pub fn printable(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) if is_safe(text) => text.to_owned(),
        _ => quote(bytes),
    }
}
