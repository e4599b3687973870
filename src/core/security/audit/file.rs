//! Writes the audit log's lines, and follows the file when it is rotated.
//!
//! A log rotation moves or removes the file, and may create an empty one in its place. So at most
//! once a second, before a line is written, the path is checked. If it names another file or none,
//! that file is opened. If that fails, the old file stays in use.

use std::{
    fs::{self, File, Metadata},
    io::{self, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// Shortest time between two checks of the path.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often the server's log repeats that the file cannot be opened.
const ERROR_REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// The audit log's file, with the path that it follows.
pub(crate) struct AuditFile {
    path: PathBuf,
    lines: Lines<File>,
    inode: Inode,
    checked_at: Instant,
    error_logged_at: Option<Instant>,
}

/// Identifies a file, whatever its name is.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Inode {
    device: u64,
    number: u64,
}

impl AuditFile {
    pub(crate) fn open(path: &Path, now: Instant) -> io::Result<Self> {
        let (file, inode) = open(path)?;
        Ok(Self {
            path: path.to_owned(),
            lines: Lines::new(file),
            inode,
            checked_at: now,
            error_logged_at: None,
        })
    }

    /// Writes a line, after switching to a new file if the log was rotated.
    pub(crate) fn write(&mut self, line: &[u8], now: Instant) -> io::Result<()> {
        if now.duration_since(self.checked_at) >= CHECK_INTERVAL {
            self.checked_at = now;
            self.reopen_if_rotated(now);
        }
        self.lines.write(line)
    }

    /// Switches to a new file after a rotation. On failure, the old file stays in use.
    fn reopen_if_rotated(&mut self, now: Instant) {
        match self.open_replacement() {
            Ok(None) => self.error_logged_at = None,
            Ok(Some((file, inode))) => {
                tracing::info!(
                    path = %self.path.display(),
                    "the audit log continues in a new file"
                );
                self.lines = Lines::new(file);
                self.inode = inode;
                self.error_logged_at = None;
            }
            Err(error) => {
                let is_due = self
                    .error_logged_at
                    .is_none_or(|logged| now.duration_since(logged) >= ERROR_REPEAT_INTERVAL);
                if is_due {
                    self.error_logged_at = Some(now);
                    let path = self.path.display();
                    tracing::error!(
                        %error,
                        %path,
                        "the audit log cannot continue in a new file; the old file stays in \
                         use, even under another name"
                    );
                }
            }
        }
    }

    /// Opens the file that now has the path, if it is another one.
    fn open_replacement(&self) -> io::Result<Option<(File, Inode)>> {
        match fs::metadata(&self.path) {
            Ok(found) if inode(&found) == self.inode => return Ok(None),
            // Opening a pipe would block until it has a reader.
            Ok(found) if !found.is_file() => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "it is not a regular file",
                ));
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(_) | Err(_) => {}
        }
        open(&self.path).map(Some)
    }
}

fn open(path: &Path) -> io::Result<(File, Inode)> {
    let file = File::options()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path)?;
    let inode = inode(&file.metadata()?);
    Ok((file, inode))
}

fn inode(found: &Metadata) -> Inode {
    Inode {
        device: found.dev(),
        number: found.ino(),
    }
}

/// Writes lines so that a failed write damages only its own line.
pub(crate) struct Lines<W> {
    out: W,
    /// The last line may have been written in part.
    is_torn: bool,
}

impl<W: Write> Lines<W> {
    pub(crate) fn new(out: W) -> Self {
        Self {
            out,
            is_torn: false,
        }
    }

