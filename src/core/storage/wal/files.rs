//! The file system below `raft-engine`. After the first failed call, it changes no file any more.
//!
//! So the next start finds the log as it was at the failure. Without this, the engine could lose
//! acknowledged entries:
//!
//! - On opening, it takes data that it cannot read for an incomplete last record, and truncates the
//!   file there. That is right if the bytes are wrong. If the disk only failed to deliver them, it
//!   destroys everything behind them.
//! - After a failed write, it truncates the file and writes the data elsewhere.
//! - After a failed sync, it panics. If that happens while closing, the process is aborted.
//!
//! A failed sync therefore returns success here. The caller must check [`FirstFailure`] before it
//! relies on a sync. All later changes, such as removing old files, fail.

use std::{
    fs::File,
    io::{Error, ErrorKind, Read, Result, Seek, SeekFrom, Write},
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};

use parking_lot::Mutex;
use quorate_platform::FSYNC_IS_DURABLE;
use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};

use super::{
    durable::{Mark, Marker},
    tail,
};

/// While writes are smaller on average, zeros are written ahead. See [`Writer::write_zeros`].
const SMALL_WRITE_BYTES: usize = 16 * 1024;
/// How many zeros are written at a time.
const ZEROS_BYTES: u64 = 128 * 1024;
/// They are written in single pages. Linux would cache a larger write in one piece, and count all of
/// it as written at each later change.
const PAGE_BYTES: u64 = 4096;

type SystemHandle = <DefaultFileSystem as FileSystem>::Handle;
type SystemReader = <DefaultFileSystem as FileSystem>::Reader;
type SystemWriter = <DefaultFileSystem as FileSystem>::Writer;

/// A description of the first failed call on any file.
#[derive(Clone, Default)]
pub(super) struct FirstFailure(Arc<OnceLock<String>>);

impl FirstFailure {
    pub(crate) fn get(&self) -> Option<&str> {
        self.0.get().map(String::as_str)
    }

    /// Fails if there was a failure. Called before each change of a file.
    fn check(&self) -> Result<()> {
        match self.get() {
            None => Ok(()),
            Some(first) => Err(Error::other(format!(
                "writes are refused after an earlier failure: {first}"
            ))),
        }
    }

    /// Records a failure, with the operation and the path.
    pub(super) fn record<T>(&self, operation: &str, path: &Path, result: Result<T>) -> Result<T> {
        result.map_err(|error| {
            if error.kind() == ErrorKind::Interrupted {
                return error;
            }
            // The engine's file system returns only the kind of the error. The operating system
            // still has the details.
            let text = format!(
                "{operation} {} failed: {}",
                path.display(),
                Error::last_os_error()
            );
            // Only the first failure is kept.
            let _ = self.0.set(text.clone());
            Error::new(error.kind(), text)
        })
    }
}

/// Opens, creates and removes the files of the log.
pub(super) struct LogFiles {
    system: DefaultFileSystem,
    failure: FirstFailure,
    marker: Arc<Mutex<Marker>>,
    /// Whether changes of files are only simulated.
    read_only: bool,
}

impl LogFiles {
    /// Failures are recorded in `failure`. Each sync advances the durable mark.
    pub(crate) fn new(failure: FirstFailure, marker: Arc<Mutex<Marker>>) -> Self {
        Self {
            system: DefaultFileSystem,
            failure,
            marker,
            read_only: false,
        }
    }

    /// Like [`Self::new`], but changes no file. The engine truncates files when it opens or closes
    /// a log, to remove an incomplete record and preallocated space. Here this is only simulated.
    pub(crate) fn read_only(failure: FirstFailure, marker: Arc<Mutex<Marker>>) -> Self {
        Self {
            read_only: true,
            ..Self::new(failure, marker)
        }
    }

