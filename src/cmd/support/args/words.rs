//! Splits a line of `txn` or of an interactive `watch` into words, as etcdctl does.

use std::{ffi::OsString, os::unix::ffi::OsStringExt};

use quorate_client::gotext::unquote;
use quorate_command_line::Personality;

use super::ignored;
use crate::cmd::support::{
    error::{CliError, Kind},
    stray_syntax,
};

/// Splits a line into words by white space, except inside `"…"`, which may have escapes, and `'…'`,
/// which may not. Quotes have a meaning only at the start of a word.
///
/// # Errors
/// A double-quoted word with a wrong escape: exit code 3. For a quote that is not closed, see
/// [`ignored::report`]. Under the name `quorate`, also those of [`stray_syntax::refuse`].
pub(crate) fn words(
    line: impl AsRef<[u8]>,
    personality: Personality,
) -> Result<Vec<OsString>, CliError> {
    let mut words = Vec::new();
    let mut rest = line.as_ref().trim_ascii_start();
    while let Some(first) = rest.first() {
        let (word, tail) = match first {
            b'"' if has_closing_quote(rest) => unquote(rest).ok_or_else(|| {
                CliError::new(
                    Kind::InvalidInput,
                    format!(
                        "invalid quoted string in: {}",
                        String::from_utf8_lossy(line.as_ref())
                    ),
                )
            })?,
            b'\'' if rest[1..].contains(&b'\'') => {
                let (word, tail) = split_once(&rest[1..], |&byte| byte == b'\'')
                    .expect("a closing quote was found");
                (word.into(), tail)
            }
            b'"' | b'\'' => {
                ignored::report(
                    personality,
                    "a quote that is not closed has no effect",
                    "Close it on the same line",
                )?;
                rest = rest[1..].trim_ascii_start();
                continue;
            }
            _ => {
                let (word, tail) = split_once(rest, u8::is_ascii_whitespace).unwrap_or((rest, b""));
                if personality == Personality::Quorate {
                    stray_syntax::refuse(&String::from_utf8_lossy(word))?;
                }
                (word.into(), tail)
            }
        };
        words.push(OsString::from_vec(word));
        rest = tail.trim_ascii_start();
    }
    Ok(words)
}

pub(crate) fn split_once(text: &[u8], is_separator: fn(&u8) -> bool) -> Option<(&[u8], &[u8])> {
    text.iter()
        .position(is_separator)
        .map(|at| (&text[..at], &text[at + 1..]))
}

/// Whether the double quote at the start of `text` has a closing quote.
fn has_closing_quote(text: &[u8]) -> bool {
    let mut escaped = false;
    for &byte in &text[1..] {
        if byte == b'"' && !escaped {
            return true;
        }
        escaped = byte == b'\\' && !escaped;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_split_outside_quotes() {
        let of = |line| {
            words(line, Personality::Etcdctl)
                .unwrap()
                .into_iter()
                .map(|word| word.into_string().unwrap())
                .collect::<Vec<_>>()
        };
        assert_eq!(
            of(r#"  put a "b \"c\"\n" 'd "e' f"#),
            ["put", "a", "b \"c\"\n", "d \"e", "f"]
        );
        assert_eq!(of(r#"a"b c"#), ["a\"b", "c"]);
        assert_eq!(of(r#"put "a"#), ["put", "a"]);
        assert_eq!(
            words(r#"put "\q""#, Personality::Etcdctl)
                .unwrap_err()
                .kind(),
            Kind::InvalidInput
        );
    }
}
