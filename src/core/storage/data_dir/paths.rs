//! The paths in a data directory.

use std::path::{Path, PathBuf};

use super::{
    error::{DataDirError, Result},
    files::files_with_extension,
};

pub(super) const LOCK: &str = "LOCK";
pub(super) const IDENTITY: &str = "identity";
pub(super) const DIRECTORIES: &str = "directories";
pub(super) const LAST_RUN: &str = "last-run";
pub(super) const DAMAGED: &str = "damaged";
pub(super) const CRASHED: &str = "crashed";
pub(super) const REPLACED: &str = "replaced";
pub(super) const WITNESS: &str = "witness";
pub(super) const UNFINISHED: &str = "unfinished";
/// The file in the log's directory that records how far the log was synced.
pub(super) const DURABLE_MARK: &str = "durable";
/// The same in the folder `member`. Unlike the first, this one is synced itself.
pub(super) const SYNCED_MARK: &str = "synced";
pub(crate) const SEGMENT_EXTENSION: &str = "raftlog";

/// The folders with the files of a Raft log.
#[derive(Clone, Debug)]
pub struct LogPaths {
    /// The directory of the segments.
    pub directory: PathBuf,
    /// The folder `member` of the data directory.
    pub member: PathBuf,
}

impl LogPaths {
    /// Returns the folders for a data directory, given the value of `--wal-dir`.
    pub fn new(root: &Path, wal_dir: Option<&Path>) -> Self {
        Self {
            directory: log_dir(root, wal_dir),
            member: member_dir(root),
        }
    }

    pub(crate) fn mark(&self) -> PathBuf {
        self.directory.join(DURABLE_MARK)
    }

    pub(crate) fn synced_mark(&self) -> PathBuf {
        self.member.join(SYNCED_MARK)
    }
}

pub(super) fn member_dir(root: &Path) -> PathBuf {
    root.join("member")
}

/// The empty file that a crash of the server leaves. The next start then checks all pages of the state
/// file.
pub fn crash_mark(root: &Path) -> PathBuf {
    member_dir(root).join(CRASHED)
}

/// The folder of the state file.
pub fn state_dir(root: &Path) -> PathBuf {
    root.join("member/snap")
}

/// The state file. etcd's database has the same path.
pub fn state_file(root: &Path) -> PathBuf {
    root.join("member/snap/db")
}

/// The directory of the log, given the value of `--wal-dir`.
pub fn log_dir(root: &Path, wal_dir: Option<&Path>) -> PathBuf {
    wal_dir.map_or_else(|| root.join("member/wal"), Path::to_path_buf)
}

/// Returns the state file. Fails with [`DataDirError::StateLost`] if it is missing or empty,
/// because LMDB would create a new state in it.
pub(super) fn stored_state_file(root: &Path) -> Result<PathBuf> {
    let path = state_file(root);
    let has_data = path
        .metadata()
        .is_ok_and(|file| file.is_file() && file.len() > 0);
    if has_data {
        Ok(path)
    } else if member_dir(root).join(WITNESS).exists() {
        Err(DataDirError::Witness {
            path: root.display().to_string(),
        })
    } else {
        Err(DataDirError::StateLost {
            path: path.display().to_string(),
        })
    }
}

/// Returns the files of our log in a directory, with the end mark last.
///
/// # Errors
/// [`DataDirError::Io`] if the directory exists but cannot be listed.
pub fn log_files(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut files = files_with_extension(dir, &[SEGMENT_EXTENSION])?;
    let mark = dir.join(DURABLE_MARK);
    if mark.exists() {
        files.push(mark);
    }
    Ok(files)
}

/// The folder in which a converted member keeps etcd's files. etcd never looks for files there.
pub fn kept_etcd_files(root: &Path) -> PathBuf {
    root.join("member/etcd-backup")
}
