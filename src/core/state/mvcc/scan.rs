//! Scans keys in order. It merges the generations, the long keys and the index on disk, and returns
//! the newest visible version of each key.

use std::ops::Bound;

use bytes::Bytes;
use crossbeam_skiplist::{SkipMap, map::Entry};

use super::view::{Found, View};
use crate::key_range::KeyRange;
use quorate_storage::{
    backend::{BackendError, DurableRead, IndexKey, OverlayVersion, Result, Rows, Table, Version, table},
    revision::Revision,
};

/// A run of at least this many deleted keys is remembered as a gap (see [`super::gaps`]).
const GAP_KEYS_MIN: usize = 256;
/// After stepping over this many versions of one key, a scan seeks to the next key instead.
const STEPS_BEFORE_SEEK: usize = 8;

/// Iterates over keys in order, with their newest visible versions. Deleted keys are skipped.
pub struct Scan<'a> {
    view: &'a View,
    range: KeyRange,
    /// Newest first: if two sources have the same key, the first one has the newer version.
    sources: Vec<Head<'a>>,
    /// Number of versions that it may still step over. At 0 it has stopped.
    steps_left: usize,
}

struct Head<'a> {
    source: Source<'a>,
    /// The next key of the source with its newest visible version. `None` at the end.
    head: Option<(Bytes, Found)>,
}

enum Source<'a> {
    Generation(MapKeys<'a, OverlayVersion>),
    Long(MapKeys<'a, Version>),
    Disk(DiskKeys<'a>),
}

impl View {
    /// Returns a scan over the keys of `range` with their newest versions, in key order and without
    /// deleted keys.
    pub fn scan(&self, range: &KeyRange) -> Result<Scan<'_>> {
        self.scan_within(range, usize::MAX)
    }

    /// Like [`Self::scan`], but stops after `steps_max` versions. See [`Scan::steps_left`].
    pub(crate) fn scan_within(&self, range: &KeyRange, steps_max: usize) -> Result<Scan<'_>> {
        let mut scan = Scan { view: self, range: range.clone(), sources: Vec::new(), steps_left: steps_max };
        scan.open()?;
        Ok(scan)
    }
}

