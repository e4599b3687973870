//! Reads past changes for watches: all of them in the order of revisions, or those of a range
//! through the index.

use std::{ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use quorate_storage::{
    backend::{
        BackendError, Result,
        index::{self, Cursor, IndexTree},
    },
    revision::Revision,
};

use super::{
    event::{Change, ChangeKind, RevisionChanges},
    fetch::SAMPLES,
    record::{decode_record, delete_event_record, key_in},
    store::MvccStore,
    view::View,
    window::Window,
};
use crate::key_range::KeyRange;

/// A search for the changes of a range may step over this many versions, and over four more for
/// each record that it saves reading. The maximum is a few milliseconds of work.
const SEARCH_STEPS: RangeInclusive<usize> = 4096..=100_000;
/// It returns at most this many changes, unless a single revision has more.
const CHANGES_MAX: usize = 1000;
/// A revision is large if it has more changes than this, or if several changes have more than
/// [`LARGE_BYTES`] of records. It is read only in parts.
const LARGE_CHANGES: u32 = 10_000;
const LARGE_BYTES: usize = 2 * 1024 * 1024;
/// The records that a search has found are announced to the disk in groups of this size.
const EXPECTED_RECORDS: usize = 256;

/// Whole revisions in order.
pub type Revisions = Vec<Arc<RevisionChanges>>;

/// Consecutive changes that one revision has in a range of keys.
#[derive(Debug, Default)]
pub struct RevisionPart {
    pub changes: Vec<Change>,
    /// The sub-revision with which the next part begins. `None` for the last part.
    pub next_sub: Option<u32>,
}

impl MvccStore {
    /// Returns whole revisions of `[from, to]` in order, with about `bytes_max` of records at most.
    /// They end before a large revision; otherwise there is at least one. The caller must check the
    /// compact revision before and after.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record in it is damaged.
    pub fn history(&self, from: i64, to: i64, bytes_max: usize) -> Result<Revisions> {
        let mut found = Collected::new(bytes_max);
        let view = View::new(self.backend().state(), to);
        // Many watchers may ask for a large revision, so this finds it out with one step.
        if view.has_records_from(Revision::new(from, LARGE_CHANGES))? {
            return Ok(Vec::new());
        }
        view.records(Revision::new(from, 0), |revision, tombstone, record| {
            if !found.has_space_for(revision) {
                return Ok(false);
            }
            found.add(revision, tombstone, Bytes::copy_from_slice(record))?;
            Ok(!found.drop_if_large())
        })?;
        Ok(found.finish())
    }

    /// Returns the next changes that the main revision of `from` has in `range`. The caller must
    /// check the compact revision before and after.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record in it is damaged.
    pub fn revision_part(&self, range: &KeyRange, from: Revision) -> Result<RevisionPart> {
        let mut part = RevisionPart::default();
        let mut bytes = 0;
        let view = View::new(self.backend().state(), from.main);
        view.records(from, |revision, tombstone, record| {
            // Each change may need a previous value from disk, so fewer are returned than read.
            if bytes > LARGE_BYTES
                || revision.sub - from.sub > LARGE_CHANGES
                || part.changes.len() == CHANGES_MAX
            {
                part.next_sub = Some(revision.sub);
                return Ok(false);
            }
            bytes += record.len();
            // A record without a valid key fails when it is decoded.
            if key_in(record).is_none_or(|key| range.contains(key)) {
                let record = Bytes::copy_from_slice(record);
                part.changes.push(change_of(revision, tombstone, record)?);
            }
            Ok(true)
        })?;
        Ok(part)
    }

    /// Like [`Self::history`], but only with the changes of `range`. Also returns the main revision
    /// up to which they are complete. `None` if the range has too many changes for a quick search.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn history_of(
        &self,
        range: &KeyRange,
        from: i64,
        to: i64,
        bytes_max: usize,
    ) -> Result<Option<(Revisions, i64)>> {
        let view = View::new(self.backend().state(), to);
        // This assumes that all revisions have as many records as the last one on disk.
        let records_per_revision = index::newest_revision(view.disk()?)?.sub as usize + 1;
        let records = ((to - from) as usize).saturating_mul(records_per_revision);
        let steps_max = if view.has_records_from(Revision::new(from, LARGE_CHANGES))? {
            *SEARCH_STEPS.end()
        } else {
            let steps = records.saturating_mul(4);
            let steps = steps.saturating_add(*SEARCH_STEPS.start());
            steps.min(*SEARCH_STEPS.end())
        };
        let Some((changes, mut to)) = view.changes(range, from, steps_max)? else {
            return Ok(None);
        };
        let mut found = Collected::new(bytes_max);
        for (at, &(revision, tombstone)) in changes.iter().enumerate() {
            if !found.has_space_for(revision) {
                to = revision.main - 1;
                break;
            }
            if at.is_multiple_of(EXPECTED_RECORDS) {
                let next = changes[at..].iter().take(EXPECTED_RECORDS);
                let puts = next.filter(|(_, tombstone)| !tombstone);
                let puts: Vec<_> = puts.map(|(revision, _)| *revision).collect();
                view.expect_puts(&puts, bytes_max)?;
            }
            match view.record_at(revision, tombstone) {
                // A compaction at this revision removes all changes of a key but its last.
                Err(BackendError::Missing(_)) if revision.main <= self.compact_revision() => {}
                record => found.add(revision, tombstone, record?.into_owned().into())?,
            }
            if found.drop_if_large() {
                to = revision.main - 1;
                break;
            }
        }
        Ok((from <= to).then(|| (found.finish(), to)))
    }

    /// Returns the record that `key` had before main revision `before`. `None` if it had none, or a
    /// sweep has deleted it.
    ///
    /// A compaction cannot make the result wrong. Each entry of the index knows until when it was
    /// the newest version, so an older one never takes the place of a swept one.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged. Also if a
    /// record that is not compacted is missing.
    pub fn previous(&self, key: &[u8], before: i64) -> Result<Option<Bytes>> {
        let view = View::new(self.backend().state(), before - 1);
        let Some(found) = view.get(&Bytes::copy_from_slice(key))? else {
            return Ok(None);
        };
        match view.record(&found) {
            // A sweep deletes records before their entries.
            Err(BackendError::Missing(_)) if !self.is_readable(&view) => Ok(None),
            record => record.map(Some),
        }
    }

    /// Announces calls of [`Self::previous`] with these keys and main revisions, up to about
    /// `bytes_max`. If one of the first records is not cached, the disk reads them together.
    /// Otherwise the further keys are not searched.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn expect_previous(
        &self,
        changes: impl Iterator<Item = (Bytes, i64)>,
        bytes_max: usize,
    ) -> Result<()> {
        // The revision is read first, so that the state has everything up to it.
        let current = self.current_revision();
        let view = View::new(self.backend().state(), current);
        let mut revisions = Vec::new();
        for (at, (key, before)) in changes.enumerate() {
            if at == SAMPLES && !view.disk()?.are_puts_cold(&revisions)? {
                return Ok(());
            }
            let found = view.get_at(&key, before - 1)?;
            let on_disk = found.filter(|found| found.record.is_none());
            revisions.extend(on_disk.map(|found| found.revision));
        }
        if revisions.len() <= SAMPLES {
            return Ok(());
        }
        revisions.sort_unstable();
        view.disk()?.request_puts(&revisions, bytes_max)
    }
}

