//! A view of the store at one revision, which merges the generations in memory with the disk.

use std::{borrow::Cow, cell::OnceCell, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;

use super::{
    admission::{Admission, Admit, ResultSize},
    gaps::Gaps,
    kv_list::KvList,
    record::value_of,
};
use quorate_storage::{
    backend::{BackendError, DurableRead, Generation, Result, State, Table, Version, table, unpack_record, unpacked_len},
    revision::Revision,
};

/// Above this many bytes, [`View::read_records`] reports the size of a result each time it doubles.
const RECORDS_REPORTED_BYTES: usize = 1024 * 1024;

/// A version of a key.
#[derive(Clone, Debug)]
pub struct Found {
    pub revision: Revision,
    pub version: Version,
    /// The record, if it is in memory.
    pub record: Option<Bytes>,
}

/// Location of a record that is not a tombstone.
#[derive(Clone, Debug)]
pub struct RecordLocation {
    revision: Revision,
    /// The record, if it is in memory.
    record: Option<Bytes>,
}

/// The records of a result.
pub(crate) enum Records {
    Copied(KvList),
    /// Their revisions, if they are to be read in parts.
    Found(Vec<Revision>),
}

impl Found {
    /// The location of its record.
    pub fn location(self) -> RecordLocation {
        RecordLocation { revision: self.revision, record: self.record }
    }

    /// Returns the version of a key that does not exist: all numbers are 0.
    pub fn nothing() -> Self {
        Self { revision: Revision::default(), version: Version::default(), record: None }
    }
}

/// Reads versions at or below its revision. It may keep a read transaction open, so it must not be
/// kept longer than one synchronous operation.
pub struct View {
    state: Arc<State>,
    upper: Revision,
    disk: OnceCell<Box<dyn DurableRead>>,
    /// Ranges without keys at this revision. Only views of the writer have them.
    gaps: Option<Arc<Mutex<Gaps>>>,
}

impl View {
    /// Creates a view of all changes up to main revision `main`, inclusive.
    pub fn new(state: Arc<State>, main: i64) -> Self {
        Self { state, upper: Revision::new(main, u32::MAX), disk: OnceCell::new(), gaps: None }
    }

    /// Creates a view of the newest revision for the writer. Scans skip `gaps`, and add new ones.
    pub(super) fn of_writer(state: Arc<State>, main: i64, gaps: Arc<Mutex<Gaps>>) -> Self {
        Self { gaps: Some(gaps), ..Self::new(state, main) }
    }

    /// The newest visible revision.
    pub fn upper(&self) -> Revision {
        self.upper
    }

    /// Returns the read transaction, which is opened when it is first needed.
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

    pub(super) fn gaps(&self) -> Option<&Mutex<Gaps>> {
        self.gaps.as_deref()
    }

    pub(super) fn state(&self) -> &State {
        &self.state
    }

    /// Returns the newest version of `key`, which may be a tombstone.
    pub fn newest(&self, key: &Bytes) -> Result<Option<Found>> {
        self.newest_at(key, self.upper)
    }

    /// Returns the newest version of `key` at or below `upper`.
    pub(crate) fn newest_at(&self, key: &Bytes, upper: Revision) -> Result<Option<Found>> {
        for generation in self.generations() {
            if let Some((revision, found)) = generation.newest(key, upper) {
                return Ok(Some(Found { revision, version: found.version, record: Some(found.record) }));
            }
        }
        if table::is_long(key) {
            // The read transaction must be opened before the long keys are read. Then it still has
            // the record of the version that is found, even if a sweep deletes it later.
            self.disk()?;
            let found = self.state.long.newest(key, upper);
            return Ok(found.map(|(revision, version)| Found { revision, version, record: None }));
        }
        newest_on_disk(self.disk()?, key, upper)
    }

    /// Returns the record of a version that [`Self::newest`] or a scan found.
    pub fn record(&self, found: &Found) -> Result<Bytes> {
        match &found.record {
            Some(record) => Ok(record.clone()),
            None => Ok(self.record_in_place(found)?.into_owned().into()),
        }
    }

    /// Like [`Self::record`], but does not copy a plain record from disk.
    pub(crate) fn record_in_place<'a>(&'a self, found: &'a Found) -> Result<Cow<'a, [u8]>> {
        if let Some(record) = &found.record {
            return Ok(Cow::Borrowed(record));
        }
        match self.stored_record(found.revision, found.version.tombstone)? {
            Cow::Borrowed(stored) => self.unpack(found.revision, stored),
            in_memory @ Cow::Owned(_) => Ok(in_memory),
        }
    }

    /// Returns the size of a version's record, without decompressing it.
    pub fn record_bytes(&self, found: &Found) -> Result<usize> {
        match &found.record {
            Some(record) => Ok(record.len()),
            None => Ok(unpacked_len(&self.stored_record(found.revision, found.version.tombstone)?)),
        }
    }

    /// Returns the size of a version's value.
    pub fn value_bytes(&self, found: &Found) -> Result<usize> {
        match found.version.value_bytes {
            Some(bytes) => Ok(bytes as usize),
            None if found.version.tombstone => Ok(0),
            None => Ok(value_of(&self.record_in_place(found)?, found.revision)?.len()),
        }
    }

    fn unpack<'a>(&self, revision: Revision, stored: &'a [u8]) -> Result<Cow<'a, [u8]>> {
        unpack_record(self.disk()?, revision.record_key(false).as_ref(), stored)
    }

    /// Returns a record as it is stored, which may be compressed.
    fn stored_record(&self, revision: Revision, tombstone: bool) -> Result<Cow<'_, [u8]>> {
        if let Some(record) = self.disk()?.get(Table::Record, revision.record_key(tombstone).as_ref())? {
            return Ok(Cow::Borrowed(record));
        }
        let held = self.generations().find_map(|generation| generation.record(revision));
        held.map(|record| Cow::Owned(record.to_vec())).ok_or(BackendError::Missing(revision))
    }

    /// Returns the records at these locations, in the same order. `None` if they exceed
    /// `bytes_max`, or if `admit` refuses their size; nothing is copied then.
    ///
    /// The disk stores records by revision, so they are read in that order. For a large listing
    /// this is several times faster than the order of keys.
    pub(crate) fn read_records(
        &self,
        places: &[RecordLocation],
        bytes_max: usize,
        admit: &mut Admit<'_>,
    ) -> Result<Option<Records>> {
        let disk = self.disk()?;
        let mut order: Vec<(Revision, usize)> = Vec::new();
        let mut records: Vec<&[u8]> = Vec::with_capacity(places.len());
        for (at, place) in places.iter().enumerate() {
            if place.record.is_none() {
                order.push((place.revision, at));
            }
            records.push(place.record.as_deref().unwrap_or_default());
        }
        order.sort_unstable();
        let mut bytes: usize = records.iter().map(|record| record.len()).sum();
        let mut reported = RECORDS_REPORTED_BYTES;
        for (revision, at) in order {
            if bytes > bytes_max {
                break;
            }
            if bytes > reported {
                if admit(ResultSize::AtLeast(bytes)) == Admission::Refused {
                    return Ok(None);
                }
                reported = 2 * bytes;
            }
            let record = disk.get(Table::Record, revision.record_key(false).as_ref())?;
            records[at] = record.ok_or(BackendError::Missing(revision))?;
            bytes += unpacked_len(records[at]);
        }
        if bytes > bytes_max {
            return Ok(None);
        }
        let framed_bytes = KvList::framed_bytes(records.iter().map(|record| unpacked_len(record)));
        match admit(ResultSize::Exactly(framed_bytes)) {
            Admission::Refused => Ok(None),
            Admission::InParts => Ok(Some(Records::Found(places.iter().map(|place| place.revision).collect()))),
            Admission::Admitted => {
                let mut list = KvList::with_capacity(framed_bytes);
                for (place, record) in places.iter().zip(records) {
                    list.push(&self.unpack(place.revision, record)?);
                }
                Ok(Some(Records::Copied(list)))
            }
        }
    }

    /// Returns the first of these records, up to about `bytes_max` bytes, but at least one. None of
    /// them may be a tombstone. They are read in the order of revisions, as in
    /// [`Self::read_records`].
    pub fn copy_records(&self, revisions: &[Revision], bytes_max: usize) -> Result<KvList> {
        let mut order: Vec<(Revision, usize)> = revisions.iter().copied().zip(0..).collect();
        order.sort_unstable();
        let mut records = vec![Cow::Borrowed([].as_slice()); revisions.len()];
        for (revision, at) in order {
            records[at] = self.stored_record(revision, false)?;
        }
        let mut list = KvList::default();
        for (revision, record) in revisions.iter().zip(&records) {
            if !list.is_empty() && list.frames().len() + unpacked_len(record) > bytes_max {
                break;
            }
            list.push(&self.unpack(*revision, record)?);
        }
        Ok(list)
    }

    /// Calls `each` with every record from `from` on, in the order of revisions, until it returns
    /// `false`.
    pub fn records(&self, from: Revision, mut each: impl FnMut(Revision, bool, &[u8]) -> Result<bool>) -> Result<()> {
        let mut next = from;
        for row in self.disk()?.scan(Table::Record, from.record_key(false).as_ref())? {
            let (key, value) = row?;
            let (revision, tombstone) = Revision::from_record_key(key)
                .ok_or_else(|| BackendError::Damaged { table: Table::Record.name(), key: key.to_vec() })?;
            if revision > self.upper || !each(revision, tombstone, &self.unpack(revision, value)?)? {
                return Ok(());
            }
            next = Revision::new(revision.main, revision.sub + 1);
        }
        // The closed generation may already be on disk, so continue after what was read there.
        let held: Vec<_> = self.generations().collect();
        for generation in held.into_iter().rev() {
            loop {
                let rows = generation.records_from(next, 256);
                let Some(last) = rows.last() else { break };
                next = Revision::new(last.revision.main, last.revision.sub + 1);
                for row in &rows {
                    if row.revision > self.upper || !each(row.revision, row.tombstone, &row.record)? {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }
}

/// Returns the newest version of `key` from the index on disk. Long keys are not in there.
pub(super) fn newest_on_disk(disk: &dyn DurableRead, key: &[u8], upper: Revision) -> Result<Option<Found>> {
    let mut from = Vec::with_capacity(key.len() + 16);
    table::index_key(key, upper, &mut from);
    let Some((at, value)) = disk.seek(Table::Index, &from)? else { return Ok(None) };
    if at.len() != from.len() || at[..at.len() - 12] != from[..from.len() - 12] {
        return Ok(None);
    }
    let (_, revision) = table::split_index_key(at).ok_or_else(|| damaged(at))?;
    let version = Version::decode(value).ok_or_else(|| damaged(at))?;
    Ok(Some(Found { revision, version, record: None }))
}

fn damaged(key: &[u8]) -> BackendError {
    BackendError::Damaged { table: Table::Index.name(), key: key.to_vec() }
}
