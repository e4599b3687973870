//! Names, creates and reads the files of the log.

use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use memchr::memmem;
use quorate_raft::LogFault;

use super::format::{
    BLOCK_HEAD_BYTES, Block, CHECKSUM_BYTES, HEAD_BYTES, HEAD_MAGIC, Head, Header, Place,
};
use crate::{
    data_dir::{LogOwner, paths::SEGMENT_EXTENSION, private_file},
    directory_lock::DirectoryLock,
};

/// A new segment has this name until its header is synced.
const NEW_SEGMENT: &str = "segment.tmp";
/// Bytes that a scan reads at a time.
const WINDOW_BYTES: usize = 256 << 10;

/// Returns a function that adds the file to an error of the system.
pub(super) fn io_fault(path: &Path) -> impl Fn(io::Error) -> LogFault {
    move |error| LogFault::Io {
        place: path.display().to_string(),
        detail: match error.kind() {
            io::ErrorKind::StorageFull => {
                format!(
                    "{error}; remove other files or enlarge the disk, and start this member again"
                )
            }
            _ => error.to_string(),
        },
    }
}

pub(super) fn segment_path(directory: &Path, number: u64) -> PathBuf {
    directory.join(format!("{number:016}.{SEGMENT_EXTENSION}"))
}

/// Returns the numbers of the segments in a directory, in ascending order.
pub(super) fn list_segments(directory: &Path) -> Result<Vec<u64>, LogFault> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(directory).map_err(io_fault(directory))? {
        let path = entry.map_err(io_fault(directory))?.path();
        let number = path
            .file_stem()
            .and_then(|stem| stem.to_str()?.parse().ok());
        numbers.extend(number.filter(|number| path == segment_path(directory, *number)));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Locks the directory until the result is dropped. Two data directories may name the same one.
pub(super) fn lock_directory(directory: &Path) -> Result<Option<DirectoryLock>, LogFault> {
    let handle = File::open(directory).map_err(io_fault(directory))?;
    match DirectoryLock::take(handle) {
        Ok(Some(lock)) => Ok(Some(lock)),
        Ok(None) => Err(io_fault(directory)(io::Error::other(
            "another process has locked it; stop that process, or choose another --wal-dir",
        ))),
        // Some file systems cannot lock a directory. The data directory's lock then suffices,
        // because the log belongs to only one of them.
        Err(_) => Ok(None),
    }
}

pub(super) fn sync_directory(directory: &Path) -> Result<(), LogFault> {
    let synced = File::open(directory).and_then(|handle| handle.sync_all());
    synced.map_err(io_fault(directory))
}

/// Creates a segment without records. It gets its name when its header is durable, so a crash
/// leaves no damaged header.
pub(super) fn create_segment(
    directory: &Path,
    number: u64,
    owner: LogOwner,
) -> Result<File, LogFault> {
    let temporary = directory.join(NEW_SEGMENT);
    let create = || {
        let mut file = private_file().truncate(true).open(&temporary)?;
        file.write_all(&Header::encode(owner))?;
        file.sync_all()?;
        fs::rename(&temporary, segment_path(directory, number))?;
        Ok(file)
    };
    let file = create().map_err(io_fault(&temporary))?;
    sync_directory(directory)?;
    Ok(file)
}

/// Reads a segment from its start to its end, through a window of limited size.
pub(super) struct SegmentReader<'a> {
    file: &'a File,
    length: u64,
    window: Vec<u8>,
    /// The offset of the window in the file.
    window_at: u64,
}

impl<'a> SegmentReader<'a> {
    pub(super) fn new(file: &'a File) -> io::Result<Self> {
        Ok(Self {
            file,
            length: file.metadata()?.len(),
            window: Vec::new(),
            window_at: 0,
        })
    }

    /// Returns `count` bytes from `offset` on, or fewer at the end of the file.
    pub(super) fn bytes(&mut self, offset: u64, count: usize) -> io::Result<&[u8]> {
        let left = usize::try_from(self.length.saturating_sub(offset)).unwrap_or(usize::MAX);
        let count = count.min(left);
        let window_end = self.window_at + self.window.len() as u64;
        if offset < self.window_at || offset + count as u64 > window_end {
            self.window.resize(count.max(WINDOW_BYTES).min(left), 0);
            self.window_at = offset;
            self.file.read_exact_at(&mut self.window, offset)?;
        }
        Ok(&self.window[(offset - self.window_at) as usize..][..count])
    }

    /// Returns the first valid head at `from` or later, with its position.
    pub(super) fn next_head(&mut self, mut from: Place) -> io::Result<Option<(Place, Head)>> {
        while from.offset < self.length {
            if let Some(head) = Head::decode(self.bytes(from.offset, HEAD_BYTES)?, from) {
                return Ok(Some((from, head)));
            }
            // The search reads a page at a time, so that many false hits cost little.
            let later = self.bytes(from.after(1 + CHECKSUM_BYTES).offset, 4096)?;
            let without_magic = later.len().saturating_sub(HEAD_MAGIC.len());
            from = from.after(1 + memmem::find(later, HEAD_MAGIC).unwrap_or(without_magic));
        }
        Ok(None)
    }

    /// Verifies the blocks of the record at `record`. Returns `None` if any is damaged.
    pub(super) fn blocks(&mut self, record: Place, head: &Head) -> io::Result<Option<Vec<Block>>> {
        let mut at = record.after(HEAD_BYTES);
        let end = at.offset + head.block_bytes;
        let mut blocks = Vec::new();
        while at.offset < end {
            let block = Block::decode_head(self.bytes(at.offset, BLOCK_HEAD_BYTES)?, at)
                .filter(|block| at.offset + u64::from(block.bytes) <= end.min(self.length));
            let Some(block) = block else { return Ok(None) };
            let stored = self.bytes(at.offset, block.bytes as usize)?;
            if at.verified(stored).is_none() {
                return Ok(None);
            }
            blocks.push(block);
            at = at.after(block.bytes as usize);
        }
        Ok(Some(blocks))
    }
}

#[cfg(test)]
mod tests {
    use std::{process::Command, thread};

    use super::*;

    /// Regression: a child that another thread was starting kept the lock until it ran its program.
    #[test]
    fn log_is_unlocked_while_other_programs_start() {
        let directory = tempfile::tempdir().unwrap();
        let starter = thread::spawn(|| {
            for _ in 0..100 {
                assert!(Command::new("true").status().unwrap().success());
            }
        });
        while !starter.is_finished() {
            lock_directory(directory.path()).unwrap();
        }
        starter.join().unwrap();
    }
}