impl Scan<'_> {
    /// Moves every source to the start of the range.
    fn open(&mut self) -> Result<()> {
        self.sources.clear();
        if self.range.is_empty() {
            return Ok(());
        }
        let (view, upper) = (self.view, self.view.upper());
        let first = IndexKey::new(self.range.start().clone(), upper);
        let mut add = |source| self.sources.push(Head { source, head: None });
        for generation in view.generations().filter(|generation| !generation.index().is_empty()) {
            add(Source::Generation(MapKeys::new(generation.index(), first.clone())));
        }
        // The read transaction must be opened before the long keys are read. Then it still has the
        // records of all versions that are found, even if a sweep deletes them later.
        let disk = view.disk()?;
        if !view.state().long.versions().is_empty() {
            add(Source::Long(MapKeys::new(view.state().long.versions(), first.clone())));
        }
        add(Source::Disk(DiskKeys::new(disk, &self.range)?));
        for head in &mut self.sources {
            head.advance(&self.range, upper, &mut self.steps_left)?;
        }
        self.sources.retain(|head| head.head.is_some());
        Ok(())
    }

    /// Skips the keys before `start`. A source that is already past `start` stays where it is.
    pub fn skip_to(&mut self, start: Bytes) -> Result<()> {
        let first = IndexKey::new(start.clone(), self.view.upper());
        self.range = self.range.starting_at(start);
        for head in self.sources.iter_mut().filter(|head| head.head.as_ref().is_some_and(|(key, _)| *key < first.key)) {
            match &mut head.source {
                Source::Generation(keys) => keys.at = Cursor::Before(first.clone()),
                Source::Long(keys) => keys.at = Cursor::Before(first.clone()),
                Source::Disk(keys) => *keys = DiskKeys::new(keys.disk, &self.range)?,
            }
            head.advance(&self.range, first.revision, &mut self.steps_left)?;
        }
        Ok(())
    }

    /// How many versions it may still step over, including deleted and invisible ones. At 0 it has
    /// stopped early, and the result is incomplete.
    pub(crate) fn steps_left(&self) -> usize {
        self.steps_left
    }

    /// Returns the next key that is not deleted.
    pub fn next_key(&mut self, upper: Revision) -> Result<Option<(Bytes, Found)>> {
        // The first of consecutive deleted keys, and their number.
        let (mut gap, mut deleted) = (None, 0);
        loop {
            let Some(first) = self.first() else {
                if self.steps_left > 0 {
                    self.remember(gap, deleted, self.range.end().cloned());
                }
                return Ok(None);
            };
            let (key, found) = self.sources[first].head.take().expect("a source that was chosen has a head");
            self.sources[first].advance(&self.range, upper, &mut self.steps_left)?;
            for head in &mut self.sources[first + 1..] {
                if head.head.as_ref().is_some_and(|(other, _)| *other == key) {
                    head.advance(&self.range, upper, &mut self.steps_left)?;
                }
            }
            let gave_up = self.steps_left == 0;
            if gave_up || !found.version.tombstone {
                if deleted >= GAP_KEYS_MIN {
                    self.remember(gap, deleted, Some(key.clone()));
                }
                return Ok((!gave_up).then_some((key, found)));
            }
            deleted += 1;
            // Known gaps are looked up rarely: a lookup and a restart cost as much as a few steps.
            if deleted.is_power_of_two()
                && let Some(end) = self.view.gaps().and_then(|gaps| gaps.lock().end_of_gap(&key))
            {
                if end.is_empty() || !self.range.ends_after(&end) {
                    self.sources.clear();
                    continue;
                }
                self.range = self.range.starting_at(end);
                self.open()?;
                if self.steps_left == 0 {
                    return Ok(None);
                }
            }
            gap.get_or_insert(key);
        }
    }

    /// Records that no key exists from `start` to `end`, if enough keys were deleted there.
    fn remember(&self, start: Option<Bytes>, deleted: usize, end: Option<Bytes>) {
        if deleted >= GAP_KEYS_MIN
            && let (Some(start), Some(gaps)) = (start, self.view.gaps())
        {
            gaps.lock().add(start, end);
        }
    }

    /// Returns the source with the smallest key. If several have it, returns the newest one.
    fn first(&self) -> Option<usize> {
        let mut best: Option<(usize, &Bytes)> = None;
        for (at, head) in self.sources.iter().enumerate() {
            if let Some((key, _)) = &head.head
                && best.is_none_or(|(_, smallest)| key < smallest)
            {
                best = Some((at, key));
            }
        }
        best.map(|(at, _)| at)
    }
}

impl Head<'_> {
    fn advance(&mut self, range: &KeyRange, upper: Revision, steps_left: &mut usize) -> Result<()> {
        self.head = match &mut self.source {
            Source::Generation(keys) => keys.next(range, upper, steps_left).map(|entry| {
                let OverlayVersion { version, record } = entry.value();
                found(&entry, *version, Some(record.clone()))
            }),
            Source::Long(keys) => keys.next(range, upper, steps_left).map(|entry| found(&entry, *entry.value(), None)),
            Source::Disk(keys) => keys.next(range, upper, steps_left)?,
        };
        Ok(())
    }
}

fn found<V>(entry: &Entry<'_, IndexKey, V>, version: Version, record: Option<Bytes>) -> (Bytes, Found) {
    let IndexKey { key, revision } = entry.key();
    (key.clone(), Found { revision: *revision, version, record })
}

/// Iterates over the keys of a map in memory.
struct MapKeys<'a, V> {
    map: &'a SkipMap<IndexKey, V>,
    at: Cursor<'a, V>,
}

enum Cursor<'a, V> {
    Before(IndexKey),
    /// The last returned version.
    At(Entry<'a, IndexKey, V>),
}

