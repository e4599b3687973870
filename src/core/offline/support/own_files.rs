//! Checks that the log and the state file in a data directory are its own. A start, a recovery and a
//! salvage share these rules.

use quorate_state::membership::Membership;
use quorate_storage::{
    data_dir::{
        DataDirError, StoredIdentity,
        paths::{LogPaths, log_files},
        read_directories,
    },
    wal::LogScan,
};

use super::data_paths::DataPaths;
use crate::{offline::error::OfflineError, peer::CLUSTER};

/// Reads the log of a used directory, and changes nothing. Without an identity, any owner is
/// accepted.
///
/// # Errors
/// [`DataDirError::LogLost`] if there is no log, and those of [`LogScan::read`].
pub(crate) fn scan_log(
    place: &DataPaths,
    identity: Option<&StoredIdentity>,
) -> Result<LogScan, OfflineError> {
    let paths = LogPaths::new(&place.data_dir, place.wal_dir.as_deref());
    if log_files(&paths.directory)?.is_empty() {
        return Err(log_lost(place).into());
    }
    Ok(LogScan::read(
        &paths,
        identity.map(StoredIdentity::log_owner),
    )?)
}

/// The error for a used directory whose log is missing or empty.
pub(crate) fn log_lost(place: &DataPaths) -> DataDirError {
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
pub(crate) fn check_origin(place: &DataPaths, members: &Membership) -> Result<(), DataDirError> {
    let directories = read_directories(&place.data_dir)?.unwrap_or_default();
    match (members.origin(), directories.get(&CLUSTER)) {
        (Some(found), Some(own)) if found != *own => Err(DataDirError::OtherOrigin {
            path: place.data_dir.display().to_string(),
        }),
        _ => Ok(()),
    }
}
