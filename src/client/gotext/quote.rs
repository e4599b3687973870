//! Quotes and unquotes strings with Go's escapes.

use quorate_escape::push_hex;
use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory};

/// Formats bytes as a Go string literal. Printable text is not changed, everything else is escaped,
/// invalid UTF-8 as `\xNN`.
pub fn quote(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len() + 2);
    out.push('"');
    for chunk in bytes.utf8_chunks() {
        let mut rest = chunk.valid();
        while !rest.is_empty() {
            let is_special = |byte| !matches!(byte, b' '..=b'~') || byte == b'"' || byte == b'\\';
            let plain_bytes = rest.bytes().position(is_special).unwrap_or(rest.len());
            out.push_str(&rest[..plain_bytes]);
            let mut chars = rest[plain_bytes..].chars();
            if let Some(c) = chars.next() {
                push_escaped(&mut out, c);
            }
            rest = chars.as_str();
        }
        push_hex(&mut out, "\\x", chunk.invalid());
    }
    out.push('"');
    out
}

/// Appends a character that is a quote, a backslash, a control or not ASCII.
fn push_escaped(out: &mut String, c: char) {
    match c {
        '"' => out.push_str("\\\""),
        '\\' => out.push_str("\\\\"),
        '\x07' => out.push_str("\\a"),
        '\x08' => out.push_str("\\b"),
        '\x0c' => out.push_str("\\f"),
        '\n' => out.push_str("\\n"),
        '\r' => out.push_str("\\r"),
        '\t' => out.push_str("\\t"),
        '\x0b' => out.push_str("\\v"),
        c if c.is_ascii() => push_hex(out, "\\x", &[c as u8]),
        c if is_printable(c) => out.push(c),
        c if (c as u32) < 0x1_0000 => out.push_str(&format!("\\u{:04x}", c as u32)),
        c => out.push_str(&format!("\\U{:08x}", c as u32)),
    }
}

/// Whether a character outside ASCII is printable: a letter, a mark, a number, punctuation or a
/// symbol. Source: Go 1.27, `strconv.IsPrint`. Go has the tables of Unicode 17, and escapes newer
/// characters too. It reads both forms.
fn is_printable(c: char) -> bool {
    !matches!(
        c.general_category_group(),
        GeneralCategoryGroup::Separator | GeneralCategoryGroup::Other
    )
}

/// Parses a quoted string at the start of `text`: `"…"` with escapes, or `` `…` `` without. Returns
/// its bytes and the text after the closing quote, or `None` if there is no such string.
pub fn unquote(text: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    if let Some(raw) = text.strip_prefix(b"`") {
        let end = raw.iter().position(|&byte| byte == b'`')?;
        return Some((
            raw[..end]
                .iter()
                .copied()
                .filter(|&byte| byte != b'\r')
                .collect(),
            &raw[end + 1..],
        ));
    }
    let mut rest = text.strip_prefix(b"\"")?;
    let mut out = Vec::new();
    loop {
        match *rest.split_off_first()? {
            b'"' => return Some((out, rest)),
            b'\n' => return None,
            b'\\' => rest = unescape(&mut out, rest)?,
            byte => out.push(byte),
        }
    }
}

/// Parses one escape after its backslash and appends its value. Returns the rest of the text.
fn unescape<'t>(out: &mut Vec<u8>, text: &'t [u8]) -> Option<&'t [u8]> {
    let (&first, rest) = text.split_first()?;
    let (value, rest) = match first {
        b'a' => (0x07, rest),
        b'b' => (0x08, rest),
        b'f' => (0x0c, rest),
        b'n' => (0x0a, rest),
        b'r' => (0x0d, rest),
        b't' => (0x09, rest),
        b'v' => (0x0b, rest),
        b'\\' | b'"' => (first.into(), rest),
        b'x' => number(rest, 2, 16)?,
        b'0'..=b'7' => number(text, 3, 8)?,
        b'u' | b'U' => {
            let (value, rest) = number(rest, if first == b'u' { 4 } else { 8 }, 16)?;
            out.extend_from_slice(char::from_u32(value)?.encode_utf8(&mut [0; 4]).as_bytes());
            return Some(rest);
        }
        _ => return None,
    };
    out.push(u8::try_from(value).ok()?);
    Some(rest)
}

fn number(text: &[u8], digits: usize, base: u32) -> Option<(u32, &[u8])> {
    let (head, rest) = text.split_at_checked(digits)?;
    let value = head.iter().try_fold(0, |value, &digit| {
        Some(value * base + char::from(digit).to_digit(base)?)
    })?;
    Some((value, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unquote(text: &str) -> Option<(Vec<u8>, &str)> {
        super::unquote(text.as_bytes()).map(|(bytes, rest)| (bytes, str::from_utf8(rest).unwrap()))
    }

    #[test]
    fn unprintable_characters_are_escaped() {
        let cases: [(&[u8], &str); 8] = [
            (b"foo", r#""foo""#),
            (b"line one\nline two", r#""line one\nline two""#),
            (b"\0\x7f", r#""\x00\x7f""#),
            (b"\xff\xfe", r#""\xff\xfe""#),
            ("é世\u{301}".as_bytes(), "\"é世\u{301}\""),
            ("\u{200b}\u{a0}".as_bytes(), r#""\u200b\u00a0""#),
            ("\u{e0001}".as_bytes(), r#""\U000e0001""#),
            (br#"a"b\c"#, r#""a\"b\\c""#),
        ];
        for (bytes, text) in cases {
            assert_eq!(quote(bytes), text);
        }
    }

    #[test]
    fn unquoting_reads_back_what_quoting_wrote() {
        let bytes: Vec<u8> = (0..=255).chain("é世\u{200b}\u{1f600}".bytes()).collect();
        assert_eq!(unquote(&quote(&bytes)), Some((bytes, "")));
    }

    #[test]
    fn unquoting_returns_the_rest_and_refuses_broken_strings() {
        assert_eq!(
            unquote(r#""a\101\x41") = "0""#),
            Some((b"aAA".to_vec(), r#") = "0""#))
        );
        assert_eq!(unquote("`a\\n` x"), Some((b"a\\n".to_vec(), " x")));
        for broken in [
            "x",
            "\"",
            "\"a",
            r#""\q""#,
            r#""\x4""#,
            r#""\400""#,
            "\"a\nb\"",
            r#""\ud800""#,
        ] {
            assert_eq!(unquote(broken), None, "{broken}");
        }
    }

    #[test]
    fn quoted_texts_survive_a_round_trip() {
        let good = [r#""a\x00\u00fc\"""#, r#""\377\U0010ffff""#, "`raw`", "'x'"];
        quorate_testing::mangle::never_panics_on_text(&good, |text| {
            drop(unquote(text));
            let quoted = quote(text.as_bytes());
            assert_eq!(
                unquote(&quoted),
                Some((text.as_bytes().to_vec(), "")),
                "{quoted}"
            );
        });
    }
}
