//! Appends records to the newest segment, and syncs them.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorate_raft::{LogFault, LogState, LogWrite};

use super::{
    format::{Block, HEADER_BYTES, Head, Place, RecordBuilder},
    mark::{Mark, MarkFile},
    segment::{create_segment, io_fault, segment_path, sync_directory},
    upkeep::Upkeep,
};
use crate::{
    data_dir::{LogOwner, paths::LogPaths},
    disk_space::DiskSpace,
};

/// While records are smaller on average, zeros are written ahead. See [`Appender::write_zeros`].
const SMALL_RECORD_BYTES: u64 = 16 << 10;
/// How many zeros are written at a time.
const ZEROS_BYTES: u64 = 128 << 10;
/// They are written in single pages. Linux would cache a larger write in one piece, and count all of
/// it as written at each later change.
const PAGE_BYTES: u64 = 4096;
/// Disk space is allocated this part (1/8) of a segment ahead. See [`Appender::allocate_ahead`].
const ALLOCATED_PART: u64 = 8;

/// How a log is written.
#[derive(Clone, Copy, Debug)]
pub struct LogSettings {
    /// A segment of this size gets no further record.
    pub segment_bytes: u64,
    /// The time from a write to the sync of its mark. After a power failure, the loss of a record
    /// that is younger may pass for an unfinished write.
    pub mark_delay: Duration,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self {
            segment_bytes: 64 << 20,
            mark_delay: Duration::from_secs(1),
        }
    }
}

impl LogSettings {
    /// Returns settings that fit the log into the reserve of a disk ([`DiskSpace::usable`]).
    pub fn for_disk(disk: DiskSpace) -> Self {
        let usual = Self::default();
        Self {
            segment_bytes: (disk.total / 64).clamp(1 << 20, usual.segment_bytes),
            ..usual
        }
    }
}

/// The end of the newest segment, as a scan has found it.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail {
    /// The position after the last intact record, or after the header.
    pub end: Place,
    /// The offset of that record, if no mark says that it was synced.
    pub unconfirmed_from: Option<u64>,
}

/// The open end of a log.
pub(super) struct Appender {
    directory: PathBuf,
    owner: LogOwner,
    segment_bytes: u64,
    file: Arc<File>,
    /// The position of the next record.
    end: Place,
    /// The offset up to which zeros follow it.
    zeros_end: u64,
    /// The offset up to which disk space was requested.
    allocated_end: u64,
    /// A moving average of the size of the records.
    average_bytes: u64,
    builder: RecordBuilder,
    mark: MarkFile,
    pub upkeep: Upkeep,
}

impl Appender {
    /// Removes what follows the last intact record, and makes that record durable.
    pub(super) fn open(
        paths: &LogPaths,
        owner: LogOwner,
        tail: &Tail,
        settings: LogSettings,
    ) -> Result<Self, LogFault> {
        let path = segment_path(&paths.directory, tail.end.segment);
        let file = settle_tail(&path, tail).map_err(io_fault(&path))?;
        let mark = MarkFile::open(paths.mark(), owner.log_id)?;
        let synced_mark = MarkFile::open(paths.synced_mark(), owner.log_id)?;
        // The last run may have ended before it had synced the name of a new file.
        sync_directory(&paths.directory)?;
        sync_directory(&paths.member)?;
        Ok(Self {
            directory: paths.directory.clone(),
            owner,
            segment_bytes: settings.segment_bytes,
            file: Arc::new(file),
            end: tail.end,
            zeros_end: 0,
            allocated_end: 0,
            average_bytes: 2 * SMALL_RECORD_BYTES,
            builder: RecordBuilder::default(),
            mark,
            upkeep: Upkeep::start(synced_mark, settings.mark_delay).map_err(io_fault(&path))?,
        })
    }

    /// The number and the file of the newest segment.
    pub(super) fn segment(&self) -> (u64, &Arc<File>) {
        (self.end.segment, &self.file)
    }

