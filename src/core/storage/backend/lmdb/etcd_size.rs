//! The size that the records of this file would have in etcd, for the space quota.
//!
//! etcd keeps its index in memory, and we keep it in the file. Data that fitted into etcd's quota
//! must fit into the same quota here. So each commit updates the sum of [`etcd_record_bytes`].
//!
//! The sum has its own tree. It is no table, so snapshots do not carry it: each file counts the
//! records that it gets. It is a lower limit. Etcd mode needs the exact size: see `etcd_pages.rs`.

use heed::{RoTxn, RwTxn};

use super::{
    super::{Result, Table, unpacked_len},
    environment::{OpenFile, fault},
    raw::RawValue,
    rows::CHECKSUM_BYTES,
};

/// The key of the only row. Its value is the sum and the inverted sum, each a little-endian u64.
const KEY: &[u8] = b"records";
/// The header of an element in a leaf of bbolt. Source: bbolt 1.4, `internal/common/page.go`.
const ELEMENT_BYTES: u64 = 16;
/// Pages with elements below this size are never filled above nine tenths. With larger ones they
/// may be.
const SMALL_ELEMENT_BYTES: u64 = 400;
/// The smallest lease in etcd's file: the header, the id as the key, and the id and TTL as the
/// value.
const LEASE_BYTES: u64 = ELEMENT_BYTES + 8 + 4;
/// A lease with a random id and a checkpoint, in pages that are filled to nine tenths.
const FULL_LEASE_BYTES: u64 = (ELEMENT_BYTES + 8 + 18) * 10 / 9;
/// The smallest file that we write for etcd: two meta pages, the root, and a page for each of ten
/// buckets.
const EMPTY_FILE_BYTES: u64 = 13 * 4096;

/// Estimates the space of a record in etcd's file, rather too low than too high. `stored` may be
/// compressed.
///
/// It is never below the size of the record's element, key and value. Large backups rely on that.
///
/// etcd fills its pages to nine tenths. Source: etcd 3.7, `server/storage/backend/batch_tx.go`.
pub fn etcd_record_bytes(key: &[u8], stored: &[u8]) -> u64 {
    let bytes = ELEMENT_BYTES + (key.len() + unpacked_len(stored)) as u64;
    if bytes < SMALL_ELEMENT_BYTES {
        bytes * 10 / 9
    } else {
        bytes
    }
}

/// Like [`etcd_record_bytes`], for a row with its checksum.
pub(super) fn row_bytes(key: &[u8], row: &[u8]) -> u64 {
    etcd_record_bytes(key, &row[..row.len().saturating_sub(CHECKSUM_BYTES)])
}

impl OpenFile {
    /// Returns the sum. `None` in a new file, and if its row is damaged.
    pub(super) fn etcd_size(&self, txn: &RoTxn<'_>) -> Result<Option<u64>> {
        let row = self
            .etcd_size
            .get(txn, KEY)
            .map_err(fault(&self.place, "read"))?;
        Ok(row.and_then(decode))
    }

    /// Updates the sum after the records of `txn` have changed by `added` bytes. If the sum is
    /// missing, this reads all records.
    pub(super) fn change_etcd_size(&self, txn: &mut RwTxn<'_>, added: i64) -> Result<()> {
        let bytes = match self.etcd_size(txn)? {
            Some(_) if added == 0 => return Ok(()),
            Some(before) => before.saturating_add_signed(added),
            None => self.count_etcd_size(txn)?,
        };
        self.etcd_size
            .put(txn, KEY, &encode(bytes))
            .map_err(fault(&self.place, "write"))
    }

    fn count_etcd_size(&self, txn: &RoTxn<'_>) -> Result<u64> {
        let mut bytes = 0;
        for tree in self.trees_of(Table::Record) {
            for row in RawValue::all(txn, tree).map_err(fault(&self.place, "read"))? {
                let (key, row) = row.map_err(fault(&self.place, "read"))?;
                bytes += etcd_record_bytes(key, self.checked_value(Table::Record, key, row)?);
            }
        }
        Ok(bytes)
    }

    /// Returns the least size that the data has in etcd.
    pub(super) fn least_size_in_etcd(&self, txn: &RoTxn<'_>) -> Result<Option<u64>> {
        let Some(records) = self.etcd_size(txn)? else {
            return Ok(None);
        };
        Ok(Some(records + self.size_besides_records(txn, LEASE_BYTES)?))
    }

