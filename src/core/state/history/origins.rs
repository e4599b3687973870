//! The origins of the revisions from the compact one on, in [`Table::Origin`].
//!
//! Each [block] has two rows:
//!
//! | key | value |
//! |---|---|
//! | `'b' number(8)` | its entries |
//! | `'s' number(8)` | its *start*: `revision(8) millis(8)` of the first entry |
//!
//! The row `'c'` has the [`Chronology`]. Blocks and starts have the times as they were stored, and
//! each reader gets them corrected.
//!
//! Memory has all starts, which lead from a time to its block, and the last block. That is *open*:
//! it goes to the generation only when it is complete, or the generation is closed. So a revision
//! costs a few appended bytes, and the rows do not depend on when a member has flushed.
//!
//! A compaction deletes whole blocks, and writes the first remaining one again without its older
//! entries and their names. The origin of the compact revision stays, like its changes.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard, RwLock};
use prost::Message;
use quorate_proto::history::{Cause, Origin, Requester};
use quorate_storage::backend::{Backend, BackendError, Durable, Generation, Result, Table};

use super::{
    block::{self, BlockWriter, Entry, block_of},
    time::{Chronology, Position},
};

const BLOCK: u8 = b'b';
const START: u8 = b's';
const CHRONOLOGY: &[u8] = b"c";

/// The origins of revisions. Apply changes them, and requests read them.
pub struct Origins {
    backend: Arc<Backend>,
    blocks: RwLock<Blocks>,
    /// Locked while a revision may be readable before its origin.
    applying: Mutex<()>,
}

/// What is known about the blocks without reading one.
#[derive(Default)]
struct Blocks {
    /// The first revision of each block, with its stored time.
    starts: Vec<(i64, u64)>,
    /// The block of the last start.
    open: BlockWriter,
    /// Whether `open` has entries that its row lacks.
    is_changed: bool,
    chronology: Chronology,
    /// Whether `chronology` differs from its row.
    is_chronology_changed: bool,
}

impl Origins {
    /// Loads the origins of a backend that has no changes in memory.
    ///
    /// # Errors
    /// If the state file cannot be read, or a row in it is damaged.
    pub fn load(backend: Arc<Backend>) -> Result<Self> {
        Ok(Self {
            blocks: RwLock::new(Blocks::load(&backend)?),
            backend,
            applying: Mutex::default(),
        })
    }

    /// Loads the origins again, after a snapshot has replaced the content of the backend.
    pub(crate) fn reload(&self) -> Result<()> {
        let blocks = Blocks::load(&self.backend)?;
        *self.blocks.write() = blocks;
        Ok(())
    }

    /// Changes the origins in a store that no member uses, in one commit.
    ///
    /// # Errors
    /// Those of `change` and [`Self::load`], and if the store cannot be written.
    pub fn edit(store: &Arc<dyn Durable>, change: impl FnOnce(&Self) -> Result<()>) -> Result<()> {
        let origins = Self::load(Arc::new(Backend::open(Arc::clone(store))?))?;
        change(&origins)?;
        origins.save();
        let state = origins.backend.state();
        store.commit(&mut |batch| {
            let rows = state.active.small();
            rows.iter()
                .try_for_each(|((table, key), value)| match value {
                    Some(value) => batch.put(*table, key, value),
                    None => batch.delete(*table, key),
                })
        })
    }

    /// Checks that origins from a file that may be damaged are complete, and end at or before the
    /// `current` revision.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if they are not, and if the state file cannot be read.
    pub fn check(&self, current: i64) -> Result<()> {
        let starts = self.blocks.read().starts.clone();
        for start in starts {
            let number = block_of(start.0);
            let bytes = self.block(number)?;
            let entries = decode(number, &bytes)?;
            let is_valid = |it: &Entry<'_>| it.revision <= current && to_origin(*it).is_some();
            let first = entries.first().map(|it| (it.revision, it.millis));
            if first != Some(start) || !entries.iter().all(is_valid) {
                return Err(damaged(number));
            }
        }
        Ok(())
    }

