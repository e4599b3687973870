//! A generation: changes that are applied but not on disk yet. It can be read while it is written.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, HashMap},
    sync::atomic::{AtomicUsize, Ordering as Atomic},
};

use bytes::Bytes;
use crossbeam_skiplist::SkipMap;
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard};

use super::{Table, Version};
use crate::revision::Revision;

/// The position of a version in the index: ordered by key, then from newest to oldest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexKey {
    pub key: Bytes,
    pub revision: Revision,
}

impl IndexKey {
    pub fn new(key: Bytes, revision: Revision) -> Self {
        Self { key, revision }
    }
}

impl Ord for IndexKey {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key.cmp(&other.key).then_with(|| other.revision.cmp(&self.revision))
    }
}

impl PartialOrd for IndexKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A version together with its record.
#[derive(Clone, Debug)]
pub struct OverlayVersion {
    pub version: Version,
    /// The encoded `mvccpb.KeyValue`.
    pub record: Bytes,
}

/// A record in the list that is ordered by revision.
#[derive(Clone, Debug)]
pub struct RecordRow {
    pub revision: Revision,
    pub tombstone: bool,
    pub record: Bytes,
}

/// The newest version of a key in a generation.
#[derive(Clone, Debug)]
pub struct Latest {
    pub revision: Revision,
    pub version: Version,
    pub record: Bytes,
}

/// Changed rows of the small tables, meaning all tables but those of records and their index.
/// `None` is a removed row.
pub(crate) type SmallRows = BTreeMap<(Table, Box<[u8]>), Option<Box<[u8]>>>;

/// A transaction with this many changes turns off a generation's hash table of newest versions.
const MANY_CHANGES: usize = 10_000;

/// A generation of changes. Only one thread writes at a time.
pub struct Generation {
    index: SkipMap<IndexKey, OverlayVersion>,
    records: RwLock<Vec<RecordRow>>,
    /// The newest version of each key, as a fast lookup for the writer. `None` after a large
    /// delete, for which filling it would cost more than it saves. The writer then searches
    /// `index`.
    latest: Mutex<Option<HashMap<Bytes, Latest>>>,
    small: Mutex<SmallRows>,
    bytes: AtomicUsize,
}

impl Default for Generation {
    fn default() -> Self {
        Self {
            index: SkipMap::new(),
            records: RwLock::default(),
            latest: Mutex::new(Some(HashMap::new())),
            small: Mutex::default(),
            bytes: AtomicUsize::new(0),
        }
    }
}

impl Generation {
    /// Prepares for this many changes, so that a large delete is fast.
    pub fn expect_changes(&self, count: usize) {
        if count >= MANY_CHANGES {
            self.records.write().reserve(count);
            *self.latest.lock() = None;
        }
    }

    /// Adds a version. Each revision must be greater than the one before.
    pub fn insert(&self, key: Bytes, revision: Revision, version: Version, record: Bytes) {
        self.bytes.fetch_add(record.len() + 260, Atomic::Relaxed);
        if let Some(latest) = &mut *self.latest.lock() {
            latest.insert(key.clone(), Latest { revision, version, record: record.clone() });
        }
        self.index.insert(IndexKey { key, revision }, OverlayVersion { version, record: record.clone() });
        let mut records = self.records.write();
        debug_assert!(records.last().is_none_or(|last| last.revision < revision), "revisions ascend");
        records.push(RecordRow { revision, tombstone: version.tombstone, record });
    }

    /// Removes rows of a small table.
    pub fn delete_small_rows(&self, table: Table, keys: impl Iterator<Item = impl AsRef<[u8]>>) {
        let mut small = self.small.lock();
        keys.for_each(|key| drop(small.insert((table, key.as_ref().into()), None)));
    }

    /// Sets a row of a small table.
    pub fn put_small(&self, table: Table, key: &[u8], value: &[u8]) {
        self.small.lock().insert((table, key.into()), Some(value.into()));
    }

