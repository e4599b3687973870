//! Stores the Raft log with the `raft-engine` crate.
//!
//! - The log is one region of the engine. Entries are stored by index; the hard state and the start
//!   of the log are two keys.
//! - Appending at an index replaces the entries from there on.
//! - A separate thread removes old files after the log was truncated.
//! - After the first failed call, the log is *poisoned*: nothing is written any more, not even when
//!   the log is dropped. The engine alone would continue; see [`files`](super::files).
//! - Panics of the engine are caught and count as failures.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
    },
    thread::JoinHandle,
};

use parking_lot::Mutex;
use quorate_raft::{HardState, LogEntry, LogFault, LogPoint, LogState, LogStore, LogWrite};
use raft_engine::{
    Command, Config, Engine, Error, LogBatch, ReadableSize, RecoveryMode, internals::FilePipeLog,
};

use super::{
    blocks::{BLOCK_ENTRIES_MAX, Block, BlockWriter},
    durable::{self, Marker},
    files::{FirstFailure, LogFiles},
    record::{Entries, RawEntry, decode_hard_state, decode_point, encode_hard_state, encode_point},
    tail::{self, End},
};
use crate::{
    data_dir::paths::{DURABLE_MARK, log_files},
    disk_space::DiskSpace,
};

/// The engine can store many logs. We use one.
const REGION: u64 = 1;
const HARD_STATE_KEY: &[u8] = b"hard_state";
const START_KEY: &[u8] = b"start";
/// The buffer of a larger write is freed.
const KEPT_BUFFER_BYTES_MAX: usize = 12 * 1024 * 1024;

/// Limits for the size of the log's files.
#[derive(Clone, Copy, Debug)]
pub struct FileSizes {
    /// Size at which a new file is started.
    pub file_bytes: u64,
    /// Old files are removed only while the log is larger than this. At least `file_bytes`.
    pub purge_above_bytes: u64,
}

impl Default for FileSizes {
    fn default() -> Self {
        Self {
            file_bytes: 64 << 20,
            purge_above_bytes: 128 << 20,
        }
    }
}

impl FileSizes {
    /// Returns file sizes that fit the log into the reserve of a disk ([`DiskSpace::usable`]).
    pub fn for_disk(disk: DiskSpace) -> Self {
        let file_bytes = (disk.total / 64).clamp(1 << 20, Self::default().file_bytes);
        Self {
            file_bytes,
            purge_above_bytes: 2 * file_bytes,
        }
    }
}

/// The Raft log on disk.
pub struct EngineLog {
    directory: PathBuf,
    engine: Arc<SharedEngine>,
    state: Mutex<LogState>,
    /// The empty batch of the last write, for its buffer.
    batch: Mutex<LogBatch>,
    blocks: Mutex<BlockWriter>,
    purge: Option<(SyncSender<()>, JoinHandle<()>)>,
    /// Whether the log was opened with [`Self::open_read_only`].
    read_only: bool,
}

type LogEngine = Engine<LogFiles, FilePipeLog<LogFiles>>;

/// The engine, and whether one of its calls has failed.
struct SharedEngine {
    engine: LogEngine,
    failure: FirstFailure,
    marker: Arc<Mutex<Marker>>,
    failed: AtomicBool,
}

impl SharedEngine {
    /// Prevents all further writes. The engine also writes when it is dropped, so it is never
    /// dropped.
    fn poison(self: &Arc<Self>) {
        if !self.failed.swap(true, Ordering::AcqRel) {
            #[expect(
                clippy::mem_forget,
                reason = "that the engine is never dropped is the point"
            )]
            std::mem::forget(Arc::clone(self));
        }
    }
}

impl EngineLog {
    /// Opens the log in `directory`, or creates a new one there.
    ///
    /// # Errors
    /// [`LogFault::Corrupt`] if records before the last one are damaged. [`LogFault::Io`] if files
    /// cannot be read, or another process has the log open.
    pub fn open(directory: &Path) -> Result<Self, LogFault> {
        Self::open_sized(directory, FileSizes::default())
    }

