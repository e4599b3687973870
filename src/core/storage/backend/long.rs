//! The index of keys that are too long for LMDB.
//!
//! LMDB limits keys to 511 bytes, etcd does not. The few longer keys are indexed in memory, as etcd
//! does with all keys, and reads merge them like another generation. On disk, [`Table::Long`] lists
//! them by revision; the key itself is in the record.

use std::sync::Arc;

use bytes::Bytes;
use crossbeam_skiplist::SkipMap;
use parking_lot::Mutex;
use prost::Message;
use quorate_proto::mvccpb::KeyValue;

use super::{BackendError, DurableRead, IndexKey, Result, Table, Version, table, unpack_record};
use crate::revision::Revision;

/// The index of long keys. The flusher writes it, any thread reads it.
#[derive(Default)]
pub struct LongIndex {
    versions: SkipMap<IndexKey, Version>,
    /// Versions that were removed by compaction but are kept while the index is pinned. Their
    /// number is limited by what is compacted during that time.
    waiting: Mutex<Vec<IndexKey>>,
    pins: Arc<()>,
}

/// Keeps removed versions in the index; see [`LongIndex::pin`].
pub struct Pin(#[expect(dead_code, reason = "it counts by being held")] Arc<()>);

impl LongIndex {
    /// Loads the index from [`Table::Long`] and the records.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let index = Self::default();
        for row in disk.scan(Table::Long, &[])? {
            let (key, value) = row?;
            let damaged = || BackendError::Damaged { table: Table::Long.name(), key: key.to_vec() };
            let revision = table::from_revision_key(key).ok_or_else(damaged)?;
            let version = Version::decode(value).ok_or_else(damaged)?;
            let record = disk
                .get(Table::Record, revision.record_key(version.tombstone).as_ref())?
                .ok_or(BackendError::Missing(revision))?;
            let key = KeyValue::decode(&*unpack_record(disk, key, record)?).map_err(|_| damaged())?.key;
            index.insert(key, revision, version);
        }
        Ok(index)
    }

    pub fn insert(&self, key: Bytes, revision: Revision, version: Version) {
        self.versions.insert(IndexKey::new(key, revision), version);
    }

    /// Removes versions in this order, as soon as the index is not pinned.
    pub fn remove_all(&self, swept: impl Iterator<Item = IndexKey>) {
        let mut waiting = self.waiting.lock();
        waiting.extend(swept);
        // Pins are created under the same lock.
        if Arc::strong_count(&self.pins) == 1 {
            for version in waiting.drain(..) {
                self.versions.remove(&version);
            }
        }
    }

    /// Keeps removed versions in the index until the pin is dropped. Needed by readers that
    /// continue below the compact revision.
    pub fn pin(&self) -> Pin {
        let _waiting = self.waiting.lock();
        Pin(Arc::clone(&self.pins))
    }

    /// All versions, ordered by key, then from newest to oldest.
    pub fn versions(&self) -> &SkipMap<IndexKey, Version> {
        &self.versions
    }

    /// Returns the newest version of `key` at or below `revision`.
    pub fn newest(&self, key: &Bytes, revision: Revision) -> Option<(Revision, Version)> {
        let entry = self.versions.lower_bound(std::ops::Bound::Included(&IndexKey::new(key.clone(), revision)))?;
        (entry.key().key == *key).then(|| (entry.key().revision, *entry.value()))
    }
}
