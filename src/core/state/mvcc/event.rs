//! Changes for watchers.

use std::{borrow::Cow, ops::Range};

use bytes::Bytes;
use quorate_storage::backend::{KeyList, RangeDelete};

use super::record::DeleteEncoder;
use crate::key_range::KeyRange;

/// What a change does to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    Put,
    Delete,
}

/// One change of a key. `record` is an encoded `mvccpb.KeyValue`, which watch responses contain
/// unchanged.
#[derive(Clone, Debug)]
pub struct Change {
    pub kind: ChangeKind,
    pub key: Bytes,
    pub record: Bytes,
    /// The put created the key, so there is no previous value.
    pub creates: bool,
}

impl Change {
    /// Returns the delete of `key` at main revision `main`.
    pub(super) fn delete(key: &[u8], main: i64, encoder: &mut DeleteEncoder) -> Self {
        let (key, record) = encoder.encode(key, main);
        Self {
            kind: ChangeKind::Delete,
            key,
            record,
            creates: false,
        }
    }
}

/// All changes of one main revision.
#[derive(Clone, Debug)]
pub struct RevisionChanges {
    pub revision: i64,
    pub changes: ChangeList,
}

/// The changes of one main revision, in sub-revision order.
///
/// A delete of many keys is kept as the list of its keys. Its changes are built one at a time, when
/// they are read. Apply must leave that to the watch thread.
#[derive(Clone, Debug, Default)]
pub struct ChangeList {
    /// The changes that are not part of a large delete.
    single: Vec<Change>,
    large: Option<Box<LargeDeletes>>,
}

#[derive(Clone, Debug, Default)]
struct LargeDeletes {
    main: i64,
    /// The keys of each delete, with the number of single changes before it.
    deletes: Vec<(usize, KeyList)>,
    /// The start and the end of each of them.
    ranges: Vec<(Bytes, Option<Bytes>)>,
}

impl ChangeList {
    pub(super) fn push(&mut self, change: Change) {
        self.single.push(change);
    }

    /// Adds a large delete.
    pub(super) fn push_deletes(&mut self, delete: &RangeDelete) {
        let large = self.large.get_or_insert_default();
        large.main = delete.first.main;
        large.deletes.push((self.single.len(), delete.keys.clone()));
        large
            .ranges
            .push((delete.start.clone(), delete.end.clone()));
    }

    /// Returns `false` if all changes are large deletes outside of `range`. It needs none of their keys.
    pub fn may_change(&self, range: &KeyRange) -> bool {
        let mut deleted = self.large.iter().flat_map(|large| &large.ranges);
        !self.single.is_empty() || deleted.any(|(start, end)| range.overlaps(start, end.as_deref()))
    }

    /// Returns the number of changes.
    pub fn count(&self) -> usize {
        let deleted: usize = self.large_deletes().map(KeyList::len).sum();
        self.single.len() + deleted
    }

    /// Returns the bytes of the keys and records, without those of large deletes.
    pub fn single_bytes(&self) -> usize {
        let single = self.single.iter();
        single.map(|it| it.key.len() + it.record.len()).sum()
    }

    /// Returns the bytes of the keys of large deletes. The generation shares them until its flush.
    pub fn deleted_bytes(&self) -> usize {
        let deletes = self.large_deletes();
        deletes.map(|keys| keys.totals().bytes as usize).sum()
    }

