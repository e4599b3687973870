//! Temporary files for objects on their way to or from the store.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom, Write},
};

use bytes::Bytes;
use quorate_storage::writeback::{PacedWriter, empty_in_steps};
use tempfile::SpooledTempFile;
use tokio::task::spawn_blocking;

use crate::{error::Result, names::Object};

/// The size of buffers for reading and writing temporary files.
pub(crate) const BUFFER_BYTES: usize = 64 << 10;
/// A larger [`Spool`] moves from memory to a temporary file.
const SPOOL_MEMORY_BYTES: usize = 1 << 20;

/// Bytes on their way to or from the store.
pub(crate) type Spool = SpooledTempFile;

pub(crate) fn spool() -> Spool {
    Spool::new(SPOOL_MEMORY_BYTES)
}

/// Creates a temporary file without a name, in `TMPDIR`. Nothing remains of it after a kill.
///
/// # Errors
/// `Error::Scratch` if the folder does not exist, is not writable or is full.
pub fn scratch_file() -> Result<File> {
    Ok(tempfile::tempfile()?)
}

/// A temporary file for a snapshot of a running cluster. When it is dropped, it is emptied in steps,
/// because a member may share its disk. Its other handles are useless from then on.
pub(crate) struct SnapshotFile(File);

impl SnapshotFile {
    /// Creates it as [`scratch_file`] does.
    pub(crate) fn create() -> Result<Self> {
        scratch_file().map(Self)
    }

    /// Returns another handle, with the same position.
    pub(crate) fn handle(&self) -> io::Result<File> {
        self.0.try_clone()
    }
}

impl Read for SnapshotFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Seek for SnapshotFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.0.seek(position)
    }
}

impl Drop for SnapshotFile {
    fn drop(&mut self) {
        empty_in_steps(&self.0);
    }
}

/// Appends `pieces` on a blocking thread, so that a slow disk does not delay the recording of changes.
pub(crate) async fn append(mut file: PacedWriter, pieces: Vec<Bytes>) -> io::Result<PacedWriter> {
    let writing = spawn_blocking(move || {
        pieces.iter().try_for_each(|piece| file.write_all(piece))?;
        Ok(file)
    });
    writing.await?
}

/// A finished object that waits for its upload.
pub(crate) struct Upload {
    pub object: Object,
    pub(crate) contents: Box<dyn Contents>,
}

pub(crate) trait Contents: Read + Seek + Send {}

impl<T: Read + Seek + Send> Contents for T {}
