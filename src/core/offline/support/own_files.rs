//! Checks that the log and the state file in a data directory are its own. A start, a recovery and a
//! salvage share these rules.

use quorate_peer::CLUSTER;
use quorate_proto::peer::LogHistory;
use quorate_raft::{LogStore, Terms, find_fork};
use quorate_state::{
    apply::{decode_applied, read_applied},
    membership::Membership,
};
use quorate_storage::{
    backend::{CheckExtent, DurableRead, IntactCommit},
    data_dir::{
        DataDirError, StoredIdentity,
        notes::{LastRun, has_crashed},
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

/// Refuses the state of another cluster or history than the one that the directory has served. The
/// log would otherwise be applied to it, because the indexes and terms of the two are often equal.
///
/// # Errors
/// [`DataDirError::OtherOrigin`], those of [`read_directories`], and if the state cannot be read.
pub fn check_origin(place: &DataPaths, state: &dyn DurableRead) -> Result<(), DataDirError> {
    let directories = read_directories(&place.data_dir)?.unwrap_or_default();
    let Some(&own) = directories.get(&CLUSTER) else {
        return Ok(());
    };
    let is_of_other_cluster = Membership::load(state)?
        .origin()
        .is_some_and(|it| it != own);
    let history = read_applied(state)?.history();
    let last_run = LastRun::read(&place.data_dir);
    let has_forked = last_run.origin == own && find_fork(&history, &last_run.log()).is_some();
    if is_of_other_cluster || has_forked {
        let path = place.data_dir.display().to_string();
        return Err(DataDirError::OtherOrigin { path });
    }
    Ok(())
}

/// Returns what can still be read of the history of a damaged member.
pub fn readable_history(place: &DataPaths) -> LogHistory {
    let commits = IntactCommit::find(&state_file(&place.data_dir), CheckExtent::Start);
    let mut states = commits
        .iter()
        .map(|it| decode_applied(it.applied.as_deref()));
    let applied = states.find_map(Result::ok).unwrap_or_default();
    let with_log = || {
        let scan = scan_log(place, None).ok()?;
        let start = scan.state().start;
        let log = scan.open(start).ok()?;
        let state = log
            .state()
            .ok()
            .filter(|it| it.last.index >= applied.index)?;
        Some(LogHistory {
            terms: Terms::read(&log, &state, &applied).ok()?.to_vec(),
            committed: state.hard_state.commit.max(applied.index).max(start.index),
            last_index: state.last.index,
        })
    };
    with_log().unwrap_or_else(|| applied.history())
}