    /// Removes the log in `directory`, which may be damaged, and creates an empty one. Other files
    /// stay.
    pub fn recreate(directory: &Path) -> Result<Self, LogFault> {
        let io = |detail: String| LogFault::Io {
            place: directory.display().to_string(),
            detail,
        };
        // The end mark goes first. If it were left after a crash, the log would count as damaged.
        for path in log_files(directory)
            .map_err(|error| io(error.to_string()))?
            .iter()
            .rev()
        {
            let removed = std::fs::remove_file(path)
                .and_then(|()| std::fs::File::open(directory)?.sync_all());
            removed.map_err(|error| io(error.to_string()))?;
        }
        Self::open(directory)
    }

    /// Like [`Self::open`], with other file sizes.
    pub fn open_sized(directory: &Path, sizes: FileSizes) -> Result<Self, LogFault> {
        std::fs::create_dir_all(directory).map_err(|error| LogFault::Io {
            place: directory.display().to_string(),
            detail: error.to_string(),
        })?;
        Self::open_at(directory, directory, sizes, false)
    }

    /// Opens the log in `directory` for reading only. The directory is not changed.
    ///
    /// `scratch` is an empty directory for links to the log's files and for files that the engine
    /// creates. It can be removed after the log was dropped.
    ///
    /// # Errors
    /// Like [`Self::open`]. [`LogFault::Io`] if `directory` does not exist.
    pub fn open_read_only(directory: &Path, scratch: &Path) -> Result<Self, LogFault> {
        link_files(directory, scratch).map_err(|error| LogFault::Io {
            place: directory.display().to_string(),
            detail: error.to_string(),
        })?;
        Self::open_at(directory, scratch, FileSizes::default(), true)
    }

    /// Opens the log in `directory`. `seen` is the directory that the engine uses: the same one, or
    /// one with links to its files.
    fn open_at(
        directory: &Path,
        seen: &Path,
        sizes: FileSizes,
        read_only: bool,
    ) -> Result<Self, LogFault> {
        let place = directory.display().to_string();
        let io = |error: &dyn std::fmt::Display| LogFault::Io {
            place: place.clone(),
            detail: error.to_string(),
        };
        let corrupt = |detail: String| LogFault::Corrupt {
            place: place.clone(),
            detail,
        };
        let mark = durable::read(directory).map_err(|error| io(&error))?;
        match tail::check(directory, mark).map_err(|error| io(&error))? {
            End::Whole => {}
            // The engine removes the record. Its own log message about this looks like damage, so
            // `cmd/support/logging` drops it.
            End::Unfinished(detail) => tracing::info!(
                detail,
                "the member was stopped while it wrote to the raft log; the unfinished record \
                 was never acknowledged and is dropped"
            ),
            End::Damaged(detail) => return Err(corrupt(detail)),
        }
        let marker = Arc::new(Mutex::new(Marker::open(seen).map_err(|error| io(&error))?));
        let config = engine_config(
            seen.to_str().ok_or_else(|| io(&"the path is not UTF-8"))?,
            sizes,
        );
        let failure = FirstFailure::default();
        let files = Arc::new(if read_only {
            LogFiles::read_only(failure.clone(), Arc::clone(&marker))
        } else {
            LogFiles::new(failure.clone(), Arc::clone(&marker))
        });

        // A panic of the engine while it opens the log counts as damage.
        let engine = catch_unwind(AssertUnwindSafe(|| {
            LogEngine::open_with_file_system(config, files)
        }))
        .map_err(|panic| corrupt(panic_text(&*panic)))?
        .map_err(|error| match error {
            Error::Io(error) if error.kind() == std::io::ErrorKind::InvalidData => {
                corrupt(error.to_string())
            }
            Error::Io(error) => io(&error),
            Error::Other(error) => io(&error),
            other => corrupt(other.to_string()),
        })?;
        // Only now does the engine hold the lock of the directory.
        let mut synced = sync_with_parent(seen);
        if !read_only {
            synced = synced.and_then(|()| tail::make_durable(directory, mark));
        }
        // A recorded failure keeps the engine from marking the log as durable when it is dropped.
        failure
            .record("syncing", directory, synced)
            .map_err(|error| io(&error))?;

        let engine = Arc::new(SharedEngine {
            engine,
            failure,
            marker,
            failed: AtomicBool::new(false),
        });
        if let Some(failure) = engine.failure.get() {
            return Err(io(&failure));
        }
        let (wake, woken) = sync_channel(1);
        let purging = Arc::clone(&engine);
        let purge = std::thread::Builder::new()
            .name("wal-purge".into())
            .spawn(move || purge(&purging, &woken))
            .map_err(|error| io(&error))?;
        let log = Self {
            directory: directory.to_owned(),
            engine,
            state: Mutex::default(),
            batch: Mutex::default(),
            blocks: Mutex::default(),
            purge: Some((wake, purge)),
            read_only,
        };
        let state = log.read_state()?;
        log.blocks.lock().opened_at = state.last.index;
        *log.state.lock() = state;
        Ok(log)
    }

