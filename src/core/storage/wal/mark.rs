//! The durable mark: a small file that records how far the log was synced.
//!
//! The segments alone do not show whether their end was durable. A last record that was damaged
//! later looks like one that a crash left unfinished, and a missing segment leaves no trace. So the
//! log must reach at least as far as the higher of two marks:
//!
//! | file | written | reveals |
//! |---|---|---|
//! | beside the segments | after each sync of the log; it is not synced itself | each loss, unless the power has failed too |
//! | in the data directory | and synced, within a second after a write | a loss of older records, also if the log's whole directory is put back in time |
//!
//! ```text
//! checksum 4 | sequence number of the record 8 | index of the last entry 8
//! ```

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use bytes::{Buf, BufMut};
use quorate_raft::LogFault;

use super::{
    format::{CHECKSUM_BYTES, Head, Place},
    segment::io_fault,
};
use crate::data_dir::private_file;

const MARK_BYTES: usize = 20;

/// A record that was synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark {
    pub sequence: u64,
    pub last_index: u64,
}

impl Mark {
    pub(super) fn of(head: &Head) -> Self {
        Self {
            sequence: head.sequence,
            last_index: head.state.last.index,
        }
    }

    /// Reads a mark. One that is missing, damaged or of another log counts as the log's beginning.
    pub(super) fn read(path: &Path, log_id: u64) -> Result<Self, LogFault> {
        let bytes = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(io_fault(path))?,
        };
        let content = bytes
            .get(..MARK_BYTES)
            .and_then(|mark| place(log_id).verified(mark));
        Ok(content.map_or_else(Self::default, |mut content| Self {
            sequence: content.get_u64_le(),
            last_index: content.get_u64_le(),
        }))
    }
}

fn place(log_id: u64) -> Place {
    Place {
        log_id,
        ..Place::default()
    }
}

/// The open file of a mark.
pub(super) struct MarkFile {
    path: PathBuf,
    file: File,
    log_id: u64,
}

impl MarkFile {
    /// Opens the file, or creates an empty one.
    pub(super) fn open(path: PathBuf, log_id: u64) -> Result<Self, LogFault> {
        let file = private_file().open(&path).map_err(io_fault(&path))?;
        // The disk may be full by the time of the first write.
        quorate_platform::allocate(&file, 0, MARK_BYTES as u64);
        Ok(Self { path, file, log_id })
    }

    pub(super) fn write(&self, mark: Mark) -> Result<(), LogFault> {
        let mut bytes = [0; MARK_BYTES];
        let mut content = &mut bytes[CHECKSUM_BYTES..];
        content.put_u64_le(mark.sequence);
        content.put_u64_le(mark.last_index);
        place(self.log_id).seal(&mut bytes, &[]);
        let written = self.file.write_all_at(&bytes, 0);
        written.map_err(io_fault(&self.path))
    }

    pub(super) fn sync(&self) -> Result<(), LogFault> {
        self.file.sync_data().map_err(io_fault(&self.path))
    }
}
