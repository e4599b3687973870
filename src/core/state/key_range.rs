//! Key ranges, and the meaning of `range_end` in etcd's requests.

use bytes::Bytes;

/// A set of keys as a request names it. Keys are compared as bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyRange {
    /// A single key.
    One(Bytes),
    /// `[start, end)`; empty when `end <= start`.
    Between(Bytes, Bytes),
    /// All keys from `start` on.
    From(Bytes),
}

/// Paths are cut to this length, which limits the memory of statistics.
const PATH_BYTES_MAX: usize = 256;

/// Which keys a statistic counts together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grouping {
    /// Those with the same [path](parent_path) of up to this many levels.
    Paths(usize),
    /// None, except for keys that agree in their first 256 bytes.
    Keys,
}

impl Grouping {
    /// Converts the fields of a request.
    pub fn of(depth: u32, by_key: bool) -> Self {
        if by_key {
            Self::Keys
        } else {
            Self::Paths(depth as usize)
        }
    }

    /// Returns the start of `key` that names its group. It includes the first `known` bytes.
    pub fn group_of(self, key: &[u8], known: usize) -> &[u8] {
        match self {
            Self::Paths(depth) => parent_path(key, known, depth),
            Self::Keys => &key[..key.len().min(PATH_BYTES_MAX.max(known))],
        }
    }
}

/// Returns the path that contains `key`, up to `depth` levels below its first `known` bytes. A
/// level ends with a slash. A slash directly after the known bytes does not count as a level.
pub fn parent_path(key: &[u8], known: usize, depth: usize) -> &[u8] {
    let slashes = (known + 1..key.len().min(PATH_BYTES_MAX)).filter(|at| key[*at] == b'/');
    match slashes.take(depth).last() {
        Some(slash) => &key[..=slash],
        None => &key[..known],
    }
}

/// Returns the next possible key.
pub fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// Returns the first key after all keys with this prefix, if there is one.
pub fn prefix_end(prefix: &[u8]) -> Option<Bytes> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    Some([&prefix[..last], &[prefix[last] + 1]].concat().into())
}

impl KeyRange {
    /// Converts the two fields of a request. An empty `range_end` means the single key, one zero
    /// byte means no upper bound.
    ///
    /// Source: etcd 3.7, `RangeRequest` in `api/etcdserverpb/rpc.proto`.
    pub fn new(key: &Bytes, range_end: &Bytes) -> Self {
        if range_end.is_empty() {
            Self::One(key.clone())
        } else if range_end.as_ref() == [0] {
            Self::From(key.clone())
        } else {
            Self::Between(key.clone(), range_end.clone())
        }
    }

    /// Returns the smallest key that the range can contain.
    pub fn start(&self) -> &Bytes {
        match self {
            Self::One(key) | Self::Between(key, _) | Self::From(key) => key,
        }
    }

    /// Returns the exclusive upper bound, if there is one.
    pub fn end(&self) -> Option<Bytes> {
        match self {
            Self::One(key) => Some(successor(key)),
            Self::Between(_, end) => Some(end.clone()),
            Self::From(_) => None,
        }
    }

    /// Returns whether the range may share keys with `[start, end)`.
    pub(crate) fn overlaps(&self, start: &[u8], end: Option<&[u8]>) -> bool {
        self.ends_after(start) && end.is_none_or(|end| **self.start() < *end)
    }

    /// Returns whether `key` does not lie beyond the range. The caller checks that it is not
    /// below the start.
    pub(crate) fn ends_after(&self, key: &[u8]) -> bool {
        match self {
            Self::One(one) => key <= one.as_ref(),
            Self::Between(_, end) => key < end.as_ref(),
            Self::From(_) => true,
        }
    }

    /// Returns whether the range contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        key >= self.start().as_ref() && self.ends_after(key)
    }

    /// Returns the part of the range from `start` on.
    pub fn starting_at(&self, start: Bytes) -> Self {
        match self {
            Self::One(key) => Self::One(key.clone()),
            Self::Between(_, end) => Self::Between(start, end.clone()),
            Self::From(_) => Self::From(start),
        }
    }

    /// Returns whether the range can contain no key.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Between(start, end) if end <= start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(key: &'static [u8], end: &'static [u8]) -> KeyRange {
        KeyRange::new(&Bytes::from_static(key), &Bytes::from_static(end))
    }

    #[test]
    fn empty_range_end_means_a_single_key() {
        let r = range(b"a", b"");
        assert!(r.contains(b"a"));
        assert!(!r.contains(b"a\0") && !r.contains(b""));
    }

    #[test]
    fn zero_byte_range_end_means_no_upper_bound() {
        assert!(range(b"b", b"\0").contains(b"\xff\xff"));
        assert!(!range(b"b", b"\0").contains(b"a"));
        assert!(range(b"\0", b"\0").contains(b"\0"));
    }

    #[test]
    fn inverted_range_is_empty() {
        assert!(range(b"b", b"a").is_empty());
        assert!(range(b"b", b"b").is_empty());
        assert!(!range(b"b", b"b").contains(b"b"));
    }
}
