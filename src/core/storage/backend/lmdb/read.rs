//! Reads from one commit, and checks that damage hides no row.
//!
//! A row's checksum shows that the row is right, but not that it is the right row. So a scan also
//! checks the layout of each leaf, and the row before its start.

use std::{
    cell::RefCell,
    hint::black_box,
    sync::{Arc, atomic::Ordering},
};

use quorate_platform::major_page_faults;

use super::{
    super::{BackendError, Dictionaries, DurableRead, NodeCache, Result, Row, Rows, Table, pages},
    environment::{Commit, Environment, OpenFile, Readers, fault},
    leaf_requests::LeafRequests,
    raw::{LmdbTree, MappedRow, MappedRows, RawValue, ReadTxn},
    read_ahead::{
        AROUND_NODE_BYTES, AROUND_RECORD_BYTES, ListReadAhead, ReadAhead, read_around,
        request_values,
    },
    rows::{checked_joined_row, checked_row},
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
    pub(super) fn begin(
        Environment {
            env, file, readers, ..
        }: &Environment,
    ) -> Result<Self> {
        // This is loaded first, so the transaction may count as older than it is, but never newer.
        let commit = readers.newest.load_full();
        let txn = match readers.take_idle(&commit) {
            Some(idle) => idle,
            None => ReadTxn::begin(env).map_err(fault(&file.place, "read"))?,
        };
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

    /// Returns the rows of one tree from `from` on.
    fn scan_tree(&self, table: Table, tree: LmdbTree, from: &[u8]) -> Result<TreeScan<'_>> {
        let rows = self
            .txn()
            .rows_from(tree, from)
            .map_err(fault(&self.file.place, "read"))?;
        let mut scan = TreeScan {
            file: &self.file,
            txn: self.txn(),
            table,
            rows: Some(rows),
            first: None,
            counted: None,
            found: 0,
            leaf: &[],
            read_ahead: ReadAhead::default(),
            leaf_requests: LeafRequests::default(),
            value_requests: LeafRequests::default(),
        };
        if from.is_empty() {
            scan.counted = Some(
                tree.len(self.txn())
                    .map_err(fault(&self.file.place, "read"))?,
            );
        }
        scan.first = scan.advance()?;
        if from.is_empty() {
            return Ok(scan);
        }
        // A search skips the wanted row if its key is damaged, and then finds an older version or
        // none. So the row before the result is verified too.
        let before = match scan
            .first
            .and_then(|(key, _)| pages::row_before(scan.leaf, key))
        {
            Some(row) => Some(checked_row(table, row)?),
            None => {
                let row = self
                    .txn()
                    .row_before(tree, from)
                    .map_err(fault(&self.file.place, "read"))?;
                row.map(|row| scan.check(row)).transpose()?
            }
        };
        let begins_late = before.is_some_and(|(key, _)| key >= from);
        let begins_early = scan.first.is_some_and(|(key, _)| key < from);
        if begins_late || begins_early {
            return Err(BackendError::damaged(table, from));
        }
        Ok(scan)
    }
}

impl DurableRead for LmdbRead {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        for tree in self.file.trees_of(table) {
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
        for tree in self.file.trees_of(table) {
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
        if table != Table::Record {
            let tree = self.file.trees[table as usize];
            return Ok(Box::new(self.scan_tree(table, tree, from)?));
        }
        let trees = self.file.ordered_record_trees(self.txn())?.into_iter();
        let scans = trees.map(|tree| self.scan_tree(table, tree, from));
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
        for tree in self.file.trees_of(table) {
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
                *trees.last().expect("the records have trees")
            }
            _ => self.file.trees[table as usize],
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

/// Checked rows of one tree.
struct TreeScan<'a> {
    file: &'a OpenFile,
    txn: &'a ReadTxn,
    table: Table,
    /// `None` after the last row.
    rows: Option<MappedRows<'a>>,
    /// The first row, which is read in advance, until it is returned.
    first: Option<Row<'a>>,
    /// The number of rows that LMDB has recorded for the tree. `None` if the scan covers a part.
    counted: Option<u64>,
    found: u64,
    /// The last checked leaf.
    leaf: &'a [u8],
    read_ahead: ReadAhead,
    leaf_requests: LeafRequests,
    value_requests: LeafRequests,
}

impl<'a> TreeScan<'a> {
    #[inline]
    fn advance(&mut self) -> Result<Option<Row<'a>>> {
        let Some(row) = self.rows.as_mut().and_then(Iterator::next) else {
            self.rows = None;
            return match self.counted.take().filter(|counted| *counted != self.found) {
                Some(counted) => Err(BackendError::RowCount {
                    table: self.table.name(),
                    counted,
                    found: self.found,
                }),
                None => Ok(None),
            };
        };
        self.found += 1;
        self.check(row.map_err(fault(&self.file.place, "read"))?)
            .map(Some)
    }

    /// Checks a row that LMDB has returned.
    #[inline]
    fn check(&mut self, row: MappedRow<'a>) -> Result<Row<'a>> {
        let key = row.key();
        let stored = row.value().bytes();
        if !self.leaf.as_ptr_range().contains(&key.as_ptr()) {
            self.enter_leaf(row)?;
        }
        let start = key.as_ptr().addr().wrapping_sub(self.leaf.as_ptr().addr());
        let value_follows_key = key.as_ptr_range().end == stored.as_ptr();
        if value_follows_key
            && let Some(row) = self
                .leaf
                .get(start..)
                .and_then(|rest| rest.get(..key.len() + stored.len()))
        {
            return checked_joined_row(self.table, row, key.len());
        }
        // A large value has its own pages.
        self.file.check_length(row.value())?;
        self.read_ahead.visit(stored);
        let wanted = self.value_requests.enter();
        if wanted > 0 && !self.read_ahead.is_dense() && !self.leaf.is_empty() {
            let requested = self.file.request_values_after(self.leaf, key, wanted);
            self.value_requests.requested(requested);
        }
        checked_row(self.table, (key, stored))
    }

    #[inline(never)]
    fn enter_leaf(&mut self, row: MappedRow<'a>) -> Result<()> {
        let Some(leaf) = row.leaf() else {
            return Ok(());
        };
        pages::check_leaf(leaf).map_err(|error| pages::page_error(error, &self.file.place))?;
        self.read_ahead.visit(leaf);
        self.leaf = leaf;
        let wanted = self.leaf_requests.enter();
        if wanted > 0 && !self.read_ahead.is_dense() {
            let current = (pages::page_number(leaf), row.key());
            let requested = self
                .file
                .request_leaves_after(self.txn, self.table, current, wanted);
            self.leaf_requests.requested(requested);
        }
        Ok(())
    }
}

impl<'a> Iterator for TreeScan<'a> {
    type Item = Result<Row<'a>>;

    fn next(&mut self) -> Option<Self::Item> {
        match self.first.take() {
            Some(first) => Some(Ok(first)),
            None => self.advance().transpose(),
        }
    }
}
