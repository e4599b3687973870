//! The replicated state in the buckets of etcd's database.
//!
//! ```text
//! bucket           key                                  value                       our table
//! alarm            AlarmMember                          (empty)                     alarm
//! auth             authEnabled, authRevision            byte; u64                   meta
//! authRoles        name                                 authpb.Role                 role
//! authUsers        name                                 authpb.User                 user
//! cluster          clusterVersion                       text                        -
//! key              main(8) '_' sub(8) ['t']             mvccpb.KeyValue             record, index, long
//! lease            id(8)                                leasepb.Lease               lease, attach
//! members          id in hex                            JSON                        member
//! members_removed  id in hex                            "removed"                   member
//! meta             consistent_index, term, confState,   u64, u64, JSON,             meta
//!                  scheduledCompactRev, finished..      revisions as in `key`
//! ```
//!
//! Integers are big-endian.
//!
//! - [`export()`] writes the buckets from our tables
//! - [`import()`] fills our tables from the buckets
//! - [`inspect`] summarizes and hashes a file
//!
//! Source: etcd 3.7, `server/storage/schema/bucket.go`. Files of etcd 3.4 and later can be read.

mod export;
mod import;
mod inspect;

#[cfg(test)]
mod tests;

use std::io;

pub use export::{ForNewCluster, copy, export, member_json};
pub use import::{compact_revision, import, users};
pub use inspect::{
    FileHash, FilePosition, FileStatus, attached_keys, check_version, for_each_record, hash_kv_of_file, leases, position_of_file,
    status_of_file,
};

use crate::membership::CLUSTER_VERSION;
use quorate_storage::{backend::BackendError, bbolt::BboltError};

const ALARM: &[u8] = b"alarm";
const CLUSTER: &[u8] = b"cluster";
const KEY: &[u8] = b"key";
const LEASE: &[u8] = b"lease";
const MEMBERS: &[u8] = b"members";
const MEMBERS_REMOVED: &[u8] = b"members_removed";
const META: &[u8] = b"meta";
const AUTH: &[u8] = b"auth";
const AUTH_USERS: &[u8] = b"authUsers";
const AUTH_ROLES: &[u8] = b"authRoles";
const AUTH_ENABLED: &[u8] = b"authEnabled";
const AUTH_REVISION: &[u8] = b"authRevision";
const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";
const FINISHED_COMPACTION: &[u8] = b"finishedCompactRev";

/// An entry of the bucket `lease`.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
struct LeaseRow {
    #[prost(int64, tag = "1")]
    id: i64,
    #[prost(int64, tag = "2")]
    granted_secs: i64,
    /// 0 stands for the full TTL.
    #[prost(int64, tag = "3")]
    remaining_secs: i64,
}

/// Why state could not be converted.
#[derive(Debug, thiserror::Error)]
pub enum EtcdFileError {
    #[error(transparent)]
    Backend(#[from] BackendError),
    #[error(transparent)]
    File(#[from] BboltError),
    #[error("it has no bucket {0}: it is a bbolt file, but not the database of an etcd 3 member")]
    NoBucket(&'static str),
    #[error("its storage version is {0}, and this program knows versions up to {CLUSTER_VERSION}; use a newer quorate")]
    Newer(String),
    #[error("revision {asked} is above the last one, {current}")]
    FutureRevision { asked: i64, current: i64 },
    #[error("revision {asked} is below the compact revision, {compact}")]
    Compacted { asked: i64, compact: i64 },
    #[error("it is damaged in bucket {bucket} at key {key}: {detail}")]
    Damaged { bucket: String, key: String, detail: String },
}

impl From<io::Error> for EtcdFileError {
    fn from(error: io::Error) -> Self {
        Self::File(error.into())
    }
}

type Result<T> = std::result::Result<T, EtcdFileError>;

/// Returns the error for a row with invalid contents.
fn damaged(bucket: &[u8], key: &[u8], detail: &str) -> EtcdFileError {
    let bucket = String::from_utf8_lossy(bucket).into_owned();
    EtcdFileError::Damaged { bucket, key: key.escape_ascii().to_string(), detail: detail.to_owned() }
}
