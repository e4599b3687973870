//! The data directory: its files, its lock, and the identity of the member.
//!
//! Everything is in the folder `member`, as in etcd, because scripts delete, copy and replace it.
//!
//! ```text
//! LOCK          locked by the process that uses the directory
//! identity      ids and name of this member, and the id of its log, as JSON
//! directories   random ids of the data directories of all members, as JSON
//! snap/db       the state; replaced atomically by renaming
//! snap/*.mdb    new state files that are being written; removed on start
//! wal/          the Raft log; empty if `--wal-dir` is set
//! synced        how far that log was synced
//! last-run      peers, etcd mode and terms of the last run, as JSON
//! crashed       exists from a crash until a start has checked all pages of the state
//! damaged       exists from the detection of damage until the repair; contains the reason
//! replaced      exists once a recovered cluster has replaced this one; contains the reason
//! witness       term, vote and mark of a witness, which has no state and no log
//! unfinished    exists while a recovery or restore fills the directory;
//!               a server refuses it until there is an identity
//! new-layout/   exists while a directory of an older layout is converted
//! etcd-backup/  the files of etcd that were converted, until `quorate migrate finish`
//! ```
//!
//! A member that was recovered in place, or runs with `--join`, may also have
//! the files of [`set_aside`] and [`recovery_offer`].

mod directories;
mod error;
pub mod etcd_files;
mod files;
mod filling;
mod identity;
mod locked;
mod moves;
pub mod notes;
pub mod paths;
pub mod recovery_offer;
pub mod set_aside;
#[cfg(test)]
mod tests;
mod too_old;
pub mod unchanged;
mod witness;

use std::path::Path;

pub(crate) use self::files::private_file;
pub use self::{
    directories::read_directories,
    error::DataDirError,
    files::sync_dir,
    identity::{
        LAYOUT, LogOwner, PREVIOUS_LAYOUT, StoredIdentity, check_layout, check_owner,
        is_unfinished, is_used, read_any_identity, read_identity, write_identity,
    },
    locked::{DataDir, lock_if_present},
    moves::{link_or_copy, remove_files, remove_log},
    witness::{is_of_witness, read_witness},
};
use self::{error::Result, etcd_files::has_etcd_files};

impl DataDir {
    /// Creates the directory if needed, accessible only for its owner, and locks it. Then it moves
    /// files that are not in their place yet.
    ///
    /// # Errors
    /// [`DataDirError::Locked`] if another process uses it, [`DataDirError::Etcd`] if it is etcd's,
    /// and those of [`check_layout`].
    pub fn open(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        if has_etcd_files(root, wal_dir)? {
            return Err(DataDirError::Etcd {
                path: root.display().to_string(),
            });
        }
        let dir = Self::lock(root, wal_dir)?;
        dir.put_etcd_files_away()?;
        if !is_unfinished(root) {
            dir.move_log()?;
        }
        dir.remove_unused_states()?;
        Ok(dir)
    }
}
