//! Keeps text from being run by the program that receives it.
//!
//! Keys, values and names come from other people. Each destination has one function:
//!
//! | destination | function |
//! |---|---|
//! | a terminal, JSON, a log | [`escape_controls`] |
//! | a command that is pasted into a shell | [`shell_word`] |

use std::borrow::Cow;

/// Replaces control characters by `\u001b` and the like, and bytes that are not UTF-8 by `\xff`.
/// Line feeds and tabs stay. The characters that reverse the direction of text count as controls.
///
/// JSON keeps its meaning. Its encoders leave U+007F to U+009F as they are, although U+009B begins a
/// command of a terminal.
pub fn escape_controls(bytes: &(impl AsRef<[u8]> + ?Sized)) -> Cow<'_, str> {
    let bytes = bytes.as_ref();
    if let Ok(text) = str::from_utf8(bytes)
        && is_safe(text)
    {
        return text.into();
    }
    let mut escaped = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            if is_unsafe(c) {
                escaped.push_str("\\u");
                push_hex(&mut escaped, "", &(c as u16).to_be_bytes());
            } else {
                escaped.push(c);
            }
        }
        push_hex(&mut escaped, "\\x", chunk.invalid());
    }
    escaped.into()
}

/// Whether [`escape_controls`] would return the same text.
pub fn is_safe(text: &str) -> bool {
    !(may_be_unsafe(text.as_bytes()) && text.contains(is_unsafe))
}

/// Whether all bytes are ASCII characters other than controls.
pub fn is_printable_ascii(bytes: &[u8]) -> bool {
    !has_byte(bytes, |byte| !matches!(byte, b' '..=b'~'))
}

/// Appends two hexadecimal digits for each byte, each time after `prefix`.
#[inline]
pub fn push_hex(out: &mut String, prefix: &str, bytes: &[u8]) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    out.reserve(bytes.len() * (prefix.len() + 2));
    for byte in bytes {
        out.push_str(prefix);
        out.push(char::from(DIGITS[usize::from(byte >> 4)]));
        out.push(char::from(DIGITS[usize::from(byte & 15)]));
    }
}

/// Quotes bytes so that a shell reads them as one word, and expands nothing. Control characters and
/// binary data need the form `$'…'` of POSIX 2024, bash and zsh.
pub fn shell_word(bytes: &(impl AsRef<[u8]> + ?Sized)) -> String {
    let bytes = bytes.as_ref();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=,@%+".contains(c);
    match str::from_utf8(bytes) {
        Ok(text) if !text.is_empty() && text.chars().all(is_plain) => text.to_owned(),
        Ok(text) if !text.contains(char::is_control) => {
            format!("'{}'", text.replace('\'', r"'\''"))
        }
        _ => format!("$'{}'", bytes.escape_ascii()),
    }
}

/// Whether the text has the first byte of an unsafe character.
#[expect(
    clippy::needless_bitwise_bool,
    reason = "with branches, the compiler checks one byte at a time"
)]
fn may_be_unsafe(text: &[u8]) -> bool {
    has_byte(text, |byte| {
        let is_control = (byte < b' ') & (byte != b'\t') & (byte != b'\n');
        is_control | (byte == 0x7f) | (byte == 0xc2) | (byte == 0xe2)
    })
}

/// Like `any`, but it does not stop within a chunk. So the compiler checks many bytes at once.
fn has_byte(bytes: &[u8], is_wanted: impl Fn(u8) -> bool) -> bool {
    let is_in = |chunk: &[u8]| {
        chunk
            .iter()
            .fold(0, |any, byte| any | u8::from(is_wanted(*byte)))
            != 0
    };
    bytes.chunks(1024).any(is_in)
}

fn is_unsafe(c: char) -> bool {
    let sets_direction = matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    (c.is_control() && c != '\n' && c != '\t') || sets_direction
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn only_control_characters_and_binary_data_are_escaped() {
        assert_eq!(escape_controls("é\t\\ \"\n"), "é\t\\ \"\n");
        assert_eq!(
            escape_controls(b"\x1b[2J\r\x7f\xc2\x9b\x9b"),
            r"\u001b[2J\u000d\u007f\u009b\x9b"
        );
    }

    #[test]
    fn quick_check_misses_no_unsafe_character() {
        for c in (char::MIN..=char::MAX).filter(|c| is_unsafe(*c)) {
            assert!(!is_safe(&format!("{:2000}{c}", "")), "{c:?}");
        }
    }

    #[test]
    fn shell_reads_each_word_back() {
        assert_eq!(shell_word("/var/lib/m1"), "/var/lib/m1");
        let words: [&[u8]; 7] = [
            b"",
            b"a b's",
            b"$(exit 1) `exit 1`",
            b"~",
            b"http://[::1]:1",
            b"line\n'\\\x1bf",
            b"\xff\xc2\x9b",
        ];
        for word in words {
            let line = format!("printf '%s|' {}", shell_word(word));
            let output = Command::new("bash").args(["-c", &line]).output().unwrap();
            assert_eq!(output.stdout, [word, b"|"].concat(), "{line}");
        }
    }
}
