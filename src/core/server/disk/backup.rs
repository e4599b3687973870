//! Writes the state on disk as a file of etcd, while the member goes on writing.
//!
//! The file begins with its size, so all rows are read twice. The records are read in steps, each
//! in a new transaction ([`HeldRecords`]). The other tables change, so one transaction must serve
//! both of their passes. It is the last one of the first pass, and the backup is its commit.
//!
//! ```text
//!  measure                                      write
//!  records | records | last records, other tables ; other tables | records | records |
//!                    └───────────── one transaction ─────────────┘
//! ```

use std::io::Write;

use quorate_state::etcd::{EtcdFileError, RecordExport, export_without_records};
use quorate_storage::{
    backend::{BackendError, Table},
    bbolt::{self, Buckets},
};

use super::sweep_progress::HeldRecords;

/// Stored bytes of the records that are read in one transaction.
const STEP_BYTES: usize = if cfg!(test) { 64 << 10 } else { 4 << 20 };

type Result<T> = std::result::Result<T, EtcdFileError>;

/// A backup that is measured, and not written yet.
pub struct BackupFile {
    held: HeldRecords,
    /// The end of the first pass over the records.
    measured: RecordExport,
    /// The size of the file.
    pub bytes: u64,
}

impl BackupFile {
    /// Reads all rows, and chooses the commit. That has at least what the file had at this call.
    ///
    /// # Errors
    /// [`EtcdFileError::Backend`] if the state file cannot be read or is damaged.
    pub fn measure(mut held: HeldRecords) -> Result<Self> {
        let mut measured = RecordExport::default();
        let bytes = bbolt::measure(|file| {
            // Steps up to the newest record of each commit might never catch up with the writes.
            let last = held.read()?.last(Table::Record)?;
            let last_key = last.map_or_else(Vec::new, |(key, _)| key.to_vec());
            measured = export_in_steps(&mut held, &last_key, file)?;
            let disk = held.read()?;
            measured.add_rest(disk, file)?;
            disk.check_row_count(Table::Record, measured.rows)?;
            export_without_records(disk, file)
        })?;
        Ok(Self {
            held,
            measured,
            bytes,
        })
    }

    /// Writes the file.
    ///
    /// # Errors
    /// Those of [`Self::measure`], and [`EtcdFileError::File`] if `out` cannot be written.
    pub fn write(mut self, out: &mut dyn Write) -> Result<()> {
        bbolt::write(out, self.bytes, |file| {
            export_without_records(self.held.read()?, file)?;
            let written = export_in_steps(&mut self.held, &self.measured.last_key, file)?;
            if written.rows == self.measured.rows {
                return Ok(());
            }
            Err(EtcdFileError::Backend(BackendError::RowCount {
                table: Table::Record.name(),
                counted: self.measured.rows,
                found: written.rows,
            }))
        })
    }
}

/// Begins the bucket of the records, and adds those up to `last_key`.
fn export_in_steps(
    held: &mut HeldRecords,
    last_key: &[u8],
    file: &mut dyn Buckets,
) -> Result<RecordExport> {
    let mut export = RecordExport::begin(file)?;
    while export.add_step(held.read()?, last_key, STEP_BYTES, file)? {
        held.close();
    }
    Ok(export)
}
