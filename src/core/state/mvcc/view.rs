//! A view of the store at one revision, which merges the generations in memory with the disk.

use std::{borrow::Cow, cell::OnceCell, sync::Arc};

use bytes::Bytes;
use quorate_storage::{
    backend::{
        BackendError, DurableRead, Found, Generation, IndexKey, RangeDelete, Result, State, Table,
        index::{self, Cursor},
        unpack_record, unpacked_len,
    },
    revision::Revision,
};

use crate::key_range::KeyRange;

/// A change of a key that is only in memory.
pub(super) struct UnflushedChange {
    pub revision: Revision,
    pub tombstone: bool,
}

/// Reads versions at or below its revision. It may keep a read transaction open, so it must not be
/// kept longer than one synchronous operation.
pub struct View {
    pub(super) state: Arc<State>,
    upper: Revision,
    disk: OnceCell<Box<dyn DurableRead>>,
}

impl View {
    /// Whether any key exists at the view's revision.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn has_keys(&self) -> Result<bool> {
        Ok(self
            .scan(&KeyRange::From(Bytes::new()))?
            .next_key()?
            .is_some())
    }

    /// Whether any key exists that the view's revision has certainly not deleted and created again.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record or the index in it is damaged.
    pub fn has_surviving_keys(&self) -> Result<bool> {
        let main = self.upper().main;
        let mut has_new_keys = false;
        let mut scan = self.scan(&KeyRange::From(Bytes::new()))?;
        while let Some((_, found)) = scan.next_key()? {
            if found.version.create < main {
                return Ok(true);
            }
            has_new_keys = true;
        }
        let mut has_deletes = false;
        self.stored_records(Revision::new(main, 0), |_, is_tombstone, _| {
            has_deletes = is_tombstone;
            Ok(!has_deletes)
        })?;
        Ok(has_new_keys && !has_deletes)
    }

    /// Creates a view of all changes up to main revision `main`, inclusive.
    pub fn new(state: Arc<State>, main: i64) -> Self {
        Self {
            state,
            upper: Revision::new(main, u32::MAX),
            disk: OnceCell::new(),
        }
    }

    /// Returns a view of the same revision and generations, with a new, open read transaction.
    pub(super) fn reopened(&self) -> Result<Self> {
        let view = Self::new(Arc::clone(&self.state), self.upper.main);
        view.disk()?;
        Ok(view)
    }

    /// The newest visible revision.
    pub fn upper(&self) -> Revision {
        self.upper
    }

    /// Returns the read transaction, which is opened when it is first needed.
    ///
    /// # Errors
    /// If the read transaction on the state file cannot be opened.
    pub fn disk(&self) -> Result<&dyn DurableRead> {
        if self.disk.get().is_none() {
            let opened = self.state.durable.read()?;
            // Nothing else sets it: the cell is not shared between threads.
            let _ = self.disk.set(opened);
        }
        Ok(self.disk.get().expect("set just above").as_ref())
    }

    /// Returns the generations in memory, newest first.
    pub(super) fn generations(&self) -> impl Iterator<Item = &Arc<Generation>> {
        std::iter::once(&self.state.active).chain(self.state.closed.as_ref())
    }

    /// Returns the version of `key`, or `None` if the key does not exist.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn get(&self, key: &Bytes) -> Result<Option<Found>> {
        self.get_at(key, self.upper.main)
    }

    /// Like [`Self::get`], at an earlier main revision.
    pub(crate) fn get_at(&self, key: &Bytes, main: i64) -> Result<Option<Found>> {
        for generation in self.generations() {
            if let Some(changed) = generation.get(key, main) {
                return Ok(changed);
            }
        }
        get_on_disk(self.disk()?, key, main)
    }

    /// Calls `each` with the changes of `range` after revision `flushed`, in no order. It stops
    /// when `steps_left` is used up.
    pub(super) fn unflushed_changes(
        &self,
        range: &KeyRange,
        flushed: Revision,
        steps_left: &mut usize,
        mut each: impl FnMut(UnflushedChange),
    ) -> Result<()> {
        let steps_before = *steps_left;
        let first = IndexKey::new(range.start().clone(), self.upper);
        let end = range.end();
        let is_wanted = |delete: &&RangeDelete| {
            delete.first <= self.upper && delete.overlaps(range.start(), end.as_deref())
        };
        self.read_deleted_keys(|delete| is_wanted(&delete))?;
        for layer in self
            .generations()
            .flat_map(|generation| generation.layers())
        {
            let deleted = layer
                .delete
                .iter()
                .filter(is_wanted)
                .flat_map(|delete| delete.revisions_in(&first.key, end.as_deref()));
            let versions = layer
                .versions
                .range(&first..)
                .take_while(|entry| range.ends_after(&entry.key().key));
            let written = versions.map(|entry| UnflushedChange {
                revision: entry.key().revision,
                tombstone: entry.value().version.tombstone,
            });
            let deleted = deleted.map(|revision| UnflushedChange {
                revision,
                tombstone: true,
            });
            for change in deleted.chain(written).take(*steps_left) {
                *steps_left -= 1;
                if flushed < change.revision && change.revision <= self.upper {
                    each(change);
                }
            }
        }
        self.state.active.add_read_steps(steps_before - *steps_left);
        Ok(())
    }

    /// Returns the record of a version that [`Self::get`] or a scan found.
    ///
    /// # Errors
    /// [`BackendError::Missing`] if the record no longer exists, for example after a compaction.
    /// Also fails if the state file cannot be read, or the record is damaged.
    pub fn record(&self, found: &Found) -> Result<Bytes> {
        match &found.record {
            Some(record) => Ok(record.clone()),
            None => Ok(self.record_in_place(found)?.into_owned().into()),
        }
    }

    /// Like [`Self::record`], but does not copy a plain record from disk.
    pub(crate) fn record_in_place<'a>(&'a self, found: &'a Found) -> Result<Cow<'a, [u8]>> {
        match &found.record {
            Some(record) => Ok(Cow::Borrowed(record)),
            None => self.record_at(found.revision, false),
        }
    }

    /// Returns the record of a revision, wherever it is.
    pub(super) fn record_at(&self, revision: Revision, tombstone: bool) -> Result<Cow<'_, [u8]>> {
        match self.stored_record(revision, tombstone)? {
            Cow::Borrowed(stored) => self.unpack(revision, stored),
            in_memory @ Cow::Owned(_) => Ok(in_memory),
        }
    }

    /// Returns the size in bytes of a version's record, without decompressing it.
    ///
    /// # Errors
    /// [`BackendError::Missing`] if the record no longer exists, for example after a compaction.
    /// Also fails if the state file cannot be read or is damaged.
    pub fn record_bytes(&self, found: &Found) -> Result<usize> {
        match &found.record {
            Some(record) => Ok(record.len()),
            None => Ok(unpacked_len(&self.stored_record(found.revision, false)?)),
        }
    }

    fn unpack<'a>(&self, revision: Revision, stored: &'a [u8]) -> Result<Cow<'a, [u8]>> {
        unpack_record(self.disk()?, revision.record_key(false).as_ref(), stored)
    }

    /// Returns a record as it is stored, which may be compressed.
    pub(super) fn stored_record(
        &self,
        revision: Revision,
        tombstone: bool,
    ) -> Result<Cow<'_, [u8]>> {
        if let Some(record) = self
            .disk()?
            .get(Table::Record, revision.record_key(tombstone).as_ref())?
        {
            return Ok(Cow::Borrowed(record));
        }
        self.read_deleted_keys(|delete| delete.main == revision.main && delete.first <= revision)?;
        let held = self
            .generations()
            .find_map(|generation| generation.record(revision));
        held.map(|record| Cow::Owned(record.to_vec()))
            .ok_or(BackendError::Missing(revision))
    }

    /// Calls `each` with every record from `from` on, in the order of revisions, until it returns
    /// `false`.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record in it is damaged. An error of `each` ends the
    /// iteration and is returned.
    pub fn records(
        &self,
        from: Revision,
        mut each: impl FnMut(Revision, bool, &[u8]) -> Result<bool>,
    ) -> Result<()> {
        self.stored_records(from, |revision, tombstone, stored| {
            each(revision, tombstone, &self.unpack(revision, stored)?)
        })
    }

    /// Like [`Self::records`], but the records may be compressed.
    pub(super) fn stored_records(
        &self,
        from: Revision,
        mut each: impl FnMut(Revision, bool, &[u8]) -> Result<bool>,
    ) -> Result<()> {
        let mut next = from;
        for row in self
            .disk()?
            .scan(Table::Record, from.record_key(false).as_ref())?
        {
            let (key, value) = row?;
            let (revision, tombstone) = Revision::from_record_key(key)
                .ok_or_else(|| BackendError::damaged(Table::Record, key))?;
            if revision > self.upper || !each(revision, tombstone, value)? {
                return Ok(());
            }
            next = Revision::new(revision.main, revision.sub + 1);
        }
        // The closed generation may already be on disk, so continue after what was read there.
        let held: Vec<_> = self.generations().collect();
        for generation in held.into_iter().rev() {
            // The keys of a delete are read only when the iteration reaches them.
            for pending in self.pending_deletes_of(generation).map(Some).chain([None]) {
                let end = pending.map_or(self.upper, |delete| delete.first);
                for row in generation.records(next, end) {
                    if !each(row.revision, row.tombstone, &row.record)? {
                        return Ok(());
                    }
                    next = Revision::new(row.revision.main, row.revision.sub + 1);
                }
                if let Some(delete) = pending.filter(|delete| delete.reaches(next)) {
                    self.read_keys_of(delete)?;
                }
            }
        }
        Ok(())
    }
}

/// Returns the version that `key` has at a main revision, according to the index on disk.
pub(super) fn get_on_disk(disk: &dyn DurableRead, key: &[u8], main: i64) -> Result<Option<Found>> {
    let entry = match index::current_entry(disk, key)? {
        Some(entry) if entry.revision.main <= main => Some(entry),
        // The key does not exist now, and the index has no later change that could have deleted it.
        None if main == i64::MAX || index::newest_revision(disk)?.main <= main => None,
        _ => Cursor::newest_in_history(disk, key, main)?.filter(|entry| entry.is_visible_at(main)),
    };
    Ok(entry.map(|entry| Found {
        revision: entry.revision,
        version: entry.version,
        record: None,
    }))
}