    /// Appends the entries of `writes` as one record, and syncs it. `state` is the log after them.
    pub(super) fn append(
        &mut self,
        writes: &[LogWrite],
        sequence: u64,
        state: LogState,
    ) -> Result<(Head, Vec<Block>), LogFault> {
        if self.end.offset >= self.segment_bytes {
            self.begin_segment()?;
        }
        let mut blocks = Vec::new();
        self.builder.begin(self.end);
        for write in writes {
            self.builder.add(&write.entries, &mut blocks);
        }
        let head = self
            .write_record(sequence, state)
            .map_err(|error| io_fault(&segment_path(&self.directory, self.end.segment))(error))?;
        self.builder.clear();
        self.mark.write(Mark::of(&head))?;
        Ok((head, blocks))
    }

    fn begin_segment(&mut self) -> Result<(), LogFault> {
        let number = self.end.segment + 1;
        self.file = Arc::new(create_segment(&self.directory, number, self.owner)?);
        self.end.segment = number;
        self.end.offset = HEADER_BYTES as u64;
        self.zeros_end = 0;
        self.allocated_end = 0;
        Ok(())
    }

    fn write_record(&mut self, sequence: u64, state: LogState) -> io::Result<Head> {
        let begin = self.end.offset;
        let (head, pieces) = self.builder.finish(sequence, state);
        for piece in pieces {
            self.file.write_all_at(piece, self.end.offset)?;
            self.end = self.end.after(piece.len());
        }
        self.average_bytes = (7 * self.average_bytes + (self.end.offset - begin)) / 8;
        if self.average_bytes < SMALL_RECORD_BYTES && self.end.offset >= self.zeros_end {
            self.write_zeros()?;
        }
        self.allocate_ahead();
        self.file.sync_data()?;
        Ok(head)
    }

    /// Allocates space for the next records, when half of that is used. If another program then
    /// fills the disk, the member can still log deletes, elections and the ends of leases. etcd 3.7
    /// allocates whole segments, in `server/storage/wal/file_pipeline.go`.
    fn allocate_ahead(&mut self) {
        let ahead = self.segment_bytes / ALLOCATED_PART;
        let begin = self.end.offset;
        if self.allocated_end < self.segment_bytes.min(begin + ahead / 2) {
            self.allocated_end = self.segment_bytes.min(begin + ahead);
            let bytes = self.allocated_end.saturating_sub(begin);
            quorate_platform::allocate(&self.file, begin, bytes);
        }
    }

    /// Fills the space after the last record with zeros, as PostgreSQL does for its log.
    ///
    /// A write that extends a file changes its metadata, so its sync also commits the journal of
    /// the file system. That writes several blocks. For small records it is cheaper to write each
    /// block twice.
    fn write_zeros(&mut self) -> io::Result<()> {
        let zeros = [0; PAGE_BYTES as usize];
        let end = (self.end.offset + ZEROS_BYTES).min(self.segment_bytes);
        self.zeros_end = self.end.offset;
        while self.zeros_end < end {
            let bytes = PAGE_BYTES - self.zeros_end % PAGE_BYTES;
            let written = self
                .file
                .write_all_at(&zeros[..bytes as usize], self.zeros_end);
            match written {
                // The record has found space, and the zeros only save time.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => break,
                written => written?,
            }
            self.zeros_end += bytes;
        }
        Ok(())
    }
}

/// Cuts a segment off after its last intact record, and writes that record again unless it is known
/// to be synced.
///
/// After a failed sync, Linux keeps the data in its cache but never writes it. A restart without a
/// reboot would read that record, and append acknowledged ones behind a hole.
fn settle_tail(path: &Path, tail: &Tail) -> io::Result<File> {
    let file = File::options().read(true).write(true).open(path)?;
    file.set_len(tail.end.offset)?;
    if let Some(begin) = tail.unconfirmed_from {
        let mut record = vec![0; (tail.end.offset - begin) as usize];
        file.read_exact_at(&mut record, begin)?;
        file.write_all_at(&record, begin)?;
    }
    file.sync_all()?;
    Ok(file)
}
