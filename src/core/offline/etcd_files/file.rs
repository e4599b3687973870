//! Opens a file in etcd's format, and summarizes its contents.

use std::{
    fs::File,
    io::{BufWriter, Write},
    path::Path,
};

use quorate_state::etcd::{
    FileHash, FileStatus, check_version, export, hash_kv_of_file, status_of_file,
};
use quorate_storage::{
    backend::{Durable, Lmdb, is_state_file},
    bbolt::{Database, digest, measure, write},
    data_dir::{paths::state_file, unchanged::lock_unchanged},
};
use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};

use crate::offline::{
    error::{OfflineError, at, io_at},
    support::disk_space,
};

/// Reads a whole file and returns what `snapshot status` prints.
///
/// # Errors
/// If the file cannot be read or is damaged.
pub fn status(path: &Path) -> Result<FileStatus, OfflineError> {
    status_of_file(&open_any(path)?).map_err(at(path))
}

/// Returns the hash that the call `HashKV` would report at `revision`; 0 means the last revision.
///
/// # Errors
/// If the file cannot be read or is damaged, or has no such revision.
pub fn hash_kv(path: &Path, revision: i64) -> Result<FileHash, OfflineError> {
    hash_kv_of_file(&open_any(path)?, revision).map_err(at(path))
}

/// Opens a file. With `check_digest`, it must have a correct SHA-256; without, it may also be a
/// state file of ours. A shared lock keeps etcd from using the file meanwhile.
pub(crate) fn open(path: &Path, check_digest: bool) -> Result<Database<File>, OfflineError> {
    if path.is_dir() {
        return Err(OfflineError::NotAFile {
            path: path.display().to_string(),
        });
    }
    let file = File::open(path).map_err(io_at(path))?;
    match flock(&file, FlockOperation::NonBlockingLockShared) {
        Ok(()) => {}
        Err(Errno::WOULDBLOCK) => {
            return Err(OfflineError::InUse {
                path: path.display().to_string(),
            });
        }
        Err(error) => return Err(io_at(path)(error.into())),
    }
    let file = if !check_digest && is_state_file(&file).map_err(io_at(path))? {
        export_state_file(path)?
    } else {
        file
    };
    if check_digest {
        digest::verify(&file).map_err(at(path))?;
    }
    let database = Database::open(file).map_err(at(path))?;
    check_version(&database).map_err(at(path))?;
    Ok(database)
}

/// Returns a temporary file in etcd's format, with the data of our `member/snap/db` or of a copy of
/// it.
fn export_state_file(path: &Path) -> Result<File, OfflineError> {
    let real = path.canonicalize().map_err(io_at(path))?;
    // A running member would change the file while it is read.
    let data_dir = real.ancestors().find(|root| state_file(root) == real);
    let _lock = data_dir.map(lock_unchanged).transpose()?;
    let state = Lmdb::open_read_only(path)?;
    let disk = state.read()?;
    let bytes = measure(|file| export(disk.as_ref(), file)).map_err(at(path))?;
    let file = temporary_file_near(&real, bytes).map_err(OfflineError::Scratch)?;
    let mut writer = BufWriter::new(&file);
    write(&mut writer, bytes, |file| export(disk.as_ref(), file))
        .and_then(|()| Ok(writer.flush()?))
        .map_err(at(path))?;
    drop(writer);
    Ok(file)
}

/// Creates a file without a name. It is beside `path` if that folder can take `bytes` more,
/// because the system's folder for temporary files may be small.
fn temporary_file_near(path: &Path, bytes: u64) -> std::io::Result<File> {
    if let Some(folder) = path.parent()
        && disk_space::check_file(folder, bytes).is_ok()
    {
        return tempfile::tempfile_in(folder).or_else(|_| tempfile::tempfile());
    }
    tempfile::tempfile()
}

/// Opens a backup and checks its SHA-256, or opens the database of a member, which has none.
fn open_any(path: &Path) -> Result<Database<File>, OfflineError> {
    let bytes = path.metadata().map_err(io_at(path))?.len();
    open(path, digest::has_digest(bytes))
}
