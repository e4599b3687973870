//! Where a member's data is.

use std::path::{Path, PathBuf};

use quorate_config::ServerConfig;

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

    /// A data directory that contains its log.
    pub fn of(data_dir: &Path) -> Self {
        Self {
            data_dir: data_dir.to_path_buf(),
            wal_dir: None,
        }
    }
}
