//! Detects changed files: certificates and keys that are replaced while the server runs.
//!
//! A check costs one `stat` call for each file. A program that writes a file in place truncates it
//! first and then writes it in pieces. The incomplete contents can look valid, such as a chain or a
//! secret that ends too early. So a change counts only after the files were unchanged for
//! [`QUIET_PERIOD`].

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read},
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Time without writes after which a file counts as complete. It covers the pauses of a script that
/// writes a file with several commands, and it delays a rotation only a little.
pub const QUIET_PERIOD: Duration = Duration::from_millis(500);
/// Longest wait for files that are written again and again.
pub const QUIET_WAIT_MAX: Duration = Duration::from_secs(5);
/// Larger files are rejected: they are not certificates or keys.
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Remembers the state of files when they were last read.
#[derive(Debug)]
pub struct FileChanges {
    paths: Vec<PathBuf>,
    stamp: Stamp,
    /// Whether an equal stamp proves that the files are unchanged; see [`Stamp::is_settled`].
    settled: bool,
    /// When a change was first seen in files that may still be written.
    changing_since: Option<Instant>,
}

/// State of all files; `None` for a file that cannot be accessed.
#[derive(Debug, PartialEq, Eq)]
struct Stamp(Vec<Option<FileStamp>>);

#[derive(Debug, PartialEq, Eq)]
struct FileStamp {
    inode: (u64, u64),
    len: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl FileChanges {
    /// Records the present state. The caller reads the files after this call.
    pub fn since_now(paths: Vec<PathBuf>, unix_millis: i64) -> Self {
        let stamp = Stamp::of(&paths);
        Self {
            paths,
            settled: stamp.is_settled(unix_millis / 1000),
            stamp,
            changing_since: None,
        }
    }

    /// Returns whether the files must be read again: they have changed, and are complete or were
    /// written for [`QUIET_WAIT_MAX`].
    pub fn need_reload(&mut self, now: Instant, unix_millis: i64) -> bool {
        let stamp = Stamp::of(&self.paths);
        if stamp == self.stamp && self.settled {
            return false;
        }
        if !stamp.is_quiet(unix_millis)
            && now.duration_since(*self.changing_since.get_or_insert(now)) < QUIET_WAIT_MAX
        {
            return false;
        }
        self.changing_since = None;
        self.settled = stamp.is_settled(unix_millis / 1000);
        self.stamp = stamp;
        true
    }

    /// Makes the next check return true, whether or not the files have changed.
    pub fn force_reload(&mut self) {
        self.settled = false;
    }
}

impl Stamp {
    fn of(paths: &[PathBuf]) -> Self {
        let stamp = |path: &PathBuf| {
            let found = fs::metadata(path).ok()?;
            Some(FileStamp {
                inode: (found.dev(), found.ino()),
                len: found.len(),
                modified: (found.mtime(), found.mtime_nsec()),
                changed: (found.ctime(), found.ctime_nsec()),
            })
        };
        Self(paths.iter().map(stamp).collect())
    }

    /// Returns whether the last write to each file is at least [`QUIET_PERIOD`] ago. Times in the
    /// future are ignored.
    fn is_quiet(&self, unix_millis: i64) -> bool {
        self.0.iter().flatten().all(|file| {
            let (secs, nanos) = file.modified;
            let age = unix_millis - (secs * 1000 + nanos / 1_000_000);
            !(0..QUIET_PERIOD.as_millis().cast_signed()).contains(&i128::from(age))
        })
    }

    /// Returns whether all files are unchanged since 2 s before `unix_secs`. Two changes within one
    /// tick of the file system's clock get the same time, so files with a recent time must be read
    /// again. So must those on a file system that reports no times.
    fn is_settled(&self, unix_secs: i64) -> bool {
        let is_old = |file: &FileStamp| {
            let last_change = file.changed.0.max(file.modified.0);
            (1..=unix_secs - 2).contains(&last_change)
        };
        self.0.iter().flatten().all(is_old)
    }
}

/// Reads a file of at most 16 MiB, or a pipe such as the shell's `<(command)`.
///
/// # Errors
/// If it cannot be read, is too large, or is neither of these. Also if a pipe has replaced a file,
/// because a running member must not wait for its writer.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    /// The paths that were read. A pipe can be read only once, so its bytes are kept.
    static KNOWN: Mutex<BTreeMap<PathBuf, Option<Vec<u8>>>> = Mutex::new(BTreeMap::new());
    let found = fs::metadata(path)?;
    if found.file_type().is_fifo() {
        let mut known = KNOWN.lock();
        if !known.contains_key(path) {
            known.insert(path.to_owned(), Some(read_pipe(path)?));
        }
        if let Some(bytes) = &known[path] {
            return Ok(bytes.clone());
        }
    }
    if !found.is_file() || found.len() > FILE_BYTES_MAX {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "it is not a regular file, or is too large",
        ));
    }
    KNOWN.lock().insert(path.to_owned(), None);
    fs::read(path)
}

fn read_pipe(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut pipe = fs::File::open(path)?.take(FILE_BYTES_MAX);
    pipe.read_to_end(&mut bytes)?;
    if pipe.limit() == 0 {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn pipe_that_has_replaced_a_file_is_not_opened() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ca.pem");
        fs::write(&path, "first").unwrap();
        assert_eq!(read(&path).unwrap(), b"first");

        fs::remove_file(&path).unwrap();
        assert!(
            Command::new("mkfifo")
                .arg(&path)
                .status()
                .unwrap()
                .success()
        );

        assert_eq!(read(&path).unwrap_err().kind(), io::ErrorKind::InvalidInput);
    }
}
