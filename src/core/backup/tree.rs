//! The directories and TTLs of the HTTP keys API in a rebuilt database.

use std::io;

use bytes::Bytes;
use quorate_proto::storage::TreeEntry;
use quorate_state::etcd::tree_of_file;
use quorate_storage::bbolt::Database;

use crate::{error::Result, replay::Rebuilt};

impl Rebuilt {
    /// Returns those below a prefix, and the directories above it that have a TTL.
    pub fn tree(&self, prefix: &Bytes) -> Result<Vec<TreeEntry>> {
        let database = Database::open(self.file.try_clone()?).map_err(io::Error::other)?;
        Ok(tree_of_file(&database, prefix).map_err(io::Error::other)?)
    }
}
