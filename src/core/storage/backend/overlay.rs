//! A generation: changes that are applied but not on disk yet. It can be read while it is written.
//!
//! Its versions are in a list of [`Layer`]s, which usually has only one. A delete of many keys
//! begins a new layer. Its keys are already sorted, so they need not be inserted one by one. And
//! if it leaves no key in its range, reads skip that range in all older layers and on disk.

use std::{
    cmp::Ordering,
    collections::BTreeMap,
    ops::Bound,
    sync::{
        OnceLock,
        atomic::{AtomicU64, AtomicUsize, Ordering as Atomic},
    },
};

use bytes::Bytes;
use crossbeam_skiplist::SkipMap;
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard};

use super::{Table, Version, index::KeyVersion};
use crate::revision::Revision;

/// Memory of a version besides its record, in bytes.
const VERSION_BYTES: usize = 260;
/// Further memory of a version that creates or deletes its key.
const COUNTED_BYTES: usize = 100;
/// Memory of a changed row of a small table besides its key and value, in bytes.
const SMALL_ROW_BYTES: usize = 80;
/// From this number on, removed rows of a small table may be merged instead of inserted.
const MERGED_ROWS_MIN: usize = 1024;
/// Words of a [`KeyFilter`]. With 50,000 changed keys, its false-positive rate is about 3 %.
const FILTER_WORDS: usize = 8192;

/// The position of a version in a layer: ordered by key, then from newest to oldest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexKey {
    /// The first 16 bytes of the key. Where they differ, a comparison need not load the keys.
    head: (u64, u64),
    pub key: Bytes,
    pub revision: Revision,
}

impl IndexKey {
    pub fn new(key: Bytes, revision: Revision) -> Self {
        let mut head = [0; 16];
        let length = key.len().min(16);
        head[..length].copy_from_slice(&key[..length]);
        let head = u128::from_be_bytes(head);
        Self {
            head: ((head >> 64) as u64, head as u64),
            key,
            revision,
        }
    }
}

impl Ord for IndexKey {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.head
            .cmp(&other.head)
            .then_with(|| self.key.cmp(&other.key))
            .then_with(|| other.revision.cmp(&self.revision))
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
    /// Whether the key existed before this change.
    pub existed: bool,
}

/// A record in the list that is ordered by revision.
#[derive(Clone, Debug)]
pub struct RecordRow {
    pub revision: Revision,
    pub tombstone: bool,
    pub record: Bytes,
}

/// A version of a key that exists.
#[derive(Clone, Debug)]
pub struct Found {
    pub revision: Revision,
    pub version: Version,
    /// The record, if it is in memory.
    pub record: Option<Bytes>,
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
    /// The deleted keys in order. Their revisions are `first` and the following ones.
    pub keys: Vec<Bytes>,
    pub first: Revision,
}

impl RangeDelete {
    /// Whether a read at main revision `main` must ignore the older versions of `key`.
    pub fn hides(&self, key: &[u8], main: i64) -> bool {
        let is_in_range = *self.start <= *key && self.end.as_ref().is_none_or(|end| *key < **end);
        let is_listed = || self.keys.binary_search_by(|own| own[..].cmp(key)).is_ok();
        self.main <= main && is_in_range && (self.is_complete || is_listed())
    }

    /// Returns the deleted keys in `[start, end)`, with the revisions of their tombstones.
    pub fn keys_in(
        &self,
        start: &[u8],
        end: Option<&[u8]>,
    ) -> impl ExactSizeIterator<Item = (&Bytes, Revision)> {
        let place = |bound: &[u8]| self.keys.partition_point(|key| **key < *bound);
        let places = place(start)..end.map_or(self.keys.len(), place);
        places.map(|at| {
            (
                &self.keys[at],
                Revision::new(self.first.main, self.first.sub + at as u32),
            )
        })
    }
}

/// A delete of a range, and the versions that were written after it.
#[derive(Default)]
pub struct Layer {
    /// `None` in the first layer.
    pub delete: Option<RangeDelete>,
    pub versions: SkipMap<IndexKey, OverlayVersion>,
    next: OnceLock<Box<Layer>>,
}

/// Changed rows of the small tables, meaning all tables but those of records and their index.
/// `None` is a removed row.
pub(crate) type SmallRows = BTreeMap<(Table, Box<[u8]>), Option<Box<[u8]>>>;