/// Revisions in order, each with whether it is a tombstone.
type Changes = Vec<(Revision, bool)>;

impl View {
    /// Whether the main revision of `from` has a record at that sub-revision or a later one.
    fn has_records_from(&self, from: Revision) -> Result<bool> {
        let view = Self::new(Arc::clone(&self.state), from.main.min(self.upper().main));
        if view.pending_deletes().any(|delete| delete.reaches(from)) {
            return Ok(true);
        }
        let mut has_records = false;
        view.stored_records(from, |revision, _, _| {
            has_records = revision.main == from.main;
            Ok(false)
        })?;
        Ok(has_records)
    }

    /// Finds the first changes of `range` from main revision `from` on, and the main revision up to
    /// which they are complete. `None` if that takes more steps than `steps_left`.
    pub(crate) fn changes(
        &self,
        range: &KeyRange,
        from: i64,
        mut steps_left: usize,
    ) -> Result<Option<(Changes, i64)>> {
        let disk = self.disk()?;
        let end = range.end();
        let mut window = Window::new(from, self.upper().main, CHANGES_MAX);
        let flushed = index::newest_revision(disk)?;
        if from <= flushed.main {
            for tree in [IndexTree::History, IndexTree::Current] {
                let mut cursor = Cursor::new(disk, tree, range.start(), end.as_deref())?;
                while steps_left > 0
                    && let Some(entry) = cursor.next_entry(|summary| {
                        from <= summary.newest && summary.oldest <= window.to
                    })?
                {
                    window.add(
                        entry.revision.main,
                        (entry.revision, entry.version.tombstone),
                    );
                    steps_left -= 1;
                }
            }
        }
        self.unflushed_changes(range, flushed, &mut steps_left, |change| {
            window.add(change.revision.main, (change.revision, change.tombstone));
        })?;
        let mut changes: Changes = window.items.into_iter().map(|(_, change)| change).collect();
        changes.sort_unstable();
        Ok((steps_left > 0).then_some((changes, window.to)))
    }
}

