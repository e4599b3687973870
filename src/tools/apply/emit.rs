//! Writes texts and bytes as YAML that every reader, of version 1.1 or 1.2, takes unchanged.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_escape::escape_controls;
use quorate_net::text::without_line_end;
use quorate_proto::authpb::permission::Type;

use super::state::KeyRange;

/// YAML allows 1,024 characters for a name that has no question mark before it.
const SIMPLE_NAME_BYTES_MAX: usize = 1000;
/// Without quotes, these are no texts.
const RESERVED: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
/// Readers take these as line ends or marks, or refuse them.
const SPECIAL: [char; 5] = ['\u{2028}', '\u{2029}', '\u{feff}', '\u{fffe}', '\u{ffff}'];

/// Returns one line that is also valid within brackets.
pub(super) fn scalar(bytes: &(impl AsRef<[u8]> + ?Sized)) -> String {
    let Ok(text) = str::from_utf8(bytes.as_ref()) else {
        return format!("!!binary {}", BASE64_STANDARD.encode(bytes));
    };
    let is_harmless = |c: char| c.is_ascii_alphanumeric() || "/_.-".contains(c);
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(is_harmless)
        && !RESERVED.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_plain {
        return text.to_owned();
    }
    let json = serde_json::Value::from(text).to_string();
    let mut quoted = escape_controls(&json).into_owned();
    for special in SPECIAL {
        quoted = quoted.replace(special, &format!("\\u{:04x}", u32::from(special)));
    }
    quoted
}

pub(super) fn list(items: impl IntoIterator<Item = impl AsRef<[u8]>>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| scalar(&item)).collect();
    format!("[{}]", items.join(", "))
}

/// Returns the lines of an entry at this `level` of a mapping. `value` is YAML already.
pub(super) fn entry(level: usize, name: &(impl AsRef<[u8]> + ?Sized), value: &str) -> String {
    let indent = "  ".repeat(level);
    let mut name = scalar(name);
    if name.len() > SIMPLE_NAME_BYTES_MAX {
        name = format!("? {name}\n{indent}");
    }
    let space = if value.starts_with('\n') { "" } else { " " };
    format!("{indent}{name}:{space}{value}\n")
}

/// Returns the value that has these lines of entries.
pub(super) fn mapping(entries: &str) -> String {
    match entries.strip_suffix('\n') {
        Some(lines) => format!("\n{lines}"),
        None => "{}".to_owned(),
    }
}

/// Returns the value of a key at this `level`. A text of whole lines keeps them, for git's diffs.
pub(super) fn value(level: usize, bytes: &[u8]) -> String {
    let text = str::from_utf8(bytes).ok();
    let Some(lines) = text.and_then(|text| text.strip_suffix('\n')) else {
        return scalar(bytes);
    };
    let fits_block = lines.starts_with(|c: char| !c.is_whitespace())
        && !lines.ends_with('\n')
        && !lines.contains(SPECIAL)
        && escape_controls(lines) == lines
        && lines.split('\n').all(|line| line == line.trim_end());
    if !fits_block {
        return scalar(bytes);
    }
    let mut block = "|".to_owned();
    for line in lines.split('\n') {
        block.push('\n');
        if !line.is_empty() {
            block += &"  ".repeat(level + 1);
            block += line;
        }
    }
    block
}

/// Returns the field of a role that states a permission, and the item of its list if it has one.
pub(super) fn permission(range: &KeyRange, kind: Type) -> (&'static str, Option<String>) {
    let field = match kind {
        Type::Read if *range == KeyRange::all() => return ("read_all", None),
        Type::Readwrite if *range == KeyRange::all() => return ("write_all", None),
        Type::Read => "read",
        Type::Readwrite => "write",
        Type::Write => "write_only",
    };
    let key = scalar(&range.key);
    let would_be_trimmed = str::from_utf8(&range.key).is_ok_and(|it| without_line_end(it) != it);
    let item = if range.end.is_empty() {
        format!("{{key: {key}}}")
    } else if *range == KeyRange::of_prefix(range.key.clone()) && !would_be_trimmed {
        key
    } else if range.end == KeyRange::NO_END {
        format!("{{from: {key}}}")
    } else {
        format!("{{from: {key}, to: {}}}", scalar(&range.end))
    };
    (field, Some(item))
}