/// A Bloom filter of the keys that have a version in a generation. Most other keys need no search
/// there.
#[derive(Default)]
struct KeyFilter(OnceLock<Box<[AtomicU64]>>);

impl KeyFilter {
    /// Returns the word of a key, and its bits in that word.
    fn place(key: &[u8]) -> (usize, u64) {
        let hash = crc32c::crc32c(key);
        // The low bits choose the word. Three groups of six high bits each choose a bit in it.
        let bit = |shift: u32| 1_u64 << (hash >> shift & 63);
        (hash as usize % FILTER_WORDS, bit(26) | bit(20) | bit(14))
    }

    /// Adds a key. Readers see it as soon as they see the revision of its change.
    fn add(&self, key: &[u8]) {
        let (word, bits) = Self::place(key);
        let words = self
            .0
            .get_or_init(|| (0..FILTER_WORDS).map(|_| AtomicU64::new(0)).collect());
        words[word].fetch_or(bits, Atomic::Relaxed);
    }

    fn may_contain(&self, key: &[u8]) -> bool {
        self.0.get().is_some_and(|words| {
            let (word, bits) = Self::place(key);
            words[word].load(Atomic::Relaxed) & bits == bits
        })
    }
}

/// A generation of changes. Only one thread writes at a time.
#[derive(Default)]
pub struct Generation {
    first: Layer,
    records: RwLock<Vec<RecordRow>>,
    /// The versions that create a key (1) or delete it (-1). Counts need no others.
    counted: RwLock<BTreeMap<IndexKey, i8>>,
    keys: KeyFilter,
    small: Mutex<SmallRows>,
    bytes: AtomicUsize,
    read_steps: AtomicUsize,
}

impl Drop for Generation {
    /// Drops the layers in a loop. Recursion could overflow the stack.
    fn drop(&mut self) {
        let mut next = self.first.next.take();
        while let Some(mut layer) = next {
            next = layer.next.take();
        }
    }
}

impl Generation {
    /// Adds a version. Each revision must be greater than the one before.
    pub fn insert(&self, key: Bytes, revision: Revision, new: OverlayVersion) {
        let row = RecordRow {
            revision,
            tombstone: new.version.tombstone,
            record: new.record.clone(),
        };
        self.bytes
            .fetch_add(row.record.len() + VERSION_BYTES, Atomic::Relaxed);
        self.keys.add(&key);
        let difference = i8::from(!new.version.tombstone) - i8::from(new.existed);
        if difference != 0 {
            let position = IndexKey::new(key.clone(), revision);
            self.counted.write().insert(position, difference);
            self.bytes.fetch_add(COUNTED_BYTES, Atomic::Relaxed);
        }
        self.last_layer()
            .versions
            .insert(IndexKey::new(key, revision), new);
        let mut records = self.records.write();
        debug_assert!(
            records.last().is_none_or(|last| last.revision < revision),
            "revisions ascend"
        );
        records.push(row);
    }

    /// Adds the delete of a range, with the record of each key's tombstone.
    pub fn delete_range(
        &self,
        delete: RangeDelete,
        tombstones: impl ExactSizeIterator<Item = Bytes>,
    ) {
        assert_eq!(
            delete.keys.len(),
            tombstones.len(),
            "each deleted key has a tombstone"
        );
        let mut bytes = 0;
        let mut records = self.records.write();
        records.reserve(tombstones.len());
        for ((_, revision), record) in delete.keys_in(&[], None).zip(tombstones) {
            bytes += record.len() + VERSION_BYTES;
            records.push(RecordRow {
                revision,
                tombstone: true,
                record,
            });
        }
        drop(records);
        self.bytes.fetch_add(bytes, Atomic::Relaxed);
        let added = self.last_layer().next.set(Box::new(Layer {
            delete: Some(delete),
            ..Layer::default()
        }));
        assert!(added.is_ok(), "only one thread writes");
    }

