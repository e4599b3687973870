//! Changes for watchers.

use std::{ops::Deref, sync::OnceLock};

use bytes::Bytes;
use quorate_storage::backend::KeyList;

use super::record::DeleteEncoder;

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
/// A delete of many keys is kept as the list of its keys. Its changes are built when the list is
/// first used as a slice. Apply must leave that to the watch thread, and use only the methods.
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
    /// These deletes together with the single changes.
    all: OnceLock<Vec<Change>>,
}

impl ChangeList {
    pub(super) fn push(&mut self, change: Change) {
        if let Some(large) = &mut self.large {
            large.all.take();
        }
        self.single.push(change);
    }

    /// Adds the delete of `keys` at main revision `main`.
    pub(super) fn push_deletes(&mut self, keys: KeyList, main: i64) {
        let large = self.large.get_or_insert_default();
        large.main = main;
        large.deletes.push((self.single.len(), keys));
        large.all.take();
    }

    /// Returns the number of changes.
    pub(crate) fn count(&self) -> usize {
        let deleted: usize = self.large_deletes().map(KeyList::len).sum();
        self.single.len() + deleted
    }

    /// Returns about the bytes of the keys and records.
    pub fn bytes(&self) -> usize {
        let single = self.single.iter();
        let deletes = self.large_deletes();
        single
            .map(|change| change.key.len() + change.record.len())
            .chain(deletes.map(|keys| 2 * keys.totals().bytes as usize))
            .sum()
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

    fn build_all(&self, main: i64) -> Vec<Change> {
        let mut encoder = DeleteEncoder::default();
        let mut all = Vec::with_capacity(self.count());
        for (single, deleted) in self.runs() {
            all.extend_from_slice(single);
            let deleted = deleted.into_iter().flat_map(KeyList::iter);
            all.extend(deleted.map(|key| Change::delete(&key, main, &mut encoder)));
        }
        all
    }
}

impl Deref for ChangeList {
    type Target = [Change];

    fn deref(&self) -> &[Change] {
        match &self.large {
            Some(large) => large.all.get_or_init(|| self.build_all(large.main)),
            None => &self.single,
        }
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
    use super::*;

    #[test]
    fn large_deletes_keep_their_place_among_other_changes() {
        let single = |key: &[u8]| Change::delete(key, 5, &mut DeleteEncoder::default());
        let mut list = ChangeList::default();
        list.push_deletes(["a", "b"].into_iter().collect(), 5);
        list.push(single(b"c"));
        assert_eq!(list.len(), 3);
        list.push_deletes(["d"].into_iter().collect(), 5);
        list.push_deletes(["e"].into_iter().collect(), 5);
        list.push(single(b"f"));

        assert_eq!(list.keys().collect::<Vec<_>>().concat(), b"abcdef");
        assert_eq!((list.count(), list.len()), (6, 6));
        for (change, key) in list.iter().zip(list.keys()) {
            assert_eq!(change.record, single(&key).record);
        }
    }
}
