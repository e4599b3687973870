//! The records that hold what files cannot: empty directories, times of expiry, and actions.
//!
//! Their names sort before `/`, so no name is a path. A malformed record counts as absent.

use bytes::Bytes;
use prost::Message;

use super::Action;

/// The beginning of all names of records.
pub const PREFIX: &[u8] = b"!v2/";
/// Followed by the path of a directory. The value is empty.
pub(crate) const DIRECTORY: &[u8] = b"!v2/dir";
/// Followed by the path of a node. The value is an `Expiry`.
pub const EXPIRY: &[u8] = b"!v2/ttl";
/// The value is a [`LastWrite`].
pub(crate) const LAST_WRITE: &[u8] = b"!v2/write";

/// One version of a record, as it is stored.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Record {
    #[prost(bytes = "bytes", tag = "1")]
    pub name: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
    /// The main revision that created the record. 0 if this version deletes it.
    #[prost(int64, tag = "3")]
    pub created: i64,
}

impl Record {
    pub(crate) fn exists(&self) -> bool {
        self.created != 0
    }
}

/// The time at which a node expires.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Expiry {
    /// Milliseconds since 1970.
    #[prost(uint64, tag = "1")]
    pub at_millis: u64,
    /// The record counts only while the node has this index. So a v3 put makes a file permanent.
    #[prost(int64, tag = "2")]
    pub modified: i64,
}

/// Describes the write that created the revision of this record.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct LastWrite {
    #[prost(enumeration = "Action", tag = "1")]
    pub action: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub path: Bytes,
    #[prost(bool, tag = "3")]
    pub is_directory: bool,
    /// False for a refresh, and for writes that change no node.
    #[prost(bool, tag = "4")]
    pub is_event: bool,
}

/// Whether a key has the name of a record.
pub fn is_record(key: &[u8]) -> bool {
    key.starts_with(PREFIX)
        && (key == LAST_WRITE
            || [DIRECTORY, EXPIRY]
                .iter()
                .any(|kind| super::path::is_below(key, kind)))
}