/// Records that are turned into changes for watchers.
struct Collected {
    revisions: Vec<RevisionChanges>,
    bytes: usize,
    bytes_max: usize,
    /// The bytes before the last revision.
    earlier_bytes: usize,
}

impl Collected {
    fn new(bytes_max: usize) -> Self {
        Self {
            revisions: Vec::new(),
            bytes: 0,
            bytes_max,
            earlier_bytes: 0,
        }
    }

    /// Whether a change may be added. A main revision that is begun is always completed.
    fn has_space_for(&self, revision: Revision) -> bool {
        self.bytes <= self.bytes_max
            || self
                .revisions
                .last()
                .is_some_and(|last| last.revision == revision.main)
    }

    fn add(&mut self, revision: Revision, tombstone: bool, record: Bytes) -> Result<()> {
        let bytes = record.len();
        let change = change_of(revision, tombstone, record)?;
        match self.revisions.last_mut() {
            Some(last) if last.revision == revision.main => last.changes.push(change),
            _ => {
                self.earlier_bytes = self.bytes;
                self.revisions.push(RevisionChanges {
                    revision: revision.main,
                    changes: vec![change].into(),
                });
            }
        }
        self.bytes += bytes;
        Ok(())
    }

    /// Drops the last revision if it has turned out to be large, and returns whether it did.
    /// Nothing may be added afterwards.
    fn drop_if_large(&mut self) -> bool {
        let has_many_bytes = self.bytes - self.earlier_bytes > LARGE_BYTES;
        let is_large = |last: &mut RevisionChanges| {
            let count = last.changes.count();
            count > LARGE_CHANGES as usize || (count > 1 && has_many_bytes)
        };
        self.revisions.pop_if(is_large).is_some()
    }

    fn finish(self) -> Revisions {
        self.revisions.into_iter().map(Arc::new).collect()
    }
}

/// Returns the change that a stored record describes.
fn change_of(revision: Revision, tombstone: bool, record: Bytes) -> Result<Change> {
    let kv = decode_record(record.clone(), revision)?;
    Ok(if tombstone {
        Change {
            kind: ChangeKind::Delete,
            record: delete_event_record(&kv.key, revision.main),
            key: kv.key,
            creates: false,
        }
    } else {
        Change {
            kind: ChangeKind::Put,
            creates: kv.create_revision == kv.mod_revision,
            key: kv.key,
            record,
        }
    })
}
