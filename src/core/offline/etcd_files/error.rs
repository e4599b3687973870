//! The errors of work on backups and on etcd's data directories.

use std::{io, path::Path};

use quorate_raft::LogFault;
use quorate_state::etcd::EtcdFileError;
use quorate_storage::{
    backend::BackendError, bbolt::BboltError, data_dir::DataDirError, etcd_log::EtcdLogError,
};

use crate::offline::recovery::RecoveryError;

/// Why a backup or a directory cannot be read or written.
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
    #[error(
        "{path} is not the data directory of an etcd member: it has no member/snap/db; put it back. If it is lost, move the \
         directory and its --wal-dir away, and replace the member (`quorate member replace`) or restore a backup"
    )]
    NoEtcdMember { path: String },
    #[error(
        "{path} has no write-ahead log of etcd, but etcd's database has data; name the log's directory (--wal-dir, or \
         --from-wal-dir for `migrate import`). If it is lost, replace the member (`quorate member replace`), or make a new cluster with \
         `quorate snapshot restore --skip-hash-check` on member/snap/db"
    )]
    NoEtcdLog { path: String },
    #[error(
        "the database in {path} ends with entry {applied}, but its log continues after {snapshot}; replace this member, or import another one"
    )]
    OlderThanLog {
        path: String,
        applied: u64,
        snapshot: u64,
    },
    #[error(
        "{path} is not in etcd mode, or is leaving it, so etcd cannot continue as this member; without --in-place, `quorate migrate export` makes a new \
         etcd cluster"
    )]
    NotInEtcdMode { path: String },
    #[error(
        "{path} has received nothing from its cluster; empty it, and start etcd with --initial-cluster-state existing"
    )]
    NothingReceived { path: String },
    #[error(
        "the log in {path} has entries that etcd cannot take over; start the cluster once more, and stop it with SIGTERM"
    )]
    NeedsCleanStop { path: String },
    #[error(
        "the data counts as {charged} bytes in quorate, and the space quota is {quota}; the directory is still etcd's. Give a higher \
         --quota-backend-bytes to all members"
    )]
    OverQuota { charged: u64, quota: u64 },
    #[error("{path} is used by a running server; stop it first")]
    InUse { path: String },
    #[error("{path} has no storage version; run etcd 3.5 on it first")]
    NoStorageVersion { path: String },
    #[error(
        "entry {index} of the write-ahead log is of an unknown kind: it may come from a newer etcd"
    )]
    UnknownEntry { index: u64 },
    #[error("--bump-revision and --mark-compacted must be given together")]
    BumpAlone,
    #[error("the snapshot has no SHA-256 at its end: the server has not sent all of it")]
    Unfinished,
    #[error("the snapshot was damaged in transit: its SHA-256 is wrong; try again")]
    DamagedInTransit,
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

/// Returns a function that adds `path` to an I/O error.
pub(super) fn io_at(path: &Path) -> impl Fn(io::Error) -> BackupError {
    move |source| BackupError::Io {
        path: path.display().to_string(),
        source,
    }
}

/// Returns a function that adds `path` to an error about the contents of a file.
pub(super) fn at<E: Into<EtcdFileError>>(path: &Path) -> impl Fn(E) -> BackupError {
    move |error| match error.into() {
        EtcdFileError::File(BboltError::Io(source)) => io_at(path)(source),
        EtcdFileError::File(BboltError::NoDigest) => BackupError::NoDigest {
            path: path.display().to_string(),
        },
        EtcdFileError::Backend(error) => error.into(),
        source => BackupError::File {
            path: path.display().to_string(),
            source,
        },
    }
}
