//! [`SegmentLog`]: the open log, which serves entries and accepts writes.

use std::{collections::BTreeMap, fs::File, os::unix::fs::FileExt, path::PathBuf, sync::Arc};

use parking_lot::Mutex;
use quorate_raft::{LogEntry, LogFault, LogState, LogStore, LogWrite};

use super::{
    appender::{Appender, LogSettings, Tail},
    extent::Extent,
    format::{HEADER_BYTES, Place},
    mark::Mark,
    segment::{create_segment, io_fault, lock_directory, segment_path},
};
use crate::{
    data_dir::{LogOwner, paths::LogPaths, remove_log},
    directory_lock::DirectoryLock,
};

/// The files of a log, whose directory this process has locked.
pub(super) struct LogFiles {
    pub paths: LogPaths,
    pub owner: LogOwner,
    pub segments: BTreeMap<u64, Arc<File>>,
    pub tail: Tail,
    pub lock: Option<DirectoryLock>,
}

/// The Raft log on disk. [`LogScan`](super::LogScan) opens an existing one.
pub struct SegmentLog {
    paths: LogPaths,
    owner: LogOwner,
    /// The end of the log when it was opened.
    tail: Tail,
    contents: Mutex<Contents>,
    /// Locked during each write. Without an appender, this has the reason why writes are refused.
    appender: Mutex<Result<Appender, String>>,
    /// Dropped last, so that the directory stays locked until all files are closed.
    _lock: Option<DirectoryLock>,
}

/// What readers see: all records that are synced.
struct Contents {
    extent: Extent,
    segments: BTreeMap<u64, Arc<File>>,
}

impl SegmentLog {
    /// Creates an empty log that accepts writes. It replaces any log in the directory.
    ///
    /// # Errors
    /// [`LogFault::Io`] if the files cannot be written, or another process has the log open.
    pub fn create(
        paths: &LogPaths,
        owner: LogOwner,
        settings: LogSettings,
    ) -> Result<Self, LogFault> {
        let lock = lock_directory(&paths.directory)?;
        remove_log(paths).map_err(|error| LogFault::Io {
            place: paths.directory.display().to_string(),
            detail: error.to_string(),
        })?;
        let end = Place {
            log_id: owner.log_id,
            segment: 1,
            offset: HEADER_BYTES as u64,
        };
        let first = create_segment(&paths.directory, end.segment, owner)?;
        let files = LogFiles {
            paths: paths.clone(),
            owner,
            segments: BTreeMap::from([(end.segment, Arc::new(first))]),
            tail: Tail {
                end,
                unconfirmed_from: None,
            },
            lock,
        };
        Self::read_only(files, Extent::default()).writable(settings)
    }

    pub(super) fn read_only(files: LogFiles, mut extent: Extent) -> Self {
        extent.drop_cut_blocks();
        Self {
            paths: files.paths,
            owner: files.owner,
            tail: files.tail,
            contents: Mutex::new(Contents {
                extent,
                segments: files.segments,
            }),
            appender: Mutex::new(Err("it was opened only for reading".into())),
            _lock: files.lock,
        }
    }

    /// Lets a log that [`LogScan::open`](super::LogScan::open) has returned accept writes. An
    /// unfinished last record is removed from its file.
    ///
    /// # Errors
    /// [`LogFault::Io`] if the files cannot be written.
    pub fn writable(mut self, settings: LogSettings) -> Result<Self, LogFault> {
        let appender = Appender::open(&self.paths, self.owner, &self.tail, settings)?;
        *self.appender.get_mut() = Ok(appender);
        Ok(self)
    }

    /// Returns the entries of the block that has the entry at `index`. `None` if the log lacks it.
    fn read_block(&self, index: u64) -> Result<Option<Vec<LogEntry>>, LogFault> {
        let contents = self.contents.lock();
        let block = contents.extent.block_of(index);
        let Some(block) = block.filter(|_| index > contents.extent.state.start.index) else {
            return Ok(None);
        };
        let file = Arc::clone(&contents.segments[&block.segment]);
        drop(contents);

        let path = || segment_path(&self.paths.directory, block.segment);
        let mut stored = vec![0; block.bytes as usize];
        file.read_exact_at(&mut stored, block.offset)
            .map_err(|error| io_fault(&path())(error))?;
        let damaged = || LogFault::Corrupt {
            place: self.place(),
            detail: format!(
                "{} has a damaged block at byte {}, with entry {index}",
                path().display(),
                block.offset
            ),
        };
        let entries = block.decode(self.owner.log_id, stored.into());
        entries.ok_or_else(damaged).map(Some)
    }

    fn append(&self, appender: &mut Appender, writes: &[LogWrite]) -> Result<(), LogFault> {
        let contents = self.contents.lock();
        let sequence = contents.extent.sequence + 1;
        let state = writes.iter().fold(contents.extent.state, LogState::after);
        drop(contents);

        let (head, blocks) = appender.append(writes, sequence, state)?;

        let (newest, file) = appender.segment();
        let mut contents = self.contents.lock();
        let segment = contents.segments.entry(newest);
        segment.or_insert_with(|| Arc::clone(file));
        contents.extent.add(&head, blocks);
        contents.extent.drop_cut_blocks();
        let old_segments = self.take_old_segments(&mut contents, newest);
        drop(contents);
        appender.upkeep.synced(Mark::of(&head), old_segments)
    }

    /// Closes the segments that have no entry of the log, except the newest. Returns their paths.
    fn take_old_segments(&self, contents: &mut Contents, newest: u64) -> Vec<PathBuf> {
        let needed = contents.extent.first_segment().unwrap_or(newest);
        let mut paths = Vec::new();
        while let Some(oldest) = contents.segments.first_entry()
            && *oldest.key() < needed
        {
            let (number, _) = oldest.remove_entry();
            paths.push(segment_path(&self.paths.directory, number));
        }
        paths
    }
}

impl LogStore for SegmentLog {
    fn place(&self) -> String {
        self.paths.directory.display().to_string()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        Ok(self.contents.lock().extent.state)
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        let LogState { start, last, .. } = self.state()?;
        let missing = || LogFault::Missing {
            place: self.place(),
            low,
            high,
            start: start.index,
            last: last.index,
        };
        if low >= high || high > last.index + 1 {
            return Err(missing());
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        let mut next = low;
        while next < high && (entries.is_empty() || bytes < bytes_max) {
            let wanted = next..high;
            let block = self.read_block(next)?.ok_or_else(missing)?;
            for entry in block.into_iter().filter(|it| wanted.contains(&it.index)) {
                bytes += entry.weight() as u64;
                if bytes > bytes_max && !entries.is_empty() {
                    break;
                }
                next = entry.index + 1;
                entries.push(entry);
            }
        }
        Ok(entries)
    }

    fn write(&self, writes: &[LogWrite]) -> Result<(), LogFault> {
        let mut slot = self.appender.lock();
        let appender = slot.as_mut().map_err(|reason| LogFault::Failed {
            place: self.place(),
            detail: reason.clone(),
        })?;
        // After a failed write or sync, the contents of the disk are unknown.
        self.append(appender, writes)
            .inspect_err(|fault| *slot = Err(fault.to_string()))
    }
}