    /// Returns all changes in order.
    pub fn iter(&self) -> impl Iterator<Item = Cow<'_, Change>> {
        self.runs().flat_map(move |(single, deleted)| {
            let mut encoder = DeleteEncoder::default();
            let keys = deleted.into_iter().flat_map(KeyList::iter);
            let deletes = keys.map(move |key| self.delete_of(&key, &mut encoder));
            single.iter().map(Cow::Borrowed).chain(deletes)
        })
    }

    /// Returns the change at this position, which is its sub-revision.
    ///
    /// # Panics
    /// If there are not that many changes.
    pub fn get(&self, mut at: usize) -> Cow<'_, Change> {
        for (single_before, keys) in self.deletes() {
            let Some(key_at) = at.checked_sub(*single_before) else {
                break;
            };
            if key_at < keys.len() {
                return self.delete_of(&keys.key(key_at), &mut DeleteEncoder::default());
            }
            at -= keys.len();
        }
        Cow::Borrowed(&self.single[at])
    }

    /// Returns an index that finds changes by their keys. Large deletes are sorted already, so they
    /// add nothing to its cost.
    pub fn by_key(&self) -> ChangesByKey<'_> {
        let mut index = ChangesByKey::default();
        let mut next = 0;
        for (single, deleted) in self.runs() {
            let keys = single.iter().map(|change| &change.key);
            index.single.extend(keys.zip(next..));
            next += single.len();
            index.deletes.extend(deleted.map(|keys| (keys, next)));
            next += deleted.map_or(0, KeyList::len);
        }
        index.single.sort_unstable();
        index
    }

    /// Returns the puts in order.
    pub fn puts(&self) -> impl Iterator<Item = &Change> {
        let single = self.single.iter();
        single.filter(|change| change.kind == ChangeKind::Put)
    }

    /// Returns the key of each change, in order.
    pub(crate) fn keys(&self) -> impl Iterator<Item = Bytes> {
        self.runs().flat_map(|(single, deleted)| {
            let single = single.iter().map(|change| change.key.clone());
            single.chain(deleted.into_iter().flat_map(KeyList::iter))
        })
    }

    /// Returns whether a large delete lacks its keys. Only the sizes of the list are known then; see
    /// [`MvccStore::read_keys_of_deletes`](super::MvccStore::read_keys_of_deletes).
    pub fn is_pending(&self) -> bool {
        self.large_deletes().any(KeyList::is_pending)
    }

    /// Returns the changes that are not part of a large delete, in order.
    pub(crate) fn single(&self) -> &[Change] {
        &self.single
    }

    /// Returns the keys of each large delete.
    pub(crate) fn large_deletes(&self) -> impl Iterator<Item = &KeyList> {
        self.deletes().iter().map(|(_, keys)| keys)
    }

    fn deletes(&self) -> &[(usize, KeyList)] {
        self.large.as_ref().map_or(&[], |large| &large.deletes)
    }

    /// Returns each run of single changes, with the large delete that follows it.
    fn runs(&self) -> impl Iterator<Item = (&[Change], Option<&KeyList>)> {
        let ends = self.deletes().iter().map(|(end, keys)| (*end, Some(keys)));
        let mut start = 0;
        ends.chain([(self.single.len(), None)])
            .map(move |(end, keys)| (&self.single[std::mem::replace(&mut start, end)..end], keys))
    }

    /// Builds the change for a key of a large delete.
    fn delete_of(&self, key: &[u8], encoder: &mut DeleteEncoder) -> Cow<'_, Change> {
        let large = self.large.as_ref().expect("the key is from a large delete");
        Cow::Owned(Change::delete(key, large.main, encoder))
    }
}

/// The changes of a [`ChangeList`], sorted by key.
#[derive(Default)]
pub struct ChangesByKey<'a> {
    /// The key and the position of each single change.
    single: Vec<(&'a Bytes, usize)>,
    /// The keys of each large delete, and the position of the first.
    deletes: Vec<(&'a KeyList, usize)>,
}

impl ChangesByKey<'_> {
    /// Returns the number of changes in `range`.
    pub fn count(&self, range: &KeyRange) -> usize {
        let deleted: usize = self.deleted_in(range).map(|run| run.len()).sum();
        self.single_in(range).len() + deleted
    }

    /// Returns the positions of the changes in `range`, in ascending order.
    pub fn positions(&self, range: &KeyRange) -> Vec<usize> {
        let single = self.single_in(range).iter().map(|(_, at)| *at);
        let mut positions: Vec<_> = single.chain(self.deleted_in(range).flatten()).collect();
        positions.sort_unstable();
        positions
    }

    fn single_in(&self, range: &KeyRange) -> &[(&Bytes, usize)] {
        let first = self.single.partition_point(|(key, _)| *key < range.start());
        let later = &self.single[first..];
        &later[..later.partition_point(|(key, _)| range.contains(key))]
    }

    /// Returns the positions that each large delete has in `range`.
    fn deleted_in(&self, range: &KeyRange) -> impl Iterator<Item = Range<usize>> {
        let range_end = range.end();
        self.deletes.iter().map(move |(keys, first)| {
            let Range { start, end } = keys.positions(range.start(), range_end.as_deref());
            first + start..first + end
        })
    }
}

impl From<Vec<Change>> for ChangeList {
    fn from(single: Vec<Change>) -> Self {
        Self {
            single,
            large: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::revision::Revision;

    use super::*;

    #[test]
    fn large_deletes_keep_their_place_among_other_changes() {
        let single = |key: &[u8]| Change::delete(key, 5, &mut DeleteEncoder::default());
        let large = |keys: &[&str]| RangeDelete {
            start: Bytes::new(),
            end: None,
            is_complete: false,
            main: 5,
            keys: keys.iter().collect(),
            first: Revision::new(5, 0),
        };
        let mut list = ChangeList::default();
        list.push_deletes(&large(&["a", "b"]));
        list.push(single(b"c"));
        assert_eq!(list.count(), 3);
        list.push_deletes(&large(&["d"]));
        list.push_deletes(&large(&["e"]));
        list.push(single(b"f"));

        assert_eq!(list.keys().collect::<Vec<_>>().concat(), b"abcdef");
        assert_eq!((list.count(), list.iter().count()), (6, 6));
        for (at, (change, key)) in list.iter().zip(list.keys()).enumerate() {
            assert_eq!(change.record, single(&key).record);
            assert_eq!(list.get(at).record, change.record);
            let found = list.by_key().positions(&KeyRange::From(key));
            assert_eq!(found, (at..6).collect::<Vec<_>>());
        }
        let range = KeyRange::Between("b".into(), "e".into());
        assert_eq!(list.by_key().count(&range), 3);
    }
}
