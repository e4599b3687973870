//! Reads from one commit, and checks that damage hides no row.
//!
//! A row's checksum shows that the row is right, but not that it is the right row. So a scan also
//! checks the layout of each leaf, and the row before its start.

use std::{ops::Bound, ptr, sync::Arc};

use heed::{RoRange, types::Bytes as Raw};

use super::{
    super::{BackendError, Dictionaries, DurableRead, NodeCache, Result, Row, Rows, Table, pages},
    environment::{Commit, Environment, OpenFile, ReadTxn, Readers, Tree, fault, page_error},
    read_ahead::ReadAhead,
    rows::{checked, checked_joined_row, checked_row},
};

pub(crate) struct LmdbRead {
    /// `None` only while this is dropped.
    txn: Option<ReadTxn>,
    file: Arc<OpenFile>,
    readers: Arc<Readers>,
    /// Marks the commit as being read.
    commit: Arc<Commit>,
}

impl Drop for LmdbRead {
    fn drop(&mut self) {
        self.txn
            .take()
            .into_iter()
            .for_each(|txn| self.readers.keep_idle(&self.commit, txn));
    }
}

impl LmdbRead {
    pub(crate) fn begin(
        Environment {
            env, file, readers, ..
        }: &Environment,
    ) -> Result<Self> {
        // This is loaded first, so the transaction may count as older than it is, but never newer.
        let commit = readers.newest.load_full();
        let txn = readers
            .take_idle(&commit)
            .map_or_else(|| env.clone().static_read_txn(), Ok);
        Ok(Self {
            txn: Some(txn.map_err(fault(&file.place, "read"))?),
            file: Arc::clone(file),
            readers: Arc::clone(readers),
            commit,
        })
    }

    pub(crate) fn txn(&self) -> &ReadTxn {
        self.txn.as_ref().expect("only dropping takes it")
    }

    /// Returns the rows of one tree from `from` on.
    pub(crate) fn scan_tree(&self, table: Table, tree: Tree, from: &[u8]) -> Result<TreeScan<'_>> {
        // LMDB does not accept an empty key.
        let start = if from.is_empty() {
            Bound::Unbounded
        } else {
            Bound::Included(from)
        };
        let rows = tree
            .range(self.txn(), &(start, Bound::Unbounded))
            .map_err(fault(&self.file.place, "read"))?;
        let mut scan = TreeScan {
            file: &self.file,
            table,
            rows: Some(rows),
            first: None,
            counted: None,
            found: 0,
            leaf: &[],
            read_ahead: ReadAhead::default(),
        };
        scan.counted = from
            .is_empty()
            .then(|| tree.len(self.txn()))
            .transpose()
            .map_err(fault(&self.file.place, "read"))?;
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
                let row = tree
                    .get_lower_than(self.txn(), from)
                    .map_err(fault(&self.file.place, "read"))?;
                row.map(|row| scan.check(row)).transpose()?
            }
        };
        if before.is_some_and(|(key, _)| key >= from)
            || scan.first.is_some_and(|(key, _)| key < from)
        {
            return Err(BackendError::Damaged {
                table: table.name(),
                key: from.to_vec(),
            });
        }
        Ok(scan)
    }
}

impl DurableRead for LmdbRead {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        let second = self.file.second_records.filter(|_| table == Table::Record);
        for tree in [self.file.trees[table as usize], second]
            .into_iter()
            .flatten()
        {
            if let Some(stored) = tree
                .get(self.txn(), key)
                .map_err(fault(&self.file.place, "read"))?
            {
                self.file.check_length(stored)?;
                return checked(table, key, stored).map(Some);
            }
        }
        Ok(None)
    }

    fn scan(&self, table: Table, from: &[u8]) -> Result<Rows<'_>> {
        Ok(match self.file.trees_of(self.txn(), table)? {
            [Some(front), Some(back)] => Box::new(
                self.scan_tree(table, front, from)?
                    .chain(self.scan_tree(table, back, from)?),
            ),
            [None, Some(tree)] => Box::new(self.scan_tree(table, tree, from)?),
            [_, None] => Box::new(std::iter::empty()),
        })
    }

    fn row_count(&self, table: Table) -> Result<Option<u64>> {
        let counts = self
            .file
            .trees_of(self.txn(), table)?
            .into_iter()
            .flatten()
            .map(|tree| tree.len(self.txn()));
        counts
            .sum::<heed::Result<_>>()
            .map(Some)
            .map_err(fault(&self.file.place, "read"))
    }

    fn dictionaries(&self) -> &Dictionaries {
        &self.file.dictionaries
    }

    fn node_cache(&self) -> Option<&NodeCache> {
        self.commit.node_cache(self.txn())
    }

    fn last(&self, table: Table) -> Result<Option<Row<'_>>> {
        let [_, Some(tree)] = self.file.trees_of(self.txn(), table)? else {
            return Ok(None);
        };
        let row = tree
            .last(self.txn())
            .map_err(fault(&self.file.place, "read"))?;
        row.map(|row| {
            self.file
                .check_length(row.1)
                .and_then(|()| checked_row(table, row))
        })
        .transpose()
    }
}

