//! Asks the system to read leaves that lie all over the file, before they are needed.
//!
//! LMDB reuses each freed page, so the neighbours in a tree are seldom neighbours in an old file.
//! If the file is larger than the cache, a scan or a sweep would wait for the disk at each leaf.
//! The branches show which leaves come next, and the disk can read many of them at a time. In the
//! same way, a leaf shows the pages of its large values, such as the nodes of the index.
//!
//! All of this is only advice. If a branch is unreadable, the read that needs it reports that.

use std::num::NonZero;

use heed::RoTxn;

use super::{
    super::{
        Table,
        pages::{LeafFinder, large_values_after},
    },
    environment::OpenFile,
    read_ahead::STEP_BYTES,
    records::tree_names,
};

/// A scan requests leaves after it has read this many. So short scans make no system call.
const LEAVES_MIN: usize = 16;
/// The most bytes of large values that are requested at a time.
const VALUE_BYTES_MAX: usize = 2 << 20;

/// The leaves that one scan has read and requested. A second instance counts its large values.
#[derive(Default)]
pub(super) struct LeafRequests {
    read: usize,
    /// The number of requested leaves after the current one.
    ahead: usize,
}

impl LeafRequests {
    /// Notes that the scan enters a leaf. Returns how many of the following ones may be requested:
    /// as many as it has read, when all earlier requests are used up.
    pub(super) fn enter(&mut self) -> usize {
        self.read += 1;
        self.ahead = self.ahead.saturating_sub(1);
        if self.ahead == 0 && self.read >= LEAVES_MIN {
            self.read
        } else {
            0
        }
    }

    /// Notes that this many leaves after the current one were requested.
    pub(super) fn requested(&mut self, leaves: usize) {
        self.ahead = leaves;
    }
}

impl OpenFile {
    /// Requests up to `leaves_max` leaves after the one that `finder` has found last. Returns their
    /// number.
    pub(super) fn request_leaves_after(&self, finder: &LeafFinder<'_>, leaves_max: usize) -> usize {
        self.request_pages(finder.following(leaves_max).unwrap_or_default())
    }

    /// Requests up to `values_max` large values after `key` in a checked leaf. Returns their number.
    pub(super) fn request_values_after(&self, leaf: &[u8], key: &[u8], values_max: usize) -> usize {
        let pages_max = VALUE_BYTES_MAX / self.page_bytes;
        let values = large_values_after(leaf, key).unwrap_or_default();
        let mut pages = Vec::new();
        let mut requested = 0;
        for value in values.into_iter().take(values_max) {
            if pages.len() == pages_max {
                break;
            }
            pages.extend(value.take(pages_max - pages.len()));
            requested += 1;
        }
        self.request_pages(pages);
        requested
    }

    /// Requests the leaves of the records with these keys, which must be sorted. Returns their
    /// number.
    pub(super) fn request_records(&self, txn: &RoTxn<'_>, keys: &[impl AsRef<[u8]>]) -> usize {
        let mut pages = Vec::new();
        let finders =
            tree_names(Table::Record).filter_map(|name| self.leaf_finder(txn, name).ok()?);
        for mut finder in finders {
            let leaves = keys.iter().map(|key| finder.find(key.as_ref()));
            pages.extend(leaves.map_while(Result::ok).map(|leaf| leaf.page));
        }
        self.request_pages(pages)
    }

