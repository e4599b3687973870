//! Writes YAML that every reader, of version 1.1 or 1.2, takes unchanged.
//!
//! The libraries write 1.2. But Kubernetes and Python read 1.1, where `no` is false and `12:30` is a
//! number.

use base64::{Engine, prelude::BASE64_STANDARD};
use memchr::{memchr_iter, memchr2, memchr2_iter};
use quorate_escape::{escape_controls, is_printable_ascii, is_safe};
use serde_json::Value;

/// YAML allows 1,024 characters for a name that has no question mark before it.
const SIMPLE_NAME_BYTES_MAX: usize = 1000;
/// Without quotes, these are no texts.
const RESERVED: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
/// Readers take these as line ends or marks, or refuse them.
const SPECIAL: [char; 5] = ['\u{2028}', '\u{2029}', '\u{feff}', '\u{fffe}', '\u{ffff}'];
const INDENT: &str = "  ";

/// Returns the lines of a document.
pub fn document(value: &Value) -> String {
    let mut out = String::new();
    write_value(&mut out, 0, value);
    out
}

/// Appends a mapping with at least one field, as an item of the outermost list.
pub fn write_item<'n>(out: &mut String, fields: impl IntoIterator<Item = (&'n str, Value)>) {
    out.push_str("- ");
    for (position, (name, value)) in fields.into_iter().enumerate() {
        indent(out, usize::from(position > 0));
        write_field(out, 1, name, &value);
    }
}

/// Returns one line that is also valid within brackets.
pub fn scalar(bytes: &(impl AsRef<[u8]> + ?Sized)) -> String {
    let Ok(text) = str::from_utf8(bytes.as_ref()) else {
        return format!("!!binary {}", BASE64_STANDARD.encode(bytes));
    };
    let is_harmless = |byte: u8| byte.is_ascii_alphanumeric() || b"/_.-".contains(&byte);
    if is_word(text) && text.bytes().all(is_harmless) {
        return text.to_owned();
    }
    quoted(text)
}

/// Returns the name of an entry at this `level` of a mapping, without its colon.
pub fn name(level: usize, name: &(impl AsRef<[u8]> + ?Sized)) -> String {
    let name = scalar(name);
    if name.len() > SIMPLE_NAME_BYTES_MAX {
        return format!("? {name}\n{}", INDENT.repeat(level));
    }
    name
}

/// Returns a text of several lines as a block, which is the value of an entry at this `level`.
/// Returns `None` if a block cannot keep it.
pub fn block(level: usize, text: &str) -> Option<String> {
    let (lines, head) = text.strip_suffix('\n').map_or((text, "|-"), |it| (it, "|"));
    let fits = text.contains('\n')
        && lines.starts_with(|c: char| !c.is_whitespace())
        && !lines.ends_with('\n')
        && !has_special(lines)
        && is_safe(lines)
        && lines.split('\n').all(|line| line == line.trim_end());
    if !fits {
        return None;
    }
    let mut block = String::with_capacity(2 * text.len());
    block.push_str(head);
    for line in lines.split('\n') {
        block.push('\n');
        if !line.is_empty() {
            indent(&mut block, level + 1);
            block.push_str(line);
        }
    }
    Some(block)
}

/// Appends a value and a line end. The current line is already indented to `level`.
fn write_value(out: &mut String, level: usize, value: &Value) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (position, (name, value)) in fields.iter().enumerate() {
                indent(out, if position > 0 { level } else { 0 });
                write_field(out, level, name, value);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (position, item) in items.iter().enumerate() {
                indent(out, if position > 0 { level } else { 0 });
                out.push_str("- ");
                write_value(out, level + 1, item);
            }
        }
        _ => write_scalar(out, level.saturating_sub(1), value),
    }
}

fn write_field(out: &mut String, level: usize, field: &str, value: &Value) {
    if field.len() <= SIMPLE_NAME_BYTES_MAX / 2 && fits_a_line(field) {
        write_line(out, field);
    } else {
        out.push_str(&name(level, field));
    }
    let inner_level = match value {
        Value::Object(fields) if !fields.is_empty() => level + 1,
        Value::Array(items) if !items.is_empty() => level,
        _ => {
            out.push_str(": ");
            return write_scalar(out, level, value);
        }
    };
    out.push_str(":\n");
    indent(out, inner_level);
    write_value(out, inner_level, value);
}

