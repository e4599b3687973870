//! Records of a large range, which are read in parts while the client receives them.

use std::sync::Arc;

use quorate_state::mvcc::{KvList, MvccStore, View};
use quorate_storage::{
    backend::{BackendError, Result},
    revision::Revision,
};

use crate::server::disk::sweep_progress::{Pin, SweepProgress};

/// The records of a range that are still to be read. They stay readable although history is
/// compacted, until [`Self::release`].
pub(crate) struct PinnedRecords {
    store: Arc<MvccStore>,
    /// The main revision of the range.
    main: i64,
    pin: Option<Pin>,
    /// In the order of the response.
    revisions: std::vec::IntoIter<Revision>,
}

impl PinnedRecords {
    /// Pins main revision `main`, at which the records were found.
    pub(crate) fn new(
        store: &Arc<MvccStore>,
        sweep: &Arc<SweepProgress>,
        main: i64,
        revisions: Vec<Revision>,
    ) -> Self {
        // The revision is pinned before the compact revision is checked. So a compaction either
        // shows in the check, or its sweep respects the pin.
        let pin = sweep.pin(main);
        let is_readable = main >= store.compact_revision();
        Self {
            store: Arc::clone(store),
            main,
            pin: is_readable.then_some(pin),
            revisions: revisions.into_iter(),
        }
    }

    /// Approximate memory in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.revisions.len() * size_of::<Revision>()
    }

    /// The number of records.
    pub(crate) fn len(&self) -> usize {
        self.revisions.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.revisions.len() == 0
    }

    /// Allows sweeps to delete the records. They remain readable until the next compaction.
    pub(crate) fn release(&mut self) {
        self.pin = None;
    }

    fn is_pinned(&self) -> bool {
        self.pin.as_ref().is_some_and(Pin::holds)
    }

    /// Reads the next records: up to `records_max`, and about `bytes_max` bytes. Returns `None` if
    /// one was deleted.
    ///
    /// # Errors
    /// If the disk can't be read or is damaged.
    pub(crate) fn next_part(
        &mut self,
        records_max: usize,
        bytes_max: usize,
    ) -> Result<Option<KvList>> {
        let wanted = self.revisions.as_slice();
        let wanted = &wanted[..wanted.len().min(records_max)];
        let read =
            View::new(self.store.backend().state(), self.main).copy_records(wanted, bytes_max);
        let part = match read {
            // A missing record is no damage if the pin has ended and a compaction has deleted it.
            Err(BackendError::Missing(_))
                if !self.is_pinned() && self.main < self.store.compact_revision() =>
            {
                return Ok(None);
            }
            part => part?,
        };
        for _ in 0..part.len() {
            self.revisions.next();
        }
        Ok(Some(part))
    }
}

#[cfg(test)]
mod tests {
    use quorate_state::mvcc::{WriteTxn, WriterDisk};
    use quorate_storage::backend::{Durable, Table, table::meta};
    use quorate_testing::MemoryStore;

    use super::*;
    use crate::server::testing::isolated_server;

    #[test]
    fn records_that_still_exist_are_read_after_compactions() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let put = |key: &'static str, disk: &mut WriterDisk| {
            let mut txn = WriteTxn::begin(&server.state.store, disk);
            let revision = txn.put(&key.into(), b"v", 0, None);
            txn.end();
            revision
        };
        let revision = put("k", &mut disk);
        let mut records = PinnedRecords::new(
            &server.state.store,
            &server.sweep,
            revision.main,
            vec![revision],
        );
        records.release();
        let other = put("other", &mut disk);
        server.state.store.compact(other.main).unwrap();
        assert_eq!(records.next_part(1, 1).unwrap().unwrap().len(), 1);
    }

    /// Regression: a member that installed a snapshot took the missing records for damage, and
    /// stopped.
    #[test]
    fn records_of_a_replaced_store_are_reported_as_deleted() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        let revision = txn.put(&"k".into(), b"v", 0, None);
        txn.end();
        let mut records = PinnedRecords::new(
            &server.state.store,
            &server.sweep,
            revision.main,
            vec![revision, revision],
        );
        assert_eq!(records.next_part(1, 1).unwrap().unwrap().len(), 1);
        let received = Arc::new(MemoryStore::default());
        let compacted = 100i64.to_le_bytes();
        received
            .commit(&mut |batch| batch.put(Table::Meta, meta::COMPACT_REVISION, &compacted))
            .unwrap();
        server.sweep.end_pins();
        server.state.store.replace(received).unwrap();
        assert!(records.next_part(1, 1).unwrap().is_none());
    }
}
