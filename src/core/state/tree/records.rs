//! The keys that hold what files cannot: empty directories, times of expiry, and actions.
//!
//! They sort before `/`, so no range or permission that begins at a path contains them. Clients of
//! the v3 API can still overwrite them. A malformed record counts as absent.

use bytes::Bytes;
use prost::Message;

use super::Action;
use crate::mvcc::{Found, View, value_of};
use quorate_storage::backend::Result;

/// Followed by the path of a directory. The value is empty.
pub const DIRECTORY: &[u8] = b"!v2/dir";
/// Followed by the path of a node. The value is an [`Expiry`].
pub const EXPIRY: &[u8] = b"!v2/ttl";
/// The value is a [`LastWrite`].
pub const LAST_WRITE: &[u8] = b"!v2/write";

/// The time at which a node expires.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Expiry {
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

/// Returns the version of a key, if the key exists.
pub fn find(view: &View, key: &Bytes) -> Result<Option<Found>> {
    Ok(view.newest(key)?.filter(|found| !found.version.tombstone))
}

/// Decodes the value of a version.
pub fn decode<M: Message + Default>(view: &View, found: &Found) -> Result<Option<M>> {
    Ok(M::decode(value_of(&view.record_in_place(found)?, found.revision)?).ok())
}
