//! Writes any bytes as JSON, and reads them back unchanged.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;

/// Returns UTF-8 as a string, and other bytes as `{"base64": "…"}`.
pub fn lossless(bytes: &[u8]) -> Value {
    match str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => Value::from_iter([("base64", BASE64_STANDARD.encode(bytes))]),
    }
}

/// Reverses [`lossless`].
pub fn from_lossless(value: &Value) -> Option<Vec<u8>> {
    match value {
        Value::String(text) => Some(text.clone().into_bytes()),
        Value::Object(fields) if fields.len() == 1 => {
            BASE64_STANDARD.decode(fields.get("base64")?.as_str()?).ok()
        }
        _ => None,
    }
}