    /// Returns the first revision with an origin, and its time.
    pub fn oldest(&self) -> Option<(i64, u64)> {
        let blocks = self.blocks.read();
        blocks.starts.first().map(|first| blocks.corrected(*first))
    }

    /// Returns the last revision with an origin, and its time.
    pub fn newest(&self) -> Option<(i64, u64)> {
        let blocks = self.blocks.read();
        blocks.open.last.map(|last| blocks.corrected(last))
    }

    /// Returns the stored time of the last entry with a stamp, or 0.
    pub fn last_millis(&self) -> u64 {
        self.blocks.read().chronology.last_millis()
    }

    /// See [`Chronology::is_undecided`].
    pub fn is_time_undecided(&self) -> bool {
        self.blocks.read().chronology.is_undecided()
    }

    /// Returns a copy of the chronology. It covers all times that were read before.
    pub fn chronology(&self) -> Chronology {
        self.blocks.read().chronology.clone()
    }

    /// Returns the known origins of ascending revisions. It may wait for the entry that is being
    /// applied.
    ///
    /// # Errors
    /// If the state file cannot be read, or a block in it is damaged.
    pub fn read(&self, revisions: &[i64]) -> Result<Vec<Origin>> {
        if revisions.last().copied() > self.newest().map(|(revision, _)| revision) {
            drop(self.applying.lock());
        }
        let mut origins = Vec::new();
        for wanted in revisions.chunk_by(|a, b| block_of(*a) == block_of(*b)) {
            let number = block_of(wanted[0]);
            let bytes = self.block(number)?;
            for entry in decode(number, &bytes)? {
                if wanted.binary_search(&entry.revision).is_ok() {
                    origins.push(to_origin(entry).ok_or_else(|| damaged(number))?);
                }
            }
        }
        let chronology = self.chronology();
        for origin in &mut origins {
            origin.millis = chronology.time_of_revision(origin.revision, origin.millis);
        }
        Ok(origins)
    }

    /// Returns the newest revision that is known to be made at or before a time. `None` if all known
    /// ones are later.
    ///
    /// # Errors
    /// If the state file cannot be read, or a block in it is damaged.
    pub fn find(&self, millis: u64) -> Result<Option<i64>> {
        self.find_last(|times, revision, stored| times.time_of_revision(revision, stored) <= millis)
    }

    /// Returns the newest revision that has at least this [age](Chronology::age_millis). It may be
    /// a compacted one, or one from before the first origin.
    ///
    /// # Errors
    /// If the state file cannot be read, or a block in it is damaged.
    pub fn find_by_age(&self, age_millis: u64, now_millis: u64) -> Result<Option<i64>> {
        let is_old = |times: &Chronology, revision, stored| {
            times.age_millis(revision, stored, now_millis) >= age_millis
        };
        let found =
            self.find_last(|times, revision, stored| is_old(times, revision, Some(stored)))?;
        let times = &self.blocks.read().chronology;
        let earlier = times.revision_before_first_stamp();
        Ok(found.or(earlier.filter(|revision| is_old(times, *revision, None))))
    }

    /// Returns the last revision that `is_early` with its stored time, as are all before it.
    fn find_last(&self, is_early: impl Fn(&Chronology, i64, u64) -> bool) -> Result<Option<i64>> {
        let number = {
            let Blocks {
                starts, chronology, ..
            } = &*self.blocks.read();
            let later =
                starts.partition_point(|(revision, time)| is_early(chronology, *revision, *time));
            match starts[..later].last() {
                Some((revision, _)) => block_of(*revision),
                None => return Ok(None),
            }
        };
        let bytes = self.block(number)?;
        let entries = decode(number, &bytes)?;
        let chronology = &self.blocks.read().chronology;
        let later = entries.partition_point(|it| is_early(chronology, it.revision, it.millis));
        Ok(entries[..later].last().map(|entry| entry.revision))
    }