    fn read_state(&self) -> Result<LogState, LogFault> {
        let engine = &self.engine.engine;
        let value = |key: &[u8]| engine.get(REGION, key);
        let broken = |what: &str| self.corrupt(format!("the record of the {what} is invalid"));
        let hard_state = match value(HARD_STATE_KEY) {
            Some(bytes) => decode_hard_state(&bytes).ok_or_else(|| broken("hard state"))?,
            None => HardState::default(),
        };
        let start = match value(START_KEY) {
            Some(bytes) => decode_point(&bytes).ok_or_else(|| broken("start"))?,
            None => LogPoint::default(),
        };
        let first = engine.first_index(REGION);
        let last = engine.last_index(REGION);
        let Some((first, last_index)) = first.zip(last).filter(|&(_, last)| last > start.index)
        else {
            return Ok(LogState {
                start,
                last: start,
                hard_state,
            });
        };
        if first > start.index + 1 {
            return Err(self.missing(start.index + 1, first, start.index, last_index));
        }
        let last = LogPoint {
            index: last_index,
            term: self.read(last_index, last_index + 1, u64::MAX)?[0].term,
        };
        Ok(LogState {
            start,
            last,
            hard_state,
        })
    }

    /// Reads the entries `low..high`, or fewer because of `bytes_max`. Never returns an empty list.
    fn read(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        let mut entries = Vec::new();
        let mut block = None;
        let mut bytes = 0;
        let mut next = low;
        while next < high {
            // The engine counts compressed bytes, and would read many times too much at once.
            let end = high.min(next + BLOCK_ENTRIES_MAX as u64);
            let stored = self.read_stored(next, end, bytes_max - bytes)?;
            next += stored.len() as u64;
            for (mut entry, is_in_block) in stored {
                if is_in_block {
                    self.restore_data(&mut entry, &mut block)?;
                }
                bytes += entry.weight() as u64;
                if bytes > bytes_max && !entries.is_empty() {
                    return Ok(entries);
                }
                entries.push(entry);
            }
            if next < end || bytes >= bytes_max {
                break;
            }
        }
        Ok(entries)
    }

    /// Takes the data of an entry from its block. `block` keeps that for the next entries.
    fn restore_data(
        &self,
        entry: &mut LogEntry,
        block: &mut Option<Block>,
    ) -> Result<(), LogFault> {
        let first = Block::index_of(entry);
        if first == entry.index {
            *block = Block::open(entry);
        } else if block.as_ref().is_none_or(|block| block.index != first) {
            *block = Block::open(&self.read_stored(first, first + 1, u64::MAX)?[0].0);
        }
        let data = block.as_ref().and_then(|block| block.data_of(entry));
        let missing = || format!("entry {} is not in the block of entry {first}", entry.index);
        entry.data = data.ok_or_else(|| self.corrupt(missing()))?;
        Ok(())
    }

