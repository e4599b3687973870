//! The context of a read-index round, which identifies the request that started it.

use bytes::Bytes;

/// Returns the context of a request that this member sends: member id, start nonce and request
/// number, each a big-endian u64.
pub(super) fn encode(id: u64, start_nonce: u64, request: u64) -> Bytes {
    [id, start_nonce, request]
        .map(u64::to_be_bytes)
        .concat()
        .into()
}

/// Returns the request number if this member sent the request since its last start.
pub(super) fn decode(context: &[u8], id: u64, start_nonce: u64) -> Option<u64> {
    let [asked_by, nonce, request] = parts(context)?;
    (asked_by == id && nonce == start_nonce).then_some(request)
}

/// Returns the three numbers of a context. `None` for that of a member that runs etcd.
pub(super) fn parts(context: &[u8]) -> Option<[u64; 3]> {
    match context.as_chunks::<8>() {
        (&[id, nonce, request], []) => Some([id, nonce, request].map(u64::from_be_bytes)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contexts_from_before_a_restart_are_ignored() {
        let context = encode(7, 1, 42);
        assert_eq!(decode(&context, 7, 1), Some(42));
        assert_eq!(decode(&context, 7, 2), None, "an earlier life");
        assert_eq!(decode(&context, 8, 1), None, "another member");
        assert_eq!(decode(&context[..23], 7, 1), None);
        assert_eq!(decode(&[&context[..], &[0]].concat(), 7, 1), None);
    }
}
