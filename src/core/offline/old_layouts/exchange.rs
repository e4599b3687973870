//! Replaces the old files by the converted ones, so that a crash at any moment loses nothing.
//!
//! | step | layout in the identity | after a crash |
//! |---|---|---|
//! | the copy is written to `member/new-layout` | the old one | the old build still works; the copy is made again |
//! | its state and log replace the old ones | [`EXCHANGING`] | all builds refuse the files; this step is repeated |
//! | the copy is removed | the new one | the rest of it is removed |

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use quorate_raft::LogFault;
use quorate_storage::{
    data_dir::{
        DataDirError, PREVIOUS_LAYOUT, StoredIdentity, link_or_copy,
        paths::{LogPaths, log_dir, log_files, state_dir, state_file},
        read_any_identity, read_identity, remove_files, remove_log, sync_dir, write_identity,
    },
    wal::LogScan,
};

use super::copy::folder_of_log;
use crate::{
    error::{OfflineError, io_at},
    support::data_paths::DataPaths,
};

/// The layout of a directory that has old and new files. No build has had it.
const EXCHANGING: u32 = 0;

/// Returns the place of the converted copy, which is a data directory itself.
pub(super) fn staging_dir(root: &Path) -> PathBuf {
    root.join("member/new-layout")
}

pub(super) fn remove_staging_dir(root: &Path) -> Result<(), OfflineError> {
    let staging = staging_dir(root);
    match fs::remove_dir_all(&staging) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(io_at(&staging)(error)),
        _ => Ok(()),
    }
}

/// Converts the directory of a witness. It has no state and no log, so only the number changes.
pub(super) fn convert_witness(root: &Path, old: StoredIdentity) -> Result<(), OfflineError> {
    set_layout(root, old, PREVIOUS_LAYOUT)
}

/// Gives up the old files. The copy must be complete and synced.
pub(super) fn begin(root: &Path, old: StoredIdentity) -> Result<(), OfflineError> {
    set_layout(root, old, EXCHANGING)
}

/// Puts the copy in place if the exchange has begun, and removes it.
pub(super) fn finish(paths: &DataPaths) -> Result<(), OfflineError> {
    let root = &paths.data_dir;
    let staging = staging_dir(root);
    let lost = |folder: &Path| DataDirError::StateLost {
        path: folder.join("member/identity").display().to_string(),
    };
    let own = read_any_identity(root)?.ok_or_else(|| lost(root))?;
    if own.layout == EXCHANGING {
        let converted = read_identity(&staging)?.ok_or_else(|| lost(&staging))?;
        replace_log(paths, &converted)?;
        link_or_copy(&state_file(&staging), &state_file(root))?;
        sync_dir(&state_dir(root))?;
        write_identity(root, &converted)?;
        tracing::info!(layout = converted.layout, "converted the data directory");
    }
    remove_staging_dir(root)
}

fn set_layout(root: &Path, old: StoredIdentity, layout: u32) -> Result<(), OfflineError> {
    Ok(write_identity(root, &StoredIdentity { layout, ..old })?)
}

fn replace_log(paths: &DataPaths, own: &StoredIdentity) -> Result<(), OfflineError> {
    let folder = folder_of_log(paths)?;
    let log = LogPaths::new(&paths.data_dir, Some(&folder));
    refuse_foreign_log(&log, own)?;
    remove_files(&further_files_of_engine(&folder).map_err(io_at(&folder))?)?;
    remove_log(&log)?;
    for file in log_files(&log_dir(&staging_dir(&paths.data_dir), None))? {
        let name = file.file_name().expect("the path is that of a file");
        link_or_copy(&file, &folder.join(name))?;
    }
    Ok(sync_dir(&folder)?)
}

/// Refuses the log of another member. The start after a crash may have another `--wal-dir`.
fn refuse_foreign_log(log: &LogPaths, own: &StoredIdentity) -> Result<(), LogFault> {
    let owner = match LogScan::read(log, None) {
        Ok(scan) => scan.owner(),
        Err(fault @ LogFault::Io { .. }) => return Err(fault),
        // The files are those of `raft-engine`, which name no owner, or are removed already.
        Err(_) => return Ok(()),
    };
    if (owner.cluster_id, owner.member_id) == (own.cluster_id, own.member_id) {
        return Ok(());
    }
    Err(LogFault::Foreign {
        place: log.directory.display().to_string(),
        detail: format!("it belongs to member {:x}", owner.member_id),
    })
}

/// Returns the files of `raft-engine` whose names today's log does not have.
fn further_files_of_engine(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|found| found == "rewrite") {
            files.push(path);
        }
    }
    if !files.is_empty() {
        files.insert(0, folder.join("LOCK"));
    }
    Ok(files)
}
