//! Where a member's data is.

use std::path::{Path, PathBuf};

/// Paths of a member's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataPaths {
    pub data_dir: PathBuf,
    /// Separate directory of the Raft log, if there is one.
    pub wal_dir: Option<PathBuf>,
}

impl DataPaths {
    /// A data directory that contains its log.
    pub fn of(data_dir: &Path) -> Self {
        Self {
            data_dir: data_dir.to_path_buf(),
            wal_dir: None,
        }
    }
}
