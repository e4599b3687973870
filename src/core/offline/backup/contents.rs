//! Reads a backup for a live migration.

use std::{
    collections::HashMap,
    fs::File,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use quorate_proto::migration::{Position, Record, Users};

use super::{
    error::{BackupError, at},
    file::open,
};
use quorate_state::etcd::{FileHash, attached_keys, compact_revision, for_each_record, hash_kv_of_file, leases, users};
use quorate_storage::{bbolt::Database, revision::Revision};

/// An open backup. It is read page by page, so it need not fit into memory.
pub struct BackupContents {
    file: Database<File>,
    path: PathBuf,
}

impl BackupContents {
    /// Opens a backup that [`IncomingBackup`](super::IncomingBackup) has written and checked. The
    /// file stays readable if it is removed afterwards.
    ///
    /// # Errors
    /// This and all other methods fail if the file cannot be read, or is not a valid backup.
    pub fn open(path: &Path) -> Result<Self, BackupError> {
        Ok(Self { file: open(path, false)?, path: path.to_owned() })
    }

    /// Returns the compact revision, or -1 if the history was never compacted.
    pub fn compact_revision(&self) -> Result<i64, BackupError> {
        compact_revision(&self.file).map_err(at(&self.path))
    }

    /// Returns the users and roles.
    pub fn users(&self) -> Result<Users, BackupError> {
        users(&self.file).map_err(at(&self.path))
    }

    /// Returns the hash that the call `HashKV` would report at the last revision.
    pub fn hash_kv(&self) -> Result<FileHash, BackupError> {
        hash_kv_of_file(&self.file, 0).map_err(at(&self.path))
    }

    /// Returns the granted TTL in seconds, by lease id.
    pub fn leases(&self) -> Result<HashMap<i64, i64>, BackupError> {
        leases(&self.file).map_err(at(&self.path))
    }

    /// Returns the lease id of each key that has a lease.
    pub fn attached_keys(&self) -> Result<HashMap<Bytes, i64>, BackupError> {
        attached_keys(&self.file).map_err(at(&self.path))
    }

    /// Calls `each` with the position and row of each record, in the order of revisions, until it
    /// returns `false`.
    pub fn records(&self, mut each: impl FnMut(Position, &[u8], &[u8]) -> bool) -> Result<(), BackupError> {
        let each = |Revision { main, sub }, key: &[u8], value: &[u8]| each(Position { main, sub }, key, value);
        for_each_record(&self.file, each).map_err(at(&self.path))
    }
}

/// Returns the position of a record. `None` if it is malformed.
pub fn position(record: &Record) -> Option<Position> {
    let (Revision { main, sub }, _) = Revision::from_record_key(&record.revision)?;
    Some(Position { main, sub })
}

/// Encodes a record as a row of etcd's bucket `key`.
pub fn record(position: Position, is_tombstone: bool, value: Bytes) -> Record {
    let revision = Revision::new(position.main, position.sub).record_key(is_tombstone);
    Record { revision: Bytes::copy_from_slice(revision.as_ref()), value }
}
