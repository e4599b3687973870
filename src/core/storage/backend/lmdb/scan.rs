//! Scans one tree, and checks that damage hides no row.
//!
//! A row's checksum shows that the row is right, but not that it is the right row. LMDB follows a
//! damaged page without an error, and so skips or repeats rows. Therefore a scan also checks:
//!
//! - the layout of each leaf, and of the branches above it;
//! - that the keys of the branches lead to each leaf, and make it the neighbour of the one before;
//! - the order of the keys, including that of the row before its start.

use super::{
    super::{
        BackendError, Result, Row, Table,
        pages::{self, Border, LeafFinder, page_error},
    },
    environment::{OpenFile, fault},
    leaf_requests::LeafRequests,
    raw::{LmdbTree, MappedRow, MappedRows, ReadTxn},
    read_ahead::ReadAhead,
    rows::{checked_joined_row, checked_row},
};

/// Checked rows of one tree.
pub(super) struct TreeScan<'a> {
    file: &'a OpenFile,
    table: Table,
    /// `None` after the last row.
    rows: Option<MappedRows<'a>>,
    /// The first row, which is read in advance, until it is returned.
    first: Option<Row<'a>>,
    /// The number of rows that LMDB has recorded for the tree. `None` if the scan covers a part.
    counted: Option<u64>,
    found: u64,
    /// The key of the last checked row.
    last_key: Option<&'a [u8]>,
    /// `None` if the tree is empty.
    finder: Option<LeafFinder<'a>>,
    /// The last checked leaf.
    leaf: &'a [u8],
    /// Where the next leaf must start. `None` before the first leaf of the tree, and in its last.
    border: Option<Border>,
    read_ahead: ReadAhead,
    leaf_requests: LeafRequests,
    value_requests: LeafRequests,
}

impl<'a> TreeScan<'a> {
    /// Returns the rows from `from` on, in a tree of `table` that is given with its name.
    pub(super) fn new(
        file: &'a OpenFile,
        txn: &'a ReadTxn,
        table: Table,
        (name, tree): (&str, LmdbTree),
        from: &[u8],
    ) -> Result<Self> {
        let fault = fault(&file.place, "read");
        let mut scan = Self {
            file,
            table,
            rows: Some(txn.rows_from(tree, from).map_err(&fault)?),
            first: None,
            counted: None,
            found: 0,
            last_key: None,
            finder: file.leaf_finder(txn, name)?,
            leaf: &[],
            border: None,
            read_ahead: ReadAhead::default(),
            leaf_requests: LeafRequests::default(),
            value_requests: LeafRequests::default(),
        };
        if from.is_empty() {
            scan.counted = Some(tree.len(txn).map_err(&fault)?);
        } else if let Some(before) = txn.row_before(tree, from).map_err(&fault)? {
            // A search skips the wanted row if its key is damaged, and then finds an older version
            // or none. So the scan begins one row earlier.
            scan.begin_at(before)?;
            if before.key() >= from {
                return Err(BackendError::damaged(table, from));
            }
        }
        scan.first = scan.advance()?;
        if scan.first.is_some_and(|(key, _)| key < from) {
            return Err(BackendError::damaged(table, from));
        }
        Ok(scan)
    }

    /// Checks a row before which the tree may have other leaves.
    fn begin_at(&mut self, row: MappedRow<'a>) -> Result<()> {
        if let Some(finder) = &mut self.finder
            && row.leaf().is_some()
        {
            let place = finder.find(row.key());
            self.border = place
                .map_err(|error| page_error(error, &self.file.place))?
                .start;
        }
        self.check(row).map(drop)
    }

    #[inline]
    fn advance(&mut self) -> Result<Option<Row<'a>>> {
        let Some(row) = self.rows.as_mut().and_then(Iterator::next) else {
            self.rows = None;
            return self.check_end().map(|()| None);
        };
        self.found += 1;
        self.check(row.map_err(fault(&self.file.place, "read"))?)
            .map(Some)
    }

    /// Checks that no rows are left. Each error is reported once.
    fn check_end(&mut self) -> Result<()> {
        if self.border.take().is_some() {
            return Err(self.broken_link(self.leaf));
        }
        match self.counted.take().filter(|counted| *counted != self.found) {
            Some(counted) => Err(BackendError::RowCount {
                table: self.table.name(),
                counted,
                found: self.found,
            }),
            None => Ok(()),
        }
    }

    /// Checks a row that LMDB has returned.
    #[inline]
    fn check(&mut self, row: MappedRow<'a>) -> Result<Row<'a>> {
        let key = row.key();
        let stored = row.value().bytes();
        if !self.leaf.as_ptr_range().contains(&key.as_ptr()) {
            self.enter_leaf(row)?;
        }
        if self.last_key.replace(key) >= Some(key) {
            return Err(BackendError::damaged(self.table, key));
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
        let (Some(leaf), Some(finder)) = (row.leaf(), &mut self.finder) else {
            return Ok(());
        };
        let in_file = |error| page_error(error, &self.file.place);
        pages::check_leaf(leaf).map_err(in_file)?;
        let place = finder.find(row.key()).map_err(in_file)?;
        if place.page != pages::page_number(leaf) || place.start != self.border {
            return Err(self.broken_link(leaf));
        }
        self.leaf = leaf;
        self.border = place.end;

        self.read_ahead.visit(leaf);
        let wanted = self.leaf_requests.enter();
        if wanted > 0 && !self.read_ahead.is_dense() {
            let requested = self.file.request_leaves_after(finder, wanted);
            self.leaf_requests.requested(requested);
        }
        Ok(())
    }

    /// Returns the error for a leaf that the branches do not put where the scan has found it.
    fn broken_link(&self, leaf: &[u8]) -> BackendError {
        BackendError::DamagedFile {
            path: self.file.place.clone(),
            detail: format!(
                "table {}: the leaf at page {} is not linked to its neighbours",
                self.table.name(),
                pages::page_number(leaf)
            ),
        }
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
