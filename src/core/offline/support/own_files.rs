//! Checks that the log and the state file in a data directory are its own. A start, a recovery and a
//! salvage share these rules.

use quorate_peer::CLUSTER;
use quorate_state::{apply::decode_applied, membership::Membership};
use quorate_storage::{
    backend::{CheckExtent, IntactCommit},
    data_dir::{
        DataDirError, StoredIdentity,
        notes::has_crashed,
        paths::{LogPaths, log_files, state_file},
        read_directories,
    },
    wal::LogScan,
};

use super::data_paths::DataPaths;
use crate::error::OfflineError;

/// Reads the log of a used directory, and changes nothing. Without an identity, the mark in the
/// data directory shows whose log it must be, if there is one.
///
/// # Errors
/// [`DataDirError::LogLost`] if there is no log, and those of [`LogScan::read`].
pub fn scan_log(
    place: &DataPaths,
    identity: Option<&StoredIdentity>,
) -> Result<LogScan, OfflineError> {
    let paths = LogPaths::new(&place.data_dir, place.wal_dir.as_deref());
    if log_files(&paths.directory)?.is_empty() {
        return Err(log_lost(place).into());
    }
    let scan = LogScan::read(&paths, identity.map(StoredIdentity::log_owner))?;
    if identity.is_none() {
        scan.check_owner_by_mark()?;
    }
    Ok(scan)
}

/// Returns the newest intact commit of a damaged state file after which `log` has all entries.
/// `is_last_unusable` leaves out the last commit, although its pages are linked correctly.
pub fn commit_for_repair(
    place: &DataPaths,
    log: &LogScan,
    is_last_unusable: bool,
) -> Option<IntactCommit> {
    let is_continued = |commit: &IntactCommit| {
        decode_applied(commit.applied.as_deref()).is_ok_and(|it| log.continues(it.point()))
    };
    let extent = if has_crashed(&place.data_dir) {
        CheckExtent::AllPages
    } else {
        CheckExtent::Start
    };
    let commits = IntactCommit::find(&state_file(&place.data_dir), extent).into_iter();
    commits.skip(is_last_unusable.into()).find(is_continued)
}

/// The error for a used directory whose log is missing or empty.
pub fn log_lost(place: &DataPaths) -> DataDirError {
    let paths = LogPaths::new(&place.data_dir, place.wal_dir.as_deref());
    DataDirError::LogLost {
        log: paths.directory.display().to_string(),
        data_dir: place.data_dir.display().to_string(),
    }
}

/// Refuses the state of another cluster than the one that the directory has served. The log would
/// otherwise be applied to it, because the indexes and terms of two clusters are often equal.
///
/// # Errors
/// [`DataDirError::OtherOrigin`], and those of [`read_directories`].
pub fn check_origin(place: &DataPaths, members: &Membership) -> Result<(), DataDirError> {
    let directories = read_directories(&place.data_dir)?.unwrap_or_default();
    match (members.origin(), directories.get(&CLUSTER)) {
        (Some(found), Some(own)) if found != *own => Err(DataDirError::OtherOrigin {
            path: place.data_dir.display().to_string(),
        }),
        _ => Ok(()),
    }
}
