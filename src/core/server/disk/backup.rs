//! Writes the state on disk as a backup, while the member goes on writing.
//!
//! A file of etcd begins with its size, so all rows are read twice. The records are read in steps,
//! each in a new transaction ([`HeldRecords`]). The other tables change, so one transaction must
//! serve both of their passes. It is the last one of the first pass, and the backup is its commit.
//!
//! ```text
//!  measure                                      write
//!  records | records | last records, other tables ; other tables | records | records |
//!                    └───────────── one transaction ─────────────┘
//! ```
//!
//! In a very large store, the first pass over the records would take minutes. So it is left out, and
//! the sum of their sizes gives an upper limit for the file.

use std::io::{ErrorKind, Write};

use quorate_state::etcd::{
    EtcdFileError, NativeWriter, RecordExport, export_history, export_without_records,
};
use quorate_storage::{
    backend::{BackendError, DurableRead, Table},
    bbolt::{self, BboltError, Buckets},
};

use super::sweep_progress::HeldRecords;

/// Stored bytes of the records that are read in one transaction.
const STEP_BYTES: usize = if cfg!(test) { 64 << 10 } else { 4 << 20 };
/// More bytes of records are read only once. This is the most that etcd recommends, so any backup of
/// such a size has the layout of etcd, and does not grow there. Source: etcd 3.7,
/// `server/storage/quota.go`.
const MEASURED_BYTES_MAX: u64 = 8 << 30;

type Result<T> = std::result::Result<T, EtcdFileError>;

/// A backup whose commit and size are known, and that is not written yet.
pub struct BackupFile {
    held: HeldRecords,
    /// The last key and the number of its records.
    records: RecordExport,
    has_large_leaves: bool,
    has_history: bool,
    /// The size of the file.
    pub bytes: u64,
}

impl BackupFile {
    /// Chooses the commit, which has at least what the state file had at this call. With
    /// `has_history`, the file gets the bucket with the origins of the revisions.
    ///
    /// # Errors
    /// [`EtcdFileError::Backend`] if the state file cannot be read or is damaged.
    pub fn prepare(mut held: HeldRecords, has_history: bool) -> Result<Self> {
        match held.read()?.etcd_size()? {
            Some(record_bytes) if record_bytes > MEASURED_BYTES_MAX => {
                Self::estimate(held, record_bytes, has_history)
            }
            _ => Self::measure(held, has_history),
        }
    }

    /// Reads all rows, so that the file gets etcd's own layout.
    fn measure(mut held: HeldRecords, has_history: bool) -> Result<Self> {
        let mut records = RecordExport::default();
        let bytes = bbolt::measure(|file| {
            // Steps up to the newest record of each commit might never catch up with the writes.
            let last_key = last_key(held.read()?)?;
            records = export_in_steps(&mut held, &last_key, file)?;
            let disk = held.read()?;
            records.add_rest(disk, file)?;
            disk.check_row_count(Table::Record, records.rows)?;
            export_others(disk, has_history, file)
        })?;
        Ok(Self {
            held,
            records,
            has_large_leaves: false,
            has_history,
            bytes,
        })
    }

    /// Reads all rows except for the records, whose size in the open transaction is `record_bytes`.
    pub(super) fn estimate(
        mut held: HeldRecords,
        record_bytes: u64,
        has_history: bool,
    ) -> Result<Self> {
        let disk = held.read()?;
        let rows = disk.row_count(Table::Record)?;
        let records = RecordExport {
            last_key: last_key(disk)?,
            rows: rows.expect("a file that adds up its records also counts them"),
        };
        let other_bytes = bbolt::measure(|file| export_others(disk, has_history, file))?;
        Ok(Self {
            held,
            records,
            has_large_leaves: true,
            has_history,
            bytes: other_bytes + bbolt::large_leaves_bytes_max(record_bytes),
        })
    }

    /// Writes the file.
    ///
    /// # Errors
    /// Those of [`Self::prepare`], and [`EtcdFileError::File`] if `out` cannot be written.
    /// After [`EtcdFileError::WrongSum`], the next backups read the records twice.
    pub fn write(mut self, out: &mut dyn Write) -> Result<()> {
        let fill = |file: &mut dyn Buckets| {
            export_others(self.held.read()?, self.has_history, file)?;
            let written = export_in_steps(&mut self.held, &self.records.last_key, file)?;
            if written.rows == self.records.rows {
                return Ok(());
            }
            Err(EtcdFileError::Backend(BackendError::RowCount {
                table: Table::Record.name(),
                counted: self.records.rows,
                found: written.rows,
            }))
        };
        if !self.has_large_leaves {
            return bbolt::write(out, self.bytes, fill);
        }
        match bbolt::write_with_large_leaves(out, self.bytes, RecordExport::BUCKET, fill) {
            Err(EtcdFileError::File(BboltError::Io(error)))
                if error.kind() == ErrorKind::FileTooLarge =>
            {
                self.held.read()?.discard_etcd_size();
                Err(EtcdFileError::WrongSum)
            }
            written => written,
        }
    }
}

/// Writes the newest commit as a native backup, for which all rows are read once. Returns the
/// checksum that must follow.
///
/// # Errors
/// [`EtcdFileError::Backend`] if the state file cannot be read or is damaged, and
/// [`EtcdFileError::File`] if `out` cannot be written.
pub fn write_native(mut held: HeldRecords, out: &mut dyn Write) -> Result<[u8; 4]> {
    let mut writer = NativeWriter::begin(held.read()?, out)?;
    while writer.add_records(held.read()?, STEP_BYTES)? {
        held.close();
    }
    writer.finish()
}

/// Adds all buckets but that of the records.
fn export_others(disk: &dyn DurableRead, has_history: bool, file: &mut dyn Buckets) -> Result<()> {
    export_without_records(disk, file)?;
    if has_history {
        export_history(disk, file)?;
    }
    Ok(())
}

/// Returns the key of the newest record, or an empty one.
fn last_key(disk: &dyn DurableRead) -> Result<Vec<u8>> {
    let last = disk.last(Table::Record)?;
    Ok(last.map_or_else(Vec::new, |(key, _)| key.to_vec()))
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
