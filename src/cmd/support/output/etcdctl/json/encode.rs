//! serde_json with the escapes of Go's encoder.

use std::io::{self, Write};

use prost::Name;
use quorate_proto::json::{JsonMessage, Style};
use serde::Serialize;
use serde_json::{
    Serializer,
    ser::{CompactFormatter, Formatter},
};

use crate::cmd::support::error::CliError;

/// Writes a value on one line.
pub(crate) fn line(out: &mut dyn Write, value: &impl Serialize) -> Result<(), CliError> {
    value
        .serialize(&mut Serializer::with_formatter(&mut *out, GoFormatter))
        .map_err(io::Error::from)?;
    Ok(out.write_all(b"\n")?)
}

/// The compact format, with those characters escaped that could end a script element on a web page,
/// as in Go.
struct GoFormatter;

impl Formatter for GoFormatter {
    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        fragment: &str,
    ) -> io::Result<()> {
        let mut rest = fragment;
        while let Some(at) = rest.find(['<', '>', '&', '\u{2028}', '\u{2029}']) {
            CompactFormatter.write_string_fragment(writer, &rest[..at])?;
            let c = rest[at..]
                .chars()
                .next()
                .expect("a character was found there");
            write!(writer, "\\u{:04x}", c as u32)?;
            rest = &rest[at + c.len_utf8()..];
        }
        CompactFormatter.write_string_fragment(writer, rest)
    }
}

/// A message without changes.
pub(crate) fn plain(message: &impl Name) -> JsonMessage {
    JsonMessage::new(message, Style::Etcdctl)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_of_markup_are_escaped() {
        let mut out = Vec::new();
        line(&mut out, &"a<b>&\u{2028}\"\n\u{1}é").unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "\"a\\u003cb\\u003e\\u0026\\u2028\\\"\\n\\u0001é\"\n"
        );
    }
}
