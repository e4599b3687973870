//! The keys that a request selects with `key` and `range_end`.

use std::ops::Bound;

use bytes::Bytes;

/// The keys selected by a pair `(key, range_end)`, by etcd's rules.
///
/// An empty `range_end` selects the single key. A `range_end` of one zero byte selects all keys
/// from `key` on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    key: Bytes,
    end: Bytes,
}

impl Span {
    pub fn new(key: &Bytes, range_end: &Bytes) -> Self {
        Self {
            key: key.clone(),
            end: range_end.clone(),
        }
    }

    /// Interprets the pair as a watch request does: an empty key means the lowest key.
    pub(crate) fn of_watch(key: &Bytes, range_end: &Bytes) -> Self {
        let key = if key.is_empty() {
            Bytes::from_static(b"\0")
        } else {
            key.clone()
        };
        Self {
            key,
            end: range_end.clone(),
        }
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        match self.end.as_ref() {
            [] => key == self.key,
            [0] => key >= self.key.as_ref(),
            end => self.key.as_ref() <= key && key < end,
        }
    }

    /// Returns the key if the span selects a single one.
    pub(crate) fn single_key(&self) -> Option<&Bytes> {
        self.end.is_empty().then_some(&self.key)
    }

    /// Whether the span cannot contain any key.
    pub fn is_empty(&self) -> bool {
        !matches!(self.end.as_ref(), [] | [0]) && self.end <= self.key
    }

    /// Returns the bounds for `BTreeMap::range`. The span must not be empty.
    pub(super) fn bounds(&self) -> (Bound<Bytes>, Bound<Bytes>) {
        let end = match self.end.as_ref() {
            [] => Bound::Included(self.key.clone()),
            [0] => Bound::Unbounded,
            _ => Bound::Excluded(self.end.clone()),
        };
        (Bound::Included(self.key.clone()), end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(key: &'static str, end: &'static str) -> Span {
        Span::new(&key.into(), &end.into())
    }

    #[test]
    fn range_end_selects_one_key_a_range_or_all() {
        assert!(span("a", "").contains(b"a") && !span("a", "").contains(b"a\0"));
        assert!(span("b", "\0").contains(b"\xff") && !span("b", "\0").contains(b"a"));
        assert!(span("a", "c").contains(b"b") && !span("a", "c").contains(b"c"));
        assert!(
            span("b", "b").is_empty() && span("b", "a").is_empty() && !span("b", "\0").is_empty()
        );
        assert!(Span::of_watch(&Bytes::new(), &"\0".into()).contains(b"\0"));
    }
}