impl<'a, V> MapKeys<'a, V> {
    fn new(map: &'a SkipMap<IndexKey, V>, first: IndexKey) -> Self {
        Self { map, at: Cursor::Before(first) }
    }

    /// Returns the newest visible version of the next key. The next entry is usually a neighbour,
    /// and a step to it is much cheaper than a seek.
    fn next(&mut self, range: &KeyRange, upper: Revision, steps_left: &mut usize) -> Option<Entry<'a, IndexKey, V>> {
        let mut entry = match &self.at {
            Cursor::Before(first) => self.seek(first)?,
            Cursor::At(last) => self.after(last)?,
        };
        loop {
            *steps_left = steps_left.checked_sub(1)?;
            if !range.ends_after(&entry.key().key) {
                return None;
            }
            if entry.key().revision <= upper {
                self.at = Cursor::At(entry.clone());
                return Some(entry);
            }
            // This version is newer than the view, so the scan seeks to the newest visible one.
            entry = self.seek(&IndexKey::new(entry.key().key.clone(), upper))?;
        }
    }

    /// Returns the first version of the key after that of `last`.
    fn after(&self, last: &Entry<'a, IndexKey, V>) -> Option<Entry<'a, IndexKey, V>> {
        let key = &last.key().key;
        let mut entry = last.next()?;
        for _ in 0..STEPS_BEFORE_SEEK {
            if entry.key().key != *key {
                return Some(entry);
            }
            entry = entry.next()?;
        }
        // Revision 0 sorts after all versions of this key.
        self.seek(&IndexKey::new(key.clone(), Revision::default()))
    }

    fn seek(&self, from: &IndexKey) -> Option<Entry<'a, IndexKey, V>> {
        self.map.lower_bound(Bound::Included(from))
    }
}

/// Iterates over the keys of the index on disk.
struct DiskKeys<'a> {
    disk: &'a dyn DurableRead,
    rows: Rows<'a>,
    /// The common prefix of all versions of the last returned key.
    prefix: Vec<u8>,
}

impl<'a> DiskKeys<'a> {
    fn new(disk: &'a dyn DurableRead, range: &KeyRange) -> Result<Self> {
        let mut from = Vec::new();
        match range {
            // The terminator excludes longer keys that begin with this one.
            KeyRange::One(key) => table::index_prefix(key, &mut from),
            _ => table::escape(range.start(), &mut from),
        }
        from.truncate(table::BACKEND_KEY_BYTES_MAX);
        Ok(Self { disk, rows: disk.scan(Table::Index, &from)?, prefix: Vec::new() })
    }

    fn next(&mut self, range: &KeyRange, upper: Revision, steps_left: &mut usize) -> Result<Option<(Bytes, Found)>> {
        let mut steps = 0;
        let mut key = Vec::new();
        loop {
            let Some(left) = steps_left.checked_sub(1) else { return Ok(None) };
            *steps_left = left;
            let Some(row) = self.rows.next() else { return Ok(None) };
            let (at, value) = row?;
            let damaged = || BackendError::Damaged { table: Table::Index.name(), key: at.to_vec() };
            let (prefix, revision) = table::split_index_key(at).ok_or_else(damaged)?;
            let older = prefix == self.prefix;
            if older || revision > upper {
                steps += 1;
                if steps >= STEPS_BEFORE_SEEK {
                    steps = 0;
                    let mut from = prefix.to_vec();
                    table::push_inverted(if older { Revision::default() } else { upper }, &mut from);
                    self.rows = self.disk.scan(Table::Index, &from)?;
                }
                continue;
            }
            table::unescape(prefix, &mut key);
            if !range.ends_after(&key) {
                return Ok(None);
            }
            if key < *range.start() {
                // A truncated start key may lie before the range.
                key.clear();
                continue;
            }
            let version = Version::decode(value).ok_or_else(damaged)?;
            self.prefix.clear();
            self.prefix.extend_from_slice(prefix);
            return Ok(Some((key.into(), Found { revision, version, record: None })));
        }
    }
}