    /// Like [`Self::read`], but returns each entry as it is stored, and whether it is in a block.
    fn read_stored(
        &self,
        low: u64,
        high: u64,
        bytes_max: u64,
    ) -> Result<Vec<(LogEntry, bool)>, LogFault> {
        let mut raw = Vec::new();
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        self.engine
            .engine
            .fetch_entries_to::<Entries>(REGION, low, high, Some(bytes_max), &mut raw)
            .map_err(|error| match error {
                Error::Io(error) => self.io(error.to_string()),
                other => self.corrupt(format!("entries [{low}, {high}): {other}")),
            })?;
        let mut entries = Vec::with_capacity(raw.len());
        for (index, entry) in (low..high).zip(raw) {
            let is_in_block = entry.is_in_block();
            let entry: LogEntry = RawEntry::into_entry(entry)
                .map_err(|detail| self.corrupt(format!("entry {index}: {detail}")))?;
            if entry.index != index {
                return Err(self.corrupt(format!("entry {} in the place of {index}", entry.index)));
            }
            entries.push((entry, is_in_block));
        }
        if entries.is_empty() {
            return Err(self.corrupt(format!("no entry {low}")));
        }
        Ok(entries)
    }

    /// Adds a write to the engine's batch, and advances `state` to what the log will be after it.
    fn fill(
        &self,
        batch: &mut LogBatch,
        state: &mut LogState,
        write: &LogWrite,
    ) -> Result<(), Error> {
        let forget = |batch: &mut LogBatch, below: u64, start: LogPoint| {
            batch.add_command(REGION, Command::Compact { index: below });
            batch.put(REGION, START_KEY.to_vec(), encode_point(&start))
        };
        if let Some(point) = write.reset {
            forget(batch, state.last.index.max(point.index) + 1, point)?;
            state.start = point;
            state.last = point;
        }
        if let (Some(first), Some(last)) = (write.entries.first(), write.entries.last()) {
            assert!(
                first.index > state.start.index && first.index <= state.last.index + 1,
                "entries follow what the log has"
            );
            let raw = self.blocks.lock().encode(&write.entries);
            batch.add_entries::<Entries>(REGION, &raw)?;
            state.last = LogPoint {
                index: last.index,
                term: last.term,
            };
        }
        if let Some(hard_state) = write.hard_state {
            batch.put(
                REGION,
                HARD_STATE_KEY.to_vec(),
                encode_hard_state(&hard_state),
            )?;
            state.hard_state = hard_state;
        }
        if let Some(point) = write.cut.filter(|point| point.index > state.start.index) {
            assert!(
                point.index <= state.last.index,
                "only what is there can be cut"
            );
            forget(batch, self.blocks.lock().cut(point.index + 1), point)?;
            state.start = point;
        }
        Ok(())
    }

    fn io(&self, detail: String) -> LogFault {
        LogFault::Io {
            place: self.place(),
            detail,
        }
    }

    fn corrupt(&self, detail: String) -> LogFault {
        LogFault::Corrupt {
            place: self.place(),
            detail,
        }
    }

    fn missing(&self, low: u64, high: u64, start: u64, last: u64) -> LogFault {
        LogFault::Missing {
            place: self.place(),
            low,
            high,
            start,
            last,
        }
    }

    /// Poisons the log, and returns the fault that is the reason.
    fn fail(&self, fault: LogFault) -> LogFault {
        self.engine.poison();
        fault
    }
}

impl LogStore for EngineLog {
    fn place(&self) -> String {
        self.directory.display().to_string()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        Ok(*self.state.lock())
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        let state = *self.state.lock();
        if low <= state.start.index || high > state.last.index + 1 || low >= high {
            return Err(self.missing(low, high, state.start.index, state.last.index));
        }
        // A write may just be removing these entries. After it has ended, `state` shows that.
        let wait_for_write = |_: &LogFault| drop(self.batch.lock());
        self.read(low, high, bytes_max).inspect_err(wait_for_write)
    }

