//! The errors of converting between our tables and etcd's database.

use std::io;

use quorate_storage::{backend::BackendError, bbolt::BboltError};

use crate::membership::CLUSTER_VERSION;

/// Why state could not be converted.
#[derive(Debug, thiserror::Error)]
pub enum EtcdFileError {
    #[error(transparent)]
    Backend(#[from] BackendError),
    #[error(transparent)]
    File(#[from] BboltError),
    #[error("it has no bucket {0}: it is a bbolt file, but not the database of an etcd 3 member")]
    NoBucket(&'static str),
    #[error(
        "its storage version is {0}, and this program knows versions up to {CLUSTER_VERSION}; \
         use a newer quorate"
    )]
    Newer(String),
    #[error(
        "it has data of the v2 API, such as {0}, which cannot be converted. Start etcd with \
         --enable-v2, copy the keys that you need, and delete all v2 keys and users. If they \
         are gone already, also give it --snapshot-count=1"
    )]
    V2Keys(String),
    #[error(
        "its v2 store, which lists the members, is missing or damaged; replace this member, or \
         import another one"
    )]
    V2Store,
    #[error(
        "the write-ahead log belongs to member {0:x} of another cluster than the database; nothing \
         was changed. Name this member's own log (--wal-dir, or --from-wal-dir for `migrate import`)"
    )]
    ForeignLog(u64),
    #[error("the converted data has the hash {found}, but etcd's has {expected}; check the disk")]
    OtherHash { found: u32, expected: u32 },
    #[error(
        "the state file has a wrong sum of its records, so this snapshot is incomplete. Save it \
         again. `quorate defrag` corrects the sum; also check the disk"
    )]
    WrongSum,
    #[error(
        "it is a native snapshot that does not match its checksum: it is incomplete, or was \
         changed after it was saved; use another one"
    )]
    NativeChecksum,
    #[error("it is a native snapshot with an unknown layout; use the quorate that has saved it")]
    NativeLayout,
    #[error("revision {asked} is above the last one, {current}")]
    FutureRevision { asked: i64, current: i64 },
    #[error("revision {asked} is below the compact revision, {compact}")]
    Compacted { asked: i64, compact: i64 },
    #[error("it is damaged in bucket {bucket} at key {key}: {detail}")]
    Damaged {
        bucket: String,
        key: String,
        detail: String,
    },
}

impl EtcdFileError {
    /// Returns whether a file or a store could not be written because its disk is full.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::Backend(BackendError::DiskFull { .. }) => true,
            Self::File(BboltError::Io(error)) => error.kind() == io::ErrorKind::StorageFull,
            _ => false,
        }
    }
}

impl From<io::Error> for EtcdFileError {
    fn from(error: io::Error) -> Self {
        Self::File(error.into())
    }
}

pub(super) type Result<T> = std::result::Result<T, EtcdFileError>;

/// Returns the error for a row with invalid contents.
pub(super) fn damaged(bucket: &[u8], key: &[u8], detail: &str) -> EtcdFileError {
    let bucket = String::from_utf8_lossy(bucket).into_owned();
    EtcdFileError::Damaged {
        bucket,
        key: key.escape_ascii().to_string(),
        detail: detail.to_owned(),
    }
}
