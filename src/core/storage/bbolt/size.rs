//! How etcd divides rows into leaves, and the size that a bucket has then.
//!
//! A leaf takes whole pages. So the size depends on the order of the rows: two rows of 2,100 bytes
//! need two pages, and one of them with a row of 1,900 bytes needs one. The writer uses the same
//! rule. Its files therefore keep their size when etcd defragments them.
//!
//! Source: bbolt 1.5, `splitIndex` in `node.go`; etcd 3.7, `defragdb` in
//! `server/storage/backend/backend.go`.

use super::layout::{ELEMENT_BYTES, HEADER_BYTES, PAGE_BYTES};

/// The number of children of a branch page that we write. The last page of a level takes the rest,
/// up to twice as many, so that no page is underfilled. With revisions as keys they fit in 4 KiB.
pub(super) const CHILDREN: usize = 50;
/// A leaf has at least this many rows, however large they are.
const LEAF_ROWS_MIN: usize = 2;
/// Further rows are added while the leaf stays within this size.
const LEAF_FILL_BYTES: usize = PAGE_BYTES * 9 / 10;
/// A large leaf ends with the row that brings it to this size. It wastes less than one of its 64 pages.
pub(super) const LARGE_LEAF_BYTES: usize = 64 * PAGE_BYTES;

/// Returns the most space that a bucket with large leaves needs, in bytes. Its keys must be
/// revisions. `body_bytes` is at least the size of all its keys and values, plus 16 for each row.
pub fn large_leaves_bytes_max(body_bytes: u64) -> u64 {
    let leaves = body_bytes / (LARGE_LEAF_BYTES - HEADER_BYTES) as u64 + 1;
    let full_pages = (body_bytes + leaves * HEADER_BYTES as u64) / PAGE_BYTES as u64;
    let branches = leaves.div_ceil(CHILDREN as u64 - 1);
    (full_pages + leaves + branches) * PAGE_BYTES as u64
}

/// The rows of one leaf, as numbers.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeafSize {
    pub rows: usize,
    /// Size of the elements, keys and values.
    body_bytes: usize,
}

impl LeafSize {
    /// Whether a row belongs to the next leaf. `row_bytes` is the size of its key and value.
    pub(super) fn is_full_for(self, row_bytes: usize) -> bool {
        self.rows >= LEAF_ROWS_MIN && self.bytes() + ELEMENT_BYTES + row_bytes > LEAF_FILL_BYTES
    }

    pub(super) fn add(&mut self, row_bytes: usize) {
        self.rows += 1;
        self.body_bytes += ELEMENT_BYTES + row_bytes;
    }

    /// Returns the size with the header of the page.
    pub(super) fn bytes(self) -> usize {
        HEADER_BYTES + self.body_bytes
    }
}

/// Adds up the pages of a bucket whose keys are revisions.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BucketSize {
    full_leaves: usize,
    /// Pages of the full leaves.
    pages: usize,
    last_leaf: LeafSize,
}

impl BucketSize {
    /// Adds the next row. `row_bytes` is the size of its key and value.
    pub(crate) fn add(&mut self, row_bytes: usize) {
        if self.last_leaf.is_full_for(row_bytes) {
            self.full_leaves += 1;
            self.pages += std::mem::take(&mut self.last_leaf)
                .bytes()
                .div_ceil(PAGE_BYTES);
        }
        self.last_leaf.add(row_bytes);
    }

    /// Returns the size of the leaves and branches in bytes. It is never below what the writer
    /// needs.
    pub(crate) fn bytes(&self) -> u64 {
        // This is the sum over all levels: leaves / 50 + leaves / 50² + …
        let branches = self.full_leaves.div_ceil(CHILDREN - 1);
        ((self.pages + self.last_leaf.bytes().div_ceil(PAGE_BYTES) + branches) * PAGE_BYTES) as u64
    }
}