    /// Starts to read pages, with one request for adjacent ones. Returns their number.
    fn request_pages(&self, mut pages: Vec<u64>) -> usize {
        pages.sort_unstable();
        pages.dedup();
        let runs = pages.chunk_by(|page, next| next - page == 1);
        for run in runs.flat_map(|run| run.chunks(STEP_BYTES / self.page_bytes)) {
            let bytes = NonZero::new((run.len() * self.page_bytes) as u64);
            let offset = run[0].saturating_mul(self.page_bytes as u64);
            let bytes = bytes.expect("a run has a page");
            // If this fails, reads are only slower.
            let _ = quorate_platform::start_reading(&self.handle.file, offset, bytes);
        }
        pages.len()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Lmdb, read::LmdbRead},
        *,
    };
    use crate::backend::{Durable, pages::page_number};

    #[test]
    fn branches_lead_to_the_leaves_that_a_scan_reads() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open_unsynced(&directory.path().join("db")).unwrap();
        // Scattered keys split the leaves, so these do not follow each other in the file.
        let key = |n: u32| crc32c::crc32c(&n.to_le_bytes()).to_be_bytes();
        lmdb.commit(&mut |batch| {
            (0..3000).try_for_each(|n| batch.put(Table::Record, &key(n), &[0; 1000]))
        })
        .unwrap();
        let file = &lmdb.environment.file;
        let disk = LmdbRead::begin(&lmdb.environment).unwrap();
        let tree = file.trees[Table::Record as usize];
        assert_eq!(tree.stat(disk.txn()).unwrap().depth, 3);

        let rows = disk.txn().rows_from(tree, &[]).unwrap().map(Result::unwrap);
        let mut leaves: Vec<_> = rows
            .map(|row| (page_number(row.leaf().unwrap()), row.key()))
            .collect();
        leaves.dedup_by_key(|(page, _)| *page);
        let keys: Vec<_> = leaves.iter().step_by(3).map(|(_, key)| key).collect();
        assert_eq!(file.request_records(disk.txn(), &keys), keys.len());

        let finder = file.leaf_finder(disk.txn(), Table::Record.name());
        let mut finder = finder.unwrap().unwrap();
        let mut requests = LeafRequests::default();
        let mut requested = 0;
        for (at, &(page, key)) in leaves.iter().enumerate() {
            assert_eq!(finder.find(key).ok().unwrap().page, page);
            let found = finder.following(usize::MAX).ok().unwrap();
            let expected = leaves[at + 1..][..found.len()].iter();
            assert!(found.into_iter().eq(expected.map(|leaf| leaf.0)));

            let wanted = requests.enter();
            if wanted > 0 {
                let count = file.request_leaves_after(&finder, wanted);
                requests.requested(count);
                requested += count;
            }
        }
        // Only the first leaves of the scan and of each branch are not requested, and none twice.
        let unrequested = leaves.len() - requested;
        assert!(
            (LEAVES_MIN..2 * LEAVES_MIN).contains(&unrequested),
            "{unrequested}"
        );
    }

    /// Regression: a sweep waited for the disk at each record that has its own pages.
    #[test]
    fn large_records_are_requested_after_their_leaves_up_to_a_limit() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open_unsynced(&directory.path().join("db")).unwrap();
        let lengths = [10, 3200, 20, 2 << 20, 90_000];
        lmdb.commit(&mut |batch| {
            let mut rows = (0..).zip(lengths);
            rows.try_for_each(|(key, length)| batch.put(Table::Record, &[key], &vec![1; length]))
        })
        .unwrap();
        let disk = LmdbRead::begin(&lmdb.environment).unwrap();
        // The last key has no record.
        let keys = [0, 1, 2, 3, 4, 5].map(|key| [key]);
        assert_eq!(disk.request_records(&keys, 1, 1 << 20).unwrap(), 3);
        assert_eq!(disk.request_records(&keys, usize::MAX, 1 << 20).unwrap(), 2);
    }

    #[test]
    fn leaf_leads_to_the_pages_of_its_large_values() {
        let directory = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open_unsynced(&directory.path().join("db")).unwrap();
        let lengths = [50_000, 10, 30_000, 20, 3 << 20, 90_000];
        lmdb.commit(&mut |batch| {
            let mut rows = (0..).zip(lengths);
            rows.try_for_each(|(key, length)| batch.put(Table::Node, &[key], &vec![1; length]))
        })
        .unwrap();
        let file = &lmdb.environment.file;
        let disk = LmdbRead::begin(&lmdb.environment).unwrap();
        let rows = disk.txn().rows_from(file.trees[Table::Node as usize], &[]);
        let rows: Vec<_> = rows.unwrap().map(Result::unwrap).collect();
        let leaf = rows[0].leaf().unwrap();

        let expected = [2, 4, 5].map(|at| {
            let head = rows[at].value().page_head();
            let pages = u32::from_le_bytes(head[12..].try_into().unwrap());
            page_number(head)..page_number(head) + u64::from(pages)
        });
        assert_eq!(large_values_after(leaf, &[0]).ok().unwrap(), expected);
        assert_eq!(file.request_values_after(leaf, &[0], 1), 1);
        assert_eq!(file.request_values_after(leaf, &[0], 9), 2);
        assert_eq!(file.request_values_after(leaf, &[5], 9), 0);
    }
}
