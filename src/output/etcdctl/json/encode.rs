//! serde_json with the escapes of Go's encoder.

use std::io::{self, Write};

use prost::Name;
use quorate_escape::escape_controls;
use quorate_proto::json::{JsonMessage, Style};
use serde::Serialize;

use crate::PrintError;

/// Characters that could end a script element on a web page. Go escapes them.
const MARKUP: [char; 5] = ['<', '>', '&', '\u{2028}', '\u{2029}'];

/// Writes a value on one line.
pub(crate) fn line(out: &mut dyn Write, value: &impl Serialize) -> Result<(), PrintError> {
    let mut json = serde_json::to_string(value).map_err(io::Error::from)?;
    // They occur only within strings.
    for sign in MARKUP {
        if json.contains(sign) {
            json = json.replace(sign, &format!("\\u{:04x}", u32::from(sign)));
        }
    }
    json.push('\n');
    Ok(out.write_all(escape_controls(&json).as_bytes())?)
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