    /// Wraps the result of opening a file, so that its failures and syncs are recorded.
    fn opened(&self, path: &Path, file: Result<SystemHandle>) -> Result<OpenFile> {
        let file = self.failure.record("opening", path, file)?;
        // Read-only files are opened through links.
        let real = if self.read_only {
            path.read_link().ok()
        } else {
            None
        };
        let context = FileContext {
            path: Arc::new(real.unwrap_or_else(|| path.to_owned())),
            failure: self.failure.clone(),
        };
        let marker = path
            .file_name()
            .and_then(tail::file_number)
            .map(|number| (number, Arc::clone(&self.marker)));
        let reported_size = if self.read_only {
            Some(Arc::new(AtomicUsize::new(
                context.record("measuring", file.file_size())?,
            )))
        } else {
            None
        };
        let for_full_sync = if FSYNC_IS_DURABLE {
            None
        } else {
            Some(context.record("opening", File::open(path))?)
        };
        Ok(OpenFile {
            file: Arc::new(file),
            for_full_sync,
            context,
            end: Arc::default(),
            marker,
            reported_size,
        })
    }
}

/// The path of a file, and where its failures are recorded.
#[derive(Clone)]
struct FileContext {
    path: Arc<PathBuf>,
    failure: FirstFailure,
}

impl FileContext {
    fn record<T>(&self, operation: &str, result: Result<T>) -> Result<T> {
        self.failure.record(operation, &self.path, result)
    }
}

/// An open file of the log.
pub(super) struct OpenFile {
    file: Arc<SystemHandle>,
    /// The same file, on a system where the engine's `fsync` is not durable. The engine hides its
    /// own descriptor.
    for_full_sync: Option<File>,
    context: FileContext,
    /// End of the data that was written to this file; 0 if there was none.
    end: Arc<AtomicU64>,
    /// The file's number, if it is a `.raftlog` file.
    marker: Option<(u64, Arc<Mutex<Marker>>)>,
    /// The size that is reported for a read-only file.
    reported_size: Option<Arc<AtomicUsize>>,
}

impl OpenFile {
    /// Syncs the file, and advances the durable mark to the end of what was written before.
    fn sync_and_mark(&self) -> Result<()> {
        let end = self.end.load(Ordering::Acquire);
        let synced = match &self.for_full_sync {
            Some(file) => file.sync_data(),
            None => self.file.sync(),
        };
        self.context.record("syncing", synced)?;
        if end == 0 {
            return Ok(());
        }
        let Some((file, marker)) = &self.marker else {
            return Ok(());
        };
        self.context.record(
            "marking as durable",
            marker.lock().advance(Mark {
                file: *file,
                bytes: end,
            }),
        )
    }
}

pub(super) struct Reader {
    reader: SystemReader,
    context: FileContext,
}

pub(super) struct Writer {
    writer: SystemWriter,
    context: FileContext,
    at: u64,
    /// The part of the preallocated space that has never been written.
    unwritten: Range<u64>,
    /// A moving average of the size of the writes.
    write_bytes: usize,
    end: Arc<AtomicU64>,
    reported_size: Option<Arc<AtomicUsize>>,
}

impl Writer {
    /// Fills the next part of the preallocated space with zeros, as PostgreSQL does for its log.
    ///
    /// The first write to a preallocated block changes the metadata of the file, so its sync also
    /// commits the journal of the file system. That writes several blocks. For small writes it is
    /// cheaper to write each block twice. The content of the file does not change.
    fn write_zeros(&mut self) -> Result<()> {
        let end = self
            .unwritten
            .end
            .min((self.at + ZEROS_BYTES).next_multiple_of(PAGE_BYTES));
        let mut at = self.at;
        while at < end {
            let next = end.min((at + 1).next_multiple_of(PAGE_BYTES));
            self.writer
                .write_all(&[0; PAGE_BYTES as usize][..(next - at) as usize])?;
            at = next;
        }
        self.writer.seek(SeekFrom::Start(self.at))?;
        self.unwritten.start = end;
        Ok(())
    }
}

impl FileSystem for LogFiles {
    type Handle = OpenFile;
    type Reader = Reader;
    type Writer = Writer;

