//! The range of the keys that have a prefix.

use bytes::Bytes;

/// Returns the key and the range end that select all keys with a prefix.
pub fn prefix_range(prefix: Bytes) -> (Bytes, Bytes) {
    let end = prefix_end(&prefix);
    if prefix.is_empty() {
        // A key cannot be empty. The smallest one is a zero byte.
        return (Bytes::from_static(&[0]), end);
    }
    (prefix, end)
}

/// The first key after all keys that begin with `prefix`. If there is none, a single zero byte,
/// which means no end.
pub fn prefix_end(prefix: &[u8]) -> Bytes {
    match prefix.iter().rposition(|byte| *byte < 0xff) {
        Some(at) => {
            let mut end = prefix[..=at].to_vec();
            end[at] += 1;
            end.into()
        }
        None => Bytes::from_static(&[0]),
    }
}
