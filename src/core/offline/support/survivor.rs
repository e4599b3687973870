//! A surviving data directory: locked, opened without changes, and checked.
//!
//! The state is mapped read-only, without LMDB's lock file. The log engine works on links in a
//! temporary directory and cannot change the files. A normal start would repair some things on
//! disk, such as a torn last record or a log that is older than a received snapshot. These repairs
//! happen only in memory here.

use std::{fs, path::Path, sync::Arc};

use quorate_raft::{
    AppliedState, HardState, LogEntry, LogFault, LogState, LogStore, LogWrite, recover,
};
use quorate_state::apply::read_applied;
use quorate_storage::{
    backend::{Backend, Durable, Lmdb},
    data_dir::{DataDirError, StoredIdentity, notes, paths::log_dir, unchanged::ReadOnlyDir},
    wal::EngineLog,
};
use tempfile::TempDir;

use super::{data_paths::DataPaths, disk_space, replay::Replay};
use crate::offline::error::OfflineError;

/// An open surviving directory.
pub struct Survivor {
    pub state: Arc<Lmdb>,
    pub log: Arc<EngineLog>,
    /// State of the log after the repairs of a normal start.
    pub log_state: LogState,
    /// Term, vote and commit index as they are on disk, before those repairs.
    pub hard_state: HardState,
    /// Index, term and configuration of the state on disk.
    pub applied: AppliedState,
    dir: ReadOnlyDir,
    /// Dropped after the log, which uses this directory.
    _scratch: TempDir,
}

impl Survivor {
    /// Opens the directory of a member that does not run.
    ///
    /// # Errors
    /// If it cannot be opened or is damaged.
    pub fn open(place: &DataPaths) -> Result<Self, OfflineError> {
        let dir = ReadOnlyDir::open(&place.data_dir)?;
        if let Some(reason) = notes::damage(&place.data_dir)? {
            return Err(DataDirError::MarkedDamaged {
                path: place.data_dir.display().to_string(),
                reason,
            }
            .into());
        }
        let state = dir.open_state()?;
        let applied = read_applied(state.read()?.as_ref())?;
        let scratch = tempfile::Builder::new()
            .prefix("quorate-recover-")
            .tempdir();
        let scratch = scratch.map_err(OfflineError::Scratch)?;
        let (log, log_state) = open_log(place, scratch.path(), &applied)?;
        let hard_state = log.state()?.hard_state;
        Ok(Self {
            state,
            log,
            log_state,
            hard_state,
            applied,
            dir,
            _scratch: scratch,
        })
    }

    /// Copies the state to a new file, and applies the whole log to the copy.
    pub(crate) fn copy_state(&self, to: &Path) -> Result<Arc<Lmdb>, OfflineError> {
        self.state.copy_compacted(to)?;
        let copy = Arc::new(Lmdb::open(to)?);
        let mut replay = Replay::begin(Arc::new(Backend::open(Arc::clone(&copy) as _)?))?;
        replay.apply_to_disk(self.log.as_ref(), &self.log_state)?;
        assert_eq!(
            replay.applier.applied().point(),
            self.log_state.last,
            "the whole log is applied"
        );
        Ok(copy)
    }

    /// Returns the ids of the member and its cluster.
    pub fn identity(&self) -> &StoredIdentity {
        self.dir.identity()
    }
}

/// Opens the log through links in `scratch`. Returns it with its state after the repairs of a
/// normal start.
pub(crate) fn open_log(
    place: &DataPaths,
    scratch: &Path,
    applied: &AppliedState,
) -> Result<(Arc<EngineLog>, LogState), OfflineError> {
    let folder = log_dir(&place.data_dir, place.wal_dir.as_deref());
    let log_lost = || DataDirError::LogLost {
        log: folder.display().to_string(),
        data_dir: place.data_dir.display().to_string(),
    };
    // A member with `--wal-dir` has no such folder in its data directory.
    if folder.try_exists().is_ok_and(|exists| !exists) {
        return Err(log_lost().into());
    }
    let log = Arc::new(EngineLog::open_read_only(&folder, scratch)?);
    if log.state()?.is_empty() {
        return Err(match applied.index {
            0 => OfflineError::Nothing {
                path: place.data_dir.display().to_string(),
            },
            _ => log_lost().into(),
        });
    }
    let state = recover(&ReadOnlyLog(Arc::clone(&log)), applied)?;
    Ok((log, state))
}

/// Refuses a target inside the old directory, which must not change.
pub(crate) fn refuse_inside(from: &DataPaths, to: &Path) -> Result<(), OfflineError> {
    for from in [&from.data_dir].into_iter().chain(&from.wal_dir) {
        // Missing paths are reported when they are opened.
        let Ok(real_from) = fs::canonicalize(from) else {
            continue;
        };
        if disk_space::nearest_existing(to)?.starts_with(&real_from) {
            return Err(OfflineError::Inside {
                path: to.display().to_string(),
                from: from.display().to_string(),
            });
        }
    }
    Ok(())
}

/// A log that ignores writes, so that the repairs of a normal start do not reach the disk.
struct ReadOnlyLog(Arc<EngineLog>);

impl LogStore for ReadOnlyLog {
    fn place(&self) -> String {
        self.0.place()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        self.0.state()
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        self.0.entries(low, high, bytes_max)
    }

    fn write(&self, _: &[LogWrite]) -> Result<(), LogFault> {
        Ok(())
    }
}