/// Appends a value without parts, and a line end.
fn write_scalar(out: &mut String, level: usize, value: &Value) {
    match value {
        Value::String(text) if fits_a_line(text) => write_line(out, text),
        Value::String(text) => out.push_str(&block(level, text).unwrap_or_else(|| quoted(text))),
        // In version 1.1, a number with an exponent needs a point and a sign.
        Value::Number(number) if number.is_f64() => {
            out.push_str(&with_full_exponent(&number.to_string()));
        }
        _ => out.push_str(&value.to_string()),
    }
    out.push('\n');
}

/// Whether a text needs no escapes.
fn fits_a_line(text: &str) -> bool {
    is_safe(text) && !has_special(text) && memchr2(b'\n', b'\t', text.as_bytes()).is_none()
}

/// Appends a text that needs no escapes.
fn write_line(out: &mut String, text: &str) {
    if needs_no_quotes(text) {
        out.push_str(text);
    } else {
        out.extend(["'", &text.replace('\'', "''"), "'"]);
    }
}

fn with_full_exponent(number: &str) -> String {
    let Some((digits, exponent)) = number.split_once('e') else {
        return number.to_owned();
    };
    let point = if digits.contains('.') { "" } else { ".0" };
    let sign = if exponent.starts_with(['+', '-']) {
        ""
    } else {
        "+"
    };
    format!("{digits}{point}e{sign}{exponent}")
}

/// Whether a text stays a text without quotes, outside of brackets.
fn needs_no_quotes(text: &str) -> bool {
    let is_beside_sign = |at: usize| text[..at].ends_with(':') || text[at..].starts_with(" #");
    is_word(text)
        && is_printable_ascii(text.as_bytes())
        && !text.ends_with([' ', ':'])
        && !memchr_iter(b' ', text.as_bytes()).any(is_beside_sign)
}

/// Whether a text begins like no number, date or sign of YAML, and is not a reserved word.
fn is_word(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && !RESERVED.iter().any(|word| word.eq_ignore_ascii_case(text))
}

fn quoted(text: &str) -> String {
    let json = serde_json::to_string(text).expect("JSON can express each text");
    let mut quoted = escape_controls(&json).into_owned();
    if has_special(text) {
        for special in SPECIAL {
            quoted = quoted.replace(special, &format!("\\u{:04x}", u32::from(special)));
        }
    }
    quoted
}

fn has_special(text: &str) -> bool {
    // Each of them begins with one of these bytes.
    memchr2_iter(0xe2, 0xef, text.as_bytes()).any(|at| text[at..].starts_with(SPECIAL))
}

fn indent(out: &mut String, level: usize) {
    for _ in 0..level {
        out.push_str(INDENT);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const PARTS: [&str; 24] = [
        "", "a", "no", "Null", "/", " ", "\n", "\t", "\r", ":", "#", "-", "'", "\"", "\\", "1",
        ".", "é", "\u{85}", "\u{2028}", "\u{feff}", "|", "[", "---",
    ];

    #[track_caller]
    fn assert_reads_back(value: &Value) {
        let text = document(value);
        let read: Value = yaml_serde::from_str(&text).unwrap_or_else(|it| panic!("{it}: {text}"));
        assert_eq!(read, *value, "{text}");
    }

    #[test]
    fn each_text_is_read_back_in_each_place() {
        for first in PARTS {
            for second in PARTS {
                let texts = PARTS.map(|third| [first, second, third, "z"].concat());
                let ending = ["z", first, second].concat();
                assert_reads_back(&json!([{&ending: texts, "in": {"most": &ending}}, [&ending]]));
                assert_reads_back(&json!([first, second].concat()));
            }
        }
    }

    #[test]
    fn structures_look_like_those_of_kubectl() {
        let value = json!({
            "a": [{"b": "no", "c": [1, 1e30]}, [], {}],
            "d": {"e": "one\ntwo\n", "f": null, "g": "nginx:1.2"},
        });
        let expected = "a:\n- b: 'no'\n  c:\n  - 1\n  - 1.0e+30\n- []\n- {}\n\
                        d:\n  e: |\n    one\n    two\n  f: null\n  g: nginx:1.2\n";
        assert_eq!(document(&value), expected);
        assert_reads_back(&value);
        assert_reads_back(&json!({"n".repeat(2000): {"m".repeat(2000): 1}}));
    }
}