    /// Removes a row of a small table.
    pub fn delete_small(&self, table: Table, key: &[u8]) {
        self.small.lock().insert((table, key.into()), None);
    }

    /// All versions, ordered by key, then from newest to oldest.
    pub fn index(&self) -> &SkipMap<IndexKey, OverlayVersion> {
        &self.index
    }

    /// Returns the newest version of `key`, for the writer.
    pub fn latest(&self, key: &Bytes) -> Option<Latest> {
        if let Some(latest) = &*self.latest.lock() {
            return latest.get(key).cloned();
        }
        let (revision, OverlayVersion { version, record }) = self.newest(key, Revision::new(i64::MAX, u32::MAX))?;
        Some(Latest { revision, version, record })
    }

    /// Returns the newest version of `key` at or below `revision`.
    pub fn newest(&self, key: &Bytes, revision: Revision) -> Option<(Revision, OverlayVersion)> {
        if self.index.is_empty() {
            return None;
        }
        let entry = self.index.lower_bound(std::ops::Bound::Included(&IndexKey::new(key.clone(), revision)))?;
        (entry.key().key == *key).then(|| (entry.key().revision, entry.value().clone()))
    }

    /// All records in the order of revisions. Release the guard soon, because it blocks the writer.
    pub fn records(&self) -> RwLockReadGuard<'_, Vec<RecordRow>> {
        self.records.read()
    }

    /// Returns at most `limit` records, starting at revision `from`.
    pub fn records_from(&self, from: Revision, limit: usize) -> Vec<RecordRow> {
        let records = self.records.read();
        let start = records.partition_point(|row| row.revision < from);
        records[start..].iter().take(limit).cloned().collect()
    }

    /// Returns the record of exactly this revision.
    pub fn record(&self, revision: Revision) -> Option<Bytes> {
        let records = self.records.read();
        let at = records.binary_search_by_key(&revision, |row| row.revision).ok()?;
        Some(records[at].record.clone())
    }

    /// The changed rows of the small tables.
    pub fn small(&self) -> MutexGuard<'_, SmallRows> {
        self.small.lock()
    }

    /// The approximate memory usage, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Atomic::Relaxed)
    }

    /// The number of versions.
    pub fn len(&self) -> usize {
        self.records.read().len()
    }

    /// Returns whether there are no changes to flush. The applied index may have changed
    /// nevertheless.
    pub fn is_empty(&self) -> bool {
        self.records.read().is_empty() && self.small.lock().is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_version_is_found_after_many_changes() {
        let generation = Generation::default();
        let insert = |main| {
            let version = Version { create: 2, version: main, ..Version::default() };
            generation.insert("k".into(), Revision::new(main, 0), version, Bytes::new());
        };
        let latest = || generation.latest(&"k".into()).map(|latest| latest.revision.main);
        insert(2);
        assert_eq!(latest(), Some(2));
        generation.expect_changes(MANY_CHANGES);
        assert_eq!(latest(), Some(2));
        insert(3);
        assert_eq!(latest(), Some(3));
        assert!(generation.latest(&"j".into()).is_none() && generation.latest(&"l".into()).is_none());
    }

    #[test]
    fn newest_version_at_or_below_a_revision_is_found() {
        let generation = Generation::default();
        for main in [2, 5, 9] {
            let version = Version { create: 2, version: main, ..Version::default() };
            generation.insert("k".into(), Revision::new(main, 0), version, Bytes::new());
        }
        let at = |main| generation.newest(&"k".into(), Revision::new(main, u32::MAX)).map(|(r, _)| r.main);
        assert_eq!((at(1), at(2), at(4), at(8), at(100)), (None, Some(2), Some(2), Some(5), Some(9)));
        assert!(generation.newest(&"j".into(), Revision::new(9, 0)).is_none());
        assert!(generation.newest(&"ka".into(), Revision::new(9, 0)).is_none());
    }
}
