//! Which keys are paths of the HTTP keys API. Clients and servers must agree on that.

/// The longest path in bytes. Longer ones are refused, and such keys are not part of the tree.
pub const BYTES_MAX: usize = 4096;
/// The most names in a path. It is limited because a write may create a directory for each name.
pub const DEPTH_MAX: usize = 64;

/// Whether a key is the path of a node other than the root.
pub fn is_valid(key: &[u8]) -> bool {
    key.len() <= BYTES_MAX
        && key.starts_with(b"/")
        && names(key).count() <= DEPTH_MAX
        && names(key).all(|name| !matches!(name, b"" | b"." | b".."))
}

/// Whether a key can have an entry.
pub fn is_entry_key(key: &[u8]) -> bool {
    is_valid(key.strip_suffix(b"/").unwrap_or(key))
}

/// Returns the names in a path, which is a sequence of `/NAME`.
pub fn names(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|byte| *byte == b'/').skip(1)
}

/// Whether the key of an entry names a directory.
pub fn is_directory(key: &[u8]) -> bool {
    key.ends_with(b"/")
}

/// Whether this key can have a TTL as a file.
pub fn is_path(key: &[u8]) -> bool {
    !is_directory(key) && is_entry_key(key)
}