    /// Adds an origin that another cluster has recorded, unless it is not after the newest one.
    /// `next_event` is the number after that of the last stored event.
    pub fn import(&self, origin: &Origin, next_event: u64) {
        let newest = self.newest().map_or(0, |(revision, _)| revision);
        if origin.revision > newest {
            let requester = origin
                .requester
                .as_ref()
                .map_or_default(Requester::encode_to_vec);
            let why = (origin.cause(), origin.lease);
            let at = Position {
                event: next_event,
                revision: origin.revision,
            };
            let millis = self.advance_time(origin.millis, at);
            self.add(origin.revision, millis, &requester, why);
        }
    }

    /// Makes readers of new revisions wait until the result is dropped.
    pub(crate) fn begin_change(&self) -> MutexGuard<'_, ()> {
        self.applying.lock()
    }

    /// Takes the stamp of an entry, and returns the time to store for it.
    pub(crate) fn advance_time(&self, stamp_millis: u64, at: Position) -> u64 {
        let mut blocks = self.blocks.write();
        blocks.is_chronology_changed = true;
        blocks.chronology.advance(stamp_millis, at)
    }

    /// Adds the origin of a new revision, with the result of [`Self::advance_time`] and an encoded
    /// [`Requester`].
    pub(crate) fn add(
        &self,
        revision: i64,
        millis: u64,
        requester: &[u8],
        (cause, lease): (Cause, i64),
    ) {
        let blocks = &mut *self.blocks.write();
        let last = blocks.open.last;
        assert!(
            last.is_none_or(|(last, _)| last < revision),
            "a new revision has no origin"
        );
        if last.is_none_or(|(last, _)| block_of(last) != block_of(revision)) {
            blocks.save(&self.backend.state().active);
            blocks.starts.push((revision, millis));
            blocks.open = BlockWriter::default();
        }
        blocks.open.add(Entry {
            revision,
            millis,
            requester,
            cause,
            lease,
        });
        blocks.is_changed = true;
    }

    /// Writes the open block and the chronology to the active generation. This must precede each
    /// rotation.
    pub fn save(&self) {
        self.blocks.write().save(&self.backend.state().active);
    }

    /// Removes the origins of the revisions below `first`.
    ///
    /// # Errors
    /// If the state file cannot be read, or a block in it is damaged.
    pub fn forget_before(&self, first: i64) -> Result<()> {
        if self.oldest().is_none_or(|(oldest, _)| oldest >= first) {
            return Ok(());
        }
        let number = block_of(first);
        let bytes = self.block(number)?;
        let mut kept = decode(number, &bytes)?;
        kept.retain(|entry| entry.revision >= first);
        let start = kept.first().map(|entry| (entry.revision, entry.millis));
        let rest = writer_of(kept);

        let out = &self.backend.state().active;
        let blocks = &mut *self.blocks.write();
        blocks.chronology.forget_before(first);
        blocks.is_chronology_changed = true;
        let later = blocks
            .starts
            .partition_point(|(revision, _)| block_of(*revision) <= number);
        let has_open_block = later == blocks.starts.len();
        for (revision, _) in blocks.starts.splice(..later, start) {
            for kind in [BLOCK, START] {
                out.delete_small(Table::Origin, &row_key(kind, block_of(revision)));
            }
        }
        if let Some(start) = start {
            write_block(out, start, &rest.bytes);
        }
        if has_open_block {
            blocks.open = rest;
            blocks.is_changed = false;
        }
        Ok(())
    }

    /// Returns the bytes of a block, which are empty if there is none.
    fn block(&self, number: i64) -> Result<Vec<u8>> {
        let blocks = self.blocks.read();
        let is_open = blocks
            .open
            .last
            .is_some_and(|(last, _)| block_of(last) == number);
        if is_open {
            return Ok(blocks.open.bytes.clone());
        }
        // Apply must not wait for the disk.
        drop(blocks);
        let key = row_key(BLOCK, number);
        let state = self.backend.state();
        let mut generations = std::iter::once(&state.active).chain(&state.closed);
        if let Some(changed) = generations.find_map(|it| it.small_row(Table::Origin, &key)) {
            return Ok(changed.unwrap_or_default().into());
        }
        let disk = state.durable.read()?;
        Ok(disk.get(Table::Origin, &key)?.unwrap_or_default().to_vec())
    }
}

