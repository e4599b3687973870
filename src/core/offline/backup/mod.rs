//! Snapshots and data directories in etcd's format.
//!
//! | file | does |
//! |---|---|
//! | [`save`] | writes a snapshot that arrives from a server |
//! | [`contents`] | reads a snapshot for a live migration |
//! | [`etcd_member`] | reads a snapshot, or the directory of an etcd member that does not run |
//! | [`restore`] | creates a data directory of ours from either of them |
//! | [`export`] | creates a data directory of etcd from a snapshot or a directory of ours |
//! | [`storage_version`] | prepares a data directory of etcd for another version of etcd |

mod contents;
mod etcd_member;
mod export;
mod restore;
mod save;
mod storage_version;
#[cfg(test)]
mod tests;

use std::{fs::File, io, path::Path};

use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};

pub use contents::{BackupContents, position, record};
pub use etcd_member::Source;
pub use export::{Export, export};
pub use restore::{Restore, restore};
pub use save::IncomingBackup;
pub use storage_version::{VersionChange, set_storage_version};

use super::recovery::RecoveryError;
use quorate_raft::LogFault;
use quorate_state::etcd::{EtcdFileError, check_version, hash_kv_of_file, status_of_file};
use quorate_storage::{
    backend::BackendError,
    bbolt::{BboltError, Database, digest},
    data_dir::DataDirError,
    etcd_log::EtcdLogError,
};

pub use quorate_state::etcd::{FileHash, FileStatus};

/// Why a snapshot or a directory cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    #[error("{path} cannot be used: {source}")]
    File { path: String, source: EtcdFileError },
    #[error(
        "{path} has no SHA-256 at its end: it is incomplete, or it is the database file of a member; for the latter, use \
         snapshot restore --skip-hash-check"
    )]
    NoDigest { path: String },
    #[error("{path} is not the data directory of an etcd member: it has no member/snap/db")]
    NoEtcdMember { path: String },
    #[error("{path} is used by a running etcd; stop it first")]
    InUse { path: String },
    #[error("{path} has no storage version; run etcd 3.5 on it first")]
    NoStorageVersion { path: String },
    #[error("entry {index} of the write-ahead log is of an unknown kind: it may come from a newer etcd")]
    UnknownEntry { index: u64 },
    #[error("--bump-revision and --mark-compacted must be given together")]
    BumpAlone,
    #[error("the snapshot has no SHA-256 at its end: the server has not sent all of it")]
    Unfinished,
    #[error("the snapshot was damaged in transit: its SHA-256 is wrong; try again")]
    DamagedOnWay,
    #[error(transparent)]
    EtcdLog(#[from] EtcdLogError),
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Backend(#[from] BackendError),
    #[error(transparent)]
    Log(#[from] LogFault),
}

/// Names the file in the error of an operation on it.
fn io_at(path: &Path) -> impl Fn(io::Error) -> BackupError {
    move |source| BackupError::Io { path: path.display().to_string(), source }
}

/// Names the file in an error about its contents.
fn at<E: Into<EtcdFileError>>(path: &Path) -> impl Fn(E) -> BackupError {
    move |error| match error.into() {
        EtcdFileError::File(BboltError::Io(source)) => io_at(path)(source),
        EtcdFileError::File(BboltError::NoDigest) => BackupError::NoDigest { path: path.display().to_string() },
        EtcdFileError::Backend(error) => error.into(),
        source => BackupError::File { path: path.display().to_string(), source },
    }
}

/// Opens a file. With `check_digest`, it must have a correct SHA-256. No etcd can use the file at
/// the same time.
fn open(path: &Path, check_digest: bool) -> Result<Database<File>, BackupError> {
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

/// Opens a snapshot and checks its SHA-256, or opens the database of a member, which has none.
fn open_any(path: &Path) -> Result<Database<File>, BackupError> {
    open(path, digest::has_digest(path.metadata().map_err(io_at(path))?.len()))
}

/// Returns the summary of a file. It is read completely.
///
/// # Errors
/// If the file cannot be read or is damaged.
pub fn status(path: &Path) -> Result<FileStatus, BackupError> {
    status_of_file(&open_any(path)?).map_err(at(path))
}

/// Returns HashKV of a file, at a revision or at the last one (0).
///
/// # Errors
/// If the file cannot be read or is damaged, or has no such revision.
pub fn hash_kv(path: &Path, revision: i64) -> Result<FileHash, BackupError> {
    hash_kv_of_file(&open_any(path)?, revision).map_err(at(path))
}
