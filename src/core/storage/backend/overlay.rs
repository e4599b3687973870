//! A generation: changes that are applied but not on disk yet. It can be read while it is written.
//!
//! Its versions are in a list of [`Layer`]s, which usually has only one. A delete of many keys
//! begins a new layer. Its keys are already sorted, so they need not be inserted one by one. And
//! if it leaves no key in its range, reads skip that range in all older layers and on disk.
//!
//! The list of its keys may be [pending](super::KeyList::pending). A caller must fill that before it
//! asks for the versions or the records of the delete, or counts a part of it.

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
use itertools::{Either, Itertools};
use parking_lot::{Mutex, MutexGuard, RwLock};

use super::{
    KeyTotals, RangeDelete, Table, Version, deleted_keys::tombstone_record, index::KeyVersion,
    table::attach_key,
};
use crate::revision::Revision;

/// Memory of a version besides its record, in bytes.
const VERSION_BYTES: usize = 290;
/// What a key of a [`RangeDelete`] counts besides its bytes. It takes less memory, but its flush is
/// as much work as that of a version.
const DELETED_KEY_BYTES: usize = 100;
/// Further memory of a version that creates or deletes its key.
const COUNTED_BYTES: usize = 140;
/// Memory of a changed row of a small table besides its key and value, in bytes.
const SMALL_ROW_BYTES: usize = 80;
/// Records that are copied out of a generation at a time. Its writer waits meanwhile.
const RECORDS_PER_LOCK: usize = 256;
/// Words in the head of an [`IndexKey`]. Keys of Kubernetes share their resource and namespace.
const HEAD_WORDS: usize = 6;
/// Words of a [`KeyFilter`]. With 50,000 changed keys, its false-positive rate is about 3 %.
const FILTER_WORDS: usize = 8192;

/// The position of a version in a layer: ordered by key, then from newest to oldest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexKey {
    /// The first bytes of the key. Where they differ, a comparison need not load the keys.
    head: [u64; HEAD_WORDS],
    pub key: Bytes,
    pub revision: Revision,
}