impl Blocks {
    fn load(backend: &Backend) -> Result<Self> {
        let disk = backend.state().durable.read()?;
        let mut blocks = Self::default();
        if let Some(row) = disk.get(Table::Origin, CHRONOLOGY)? {
            blocks.chronology = Chronology::decode(row)
                .map_err(|_| BackendError::damaged(Table::Origin, CHRONOLOGY))?;
        }
        for row in disk.scan(Table::Origin, &[START])? {
            let (key, value) = row?;
            let start = decode_start(value).filter(|it| key == row_key(START, block_of(it.0)));
            blocks
                .starts
                .push(start.ok_or_else(|| BackendError::damaged(Table::Origin, key))?);
        }
        if let Some((revision, _)) = blocks.starts.last() {
            let number = block_of(*revision);
            let bytes = disk.get(Table::Origin, &row_key(BLOCK, number))?;
            let bytes = bytes.filter(|bytes| !bytes.is_empty());
            blocks.open = writer_of(decode(number, bytes.ok_or_else(|| damaged(number))?)?);
        }
        Ok(blocks)
    }

    /// Replaces the stored time of a revision by the one to show.
    fn corrected(&self, (revision, stored): (i64, u64)) -> (i64, u64) {
        (revision, self.chronology.time_of_revision(revision, stored))
    }

    fn save(&mut self, out: &Generation) {
        if std::mem::take(&mut self.is_chronology_changed) {
            out.put_small(Table::Origin, CHRONOLOGY, &self.chronology.encode_to_vec());
        }
        if std::mem::take(&mut self.is_changed)
            && let Some(start) = self.starts.last()
        {
            write_block(out, *start, &self.open.bytes);
        }
    }
}

fn writer_of(entries: Vec<Entry<'_>>) -> BlockWriter {
    let mut writer = BlockWriter::default();
    for entry in entries {
        writer.add(entry);
    }
    writer
}

fn write_block(out: &Generation, (revision, millis): (i64, u64), bytes: &[u8]) {
    let number = block_of(revision);
    let start = [revision.to_le_bytes(), millis.to_le_bytes()];
    out.put_small(Table::Origin, &row_key(BLOCK, number), bytes);
    out.put_small(Table::Origin, &row_key(START, number), start.as_flattened());
}

fn decode_start(value: &[u8]) -> Option<(i64, u64)> {
    let ([revision, millis], []) = value.as_chunks() else {
        return None;
    };
    Some((i64::from_le_bytes(*revision), u64::from_le_bytes(*millis)))
}

fn decode(number: i64, bytes: &[u8]) -> Result<Vec<Entry<'_>>> {
    block::decode(number, bytes).ok_or_else(|| damaged(number))
}

fn to_origin(entry: Entry<'_>) -> Option<Origin> {
    Some(Origin {
        revision: entry.revision,
        millis: entry.millis,
        requester: Some(Requester::decode(entry.requester).ok()?),
        cause: entry.cause.into(),
        lease: entry.lease,
    })
}

fn row_key(kind: u8, number: i64) -> [u8; 9] {
    let mut key = [kind; 9];
    key[1..].copy_from_slice(&number.to_be_bytes());
    key
}

fn damaged(number: i64) -> BackendError {
    BackendError::damaged(Table::Origin, &row_key(BLOCK, number))
}
