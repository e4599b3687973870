//! Opens a file in etcd's format, and summarizes its contents.

use std::{fs::File, path::Path};

use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};

use super::error::{BackupError, at, io_at};
use quorate_state::etcd::{FileHash, FileStatus, check_version, hash_kv_of_file, status_of_file};
use quorate_storage::bbolt::{Database, digest};

/// Reads a whole file and returns what `snapshot status` prints.
///
/// # Errors
/// If the file cannot be read or is damaged.
pub fn status(path: &Path) -> Result<FileStatus, BackupError> {
    status_of_file(&open_any(path)?).map_err(at(path))
}

/// Returns the hash that the call `HashKV` would report at `revision`; 0 means the last revision.
///
/// # Errors
/// If the file cannot be read or is damaged, or has no such revision.
pub fn hash_kv(path: &Path, revision: i64) -> Result<FileHash, BackupError> {
    hash_kv_of_file(&open_any(path)?, revision).map_err(at(path))
}

/// Opens a file. With `check_digest`, it must have a correct SHA-256. A shared lock keeps etcd from
/// using the file meanwhile.
pub(super) fn open(path: &Path, check_digest: bool) -> Result<Database<File>, BackupError> {
    let file = File::open(path).map_err(io_at(path))?;
    match flock(&file, FlockOperation::NonBlockingLockShared) {
        Ok(()) => {}
        Err(Errno::WOULDBLOCK) => return Err(BackupError::InUse { path: path.display().to_string() }),
        Err(error) => return Err(io_at(path)(error.into())),
    }
    if check_digest {
        digest::verify(&file).map_err(at(path))?;
    }
    let database = Database::open(file).map_err(at(path))?;
    check_version(&database).map_err(at(path))?;
    Ok(database)
}

/// Opens a backup and checks its SHA-256, or opens the database of a member, which has none.
fn open_any(path: &Path) -> Result<Database<File>, BackupError> {
    open(path, digest::has_digest(path.metadata().map_err(io_at(path))?.len()))
}
