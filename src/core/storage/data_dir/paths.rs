//! The paths in a data directory, also in one of an earlier build.
//!
//! Up to layout 4, the small files were in the root. The state was the file in `state/` that
//! `state/CURRENT` names, and the log was in `log/`.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use super::{
    DataDirError, Result,
    files::{files_with_extension, io_error},
};

pub(super) const LOCK: &str = "LOCK";
pub(super) const IDENTITY: &str = "identity";
pub(super) const DIRECTORIES: &str = "directories";
pub(super) const LAST_RUN: &str = "last-run";
pub(super) const DAMAGED: &str = "damaged";
pub(super) const UNFINISHED: &str = "unfinished";
/// The file in the log's directory that records how far the log was synced.
pub(crate) const DURABLE_MARK: &str = "durable";

pub(super) fn member_dir(root: &Path) -> PathBuf {
    root.join("member")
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

pub(super) fn has_old_layout(root: &Path) -> bool {
    [IDENTITY, UNFINISHED, "state/CURRENT"]
        .iter()
        .any(|name| root.join(name).exists())
}

/// The folder of the identity and the other small files, in any layout.
pub(super) fn home(root: &Path) -> PathBuf {
    if has_old_layout(root) {
        root.to_path_buf()
    } else {
        member_dir(root)
    }
}

/// Like [`log_dir`], in any layout.
pub fn stored_log_dir(root: &Path, wal_dir: Option<&Path>) -> PathBuf {
    if wal_dir.is_none() && has_old_layout(root) {
        root.join("log")
    } else {
        log_dir(root, wal_dir)
    }
}

/// Returns the state file in any layout. Fails with [`DataDirError::StateLost`] if it is missing or
/// empty.
pub(super) fn stored_state_file(root: &Path) -> Result<PathBuf> {
    if has_old_layout(root) {
        old_state_file(root)
    } else {
        with_data(state_file(root))
    }
}

pub(super) fn old_state_file(root: &Path) -> Result<PathBuf> {
    let current = root.join("state/CURRENT");
    match fs::read_to_string(&current) {
        Ok(name) => with_data(root.join("state").join(name.trim())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => with_data(current),
        Err(error) => Err(io_error(&current)(error)),
    }
}

/// Refuses a missing or empty file, in which LMDB would create a new state.
fn with_data(path: PathBuf) -> Result<PathBuf> {
    let has_data = path
        .metadata()
        .is_ok_and(|file| file.is_file() && file.len() > 0);
    if has_data {
        Ok(path)
    } else {
        Err(DataDirError::StateLost {
            path: path.display().to_string(),
        })
    }
}

/// Returns the files of our log in a directory, with the end mark last.
pub fn log_files(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut files = files_with_extension(dir, &["raftlog", "rewrite"])?;
    files.extend(Some(dir.join(DURABLE_MARK)).filter(|mark| mark.exists()));
    Ok(files)
}