impl IndexKey {
    pub fn new(key: Bytes, revision: Revision) -> Self {
        let mut head = [[0; 8]; HEAD_WORDS];
        let length = key.len().min(size_of_val(&head));
        head.as_flattened_mut()[..length].copy_from_slice(&key[..length]);
        Self {
            head: head.map(u64::from_be_bytes),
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

/// A delete of a range, and the versions that were written after it.
#[derive(Default)]
pub struct Layer {
    /// `None` in the first layer.
    pub delete: Option<RangeDelete>,
    pub versions: SkipMap<IndexKey, OverlayVersion>,
    next: OnceLock<Box<Layer>>,
}

impl Layer {
    /// Returns its versions without the delete, sorted by key and then by revision.
    fn sorted_versions(&self) -> Vec<KeyVersion<Bytes>> {
        let mut all = Vec::with_capacity(self.versions.len());
        all.extend(self.versions.iter().map(|entry| {
            let IndexKey { key, revision, .. } = entry.key();
            (key.clone(), *revision, entry.value().version)
        }));
        // A layer has the versions of a key from newest to oldest.
        for of_key in all.chunk_by_mut(|a, b| a.0 == b.0) {
            of_key.reverse();
        }
        all
    }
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
    /// The records, except the tombstones of the layers' deletes.
    records: RwLock<Vec<RecordRow>>,
    /// The number of those tombstones.
    deleted_keys: AtomicUsize,
    /// The versions that create a key (1) or delete it (-1). Counts need no others.
    counted: RwLock<BTreeMap<IndexKey, i8>>,
    keys: KeyFilter,
    small: Mutex<SmallRows>,
    /// The removed rows of [`Table::Attach`] that are not in `small` yet.
    detached: Mutex<Vec<(i64, Revision)>>,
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

    /// Adds the delete of a range. Its revisions must be greater than all earlier ones.
    pub fn delete_range(&self, delete: RangeDelete) {
        let keys = &delete.keys;
        let bytes = keys.totals().bytes as usize + keys.len() * DELETED_KEY_BYTES;
        self.bytes.fetch_add(bytes, Atomic::Relaxed);
        self.deleted_keys.fetch_add(keys.len(), Atomic::Relaxed);
        let added = self.last_layer().next.set(Box::new(Layer {
            delete: Some(delete),
            ..Layer::default()
        }));
        assert!(added.is_ok(), "only one thread writes");
    }

    /// Removes the rows of [`Table::Attach`] that a lease got at these revisions.
    ///
    /// Sorting a million rows takes most of a second, so it is left to [`Self::small`]. No later
    /// change can have the same row, because its key contains its revision.
    pub fn delete_attachments(&self, lease: i64, revisions: &[Revision]) {
        let row_bytes = SMALL_ROW_BYTES + attach_key(lease, Revision::default()).len();
        self.bytes
            .fetch_add(revisions.len() * row_bytes, Atomic::Relaxed);
        let rows = revisions.iter().map(|revision| (lease, *revision));
        self.detached.lock().extend(rows);
    }

    /// Sets a row of a small table.
    pub fn put_small(&self, table: Table, key: &[u8], value: &[u8]) {
        self.change_small(&mut self.small.lock(), table, key, Some(value));
    }

    /// Removes a row of a small table.
    pub fn delete_small(&self, table: Table, key: &[u8]) {
        self.change_small(&mut self.small.lock(), table, key, None);
    }

    /// Returns the change of a row of a small table, if there is one. `Some(None)` is a removed row.
    /// It does not know the rows of [`Self::delete_attachments`].
    pub fn small_row(&self, table: Table, key: &[u8]) -> Option<Option<Box<[u8]>>> {
        self.small.lock().get(&(table, key.into())).cloned()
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

    /// The deletes of the layers, oldest first.
    pub fn deletes(&self) -> impl Iterator<Item = &RangeDelete> {
        self.layers().filter_map(|layer| layer.delete.as_ref())
    }

    fn last_layer(&self) -> &Layer {
        self.layers().last().unwrap_or(&self.first)
    }

    /// Returns all versions, sorted by key and then by revision.
    pub fn sorted_versions(&self) -> impl Iterator<Item = KeyVersion<Bytes>> {
        let written = self.layers().map(Layer::sorted_versions);
        // The keys of deletes are copied only when their turn comes.
        let deleted = self.deletes().map(|delete| {
            let keys = delete.keys_from(delete.first);
            keys.map(|(key, revision)| (key, revision, Version::TOMBSTONE))
        });
        let runs = written.map(|run| Either::Left(run.into_iter()));
        runs.chain(deleted.map(Either::Right))
            .kmerge_by(|a, b| (&a.0, a.1) < (&b.0, b.1))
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

    /// Returns by how much the keys in `[start, end)` have grown in the revisions `(after, to]`.
    /// A large delete counts as a whole, at its first revision. Also returns the number of
    /// changes that this has visited.
    pub fn added_keys(
        &self,
        start: &Bytes,
        end: Option<&Bytes>,
        after: Revision,
        to: Revision,
    ) -> (KeyTotals, usize) {
        let mut added = KeyTotals::default();
        if end.is_some_and(|end| end <= start) {
            return (added, 0);
        }
        let is_wanted = |revision| after < revision && revision <= to;
        let mut visited = 0;
        let position = |key: &Bytes| IndexKey::new(key.clone(), to);
        let positions = (
            Bound::Included(position(start)),
            end.map(position).map_or(Bound::Unbounded, Bound::Excluded),
        );
        for (position, difference) in self.counted.read().range(positions) {
            visited += 1;
            if is_wanted(position.revision) {
                let count = i64::from(*difference);
                let bytes = count * position.key.len() as i64;
                added += KeyTotals { count, bytes };
            }
        }
        for delete in self.deletes() {
            if is_wanted(delete.first) {
                added -= delete.totals_in(start, end.map(|end| &end[..]));
            }
        }
        (added, visited)
    }

    /// Returns all records from revision `from` up to before `end`, in order. A delete that begins
    /// before `end` is not cut off. The writer may continue meanwhile.
    pub fn records(&self, from: Revision, end: Revision) -> impl Iterator<Item = RecordRow> {
        let mut next = from;
        let parts = std::iter::from_fn(move || {
            let rows = self.next_records(next, end, RECORDS_PER_LOCK);
            let last = rows.last()?.revision;
            next = Revision::new(last.main, last.sub + 1);
            Some(rows)
        });
        parts.flatten()
    }

    /// Returns the record of exactly this revision.
    pub fn record(&self, revision: Revision) -> Option<Bytes> {
        let end = Revision::new(revision.main, revision.sub.saturating_add(1));
        let row = self.next_records(revision, end, 1).pop()?;
        (row.revision == revision).then_some(row.record)
    }

    /// Returns the first of [`Self::records`], at most `limit`. If there are any, it returns at least
    /// one.
    fn next_records(&self, from: Revision, end: Revision, limit: usize) -> Vec<RecordRow> {
        // While this is locked, the writer cannot add a record and then a delete behind it.
        let records = self.records.read();
        let rows = &records[records.partition_point(|row| row.revision < from)..];
        let rows = &rows[..rows.partition_point(|row| row.revision < end)];
        let next_delete = self
            .deletes()
            .find(|delete| delete.first < end && delete.reaches(from));
        let before_delete = next_delete.map_or(rows.len(), |delete| {
            rows.partition_point(|row| row.revision < delete.first)
        });
        if before_delete > 0 {
            return rows[..before_delete.min(limit)].to_vec();
        }
        drop(records);
        let deleted = next_delete
            .into_iter()
            .flat_map(|delete| delete.keys_from(from));
        let tombstones = deleted.take(limit).map(|(key, revision)| RecordRow {
            revision,
            tombstone: true,
            record: tombstone_record(key),
        });
        tombstones.collect()
    }

    /// The changed rows of the small tables.
    pub fn small(&self) -> MutexGuard<'_, SmallRows> {
        let mut small = self.small.lock();
        let detached = std::mem::take(&mut *self.detached.lock());
        let keys = detached.iter().map(|(lease, at)| attach_key(*lease, *at));
        // Sorting and merging is several times as fast as inserting each row.
        small.append(
            &mut keys
                .map(|key| ((Table::Attach, key.into()), None))
                .collect(),
        );
        small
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
        self.records.read().len() + self.deleted_keys.load(Atomic::Relaxed)
    }

    /// Returns whether there are no changes to flush. The applied index may have changed
    /// nevertheless.
    pub fn is_empty(&self) -> bool {
        self.len() == 0 && self.small().is_empty()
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
        let keys: Vec<_> = (0..8 * HEAD_WORDS + 3)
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
            keys: ["k"].into_iter().collect(),
            first: Revision::new(7, 0),
        };
        generation.delete_range(delete);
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

        let records = |from| -> Vec<_> {
            let rows = generation.records(Revision::new(from, 0), Revision::MAX);
            rows.map(|row| (row.revision.main, row.tombstone)).collect()
        };
        assert_eq!(records(3), [(5, false), (7, true), (9, false)]);
        assert_eq!(records(8), [(9, false)]);
        assert_eq!(generation.record(Revision::new(7, 0)).unwrap(), "\n\x01k");
        assert_eq!(generation.record(Revision::new(6, 0)), None);
    }

    #[test]
    fn each_small_row_counts_once_with_its_last_value() {
        let generation = Generation::default();
        generation.put_small(Table::Lease, b"a", &[0; 500]);
        generation.put_small(Table::Lease, b"a", &[0; 20]);
        assert_eq!(generation.bytes(), SMALL_ROW_BYTES + 21);
        generation.delete_small(Table::Lease, b"a");
        assert_eq!(generation.bytes(), SMALL_ROW_BYTES + 1);
    }

    #[test]
    fn end_of_a_lease_replaces_only_its_own_rows() {
        let generation = Generation::default();
        let [flushed, unflushed, later] = [2, 3, 4].map(|main| Revision::new(main, 0));
        generation.put_small(Table::Attach, &attach_key(1, unflushed), b"k");
        generation.delete_attachments(1, &[unflushed, flushed]);
        generation.put_small(Table::Attach, &attach_key(1, later), b"k");
        let are_kept: Vec<_> = generation.small().values().map(Option::is_some).collect();
        assert_eq!(are_kept, [false, false, true]);
    }
}