    /// Removes rows of a small table.
    pub fn delete_small_rows(
        &self,
        table: Table,
        keys: impl ExactSizeIterator<Item = impl AsRef<[u8]>>,
    ) {
        let mut small = self.small.lock();
        if keys.len() < MERGED_ROWS_MIN.max(small.len()) {
            for key in keys {
                self.change_small(&mut small, table, key.as_ref(), None);
            }
            return;
        }
        // Sorting and merging is several times as fast. An earlier change of a row stays counted.
        let mut removed: SmallRows = keys
            .map(|key| ((table, key.as_ref().into()), None))
            .collect();
        let bytes = removed.keys().map(|(_, key)| SMALL_ROW_BYTES + key.len());
        self.bytes.fetch_add(bytes.sum(), Atomic::Relaxed);
        small.append(&mut removed);
    }

    /// Sets a row of a small table.
    pub fn put_small(&self, table: Table, key: &[u8], value: &[u8]) {
        self.change_small(&mut self.small.lock(), table, key, Some(value));
    }

    /// Removes a row of a small table.
    pub fn delete_small(&self, table: Table, key: &[u8]) {
        self.change_small(&mut self.small.lock(), table, key, None);
    }

    /// Sets or removes a row, and counts its memory instead of that of an earlier change.
    fn change_small(&self, small: &mut SmallRows, table: Table, key: &[u8], value: Option<&[u8]>) {
        let bytes =
            |value: Option<&[u8]>| SMALL_ROW_BYTES + key.len() + value.map_or(0, <[u8]>::len);
        self.bytes.fetch_add(bytes(value), Atomic::Relaxed);
        if let Some(earlier) = small.insert((table, key.into()), value.map(Box::from)) {
            self.bytes
                .fetch_sub(bytes(earlier.as_deref()), Atomic::Relaxed);
        }
    }

    /// The layers, oldest first.
    pub fn layers(&self) -> impl Iterator<Item = &Layer> {
        std::iter::successors(Some(&self.first), |layer| layer.next.get().map(Box::as_ref))
    }

    fn last_layer(&self) -> &Layer {
        self.layers().last().unwrap_or(&self.first)
    }

    /// Returns all versions, sorted by key and then by revision.
    pub fn sorted_versions(&self) -> Vec<KeyVersion<Bytes>> {
        let mut all = Vec::with_capacity(self.len());
        for layer in self.layers() {
            let deleted = layer
                .delete
                .iter()
                .flat_map(|delete| delete.keys_in(&[], None));
            all.extend(deleted.map(|(key, revision)| (key.clone(), revision, Version::TOMBSTONE)));
            let first = all.len();
            all.extend(layer.versions.iter().map(|entry| {
                (
                    entry.key().key.clone(),
                    entry.key().revision,
                    entry.value().version,
                )
            }));
            // A layer has the versions of a key from newest to oldest.
            for of_key in all[first..].chunk_by_mut(|a, b| a.0 == b.0) {
                of_key.reverse();
            }
        }
        if self.first.next.get().is_some() {
            // The sort is stable, so the versions of older layers stay first.
            all.sort_by(|a, b| a.0.cmp(&b.0));
        }
        all
    }

    /// Returns the version that `key` has at a main revision. `Some(None)` if it is deleted, and
    /// `None` if this generation has not changed it up to there.
    pub fn get(&self, key: &Bytes, main: i64) -> Option<Option<Found>> {
        let wanted = self
            .keys
            .may_contain(key)
            .then(|| IndexKey::new(key.clone(), Revision::new(main, u32::MAX)));
        // Newer layers come later, and replace the result.
        let mut newest = None;
        for layer in self.layers() {
            if let Some(wanted) = &wanted
                && let Some(entry) = layer.versions.lower_bound(Bound::Included(wanted))
                && entry.key().key == *key
            {
                newest = Some(entry.value().found_at(entry.key().revision));
            } else if let Some(delete) = &layer.delete
                && delete.hides(key, main)
            {
                newest = Some(None);
            }
        }
        newest
    }

