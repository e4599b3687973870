//! The bytes of the objects: how snapshots and segments are written, checked and read.
//!
//! | module | purpose |
//! |---|---|
//! | [`segment`] | the changes after a snapshot, compressed |
//! | [`snapshot`] | etcd's snapshot files |
//! | [`digest`] | the digest of the events in a segment |
//! | [`encryption`] | encryption with age; `no_encryption` replaces it if the feature is off |
//! | [`copy`] | copies unpacked contents, and tells damage from a full disk |

mod copy;
mod digest;
#[cfg(feature = "encryption")]
mod encryption;
#[cfg(not(feature = "encryption"))]
mod no_encryption;
pub(crate) mod segment;
mod snapshot;

pub(crate) use digest::EventDigest;
pub use encryption::{Encrypting, PublicKeys, SecretKeys};
#[cfg(not(feature = "encryption"))]
use no_encryption as encryption;
pub(crate) use snapshot::{Received, Snapshot, conversion_error, temporary_state};
