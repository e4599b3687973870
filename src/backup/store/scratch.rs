//! Temporary files for objects on their way to or from the store.

use std::{
    fs::File,
    io::{self, Read, Seek, Write},
};

use bytes::Bytes;
use quorate_storage::writeback::PacedWriter;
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
