//! The database of a restore point, as a restore has rebuilt it.

use std::{collections::BTreeMap, fs::File, io};

use bytes::Bytes;
use quorate_proto::storage::TreeEntry;
use quorate_state::etcd::{Raise, for_each_record, tree_of_file};
use quorate_storage::bbolt::Database;

use super::saved_keys::SavedKeys;
use crate::{error::Result, names::Millis};

/// The database of a restore point.
#[derive(Debug)]
pub struct Rebuilt {
    /// A snapshot in etcd's format, in a temporary file.
    pub file: File,
    pub revision: i64,
    pub time: Millis,
    pub timeline: u64,
    /// The revision at which a restored cluster begins. It is stored in the file too.
    pub raise: Raise,
    /// The TTL of each lease, in seconds.
    pub leases: BTreeMap<i64, i64>,
}

impl Rebuilt {
    /// Reads the keys that `is_wanted` accepts.
    pub(crate) fn keys(&self, is_wanted: &dyn Fn(&[u8]) -> bool) -> Result<SavedKeys> {
        let database = Database::open(self.file.try_clone()?).map_err(io::Error::other)?;
        let mut keys = SavedKeys::new()?;
        let mut added = Ok(());
        for_each_record(&database, |record| {
            added = keys.add(record, is_wanted);
            added.is_ok()
        })
        .map_err(io::Error::other)?;
        added?;
        Ok(keys)
    }

    /// Returns the directories and TTLs of the HTTP keys API below a prefix, and the directories
    /// above it that have a TTL.
    pub(crate) fn tree(&self, prefix: &Bytes) -> Result<Vec<TreeEntry>> {
        let database = Database::open(self.file.try_clone()?).map_err(io::Error::other)?;
        Ok(tree_of_file(&database, prefix).map_err(io::Error::other)?)
    }
}
