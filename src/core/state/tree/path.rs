//! Paths of the tree. A path is a sequence of `/NAME`, so the path of the root is empty.

use bytes::Bytes;
use quorate_proto::tree_path::names;
pub use quorate_proto::tree_path::{BYTES_MAX, DEPTH_MAX, is_valid};

/// Removes empty names, `.` and `..`.
pub fn clean(path: &[u8]) -> Vec<u8> {
    let mut cleaned = Vec::with_capacity(path.len());
    for name in names(path) {
        match name {
            b"" | b"." => {}
            b".." => cleaned.truncate(cleaned.iter().rposition(|byte| *byte == b'/').unwrap_or(0)),
            name => cleaned.extend(b"/".iter().chain(name)),
        }
    }
    cleaned
}

/// Returns the directories above a path, from the top and without the root.
pub fn parents(path: &Bytes) -> impl Iterator<Item = Bytes> {
    (1..path.len())
        .filter(|at| path[*at] == b'/')
        .map(|at| path.slice(..at))
}

/// Whether `path` lies in `directory`, at any depth.
pub fn is_below(path: &[u8], directory: &[u8]) -> bool {
    path.strip_prefix(directory)
        .is_some_and(|rest| rest.starts_with(b"/"))
}

/// Whether a name of `path` below `directory` begins with `_`.
pub(crate) fn is_hidden(path: &[u8], directory: &[u8]) -> bool {
    names(&path[directory.len()..]).any(|name| name.starts_with(b"_"))
}

/// Returns the start and the end of the keys below `key`.
pub fn range_below(key: &[u8]) -> (Bytes, Bytes) {
    // `0` is the byte after `/`.
    (concat(key, b"/"), concat(key, b"0"))
}

/// Returns the path of the node that a POST creates at `index`. Such paths sort by age.
pub fn in_order(directory: &[u8], index: i64) -> Bytes {
    concat(directory, format!("/{index:020}").as_bytes())
}

pub fn concat(first: &[u8], second: &[u8]) -> Bytes {
    [first, second].concat().into()
}
