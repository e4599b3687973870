//! Where a member's data is.

use std::{
    fs,
    path::{Path, PathBuf},
};

use quorate_config::ServerConfig;
use quorate_storage::data_dir::notes::LastRun;

/// Paths of a member's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataPaths {
    pub data_dir: PathBuf,
    /// Separate directory of the Raft log, if there is one.
    pub wal_dir: Option<PathBuf>,
}

impl DataPaths {
    /// The directories that a member with this configuration uses.
    pub fn of_member(config: &ServerConfig) -> Self {
        Self {
            data_dir: config.data_dir.clone(),
            wal_dir: config.wal_dir.clone(),
        }
    }

    /// A data directory, given by its canonical path, with the log of its last run. A copy of the directory does not get the
    /// separate log of its original, which may have later writes.
    pub(crate) fn of_last_run(data_dir: &Path) -> Self {
        let is_same = |saved| fs::canonicalize(saved).is_ok_and(|real| real == data_dir);
        let separate_log = LastRun::read(data_dir).separate_log;
        let own_log = separate_log.filter(|(saved, _)| is_same(saved.clone()));
        Self {
            data_dir: data_dir.to_path_buf(),
            wal_dir: own_log.map(|(_, wal_dir)| wal_dir.into()),
        }
    }

    /// A data directory that contains its log.
    pub fn of(data_dir: &Path) -> Self {
        Self {
            data_dir: data_dir.to_path_buf(),
            wal_dir: None,
        }
    }
}
