//! Rows as LMDB returns them, and the pages around them.
//!
//! LMDB has no interface to its pages, so they are found from the address of a row. That is sound
//! only for bytes that come from LMDB. Therefore the fields of these types are private, and each
//! constructor calls LMDB itself.

use std::{
    ops::{Bound, Deref},
    ptr, slice,
};

use heed::{Database, Env, RoRange, RoTxn, WithoutTls, types::Bytes};

use super::super::pages::PAGE_HEAD;

/// A B-tree in the file. Each table has one, and the records have two.
pub(super) type LmdbTree = Database<'static, Bytes, Bytes>;

/// A value of any transaction, with its checksum. Its length is not checked yet.
#[derive(Clone, Copy)]
pub(super) struct RawValue<'txn>(&'txn [u8]);

impl<'txn> RawValue<'txn> {
    pub(super) fn get(
        txn: &'txn RoTxn<'_>,
        tree: LmdbTree,
        key: &[u8],
    ) -> heed::Result<Option<Self>> {
        Ok(tree.get(txn, key)?.map(Self))
    }

    /// Returns the first key of a tree, with its value.
    pub(super) fn first(
        txn: &'txn RoTxn<'_>,
        tree: LmdbTree,
    ) -> heed::Result<Option<(&'txn [u8], Self)>> {
        Ok(tree.first(txn)?.map(|(key, value)| (key, Self(value))))
    }

    /// Returns all keys of a tree, with their values.
    pub(super) fn all(
        txn: &'txn RoTxn<'_>,
        tree: LmdbTree,
    ) -> heed::Result<impl Iterator<Item = heed::Result<(&'txn [u8], Self)>>> {
        Ok(tree
            .iter(txn)?
            .map(|row| row.map(|(key, value)| (key, Self(value)))))
    }

    pub(super) fn bytes(self) -> &'txn [u8] {
        self.0
    }

    /// Returns the bytes before the value. If it has its own pages, they are the header of the
    /// first.
    pub(super) fn page_head(self) -> &'txn [u8] {
        let start = ptr::with_exposed_provenance(self.0.as_ptr().addr() - PAGE_HEAD);
        #[expect(unsafe_code, reason = "LMDB has no interface to its pages")]
        // SAFETY: LMDB has returned the value, so it lies in a page, behind that page's header. The
        // page does not change while the transaction is borrowed.
        unsafe {
            slice::from_raw_parts(start, PAGE_HEAD)
        }
    }
}

/// Returns the size of a page of the file.
pub(super) fn page_bytes(env: &Env<WithoutTls>) -> usize {
    env.unnamed_database_stat().page_size as usize
}

/// A transaction that cannot write, so all its rows are in the memory map.
pub(super) struct ReadTxn {
    txn: RoTxn<'static, WithoutTls>,
    page_bytes: usize,
}

impl ReadTxn {
    pub(super) fn begin(env: &Env<WithoutTls>) -> heed::Result<Self> {
        Ok(Self {
            txn: env.clone().static_read_txn()?,
            page_bytes: page_bytes(env),
        })
    }

    /// Returns the rows of a tree from `from` on.
    pub(super) fn rows_from(&self, tree: LmdbTree, from: &[u8]) -> heed::Result<MappedRows<'_>> {
        // LMDB does not accept an empty key.
        let start = if from.is_empty() {
            Bound::Unbounded
        } else {
            Bound::Included(from)
        };
        let rows = tree.range(&self.txn, &(start, Bound::Unbounded))?;
        Ok(MappedRows { rows, txn: self })
    }

    pub(super) fn row_before(
        &self,
        tree: LmdbTree,
        key: &[u8],
    ) -> heed::Result<Option<MappedRow<'_>>> {
        Ok(tree
            .get_lower_than(&self.txn, key)?
            .map(|row| self.mapped(row)))
    }

    pub(super) fn last_row(&self, tree: LmdbTree) -> heed::Result<Option<MappedRow<'_>>> {
        Ok(tree.last(&self.txn)?.map(|row| self.mapped(row)))
    }

    /// Wraps a row that LMDB has just returned for this transaction.
    fn mapped<'txn>(&'txn self, (key, value): (&'txn [u8], &'txn [u8])) -> MappedRow<'txn> {
        MappedRow {
            key,
            value: RawValue(value),
            page_bytes: self.page_bytes,
        }
    }
}

impl Deref for ReadTxn {
    type Target = RoTxn<'static, WithoutTls>;

    fn deref(&self) -> &Self::Target {
        &self.txn
    }
}

/// Rows of a [`ReadTxn`] in the order of their keys.
pub(super) struct MappedRows<'txn> {
    rows: RoRange<'txn, Bytes, Bytes>,
    txn: &'txn ReadTxn,
}

impl<'txn> Iterator for MappedRows<'txn> {
    type Item = heed::Result<MappedRow<'txn>>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        Some(self.rows.next()?.map(|row| self.txn.mapped(row)))
    }
}

/// A row of a [`ReadTxn`].
#[derive(Clone, Copy)]
pub(super) struct MappedRow<'txn> {
    key: &'txn [u8],
    value: RawValue<'txn>,
    page_bytes: usize,
}

impl<'txn> MappedRow<'txn> {
    pub(super) fn key(self) -> &'txn [u8] {
        self.key
    }

    pub(super) fn value(self) -> RawValue<'txn> {
        self.value
    }

    /// Returns the page that holds the key. `None` for a file from a system with larger pages,
    /// where the address does not show the start of the page.
    pub(super) fn leaf(self) -> Option<&'txn [u8]> {
        if !rustix::param::page_size().is_multiple_of(self.page_bytes) {
            return None;
        }
        let address = self.key.as_ptr().addr();
        let start = ptr::with_exposed_provenance(address - address % self.page_bytes);
        #[expect(unsafe_code, reason = "LMDB has no interface to its pages")]
        // SAFETY: the key is in the memory map, and these bytes are in the same page of the system.
        // LMDB does not change its page while the transaction is open.
        let leaf = unsafe { slice::from_raw_parts(start, self.page_bytes) };
        Some(leaf)
    }
}