    fn create<P: AsRef<Path>>(&self, path: P) -> Result<OpenFile> {
        self.failure.check()?;
        self.opened(path.as_ref(), self.system.create(path.as_ref()))
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> Result<OpenFile> {
        let permission = if self.read_only {
            Permission::ReadOnly
        } else {
            permission
        };
        self.opened(path.as_ref(), self.system.open(path.as_ref(), permission))
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> Result<()> {
        if self.read_only {
            return Ok(());
        }
        self.failure.check()?;
        let deleted = self.system.delete(path.as_ref());
        self.failure.record("removing", path.as_ref(), deleted)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> Result<()> {
        if self.read_only {
            return Ok(());
        }
        self.failure.check()?;
        let renamed = self.system.rename(from.as_ref(), to.as_ref());
        self.failure.record("renaming", from.as_ref(), renamed)
    }

    fn new_reader(&self, handle: Arc<OpenFile>) -> Result<Reader> {
        let reader = self.system.new_reader(Arc::clone(&handle.file))?;
        Ok(Reader {
            reader,
            context: handle.context.clone(),
        })
    }

    fn new_writer(&self, handle: Arc<OpenFile>) -> Result<Writer> {
        let writer = self.system.new_writer(Arc::clone(&handle.file))?;
        let end = Arc::clone(&handle.end);
        let reported_size = handle.reported_size.clone();
        Ok(Writer {
            writer,
            context: handle.context.clone(),
            at: 0,
            unwritten: 0..0,
            write_bytes: 2 * SMALL_WRITE_BYTES,
            end,
            reported_size,
        })
    }
}

impl Handle for OpenFile {
    fn truncate(&self, length: usize) -> Result<()> {
        self.context.failure.check()?;
        if let Some((file, marker)) = &self.marker
            && marker.lock().mark()
                > (Mark {
                    file: *file,
                    bytes: length as u64,
                })
        {
            let path = self.context.path.display();
            return Err(Error::new(
                ErrorKind::InvalidData,
                format!("{path} is broken at byte {length}, where it was durable"),
            ));
        }
        if let Some(reported_size) = &self.reported_size {
            reported_size.store(length, Ordering::Release);
            return Ok(());
        }
        self.context
            .record("cutting off the end of", self.file.truncate(length))
    }

    fn file_size(&self) -> Result<usize> {
        if let Some(reported_size) = &self.reported_size {
            return Ok(reported_size.load(Ordering::Acquire));
        }
        self.context.record("measuring", self.file.file_size())
    }

    fn sync(&self) -> Result<()> {
        if self.reported_size.is_none() && self.context.failure.check().is_ok() {
            // The failure is recorded, and the caller checks [`FirstFailure`].
            let _ = self.sync_and_mark();
        }
        Ok(())
    }
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        self.context.record("reading", self.reader.read(buffer))
    }
}

impl Seek for Reader {
    fn seek(&mut self, to: SeekFrom) -> Result<u64> {
        self.context.record("reading", self.reader.seek(to))
    }
}

impl Write for Writer {
    fn write(&mut self, buffer: &[u8]) -> Result<usize> {
        self.context.failure.check()?;
        if self.reported_size.is_some() {
            return Ok(buffer.len());
        }
        let written = match self.writer.write(buffer) {
            // The engine would silently stop here.
            Ok(0) if !buffer.is_empty() => Err(ErrorKind::WriteZero.into()),
            other => other,
        };
        let written = self.context.record("writing", written)?;
        self.at += written as u64;
        self.end.store(self.at, Ordering::Release);
        self.write_bytes = (7 * self.write_bytes + written) / 8;
        if self.write_bytes < SMALL_WRITE_BYTES && self.unwritten.contains(&self.at) {
            let filled = self.write_zeros();
            self.context.record("writing", filled)?;
        }
        Ok(written)
    }

    fn flush(&mut self) -> Result<()> {
        self.context.record("writing", self.writer.flush())
    }
}

impl Seek for Writer {
    fn seek(&mut self, to: SeekFrom) -> Result<u64> {
        self.at = self.context.record("writing", self.writer.seek(to))?;
        Ok(self.at)
    }
}

impl WriteExt for Writer {
    fn truncate(&mut self, length: usize) -> Result<()> {
        self.context.failure.check()?;
        if let Some(reported_size) = &self.reported_size {
            reported_size.store(length, Ordering::Release);
            return Ok(());
        }
        self.context
            .record("cutting off the end of", self.writer.truncate(length))?;
        self.at = length as u64;
        self.unwritten = 0..0;
        Ok(())
    }

    /// Preallocation only improves speed. If it fails, writing is still tried.
    fn allocate(&mut self, offset: usize, length: usize) -> Result<()> {
        self.context.failure.check()?;
        if self.reported_size.is_some() {
            return Ok(());
        }
        self.writer.allocate(offset, length)?;
        self.unwritten = offset as u64..(offset + length) as u64;
        Ok(())
    }
}
