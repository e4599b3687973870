//! The writes of one commit.
//!
//! A commit of a large store changes hundreds of megabytes. If its sync passed all of them to the
//! disk at once, each sync of the Raft log would wait behind them. So LMDB writes changed pages to
//! the file while the commit is filled, and the batch passes them on in small steps. These pages
//! belong to no commit until the sync has ended and the meta page is written.

use std::io::Write;

use heed::{PutFlags, RwTxn};

use super::{
    super::{Batch, Result, Table},
    environment::{Environment, OpenFile, fault},
    etcd_size::{etcd_record_bytes, row_bytes},
    late_trees::{FirstRows, LateTrees},
    raw::{LmdbTree, RawValue},
    records::RecordTrees,
    rows::checksum,
};

/// A larger value is copied directly into its pages, without a buffer.
const BUFFERED_BYTES_MAX: usize = 64 * 1024;
/// Pages are passed to the disk after changes of about this many bytes.
const WRITEBACK_STEP_BYTES: usize = 1 << 20;
/// What a change of a row counts besides its value. Several neighbours share one changed page.
const ROW_BYTES: usize = 1024;

pub(crate) struct LmdbBatch<'a, 't> {
    txn: &'a mut RwTxn<'t>,
    file: &'a OpenFile,
    pub(super) records: RecordTrees,
    late: Option<LateTrees>,
    pub(super) first_rows: FirstRows,
    pub deleted_records: usize,
    /// By how much the batch changes the size of the records in etcd.
    pub etcd_bytes: i64,
    /// Buffer for the value and checksum of the row that is being written.
    row: Vec<u8>,
    /// An estimate of the bytes that were changed since pages were last passed to the disk.
    changed_bytes: usize,
}

impl<'a, 't> LmdbBatch<'a, 't> {
    pub(super) fn new(txn: &'a mut RwTxn<'t>, environment: &'a Environment) -> Result<Self> {
        let file = &*environment.file;
        Ok(Self {
            late: environment.readers.newest.load().late,
            first_rows: FirstRows::new(),
            records: RecordTrees::new(file, txn)?,
            txn,
            file,
            deleted_records: 0,
            etcd_bytes: 0,
            row: Vec::new(),
            changed_bytes: 0,
        })
    }

    /// Moves the first record after the front tree to that tree.
    pub(crate) fn move_record(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        self.etcd_bytes -= etcd_record_bytes(key, value).cast_signed();
        self.remove(Table::Record, key)?;
        self.records.extend_front(key);
        self.append(Table::Record, key, value)
    }

    fn remove(&mut self, table: Table, key: &[u8]) -> Result<()> {
        let Some(tree) = self.tree(table, key) else {
            self.first_rows.remove(&(table, key.to_vec()));
            return Ok(());
        };
        tree.delete(self.txn, key)
            .map_err(fault(&self.file.place, "write"))?;
        self.count_change(0)
    }

    /// Counts a changed row, and passes pages to the disk if a step is complete.
    fn count_change(&mut self, value_bytes: usize) -> Result<()> {
        self.changed_bytes += ROW_BYTES + value_bytes;
        if self.changed_bytes < WRITEBACK_STEP_BYTES {
            return Ok(());
        }
        self.changed_bytes = 0;
        quorate_platform::continue_writing(&self.file.handle.file)
            .map_err(|error| fault(&self.file.place, "write")(error.into()))
    }

    /// Takes a record out of `etcd_bytes`, before it is replaced or deleted.
    fn subtract(&mut self, table: Table, key: &[u8]) -> Result<()> {
        if table == Table::Record {
            let row = self
                .records
                .tree_of(key)
                .get(self.txn, key)
                .map_err(fault(&self.file.place, "read"))?;
            self.etcd_bytes -= row.map_or(0, |row| row_bytes(key, row).cast_signed());
        }
        Ok(())
    }

    /// Returns the tree of a row. `None` if the row belongs to `first_rows`.
    fn tree(&self, table: Table, key: &[u8]) -> Option<LmdbTree> {
        match table {
            Table::Record => Some(self.records.tree_of(key)),
            _ => self.file.tree(table, self.late),
        }
    }

    fn write(&mut self, table: Table, key: &[u8], value: &[u8], flags: PutFlags) -> Result<()> {
        let Some(tree) = self.tree(table, key) else {
            self.first_rows
                .insert((table, key.to_vec()), value.to_vec());
            return Ok(());
        };
        if table == Table::Record {
            self.etcd_bytes += etcd_record_bytes(key, value).cast_signed();
        }
        let sum = checksum(table, key, value);
        let written = if value.len() <= BUFFERED_BYTES_MAX {
            self.row.clear();
            self.row.extend_from_slice(value);
            self.row.extend_from_slice(&sum);
            tree.put_with_flags(self.txn, flags, key, &self.row)
        } else {
            // `put_reserved` takes no flags. So it replaces a row of the size of a page number.
            tree.put_with_flags(self.txn, flags, key, &[0; 8])
                .and_then(|()| {
                    tree.put_reserved(self.txn, key, value.len() + sum.len(), |row| {
                        row.write_all(value)?;
                        row.write_all(&sum)
                    })
                })
        };
        written.map_err(fault(&self.file.place, "write"))?;
        self.count_change(value.len())
    }
}

impl Batch for LmdbBatch<'_, '_> {
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        let Some(tree) = self.tree(table, key) else {
            let row = self.first_rows.get(&(table, key.to_vec()));
            return Ok(row.map(Vec::as_slice));
        };
        let stored = RawValue::get(self.txn, tree, key).map_err(fault(&self.file.place, "read"))?;
        stored
            .map(|value| self.file.checked_value(table, key, value))
            .transpose()
    }

    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.subtract(table, key)?;
        self.write(table, key, value, PutFlags::empty())
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.write(table, key, value, PutFlags::APPEND)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        if table == Table::Record {
            self.deleted_records += 1;
        }
        self.subtract(table, key)?;
        self.remove(table, key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::{BackendError, Durable, Lmdb};

    /// LMDB writes pages before the commit then, and reads some of them back to change them again.
    #[test]
    fn large_commit_reaches_the_file_early_and_stays_atomic() {
        const ROWS: u32 = 20_000;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        let key = |n: u32| crc32c::crc32c(&n.to_le_bytes()).to_be_bytes();
        let value = |n: u32, round: u8| vec![round; 100 + (n as usize * 37) % 5000];
        let fill = |batch: &mut dyn Batch, round| {
            (0..ROWS).try_for_each(|n| batch.put(Table::Token, &key(n), &value(n, round)))
        };
        let lmdb = Lmdb::open(&path).unwrap();
        lmdb.commit(&mut |batch| {
            fill(batch, 1)?;
            assert!(path.metadata().unwrap().len() > 20 << 20);
            fill(batch, 2)?;
            (0..ROWS / 2).try_for_each(|n| batch.delete(Table::Token, &key(2 * n)))
        })
        .unwrap();
        lmdb.commit(&mut |batch| {
            fill(batch, 3)?;
            Err(BackendError::damaged(Table::Token, b""))
        })
        .unwrap_err();
        drop(lmdb);

        // This checks all pages.
        let disk = Lmdb::open_read_only(&path).unwrap().read().unwrap();
        for n in 0..ROWS {
            let expected = (n % 2 == 1).then(|| value(n, 2));
            assert_eq!(
                disk.get(Table::Token, &key(n)).unwrap(),
                expected.as_deref()
            );
        }
    }
}
