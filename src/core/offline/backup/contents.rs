//! Reads a snapshot for a live migration.

use std::{collections::HashMap, fs::File, path::Path};

use bytes::Bytes;
use quorate_proto::migration::{Position, Record, Users};

use super::{
    error::{BackupError, at},
    file::open,
};
use quorate_state::etcd::{FileHash, attached_keys, compact_revision, for_each_record, hash_kv_of_file, leases, users};
use quorate_storage::{bbolt::Database, revision::Revision};

/// A complete snapshot. Only the pages on the way to a record are in memory.
pub struct BackupContents {
    file: Database<File>,
    name: String,
}

impl BackupContents {
    /// Opens a snapshot that [`IncomingBackup`](super::IncomingBackup) has written and checked.
    /// The file can be removed then.
    ///
    /// # Errors
    /// If it is not etcd's.
    pub fn open(path: &Path) -> Result<Self, BackupError> {
        Ok(Self { file: open(path, false)?, name: path.display().to_string() })
    }

    /// Returns the compact revision, or -1.
    ///
    /// # Errors
    /// If the file cannot be read or is damaged.
    pub fn compact_revision(&self) -> Result<i64, BackupError> {
        compact_revision(&self.file).map_err(at(Path::new(&self.name)))
    }

    /// Returns the users and roles.
    ///
    /// # Errors
    /// Like [`Self::compact_revision`].
    pub fn users(&self) -> Result<Users, BackupError> {
        users(&self.file).map_err(at(Path::new(&self.name)))
    }

    /// Returns HashKV at the last revision.
    ///
    /// # Errors
    /// Like [`Self::compact_revision`].
    pub fn hash_kv(&self) -> Result<FileHash, BackupError> {
        hash_kv_of_file(&self.file, 0).map_err(at(Path::new(&self.name)))
    }

    /// Returns the time to live of all leases, in seconds.
    ///
    /// # Errors
    /// Like [`Self::compact_revision`].
    pub fn leases(&self) -> Result<HashMap<i64, i64>, BackupError> {
        leases(&self.file).map_err(at(Path::new(&self.name)))
    }

    /// Returns the keys that have a lease.
    ///
    /// # Errors
    /// Like [`Self::compact_revision`].
    pub fn attached_keys(&self) -> Result<HashMap<Bytes, i64>, BackupError> {
        attached_keys(&self.file).map_err(at(Path::new(&self.name)))
    }

    /// Calls `each` with all records in the order of revisions, until it returns `false`.
    ///
    /// # Errors
    /// Like [`Self::compact_revision`].
    pub fn records(&self, mut each: impl FnMut(Position, &[u8], &[u8]) -> bool) -> Result<(), BackupError> {
        let each = |Revision { main, sub }, key: &[u8], value: &[u8]| each(Position { main, sub }, key, value);
        for_each_record(&self.file, each).map_err(at(Path::new(&self.name)))
    }
}

/// Returns the position of a record. `None` if it is malformed.
pub fn position(record: &Record) -> Option<Position> {
    let (Revision { main, sub }, _) = Revision::from_record_key(&record.revision)?;
    Some(Position { main, sub })
}

/// Returns a row of etcd's bucket `key`.
pub fn record(position: Position, is_tombstone: bool, value: Bytes) -> Record {
    let revision = Revision::new(position.main, position.sub).record_key(is_tombstone);
    Record { revision: Bytes::copy_from_slice(revision.as_ref()), value }
}