    /// Writes a line, which must end with a line feed.
    pub(crate) fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.out.write_all(b"\n")?;
        }
        self.is_torn = true;
        self.out.write_all(line)?;
        self.out.flush()?;
        self.is_torn = false;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// A disk with this number of free bytes.
    struct Disk {
        free: usize,
        written: Vec<u8>,
    }

    impl Write for Disk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let taken = bytes.len().min(self.free);
            if taken == 0 && !bytes.is_empty() {
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.free -= taken;
            self.written.extend_from_slice(&bytes[..taken]);
            Ok(taken)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_full_disk_damages_only_the_line_being_written() {
        let mut lines = Lines::new(Disk {
            free: 10,
            written: Vec::new(),
        });
        lines.write(b"first\n").unwrap();
        lines.write(b"second\n").unwrap_err();
        lines.write(b"third\n").unwrap_err();
        lines.out.free = 100;
        lines.write(b"fourth\n").unwrap();
        lines.write(b"fifth\n").unwrap();
        assert_eq!(
            String::from_utf8(lines.out.written).unwrap(),
            "first\nseco\nfourth\nfifth\n"
        );
    }

    /// An audit log with a clock that the test controls.
    struct RotatedLog {
        dir: tempfile::TempDir,
        file: AuditFile,
        now: Instant,
    }

    impl RotatedLog {
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let now = quorate_runtime::clock::now();
            let file = AuditFile::open(&dir.path().join("audit"), now).unwrap();
            Self { dir, file, now }
        }

        fn path(&self, name: &str) -> PathBuf {
            self.dir.path().join(name)
        }

        fn text(&self, name: &str) -> String {
            fs::read_to_string(self.path(name)).unwrap()
        }

        fn write(&mut self, line: &str, after: Duration) {
            self.now += after;
            self.file.write(line.as_bytes(), self.now).unwrap();
        }
    }

    #[test]
    fn moved_or_removed_file_is_created_again() {
        let mut log = RotatedLog::new();
        log.write("one\n", Duration::ZERO);
        fs::rename(log.path("audit"), log.path("audit.1")).unwrap();
        log.write(
            "two\n",
            CHECK_INTERVAL.saturating_sub(Duration::from_millis(1)),
        );
        log.write("three\n", Duration::from_millis(1));
        assert_eq!(
            (log.text("audit.1"), log.text("audit")),
            ("one\ntwo\n".into(), "three\n".into())
        );
        assert_eq!(
            fs::metadata(log.path("audit"))
                .unwrap()
                .permissions()
                .mode()
                & 0o777,
            0o600
        );
        fs::remove_file(log.path("audit")).unwrap();
        log.write("four\n", CHECK_INTERVAL);
        assert_eq!(log.text("audit"), "four\n");
    }

    /// logrotate with `create`, then with `copytruncate`.
    #[test]
    fn replaced_file_is_appended_to_and_truncated_file_continues() {
        let mut log = RotatedLog::new();
        log.write("one\n", Duration::ZERO);
        fs::rename(log.path("audit"), log.path("audit.1")).unwrap();
        fs::write(log.path("audit"), "already\n").unwrap();
        log.write("two\n", CHECK_INTERVAL);
        assert_eq!(
            (log.text("audit.1"), log.text("audit")),
            ("one\n".into(), "already\ntwo\n".into())
        );
        fs::write(log.path("audit"), "").unwrap();
        log.write("three\n", CHECK_INTERVAL);
        assert_eq!(log.text("audit"), "three\n");
    }

    #[test]
    fn old_file_stays_in_use_if_the_new_one_cannot_be_opened() {
        let mut log = RotatedLog::new();
        fs::rename(log.path("audit"), log.path("audit.1")).unwrap();
        fs::create_dir(log.path("audit")).unwrap();
        log.write("one\n", CHECK_INTERVAL);
        let error_logged_at = log.file.error_logged_at;
        assert!(error_logged_at.is_some());
        log.write("two\n", CHECK_INTERVAL);
        assert_eq!(
            log.file.error_logged_at, error_logged_at,
            "once in a while is enough"
        );
        log.write("three\n", ERROR_REPEAT_INTERVAL);
        assert_ne!(log.file.error_logged_at, error_logged_at);
        assert_eq!(log.text("audit.1"), "one\ntwo\nthree\n");
        fs::remove_dir(log.path("audit")).unwrap();
        log.write("four\n", CHECK_INTERVAL);
        assert_eq!(log.text("audit"), "four\n");
    }
}