    /// Returns by how many the keys in `[start, end)` have grown in the revisions `(after, to]`.
    /// Both must be the last revision of a transaction, or beyond it. Also returns the number of
    /// changes that this has visited.
    pub fn added_keys(
        &self,
        start: &Bytes,
        end: Option<&Bytes>,
        after: Revision,
        to: Revision,
    ) -> (i64, usize) {
        if end.is_some_and(|end| end <= start) {
            return (0, 0);
        }
        let is_wanted = |revision| after < revision && revision <= to;
        let mut added = 0;
        let mut visited = 0;
        let position = |key: &Bytes| IndexKey::new(key.clone(), to);
        let positions = (
            Bound::Included(position(start)),
            end.map(position).map_or(Bound::Unbounded, Bound::Excluded),
        );
        for (position, difference) in self.counted.read().range(positions) {
            visited += 1;
            if is_wanted(position.revision) {
                added += i64::from(*difference);
            }
        }
        for delete in self.layers().filter_map(|layer| layer.delete.as_ref()) {
            if is_wanted(delete.first) {
                let deleted = delete.keys_in(start, end.map(|end| &end[..])).len();
                added -= deleted.cast_signed() as i64;
            }
        }
        (added, visited)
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
        let at = records
            .binary_search_by_key(&revision, |row| row.revision)
            .ok()?;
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

    /// Counts the changes that a read has stepped over, and would not have after a flush.
    pub fn add_read_steps(&self, steps: usize) {
        if steps > 0 {
            self.read_steps.fetch_add(steps, Atomic::Relaxed);
        }
    }

    /// The sum of [`Self::add_read_steps`].
    pub fn read_steps(&self) -> usize {
        self.read_steps.load(Atomic::Relaxed)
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

impl OverlayVersion {
    /// Returns this version with its revision, or `None` if it is a tombstone.
    pub fn found_at(&self, revision: Revision) -> Option<Found> {
        (!self.version.tombstone).then(|| Found {
            revision,
            version: self.version,
            record: Some(self.record.clone()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(generation: &Generation, main: i64) {
        let version = Version {
            create: 2,
            version: main,
            ..Version::default()
        };
        generation.insert(
            "k".into(),
            Revision::new(main, 0),
            OverlayVersion {
                version,
                record: Bytes::new(),
                existed: true,
            },
        );
    }

    #[test]
    fn filter_knows_all_its_keys_and_few_others() {
        let filter = KeyFilter::default();
        let key = |n: u32| format!("/registry/pods/{n}");
        (0..50_000).for_each(|n| filter.add(key(n).as_bytes()));
        let found = |numbers: std::ops::Range<u32>| {
            numbers
                .filter(|n| filter.may_contain(key(*n).as_bytes()))
                .count()
        };
        assert_eq!(found(0..50_000), 50_000);
        assert!(found(50_000..100_000) < 2000);
    }

    #[test]
    fn index_keys_have_the_order_of_their_bytes() {
        let keys: Vec<_> = (0..19)
            .flat_map(|zeros| [&[][..], &[1], &[255, 0]].map(|end| [&vec![0; zeros], end].concat()))
            .collect();
        let index_key = |key: &Vec<u8>| IndexKey::new(key.clone().into(), Revision::default());
        for (a, b) in keys.iter().flat_map(|a| keys.iter().map(move |b| (a, b))) {
            assert_eq!(index_key(a).cmp(&index_key(b)), a.cmp(b), "{a:?} {b:?}");
        }
    }

    #[test]
    fn newest_version_at_or_below_a_revision_is_found() {
        let generation = Generation::default();
        put(&generation, 2);
        put(&generation, 5);
        let delete = RangeDelete {
            start: "k".into(),
            end: None,
            is_complete: true,
            main: 7,
            keys: vec!["k".into()],
            first: Revision::new(7, 0),
        };
        generation.delete_range(delete, [Bytes::new()].into_iter());
        put(&generation, 9);
        let at = |main| {
            generation
                .get(&"k".into(), main)
                .map(|found| found.map(|found| found.revision.main))
        };
        assert_eq!(
            [1, 2, 6, 7, 100].map(at),
            [
                None,
                Some(Some(2)),
                Some(Some(5)),
                Some(None),
                Some(Some(9))
            ]
        );
        assert!(generation.get(&"j".into(), 9).is_none());
    }

    #[test]
    fn each_small_row_counts_once_with_its_last_value() {
        let generation = Generation::default();
        generation.put_small(Table::Lease, b"a", &[0; 500]);
        generation.put_small(Table::Lease, b"a", &[0; 20]);
        assert_eq!(generation.bytes(), SMALL_ROW_BYTES + 21);
        generation.delete_small(Table::Lease, b"a");
        generation.delete_small_rows(Table::Attach, [b"a", b"b"].into_iter());
        assert_eq!(generation.bytes(), 3 * (SMALL_ROW_BYTES + 1));
    }
}
