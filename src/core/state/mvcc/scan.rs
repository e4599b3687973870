//! Scans keys in order. It merges the layers in memory with the index on disk, and returns the
//! version that each key has at the view's revision.

use std::ops::Bound;

use bytes::Bytes;
use crossbeam_skiplist::{SkipMap, map::Entry};
use quorate_storage::{
    backend::{
        DurableRead, Found, Generation, IndexKey, OverlayVersion, RangeDelete, Result, Version,
        index::{self, Cursor, IndexTree},
    },
    revision::Revision,
};

use super::{count::STEPS_PER_NODE, view::View};
use crate::key_range::KeyRange;

/// After stepping over this many versions of one key, a scan seeks to the next key instead.
const STEPS_BEFORE_SEEK: usize = 8;
/// A long key counts as one more step for each of these many bytes.
const KEY_BYTES_PER_STEP: usize = 1024;

/// Iterates over keys in order, with their versions. Deleted keys are skipped.
pub struct Scan<'a> {
    bounds: Bounds<'a>,
    /// Newest first: if two sources have the same key, the first one has the newer version.
    sources: Vec<Source<'a>>,
    /// The source of the last key. It has not moved on yet, so that the caller can borrow the key.
    current: Option<usize>,
    /// Counts the deleted keys that the scan steps over, which a flush would remove.
    active: &'a Generation,
}

/// What limits all sources of a scan.
struct Bounds<'a> {
    disk: &'a dyn DurableRead,
    main: i64,
    end: Option<Bytes>,
    /// Deletes of ranges that are still in memory, newest first.
    deletes: Vec<&'a RangeDelete>,
    /// Number of versions that the scan may still step over. At 0 it has stopped.
    steps_left: usize,
}

struct Source<'a> {
    keys: Keys<'a>,
    head: Head,
    /// Valid with [`Head::Found`]. It is overwritten in place, because moving it slows each step.
    found: Found,
    /// How many of [`Bounds::deletes`] are newer than this source.
    deletes: usize,
}

/// What a source knows about the key at which it is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Head {
    Found,
    Deleted,
    /// The version is of another revision. The source stops at it nevertheless: its next visible
    /// version may be far beyond the last key that the caller wants.
    Invisible,
}

#[expect(
    clippy::large_enum_variant,
    reason = "a scan has few sources, and a box would slow each of its steps"
)]
enum Keys<'a> {
    /// The versions of a layer, and the one at which it is.
    Memory(
        &'a SkipMap<IndexKey, OverlayVersion>,
        Option<Entry<'a, IndexKey, OverlayVersion>>,
    ),
    Disk(IndexTree, Option<Cursor<'a>>),
}

impl View {
    /// Returns a scan over the keys of `range`.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn scan(&self, range: &KeyRange) -> Result<Scan<'_>> {
        self.scan_within(range, usize::MAX)
    }

    /// Like [`Self::scan`], but stops after `steps_max` versions. See [`Scan::steps_left`].
    pub(crate) fn scan_within(&self, range: &KeyRange, steps_max: usize) -> Result<Scan<'_>> {
        self.scan_at(range, self.upper().main, steps_max)
    }

    /// Like [`Self::scan_within`], at an earlier main revision.
    pub(super) fn scan_at(
        &self,
        range: &KeyRange,
        main: i64,
        steps_max: usize,
    ) -> Result<Scan<'_>> {
        let mut bounds = Bounds {
            disk: self.disk()?,
            main,
            end: range.end(),
            deletes: Vec::new(),
            steps_left: steps_max,
        };
        let mut sources = Vec::new();
        for generation in self.generations() {
            for layer in generation.layers().collect::<Vec<_>>().into_iter().rev() {
                if !layer.versions.is_empty() {
                    sources.push(Source::new(Keys::Memory(&layer.versions, None), &bounds));
                }
                bounds.deletes.extend(
                    layer
                        .delete
                        .iter()
                        .filter(|delete| range.overlaps(&delete.start, delete.end.as_deref())),
                );
            }
        }
        let flushed = index::newest_revision(bounds.disk)?;
        for &tree in IndexTree::needed_at(main, flushed) {
            sources.push(Source::new(Keys::Disk(tree, None), &bounds));
        }
        let mut scan = Scan {
            bounds,
            sources,
            current: None,
            active: &self.state.active,
        };
        scan.move_sources(|source, bounds| source.advance(Some(range.start()), bounds))?;
        Ok(scan)
    }
}