    fn write(&self, writes: &[LogWrite]) -> Result<(), LogFault> {
        if self.read_only {
            return Err(self.io("it was opened read-only".into()));
        }
        if self.engine.failed.load(Ordering::Acquire) {
            return Err(LogFault::Failed {
                place: self.place(),
                detail: "no further writes are accepted".into(),
            });
        }
        let mut state = *self.state.lock();
        let mut batch = self.batch.lock();
        for write in writes {
            self.fill(&mut batch, &mut state, write)
                .map_err(|error| self.fail(self.io(error.to_string())))?;
        }
        let written = catch_unwind(AssertUnwindSafe(|| {
            self.engine.engine.write(&mut batch, true)
        }));
        match written {
            Ok(Ok(bytes)) if bytes <= KEPT_BUFFER_BYTES_MAX => {}
            Ok(Ok(_)) => *batch = LogBatch::default(),
            Ok(Err(error)) => return Err(self.fail(self.io(error.to_string()))),
            Err(panic) => return Err(self.fail(self.io(panic_text(&*panic)))),
        }
        if let Some(failure) = self.engine.failure.get() {
            return Err(self.fail(self.io(failure.to_owned())));
        }
        *self.state.lock() = state;
        let frees_entries = writes
            .iter()
            .any(|write| write.cut.is_some() || write.reset.is_some());
        if frees_entries
            && let Some((wake, _)) = &self.purge
            && let Err(TrySendError::Disconnected(())) = wake.try_send(())
        {
            return Err(self.fail(self.io("the thread that removes old files has ended".into())));
        }
        Ok(())
    }
}

impl Drop for EngineLog {
    fn drop(&mut self) {
        if let Some((wake, thread)) = self.purge.take() {
            drop(wake);
            // A failure of the thread has already poisoned the log.
            let _ = thread.join();
        }
        if !self.engine.failed.load(Ordering::Acquire)
            && let Err(error) = self.engine.marker.lock().sync()
        {
            tracing::warn!(
                place = %self.directory.display(),
                %error,
                "the log's durable mark was not synced"
            );
        }
    }
}

fn engine_config(directory: &str, sizes: FileSizes) -> Config {
    Config {
        dir: directory.to_owned(),
        recovery_mode: RecoveryMode::TolerateTailCorruption,
        recovery_threads: 2,
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize(sizes.file_bytes),
        purge_threshold: ReadableSize(sizes.purge_above_bytes),
        // A recycled file has old records after the new ones, which would make the end of the
        // log harder to find.
        enable_log_recycle: false,
        ..Config::default()
    }
}

/// Syncs a directory and its parent. The engine does that only when it creates later files.
fn sync_with_parent(directory: &Path) -> std::io::Result<()> {
    for folder in directory.ancestors().take(2) {
        if !folder.as_os_str().is_empty() {
            std::fs::File::open(folder)?.sync_all()?;
        }
    }
    Ok(())
}

/// Creates links to the log's files in `scratch`, and a copy of the durable mark.
fn link_files(directory: &Path, scratch: &Path) -> std::io::Result<()> {
    let directory = directory.canonicalize()?;
    for entry in std::fs::read_dir(&directory)? {
        let entry = entry?;
        let name = entry.file_name();
        if name == DURABLE_MARK {
            std::fs::copy(entry.path(), scratch.join(&name))?;
        } else if entry.path().extension().is_some() {
            std::os::unix::fs::symlink(entry.path(), scratch.join(&name))?;
        }
    }
    Ok(())
}

/// The thread "wal-purge". Each time it is woken, it removes files that contain no current entries.
fn purge(shared: &Arc<SharedEngine>, woken: &Receiver<()>) {
    while woken.recv().is_ok() {
        let purged = catch_unwind(AssertUnwindSafe(|| shared.engine.purge_expired_files()));
        let detail = match purged {
            Ok(Ok(_)) => continue,
            Ok(Err(error)) => error.to_string(),
            Err(panic) => panic_text(&*panic),
        };
        tracing::error!("removing old files of the raft log failed: {detail}");
        shared.poison();
        return;
    }
}

/// Returns the message of a caught panic.
pub fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("panicked").to_owned()
}

#[cfg(test)]
mod tests;
