//! The errors of a recovery.

use quorate_raft::LogFault;
use quorate_state::apply::Fault;
use quorate_storage::{backend::BackendError, data_dir::DataDirError};

use crate::config::BootstrapError;

/// Why a directory cannot be recovered, or the new one cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Backend(#[from] BackendError),
    #[error(transparent)]
    Log(#[from] LogFault),
    #[error(transparent)]
    Apply(#[from] Fault),
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    #[error(
        "no directory for temporary files can be made ({0}); set TMPDIR to one that can be written to"
    )]
    Scratch(std::io::Error),
    #[error("{path} lies inside {from}, which must not be changed; choose another directory")]
    Inside { path: String, from: String },
    #[error("{path} holds no state: nothing was ever applied or logged there")]
    Nothing { path: String },
    #[error("{entries} entries were not applied, because they may depend on lost rows")]
    Incomplete { entries: u64 },
    #[error(
        "the directories belong to different clusters: {first} to {first_cluster:x}, {second} to {second_cluster:x}"
    )]
    DifferentClusters {
        first: String,
        first_cluster: u64,
        second: String,
        second_cluster: u64,
    },
    #[error("{first} and {second} are the same directory")]
    Twice { first: String, second: String },
    #[error(
        "these members and this token make cluster {cluster:x} with a member of the old one; give another --initial-cluster-token, so \
         that members of both never mix"
    )]
    SameIds { cluster: u64 },
    #[error(
        "member {member:x} was removed from its cluster, so its log cannot start a new one; recover from another member"
    )]
    NoMember { member: u64 },
    #[error(
        "--bump-revision needs --mark-compacted: otherwise clients get no error for the revisions that are left out"
    )]
    BumpAlone,
    #[error("revision {revision} cannot be raised by {bump}")]
    Bump { revision: i64, bump: i64 },
    #[error(
        "{path} has {available} bytes of free space, {needed} are needed; free space, or choose another directory"
    )]
    NoSpace {
        path: String,
        available: u64,
        needed: u64,
    },
    #[error(
        "{path} is the data directory of member {member:x} of cluster {cluster:x}; choose one that is empty or does not exist yet"
    )]
    Other {
        path: String,
        cluster: u64,
        member: u64,
    },
    /// A test has interrupted the work.
    #[cfg(test)]
    #[error("interrupted")]
    Interrupted,
}
