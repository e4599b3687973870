//! The writes of one commit.

use std::io::Write;

use heed::{PutFlags, RwTxn};

use super::{
    super::{Batch, Result, Table},
    environment::{OpenFile, fault},
    etcd_size::{etcd_record_bytes, row_bytes},
    raw::{LmdbTree, RawValue},
    records::RecordTrees,
    rows::checksum,
};

/// A larger value is copied directly into its pages, without a buffer.
const BUFFERED_BYTES_MAX: usize = 64 * 1024;

pub(crate) struct LmdbBatch<'a, 't> {
    txn: &'a mut RwTxn<'t>,
    file: &'a OpenFile,
    pub records: RecordTrees,
    /// No key of the front is above this one, and each key of the back is. Empty without a front.
    front_end: Vec<u8>,
    pub deleted_records: usize,
    /// By how much the batch changes the size of the records in etcd.
    pub etcd_bytes: i64,
    /// Buffer for the value and checksum of the row that is being written.
    row: Vec<u8>,
}

impl<'a, 't> LmdbBatch<'a, 't> {
    pub(crate) fn new(txn: &'a mut RwTxn<'t>, file: &'a OpenFile) -> Result<Self> {
        let records = file.record_trees(txn)?;
        let last = records
            .front
            .last(txn)
            .map_err(fault(&file.place, "read"))?;
        let front_end = last.map_or_else(Vec::new, |(key, _)| key.to_vec());
        Ok(Self {
            txn,
            file,
            records,
            front_end,
            deleted_records: 0,
            etcd_bytes: 0,
            row: Vec::new(),
        })
    }

    /// Moves the first record of the back to the front.
    pub(crate) fn move_record(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        self.remove(Table::Record, key)?;
        key.clone_into(&mut self.front_end);
        self.append(Table::Record, key, value)
    }

    fn remove(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.subtract(table, key)?;
        self.tree(table, key)
            .delete(self.txn, key)
            .map(drop)
            .map_err(fault(&self.file.place, "write"))
    }

    /// Takes a record out of `etcd_bytes`, before it is replaced or deleted.
    fn subtract(&mut self, table: Table, key: &[u8]) -> Result<()> {
        if table == Table::Record {
            let row = self
                .tree(table, key)
                .get(self.txn, key)
                .map_err(fault(&self.file.place, "read"))?;
            self.etcd_bytes -= row.map_or(0, |row| row_bytes(key, row).cast_signed());
        }
        Ok(())
    }

    pub(super) fn is_in_front(&self, record_key: &[u8]) -> bool {
        *record_key <= *self.front_end
    }

    fn tree(&self, table: Table, key: &[u8]) -> LmdbTree {
        match table {
            Table::Record if self.is_in_front(key) => self.records.front,
            Table::Record => self.records.back,
            _ => self.file.trees[table as usize],
        }
    }

    fn write(
        &mut self,
        tree: LmdbTree,
        table: Table,
        key: &[u8],
        value: &[u8],
        flags: PutFlags,
    ) -> Result<()> {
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
        written.map_err(fault(&self.file.place, "write"))
    }
}

impl Batch for LmdbBatch<'_, '_> {
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        let stored = RawValue::get(self.txn, self.tree(table, key), key)
            .map_err(fault(&self.file.place, "read"))?;
        stored
            .map(|value| self.file.checked_value(table, key, value))
            .transpose()
    }

    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.subtract(table, key)?;
        self.write(self.tree(table, key), table, key, value, PutFlags::empty())
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.write(self.tree(table, key), table, key, value, PutFlags::APPEND)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        if table == Table::Record {
            self.deleted_records += 1;
        }
        self.remove(table, key)
    }
}
