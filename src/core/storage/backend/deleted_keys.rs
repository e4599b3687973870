//! The delete of many keys, as a generation holds it until its flush.
//!
//! All other writes wait while a delete is applied. So apply only counts the keys, or at most
//! collects them. Their tombstones are encoded when a flush or a reader needs them.

use std::ops::Range;

use bytes::Bytes;
use prost::Message;
use quorate_proto::mvccpb::KeyValue;

use super::{KeyList, KeyTotals};
use crate::revision::Revision;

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
    /// The deleted keys. Their revisions are `first` and the following ones. If the list is pending,
    /// they are all keys that the range had before `main`.
    pub keys: KeyList,
    pub first: Revision,
}

impl RangeDelete {
    /// Whether a read at main revision `main` must ignore the older versions of `key`.
    pub fn hides(&self, key: &[u8], main: i64) -> bool {
        let is_in_range = *self.start <= *key && self.end.as_ref().is_none_or(|end| *key < **end);
        self.main <= main && is_in_range && (self.is_complete || self.keys.contains(key))
    }

    /// Whether the range of the delete may share keys with `[start, end)`.
    pub fn overlaps(&self, start: &[u8], end: Option<&[u8]>) -> bool {
        let ends_after_start = self.end.as_ref().is_none_or(|own| *start < **own);
        ends_after_start && end.is_none_or(|end| *self.start < *end)
    }

    /// Whether `start` or `end` lies inside the range of the delete. Only then does a count of
    /// `[start, end)` need the deleted keys.
    pub fn is_cut_by(&self, start: &[u8], end: Option<&[u8]>) -> bool {
        let ends_inside = end.is_some_and(|end| self.end.as_ref().is_none_or(|own| *end < **own));
        self.overlaps(start, end) && (*self.start < *start || ends_inside)
    }

    /// Returns the revisions of the tombstones of the deleted keys in `[start, end)`.
    pub fn revisions_in(&self, start: &[u8], end: Option<&[u8]>) -> impl Iterator<Item = Revision> {
        let positions = self.keys.positions(start, end);
        positions.map(|at| self.revision_of(at))
    }

    /// Returns the size of the deleted keys in `[start, end)`.
    pub(super) fn totals_in(&self, start: &[u8], end: Option<&[u8]>) -> KeyTotals {
        if !self.overlaps(start, end) {
            return KeyTotals::default();
        }
        if !self.is_cut_by(start, end) {
            return self.keys.totals();
        }
        let mut totals = match end {
            Some(end) => self.keys.totals_below(end.max(start)),
            None => self.keys.totals(),
        };
        totals -= self.keys.totals_below(start);
        totals
    }

    /// Returns the deleted keys whose tombstones have revision `from` or a later one, each with
    /// that revision.
    pub(super) fn keys_from(&self, from: Revision) -> impl Iterator<Item = (Bytes, Revision)> {
        let positions = self.positions_from(from);
        positions.map(|at| (self.keys.key(at), self.revision_of(at)))
    }

    /// Whether it has a tombstone with revision `from` or a later one. That needs no key.
    pub fn reaches(&self, from: Revision) -> bool {
        !self.positions_from(from).is_empty()
    }

    /// Returns the numbers of the keys whose tombstones have revision `from` or a later one.
    fn positions_from(&self, from: Revision) -> Range<usize> {
        let skipped = if from.main > self.first.main {
            self.keys.len()
        } else {
            (from.max(self.first).sub - self.first.sub) as usize
        };
        skipped..self.keys.len()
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