impl OpenFile {
    /// Checks the length of a large value. Reading beyond the file would kill the process.
    pub(super) fn check_length(&self, stored: &[u8]) -> Result<()> {
        if stored.len() <= self.page_bytes {
            return Ok(());
        }
        let start = ptr::with_exposed_provenance(stored.as_ptr().addr() - pages::PAGE_HEAD);
        // SAFETY: each value of LMDB lies in a page, behind that page's header.
        #[expect(unsafe_code, reason = "LMDB has no interface to its pages")]
        let head = unsafe { std::slice::from_raw_parts(start, pages::PAGE_HEAD) };
        pages::check_large_value(head, self.page_bytes, stored.len())
            .map_err(|error| page_error(error, &self.place))
    }

    /// Returns the page in which a key or value of a read transaction begins. `None` for a file
    /// from a system with larger pages, where the address does not show that.
    fn page_of<'a>(&self, bytes: &'a [u8]) -> Option<&'a [u8]> {
        if self.page_bytes > rustix::param::page_size() {
            return None;
        }
        let start = ptr::with_exposed_provenance(bytes.as_ptr().addr() & !(self.page_bytes - 1));
        // SAFETY: the rows of a read transaction point into the memory map. These bytes are in the
        // same page of the system, and LMDB does not change the page while the transaction is open.
        #[expect(unsafe_code, reason = "LMDB has no interface to its pages")]
        Some(unsafe { std::slice::from_raw_parts(start, self.page_bytes) })
    }
}

/// Checked rows of one tree.
pub(crate) struct TreeScan<'a> {
    file: &'a OpenFile,
    table: Table,
    /// `None` after the last row.
    rows: Option<RoRange<'a, Raw, Raw>>,
    first: Option<Row<'a>>,
    /// The number of rows that LMDB has recorded for the tree. `None` if the scan covers a part.
    counted: Option<u64>,
    found: u64,
    /// The last checked leaf.
    leaf: &'a [u8],
    read_ahead: ReadAhead,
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
    fn check(&mut self, (key, stored): Row<'a>) -> Result<Row<'a>> {
        if !self.leaf.as_ptr_range().contains(&key.as_ptr()) {
            self.enter_leaf(key)?;
        }
        let start = key.as_ptr().addr().wrapping_sub(self.leaf.as_ptr().addr());
        if key.as_ptr_range().end == stored.as_ptr()
            && let Some(row) = self
                .leaf
                .get(start..)
                .and_then(|rest| rest.get(..key.len() + stored.len()))
        {
            return checked_joined_row(self.table, row, key.len());
        }
        // A large value has its own pages.
        self.file.check_length(stored)?;
        self.read_ahead.visit(stored);
        checked_row(self.table, (key, stored))
    }

    #[inline(never)]
    fn enter_leaf(&mut self, key: &'a [u8]) -> Result<()> {
        let Some(leaf) = self.file.page_of(key) else {
            return Ok(());
        };
        pages::check_leaf(leaf).map_err(|error| page_error(error, &self.file.place))?;
        self.read_ahead.visit(leaf);
        self.leaf = leaf;
        Ok(())
    }
}

impl<'a> Iterator for TreeScan<'a> {
    type Item = Result<Row<'a>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.first
            .take()
            .map(Ok)
            .or_else(|| self.advance().transpose())
    }
}
