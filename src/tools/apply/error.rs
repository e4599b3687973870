//! Why a file cannot be applied, and the line that is the cause.

use std::{fmt, io, path::PathBuf, sync::Arc};

/// A line of a file.
#[derive(Clone, Debug)]
pub struct Place {
    pub(super) file: Arc<str>,
    /// Counted from 1.
    pub(super) line: usize,
}

/// A failure of reading or planning. The cluster has not been changed.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// A file or folder cannot be read.
    #[error("{}: {cause}", .path.display())]
    Unreadable { path: PathBuf, cause: io::Error },
    /// The file has a mistake.
    #[error("{0}: {1}")]
    Invalid(Place, String),
    /// The file is valid, but applying it to this cluster could do harm or would fail.
    #[error("{0}: {1}")]
    Refused(Place, String),
    /// The cluster is etcd or in etcd mode, and lacks this feature.
    #[error("{0}: etcd and a cluster in etcd mode have no {1}; remove that from the file")]
    Unsupported(Place, &'static str),
    #[error(transparent)]
    Request(#[from] quorate_client::Error),
}

pub(super) type Result<T, E = ApplyError> = std::result::Result<T, E>;

impl Place {
    /// Returns the error for a mistake in this line.
    pub fn invalid(&self, reason: impl fmt::Display) -> ApplyError {
        ApplyError::Invalid(self.clone(), reason.to_string())
    }

    pub(super) fn refused(&self, reason: impl fmt::Display) -> ApplyError {
        ApplyError::Refused(self.clone(), reason.to_string())
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}
