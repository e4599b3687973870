//! Snapshots and data directories in etcd's format.
//!
//! | file | does |
//! |---|---|
//! | [`save`] | writes a snapshot that arrives from a server |
//! | [`contents`] | reads a snapshot for a live migration |
//! | [`etcd_member`] | reads a snapshot, or the directory of an etcd member that does not run |
//! | [`restore`] | creates a data directory of ours from either of them |
//! | [`export`] | creates a data directory of etcd from a snapshot or a directory of ours |
//! | [`storage_version`] | prepares a data directory of etcd for another version of etcd |

mod contents;
mod error;
mod etcd_member;
mod export;
mod file;
mod restore;
mod save;
mod storage_version;
#[cfg(test)]
mod tests;

pub use contents::{BackupContents, position, record};
pub use error::BackupError;
pub use etcd_member::Source;
pub use export::{Export, export};
pub use file::{hash_kv, status};
pub use quorate_state::etcd::{FileHash, FileStatus};
pub use restore::{Restore, restore};
pub use save::IncomingBackup;
pub use storage_version::{VersionChange, set_storage_version};
