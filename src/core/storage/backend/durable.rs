//! The interface of the tables on disk. LMDB implements it, and so does the memory store of tests.

use super::{BackendError, Dictionaries, NodeCache, Preload, Result, Table};
use crate::revision::Revision;

/// Disk usage in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Size of the file.
    pub allocated: u64,
    /// Size of the pages that are in use.
    pub in_use: u64,
    /// What counts for the space quota: `in_use`, or the size of the same data in etcd if that is
    /// smaller. In etcd mode it is always the size in etcd.
    pub charged: u64,
}

/// Ordered tables with read transactions and atomic, synced commits.
pub trait Durable: Send + Sync + 'static {
    /// Opens a read transaction. Close it soon: until then, pages that commits free are not reused.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot begin one, for example if its reader table is full.
    fn read(&self) -> Result<Box<dyn DurableRead>>;
    /// Fills a batch and commits it atomically. The batch is durable when this returns.
    ///
    /// # Errors
    /// Those of `fill`; then nothing is committed. [`BackendError::DiskFull`] if the disk is full,
    /// and [`BackendError::Lmdb`] if the file cannot be written or synced for another reason.
    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()>;
    /// Returns the disk usage as of the last commit.
    ///
    /// # Errors
    /// If the state file cannot be read, or a row in it is damaged.
    fn sizes(&self) -> Result<Sizes>;
    /// Returns the size beyond which the file cannot grow, even if the disk has space.
    fn bytes_max(&self) -> u64 {
        u64::MAX
    }
    /// Announces that the next commits delete these records, so that they can fill the gaps at once.
    /// Each has its revision and whether it is a tombstone. They must be sorted. Changes no row.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record in it is damaged.
    fn plan_sweep(&self, _records: &[(Revision, bool)]) -> Result<()> {
        Ok(())
    }
    /// Starts to read the pages of sorted records that the next commit deletes. Changes no row.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    fn expect_deletes(&self, _records: &[(Revision, bool)]) -> Result<()> {
        Ok(())
    }
    /// Continues to fill the gaps that deleted records have left in pages. Handles about this many
    /// bytes, and changes no row. In etcd mode it first counts the remaining records for
    /// [`Sizes::charged`]. Returns whether there may be more to do.
    ///
    /// # Errors
    /// If the state file cannot be read or written, or a record in it is damaged.
    fn pack(&self, _bytes: usize) -> Result<bool> {
        Ok(false)
    }

    /// Returns how much the file has grown since the oldest open read transaction began, in bytes.
    ///
    /// Until that transaction is closed, commits cannot reuse freed pages, so the file grows by
    /// everything that they change.
    fn grown_under_reader(&self) -> u64 {
        0
    }
    /// Checks the structure of the file, if there is one.
    ///
    /// # Errors
    /// [`BackendError::DamagedFile`] if its pages are inconsistent. [`BackendError::Io`] or
    /// [`BackendError::Lmdb`] if it cannot be read.
    fn check_pages(&self) -> Result<()> {
        Ok(())
    }
    /// Prepares to read the file into the system's cache, if there is a file.
    ///
    /// # Errors
    /// If the file descriptor cannot be duplicated, for example at the limit of open files.
    fn preload(&self) -> std::io::Result<Option<Preload>> {
        Ok(None)
    }
    /// Returns the number of open read transactions, if they are counted.
    fn open_readers(&self) -> usize {
        0
    }
}

/// A key and its value, borrowed from a read transaction.
pub type Row<'a> = (&'a [u8], &'a [u8]);

/// Rows in ascending key order.
pub type Rows<'a> = Box<dyn Iterator<Item = Result<Row<'a>>> + 'a>;

/// A read transaction: a consistent view of all tables as of one commit.
pub trait DurableRead: Send {
    /// Returns the value of a row, or `None` if the table has no such key.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if the row is damaged, and [`BackendError::Lmdb`] if LMDB cannot
    /// read the table.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>>;
    /// Starts to read the first page of a row's value, and does not wait for it.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot read the table.
    fn request(&self, _table: Table, _key: &[u8]) -> Result<()> {
        Ok(())
    }
    /// Reads the first byte of the puts with these revisions. Returns whether one of them was not
    /// cached.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot read the table.
    fn are_puts_cold(&self, _revisions: &[Revision]) -> Result<bool> {
        Ok(false)
    }
    /// Starts to read the puts with these ascending revisions together. Of those that are too large
    /// for a leaf, it requests about `bytes_max`.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot read the table.
    fn request_puts(&self, _revisions: &[Revision], _bytes_max: usize) -> Result<()> {
        Ok(())
    }
    /// Returns all rows from `from` on.
    ///
    /// # Errors
    /// If the state file cannot be read, or is damaged at `from`. The iterator reports later
    /// damage. A scan of a whole table ends with [`BackendError::RowCount`] if the number of rows
    /// is wrong.
    fn scan(&self, table: Table, from: &[u8]) -> Result<Rows<'_>>;
    /// The dictionaries of this store that were prepared for reading.
    fn dictionaries(&self) -> &Dictionaries;
    /// The cached index nodes of this commit, if there is a cache.
    fn node_cache(&self) -> Option<&NodeCache> {
        None
    }
    /// Returns the number of rows as it was counted during writes, if it was.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot read the count.
    fn row_count(&self, _table: Table) -> Result<Option<u64>> {
        Ok(None)
    }

    /// Returns the sum of [`etcd_record_bytes`](super::etcd_record_bytes) over all records, if it
    /// was kept during writes.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot read the sum.
    fn etcd_size(&self) -> Result<Option<u64>> {
        Ok(None)
    }

    /// Makes [`Self::etcd_size`] return `None` while this file is open. The sum can be wrong, because
    /// a sweep subtracts the length of a record without reading all of it for its checksum.
    fn discard_etcd_size(&self) {}

    /// Checks that a copy has got all rows. A damaged link between pages may hide some, and no
    /// later check of the copy would show that.
    ///
    /// # Errors
    /// [`BackendError::RowCount`] if the table's count differs from `found`, and those of
    /// [`Self::row_count`].
    fn check_row_count(&self, table: Table, found: u64) -> Result<()> {
        match self.row_count(table)? {
            Some(counted) if counted != found => Err(BackendError::RowCount {
                table: table.name(),
                counted,
                found,
            }),
            _ => Ok(()),
        }
    }

    /// Returns the last row.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if the row is damaged, and [`BackendError::Lmdb`] if LMDB cannot
    /// read the table.
    fn last(&self, table: Table) -> Result<Option<Row<'_>>>;
}

/// The writes of one commit.
pub trait Batch {
    /// Reads a row, as it is after the writes so far.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if the row is damaged, and [`BackendError::Lmdb`] if LMDB cannot
    /// read the table.
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>>;
    /// Adds a row, or replaces its value.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if the key is empty or longer than 511 bytes, or the file cannot
    /// grow.
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()>;
    /// Like `put`, for a key that is greater than all others in the table.
    ///
    /// # Errors
    /// Those of [`Self::put`], and [`BackendError::Lmdb`] if the key is not the greatest.
    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()>;
    /// Deletes a row. It is no error if the row does not exist.
    ///
    /// # Errors
    /// [`BackendError::Lmdb`] if LMDB cannot change the table, for example if the file cannot grow.
    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()>;
}
