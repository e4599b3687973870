//! The history of the store, as the watch hub reads it.

use std::sync::Arc;

use bytes::Bytes;
use quorate_state::{
    key_range::KeyRange,
    mvcc::{MvccStore, Revision, RevisionChanges, RevisionPart, Revisions},
};
use quorate_storage::backend::BackendError;
use quorate_watch::{History, HistoryError, WatchFault};

/// Gives the watch hub access to the store.
pub struct StoreHistory(pub Arc<MvccStore>);

impl StoreHistory {
    /// Fails if the history from `from` on is compacted.
    fn check(&self, from: i64) -> Result<(), HistoryError> {
        let compact_revision = self.0.compact_revision();
        if from < compact_revision {
            Err(HistoryError::Compacted { compact_revision })
        } else {
            Ok(())
        }
    }

    /// Runs `read`, which needs the history from `from` on. If a compaction has overtaken it, its
    /// result or error is discarded, because swept records may be missing from it.
    fn read_from<T>(
        &self,
        from: i64,
        read: impl FnOnce(&MvccStore) -> Result<T, BackendError>,
    ) -> Result<T, HistoryError> {
        self.check(from)?;
        let result = read(&self.0);
        self.check(from)?;
        result.map_err(|error| HistoryError::Fault(error.to_string()))
    }
}

impl History for StoreHistory {
    fn current_revision(&self) -> i64 {
        self.0.current_revision()
    }

    fn compact_revision(&self) -> i64 {
        self.0.compact_revision()
    }

    fn read(&self, from: i64, to: i64, bytes_max: usize) -> Result<Revisions, HistoryError> {
        self.read_from(from, |store| store.history(from, to, bytes_max))
    }

    fn search(
        &self,
        keys: &KeyRange,
        from: i64,
        to: i64,
        bytes_max: usize,
    ) -> Result<Option<(Revisions, i64)>, HistoryError> {
        self.read_from(from, |store| store.history_of(keys, from, to, bytes_max))
    }

    fn read_part(
        &self,
        keys: &KeyRange,
        revision: i64,
        sub: u32,
    ) -> Result<RevisionPart, HistoryError> {
        let from = Revision::new(revision, sub);
        self.read_from(revision, |store| store.revision_part(keys, from))
    }

    fn read_keys_of_deletes(&self, written: &RevisionChanges) -> Result<(), WatchFault> {
        let read = self.0.read_keys_of_deletes(written);
        read.map_err(|error| WatchFault(error.to_string()))
    }

    fn previous(&self, key: &[u8], before: i64) -> Result<Option<Bytes>, WatchFault> {
        let read = self.0.previous(key, before);
        read.map_err(|error| WatchFault(error.to_string()))
    }

    fn expect_previous(
        &self,
        changes: &mut dyn Iterator<Item = (Bytes, i64)>,
        bytes_max: usize,
    ) -> Result<(), WatchFault> {
        let expected = self.0.expect_previous(changes, bytes_max);
        expected.map_err(|error| WatchFault(error.to_string()))
    }
}