impl<'a> Scan<'a> {
    /// Skips the keys before `start`, which must be after the last key.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn skip_to(&mut self, start: &Bytes) -> Result<()> {
        self.current = None;
        self.move_sources(|source, bounds| {
            if *source.key() < **start {
                source.advance(Some(start), bounds)
            } else {
                Ok(true)
            }
        })
    }

    /// How many versions it may still step over, including deleted and invisible ones. At 0 it has
    /// stopped early, and the result is incomplete.
    pub(crate) fn steps_left(&self) -> usize {
        self.bounds.steps_left
    }

    /// Returns the next key that is not deleted.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    #[inline]
    pub fn next_key(&mut self) -> Result<Option<(&[u8], &Found)>> {
        let current = loop {
            if let Some(current) = self.current.take() {
                self.pass(current)?;
            }
            let first = (0..self.sources.len())
                .min_by(|a, b| self.sources[*a].key().cmp(self.sources[*b].key()));
            if self.bounds.steps_left == 0 {
                return Ok(None);
            }
            self.current = first;
            match self.current {
                None => return Ok(None),
                Some(first) => match self.sources[first].head {
                    Head::Found => break &self.sources[first],
                    Head::Deleted => self.active.add_read_steps(1),
                    Head::Invisible => {}
                },
            }
        };
        Ok(Some((current.key(), &current.found)))
    }

    /// Moves a source on. If its version is visible, the older sources also move past its key.
    #[inline]
    fn pass(&mut self, current: usize) -> Result<()> {
        let mut older = if self.sources[current].head == Head::Invisible {
            self.sources.len()
        } else {
            current + 1
        };
        while older < self.sources.len() {
            if self.sources[older].key() != self.sources[current].key() {
                older += 1;
            } else if !self.sources[older].advance(None, &mut self.bounds)? {
                self.sources.remove(older);
            }
        }
        if !self.sources[current].advance(None, &mut self.bounds)? {
            self.sources.remove(current);
        }
        Ok(())
    }

    /// Calls `step` with each source, and drops those for which it returns `false`.
    fn move_sources(
        &mut self,
        step: impl Fn(&mut Source<'a>, &mut Bounds<'a>) -> Result<bool>,
    ) -> Result<()> {
        for at in (0..self.sources.len()).rev() {
            if !step(&mut self.sources[at], &mut self.bounds)? {
                self.sources.remove(at);
            }
        }
        Ok(())
    }
}

impl<'a> Source<'a> {
    /// Creates a source that is older than all deletes in `bounds`, and is not at a key yet.
    fn new(keys: Keys<'a>, bounds: &Bounds<'a>) -> Self {
        Self {
            keys,
            head: Head::Invisible,
            found: Found {
                revision: Revision::default(),
                version: Version::default(),
                record: None,
            },
            deletes: bounds.deletes.len(),
        }
    }

    #[inline]
    fn key(&self) -> &[u8] {
        match &self.keys {
            Keys::Memory(_, entry) => entry.as_ref().map_or(&[], |entry| &entry.key().key),
            Keys::Disk(_, cursor) => cursor.as_ref().map_or(&[], Cursor::key),
        }
    }

    /// Moves to the next key, or to the first one at or after `start`. Returns whether there is
    /// one.
    #[inline]
    fn advance<'k>(&mut self, mut start: Option<&'k Bytes>, bounds: &mut Bounds<'a>) -> Result<bool>
    where
        'a: 'k,
    {
        while self.step(start, bounds)? {
            match bounds.deletes[..self.deletes]
                .iter()
                .find(|delete| delete.hides(self.key(), bounds.main))
            {
                None => return Ok(true),
                Some(delete) if !delete.is_complete => start = None,
                Some(RangeDelete { end: None, .. }) => break,
                Some(RangeDelete { end, .. }) => start = end.as_ref(),
            }
        }
        Ok(false)
    }

    /// Like [`Self::advance`], but ignores the deletes of ranges.
    #[inline]
    fn step(&mut self, start: Option<&Bytes>, bounds: &mut Bounds<'a>) -> Result<bool> {
        let Bounds {
            disk,
            main,
            end,
            steps_left,
            ..
        } = bounds;
        *steps_left = steps_left.saturating_sub(1 + self.key().len() / KEY_BYTES_PER_STEP);
        if *steps_left == 0 {
            return Ok(false);
        }
        match &mut self.keys {
            Keys::Memory(versions, at) => {
                let upper = Revision::new(*main, u32::MAX);
                let seek = |key: &Bytes, revision| {
                    versions.lower_bound(Bound::Included(&IndexKey::new(key.clone(), revision)))
                };
                let newest = match (start, &*at) {
                    (Some(start), _) => seek(start, upper),
                    // The next key is usually a neighbour, and a step to it is much cheaper than a
                    // seek.
                    (None, Some(last)) => std::iter::successors(last.next(), Entry::next)
                        .take(STEPS_BEFORE_SEEK)
                        .find(|entry| entry.key().key != last.key().key)
                        .or_else(|| seek(&last.key().key, Revision::default())),
                    (None, None) => None,
                };
                *at = newest.filter(|entry| end.as_ref().is_none_or(|end| entry.key().key < *end));
                let Some(entry) = at else {
                    return Ok(false);
                };
                // If the newest version is too new, the key may have an older one in this layer.
                if entry.key().revision > upper
                    && let Some(older) = seek(&entry.key().key, upper)
                    && older.key().key == entry.key().key
                {
                    *entry = older;
                }
                let revision = entry.key().revision;
                self.head = if revision > upper {
                    Head::Invisible
                } else if let Some(found) = entry.value().found_at(revision) {
                    self.found = found;
                    Head::Found
                } else {
                    Head::Deleted
                };
            }
            Keys::Disk(tree, cursor) => {
                if let Some(start) = start {
                    *steps_left = steps_left.saturating_sub(STEPS_PER_NODE);
                    *cursor = Some(Cursor::new(*disk, *tree, start, end.as_deref())?);
                }
                let Some(cursor) = cursor else {
                    return Ok(false);
                };
                let Some(entry) = cursor.next_at(*main)? else {
                    return Ok(false);
                };
                self.head = if entry.is_visible_at(*main) {
                    Head::Found
                } else {
                    Head::Invisible
                };
                self.found.revision = entry.revision;
                self.found.version = entry.version;
            }
        }
        Ok(true)
    }
}