    /// Returns the size of etcd's file, if its records take this many bytes.
    pub(super) fn size_in_etcd(&self, txn: &RoTxn<'_>, records: u64) -> Result<u64> {
        Ok(EMPTY_FILE_BYTES + records + self.size_besides_records(txn, FULL_LEASE_BYTES)?)
    }

    /// Returns `lease_bytes` for each lease, plus our pages of the other tables that etcd stores.
    fn size_besides_records(&self, txn: &RoTxn<'_>, lease_bytes: u64) -> Result<u64> {
        let mut bytes = 0;
        for (table, tree) in Table::early().zip(&self.trees) {
            let size = tree.stat(txn).map_err(fault(&self.place, "size"))?;
            bytes += match table {
                // Except for the records, etcd has these in memory, or not at all.
                Table::Record | Table::Node | Table::Attach | Table::Dictionary | Table::Token => 0,
                Table::Lease => size.entries as u64 * lease_bytes,
                _ => ((size.leaf_pages + size.overflow_pages) * self.page_bytes) as u64,
            };
        }
        Ok(bytes)
    }
}

fn decode(row: &[u8]) -> Option<u64> {
    let bytes = u64::from_le_bytes(*row.first_chunk()?);
    (*row == encode(bytes)).then_some(bytes)
}

fn encode(bytes: u64) -> Vec<u8> {
    [bytes.to_le_bytes(), (!bytes).to_le_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::{super::Lmdb, *};
    use crate::backend::{Batch, Durable};

    #[test]
    fn sum_follows_all_changes_of_records_and_is_counted_again_if_missing() {
        let dir = tempfile::tempdir().unwrap();
        let lmdb = Lmdb::open_unsynced(&dir.path().join("state")).unwrap();
        let sum = || {
            lmdb.environment
                .file
                .etcd_size(&lmdb.environment.env.read_txn().unwrap())
                .unwrap()
        };
        let keys = || (0..3000_u16).map(u16::to_be_bytes);
        lmdb.commit(&mut |batch| {
            keys().try_for_each(|key| batch.append(Table::Record, &key, &[10; 72]))
        })
        .unwrap();
        assert_eq!(sum(), Some(3000 * 100));
        let mut change = |batch: &mut dyn Batch| {
            keys()
                .step_by(2)
                .chain([[0xff; 2]])
                .try_for_each(|key| batch.delete(Table::Record, &key))?;
            batch.put(Table::Attach, b"not counted", b"")?;
            batch.put(Table::Record, &[0, 1], &[10; 4082])
        };
        lmdb.commit(&mut change).unwrap();
        while lmdb.pack(10_000).unwrap() {}
        assert_eq!(sum(), Some(1499 * 100 + 4100));

        let file = &lmdb.environment.file;
        lmdb.environment
            .write(|txn| file.etcd_size.clear(txn).map_err(fault("", "clear")))
            .unwrap();
        assert_eq!(lmdb.sizes().unwrap().charged, lmdb.sizes().unwrap().in_use);
        lmdb.commit(&mut |_| Ok(())).unwrap();
        assert_eq!(sum(), Some(1499 * 100 + 4100));
    }

    #[test]
    fn count_checks_the_length_of_a_large_record_before_it_reads_it() {
        use std::{fs, os::unix::fs::FileExt};

        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("state");
        let lmdb = Lmdb::open(&path).unwrap();
        lmdb.commit(&mut |batch| {
            batch.put(Table::Record, b"large", &[0; 40_000])?;
            batch.put(Table::Record, b"next", &vec![0; 400_000])
        })
        .unwrap();
        // The first record grows by 64 KiB, into the pages of the second.
        let key_at = memchr::memmem::find(&fs::read(&path).unwrap(), b"large").unwrap();
        let file = fs::File::options().write(true).open(&path).unwrap();
        file.write_all_at(&[1], key_at as u64 - 6).unwrap();

        let txn = lmdb.environment.env.read_txn().unwrap();
        let of_count = lmdb.environment.file.count_etcd_size(&txn).unwrap_err();
        let disk = lmdb.read().unwrap();
        let of_read = disk.get(Table::Record, b"large").unwrap_err();
        assert_eq!(of_count.to_string(), of_read.to_string());
    }
}
