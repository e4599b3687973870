//! Reads from one commit.

use std::{
    cell::RefCell,
    hint::black_box,
    sync::{Arc, atomic::Ordering},
};

use quorate_platform::major_page_faults;

use super::{
    super::{Dictionaries, DurableRead, NodeCache, Result, Row, Rows, Table},
    environment::{Commit, Environment, OpenFile, Readers, fault},
    raw::{LmdbTree, RawValue, ReadTxn},
    read_ahead::{
        AROUND_NODE_BYTES, AROUND_RECORD_BYTES, ListReadAhead, read_around, request_values,
    },
    scan::TreeScan,
};
use crate::revision::Revision;

/// A record of this size is requested as a whole before it is read. For a smaller one that is
/// cached, the system call would cost too much.
const WHOLE_RECORD_BYTES: usize = 16 << 10;

pub(super) struct LmdbRead {
    /// `None` only while this is dropped.
    txn: Option<ReadTxn>,
    file: Arc<OpenFile>,
    readers: Arc<Readers>,
    /// Marks the commit as being read.
    commit: Arc<Commit>,
    read_ahead: RefCell<ListReadAhead>,
}

impl Drop for LmdbRead {
    fn drop(&mut self) {
        if let Some(txn) = self.txn.take() {
            self.readers.keep_idle(&self.commit, txn);
        }
    }
}

impl LmdbRead {
    pub(super) fn begin(environment: &Environment) -> Result<Self> {
        let Environment { file, readers, .. } = environment;
        let (commit, txn) = environment.read().map_err(fault(&file.place, "read"))?;
        Ok(Self {
            txn: Some(txn),
            file: Arc::clone(file),
            readers: Arc::clone(readers),
            commit,
            read_ahead: RefCell::default(),
        })
    }

    pub(super) fn txn(&self) -> &ReadTxn {
        self.txn.as_ref().expect("only dropping takes it")
    }

    fn trees_of(&self, table: Table) -> impl Iterator<Item = LmdbTree> {
        let late = self.commit.late.and_then(|late| late.of(table));
        self.file.trees_of(table).chain(late)
    }

    /// Requests the pages near a value, if they are likely to be needed.
    fn read_near(&self, table: Table, value: &[u8]) {
        let is_preloading = || self.file.is_preloading.load(Ordering::Relaxed);
        if table == Table::Record && value.len() >= WHOLE_RECORD_BYTES {
            request_values(&[value]);
        }
        match table {
            Table::Record if is_preloading() => read_around(value, AROUND_RECORD_BYTES),
            Table::Record => self.read_ahead.borrow_mut().visit(value),
            Table::Node if is_preloading() => read_around(value, AROUND_NODE_BYTES),
            _ => {}
        }
    }

    /// Returns the stored bytes of a record, without reading or checking them.
    fn unchecked_record(&self, key: &[u8]) -> Result<Option<&[u8]>> {
        for tree in self.file.trees_of(Table::Record) {
            let found = RawValue::get(self.txn(), tree, key);
            if let Some(value) = found.map_err(fault(&self.file.place, "read"))? {
                return Ok(Some(value.bytes()));
            }
        }
        Ok(None)
    }

    /// Requests the leaves of the records with these sorted keys. It then requests the first
    /// `bytes_each` of those that are too large for a leaf, up to about `bytes_max`, and returns
    /// their number.
    pub(super) fn request_records(
        &self,
        keys: &[impl AsRef<[u8]>],
        bytes_each: usize,
        bytes_max: usize,
    ) -> Result<usize> {
        self.file.request_records(self.txn(), keys);
        let mut large = Vec::new();
        let mut bytes = 0;
        for key in keys {
            if bytes > bytes_max {
                break;
            }
            if let Some(record) = self.unchecked_record(key.as_ref())?
                && record.len() > self.file.page_bytes / 3
            {
                let wanted = &record[..record.len().min(bytes_each)];
                bytes += wanted.len();
                large.push(wanted);
            }
        }
        request_values(&large);
        Ok(large.len())
    }
}

impl DurableRead for LmdbRead {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        for tree in self.trees_of(table) {
            let found =
                RawValue::get(self.txn(), tree, key).map_err(fault(&self.file.place, "read"))?;
            if let Some(value) = found {
                self.read_near(table, value.bytes());
                return self.file.checked_value(table, key, value).map(Some);
            }
        }
        Ok(None)
    }

    fn request(&self, table: Table, key: &[u8]) -> Result<()> {
        for tree in self.trees_of(table) {
            let found =
                RawValue::get(self.txn(), tree, key).map_err(fault(&self.file.place, "read"))?;
            if let Some(value) = found {
                read_around(value.bytes(), rustix::param::page_size());
            }
        }
        Ok(())
    }

    fn are_puts_cold(&self, revisions: &[Revision]) -> Result<bool> {
        let faults = major_page_faults();
        for revision in revisions {
            let record = self.unchecked_record(revision.record_key(false).as_ref())?;
            black_box(record.and_then(<[u8]>::first).copied());
            if major_page_faults() > faults {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn request_puts(&self, revisions: &[Revision], bytes_max: usize) -> Result<()> {
        let keys: Vec<_> = revisions.iter().map(|at| at.record_key(false)).collect();
        self.request_records(&keys, usize::MAX, bytes_max).map(drop)
    }

    fn scan(&self, table: Table, from: &[u8]) -> Result<Rows<'_>> {
        let scan = |tree| TreeScan::new(&self.file, self.txn(), table, tree, from);
        if table != Table::Record {
            let Some(tree) = self.file.tree(table, self.commit.late) else {
                return Ok(Box::new(std::iter::empty()));
            };
            return Ok(Box::new(scan((table.name(), tree))?));
        }
        let trees = self.file.ordered_record_trees(self.txn())?;
        let scans = trees.into_iter().map(scan);
        Ok(Box::new(
            scans.collect::<Result<Vec<_>>>()?.into_iter().flatten(),
        ))
    }

    fn etcd_size(&self) -> Result<Option<u64>> {
        if self.file.is_etcd_size_wrong.load(Ordering::Relaxed) {
            return Ok(None);
        }
        self.file.etcd_size(self.txn())
    }

    fn discard_etcd_size(&self) {
        self.file.is_etcd_size_wrong.store(true, Ordering::Relaxed);
    }

    fn row_count(&self, table: Table) -> Result<Option<u64>> {
        let mut rows = 0;
        for tree in self.trees_of(table) {
            rows += tree
                .len(self.txn())
                .map_err(fault(&self.file.place, "read"))?;
        }
        Ok(Some(rows))
    }

    fn dictionaries(&self) -> &Dictionaries {
        &self.file.dictionaries
    }

    fn node_cache(&self) -> Option<&NodeCache> {
        self.commit.node_cache(self.txn())
    }

    fn last(&self, table: Table) -> Result<Option<Row<'_>>> {
        let tree = match table {
            Table::Record => {
                let trees = self.file.ordered_record_trees(self.txn())?;
                trees.last().map(|(_, tree)| *tree)
            }
            _ => self.file.tree(table, self.commit.late),
        };
        let Some(tree) = tree else {
            return Ok(None);
        };
        let last = self
            .txn()
            .last_row(tree)
            .map_err(fault(&self.file.place, "read"))?;
        let Some(row) = last else {
            return Ok(None);
        };
        let value = self.file.checked_value(table, row.key(), row.value())?;
        Ok(Some((row.key(), value)))
    }
}
