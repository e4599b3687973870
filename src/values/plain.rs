//! The fields of `-o plain`, which can be read back to the same bytes.

use memchr::memchr2;
use quorate_client::gotext::{quote, unquote};
use quorate_escape::is_safe;

/// Returns text as it is, unless it has control characters or looks quoted itself.
pub fn field(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) if !has_controls(text) && !is_quoted(text) => text.to_owned(),
        _ => quote(bytes),
    }
}

/// Reverses [`field`].
pub(crate) fn field_bytes(text: &str) -> Option<Vec<u8>> {
    if !is_quoted(text) {
        return Some(text.into());
    }
    let (bytes, rest) = unquote(text.as_bytes())?;
    rest.is_empty().then_some(bytes)
}

/// Only a field that needs an escape is quoted.
fn is_quoted(text: &str) -> bool {
    text.starts_with('"') && text.contains('\\')
}

fn has_controls(text: &str) -> bool {
    !is_safe(text) || memchr2(b'\n', b'\t', text.as_bytes()).is_some()
}
