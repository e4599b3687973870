//! The delete of many keys, as a generation holds it until its flush.
//!
//! All other writes wait while a delete is applied. So apply only copies the keys into one buffer.
//! Their tombstones are encoded when a flush or a reader needs them.

use std::{fmt, ops::Range, sync::Arc};

use bytes::Bytes;
use prost::Message;
use quorate_proto::mvccpb::KeyValue;

use super::KeyTotals;
use crate::revision::Revision;

/// Keys in ascending order, in one buffer. Clones share it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct KeyList {
    bytes: Bytes,
    /// Where each key ends in `bytes`.
    ends: Arc<Vec<usize>>,
}

impl KeyList {
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the length of all keys together.
    pub fn key_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the keys in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        (0..self.len()).map(|at| &self.bytes[self.span(at)])
    }

    /// Returns key number `at`, which shares the buffer.
    ///
    /// # Panics
    /// If there are not that many keys.
    pub fn key(&self, at: usize) -> Bytes {
        self.bytes.slice(self.span(at))
    }

    fn span(&self, at: usize) -> Range<usize> {
        self.bytes_before(at)..self.ends[at]
    }

    /// Returns the length of the first `count` keys together.
    fn bytes_before(&self, count: usize) -> usize {
        count.checked_sub(1).map_or(0, |last| self.ends[last])
    }

    /// Returns the numbers of the keys in `[start, end)`.
    fn numbers_in(&self, start: &[u8], end: Option<&[u8]>) -> Range<usize> {
        let first = self.count_below(start);
        first..end.map_or(self.len(), |end| self.count_below(end).max(first))
    }

    /// Returns the size of the keys in `[start, end)`.
    pub(super) fn totals_in(&self, start: &[u8], end: Option<&[u8]>) -> KeyTotals {
        let numbers = self.numbers_in(start, end);
        KeyTotals {
            count: numbers.len() as i64,
            bytes: (self.bytes_before(numbers.end) - self.bytes_before(numbers.start)) as i64,
        }
    }

    /// Returns the number of keys below `key`.
    fn count_below(&self, key: &[u8]) -> usize {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low.midpoint(high);
            if self.bytes[self.span(middle)] < *key {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    fn contains(&self, key: &[u8]) -> bool {
        let at = self.count_below(key);
        at < self.len() && self.bytes[self.span(at)] == *key
    }
}

impl fmt::Debug for KeyList {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = (0..self.len()).map(|at| self.key(at));
        out.debug_list().entries(keys).finish()
    }
}

/// Collects a [`KeyList`].
#[derive(Default)]
pub struct KeyListBuilder {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl KeyListBuilder {
    /// Adds a key, which must be greater than the last one. Returns the number of keys so far.
    #[inline]
    pub fn push(&mut self, key: &[u8]) -> usize {
        self.bytes.extend_from_slice(key);
        self.ends.push(self.bytes.len());
        self.ends.len()
    }

    /// Reserves memory for this many further keys, which are about as long as those so far.
    pub fn reserve(&mut self, keys: usize) {
        /// Longer keys may be an exception, and must not reserve gigabytes.
        const EXPECTED_KEY_BYTES_MAX: usize = 128;
        let mean_bytes = self.bytes.len().div_ceil(self.ends.len().max(1));
        self.bytes
            .reserve(keys * mean_bytes.min(EXPECTED_KEY_BYTES_MAX));
        self.ends.reserve(keys);
    }

    pub fn finish(self) -> KeyList {
        KeyList {
            bytes: self.bytes.into(),
            ends: Arc::new(self.ends),
        }
    }
}

impl<K: AsRef<[u8]>> FromIterator<K> for KeyList {
    fn from_iter<I: IntoIterator<Item = K>>(keys: I) -> Self {
        let mut list = KeyListBuilder::default();
        for key in keys {
            list.push(key.as_ref());
        }
        list.finish()
    }
}

/// The delete of many keys in `[start, end)`.
#[derive(Debug)]
pub struct RangeDelete {
    pub start: Bytes,
    /// `None` is no upper bound.
    pub end: Option<Bytes>,
    /// Whether no key of the range is left. The end of a lease leaves the keys of others.
    pub is_complete: bool,
    /// The main revision from which on the keys are deleted.
    pub main: i64,
    /// The deleted keys. Their revisions are `first` and the following ones.
    pub keys: KeyList,
    pub first: Revision,
}

impl RangeDelete {
    /// Whether a read at main revision `main` must ignore the older versions of `key`.
    pub fn hides(&self, key: &[u8], main: i64) -> bool {
        let is_in_range = *self.start <= *key && self.end.as_ref().is_none_or(|end| *key < **end);
        self.main <= main && is_in_range && (self.is_complete || self.keys.contains(key))
    }

    /// Returns the revisions of the tombstones of the deleted keys in `[start, end)`.
    pub fn revisions_in(&self, start: &[u8], end: Option<&[u8]>) -> impl Iterator<Item = Revision> {
        let numbers = self.keys.numbers_in(start, end);
        numbers.map(|at| self.revision_of(at))
    }

    /// Returns the deleted keys whose tombstones have revision `from` or a later one, each with
    /// that revision.
    pub(super) fn keys_from(&self, from: Revision) -> impl Iterator<Item = (Bytes, Revision)> {
        let skipped = if from.main > self.first.main {
            self.keys.len()
        } else {
            (from.max(self.first).sub - self.first.sub) as usize
        };
        (skipped..self.keys.len()).map(|at| (self.keys.key(at), self.revision_of(at)))
    }

    fn revision_of(&self, at: usize) -> Revision {
        Revision::new(self.first.main, self.first.sub + at as u32)
    }
}

/// Returns the stored record of the delete of `key`. As in etcd, it has only the key.
pub(super) fn tombstone_record(key: Bytes) -> Bytes {
    let record = KeyValue {
        key,
        ..KeyValue::default()
    };
    record.encode_to_vec().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_found_by_their_bytes_and_by_their_revisions() {
        let delete = RangeDelete {
            start: Bytes::new(),
            end: None,
            is_complete: false,
            main: 7,
            keys: ["", "b", "bb", "d"].into_iter().collect(),
            first: Revision::new(7, 2),
        };
        let hidden = ["", "a", "b", "bb", "c", "d", "e"].map(|key| delete.hides(key.as_bytes(), 7));
        assert_eq!(hidden, [true, false, true, true, false, true, false]);

        let subs = |start: &[u8], end| -> Vec<_> {
            delete.revisions_in(start, end).map(|at| at.sub).collect()
        };
        assert_eq!(subs(b"a", Some(b"d")), [3, 4]);
        assert_eq!(subs(b"bb", None), [4, 5]);
        assert!(subs(b"d", Some(b"a")).is_empty());

        let left = |(main, sub)| delete.keys_from(Revision::new(main, sub)).count();
        let starts = [(6, 9), (7, 0), (7, 3), (7, 6), (7, 9), (8, 0)];
        assert_eq!(starts.map(left), [4, 4, 3, 0, 0, 0]);
    }
}
