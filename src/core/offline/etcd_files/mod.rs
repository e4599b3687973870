//! Backups and data directories in etcd's format.
//!
//! A *backup* is the file that `snapshot save` writes: etcd's database, followed by its SHA-256.
//!
//! | module | purpose |
//! |---|---|
//! | [`save`] | writes a backup that arrives from a server |
//! | [`contents`] | reads the records of a backup |
//! | [`etcd_member`] | reads a backup, or the directory of an etcd member that does not run |
//! | [`mod@restore`] | creates a data directory of ours from either of them |
//! | [`mod@convert`] | makes etcd's directory ours, in place |
//! | [`mod@export`] | creates a data directory of etcd from a backup or a directory of ours, or makes ours etcd's again |
//! | [`mod@salvage`] | creates a backup from a damaged directory of ours |
//! | [`storage_version`] | prepares a data directory of etcd for another version of etcd |

mod contents;
mod convert;
mod error;
mod etcd_member;
mod export;
mod file;
mod restore;
mod salvage;
mod save;
mod storage_version;
#[cfg(test)]
mod tests;

pub use contents::records;
pub use convert::{convert, needs_conversion};
pub use error::BackupError;
pub use etcd_member::{EtcdMember, Source};
pub use export::{Export, Exported, export, export_in_place};
pub use file::{hash_kv, status};
pub use quorate_state::etcd::{FileHash, FileStatus};
pub use restore::{Restore, Restored, restore};
pub use salvage::{Salvaged, salvage};
pub use save::IncomingBackup;
pub use storage_version::{VersionChange, set_storage_version};
