//! The keys of the rows of users and roles.

use aws_lc_rs::digest::{SHA256, digest};
use quorate_storage::backend::table::BACKEND_KEY_BYTES_MAX;

/// Bytes of a long name that are part of its row's key.
const NAME_HEAD_BYTES: usize = 256;
const DIGEST_BYTES: usize = 32;

const _: () = assert!(NAME_HEAD_BYTES + DIGEST_BYTES < BACKEND_KEY_BYTES_MAX);

/// Returns the key of a user's or role's row. For a long name it consists of the beginning and the
/// digest of the name. The row itself contains the whole name.
pub(crate) fn row_key(name: &str) -> Vec<u8> {
    let name = name.as_bytes();
    if name.len() < NAME_HEAD_BYTES {
        return name.to_vec();
    }
    [&name[..NAME_HEAD_BYTES], digest(&SHA256, name).as_ref()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_any_length_have_different_keys() {
        let long = "n".repeat(5000);
        let keys = ["n", "root", &long[..255], &long[..256], &long[..257], &long].map(row_key);
        assert!(keys.iter().all(|key| key.len() <= BACKEND_KEY_BYTES_MAX));
        for (at, key) in keys.iter().enumerate() {
            assert!(!keys[..at].contains(key));
        }
    }
}
