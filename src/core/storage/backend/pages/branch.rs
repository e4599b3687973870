//! Finds leaves through the branches above them, without reading the leaves.

use std::fs::File;

use super::{
    layout::{BRANCH, KEY_LENGTH_AT, Page, ROW_HEAD, Result, TreeHeader, damage, even, short},
    walk::read_at,
};

/// Searches the branches of one tree. It keeps those of its last search, so ascending keys read
/// each branch once.
pub(crate) struct LeafFinder<'a> {
    file: &'a File,
    root: u64,
    /// One branch for each level above the leaves, beginning with the root.
    path: Vec<Branch>,
}

/// Where a leaf is in its tree. Two leaves are neighbours if one ends where the other starts.
pub(crate) struct LeafPlace {
    pub page: u64,
    /// `None` for the first leaf.
    pub start: Option<Border>,
    /// `None` for the last leaf.
    pub end: Option<Border>,
}

/// The row of a branch whose key separates two neighbouring leaves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Border {
    branch: u64,
    row: usize,
}

/// A copy of a branch.
#[derive(Clone)]
struct Branch {
    /// `None` unless `bytes` is a checked page.
    page: Option<u64>,
    bytes: Vec<u8>,
    /// The row that the last search has followed.
    row: usize,
}

impl<'a> LeafFinder<'a> {
    /// Returns `None` if the tree is empty.
    ///
    /// `tree` is LMDB's record of the tree. A read transaction must keep its pages from being reused.
    pub(crate) fn new(file: &'a File, page_bytes: usize, tree: &[u8]) -> Result<Option<Self>> {
        let header = TreeHeader::read_checked(tree)?;
        let unread = || Branch {
            page: None,
            bytes: vec![0; page_bytes],
            row: 0,
        };
        Ok(header.depth.checked_sub(1).map(|levels| Self {
            file,
            root: header.root,
            path: (0..levels).map(|_| unread()).collect(),
        }))
    }

    /// Returns the place of the leaf in which `key` belongs. It checks the layout of each branch on
    /// the way.
    pub(crate) fn find(&mut self, key: &[u8]) -> Result<LeafPlace> {
        let mut place = LeafPlace {
            page: self.root,
            start: None,
            end: None,
        };
        for level in &mut self.path {
            let branch = level.load(self.file, place.page)?;
            let row = row_of(&branch, key)?;
            let border = |row| Border {
                branch: branch.number,
                row,
            };
            if row > 0 {
                place.start = Some(border(row));
            }
            if row + 1 < branch.rows {
                place.end = Some(border(row + 1));
            }
            place.page = branch.child(branch.row(row)?);
            level.row = row;
        }
        Ok(place)
    }

    /// Returns up to `leaves_max` leaves that follow the last found one in the same branch.
    pub(crate) fn following(&self, leaves_max: usize) -> Result<Vec<u64>> {
        let Some(Branch {
            page: Some(page),
            bytes,
            row,
        }) = self.path.last()
        else {
            return Ok(Vec::new());
        };
        let branch = Page::read(bytes, *page, BRANCH)?;
        let rows = (row + 1..branch.rows).take(leaves_max);
        rows.map(|row| Ok(branch.child(branch.row(row)?))).collect()
    }
}

impl Branch {
    /// Returns the branch at `page`. It is read and checked unless this is its copy.
    fn load(&mut self, file: &File, page: u64) -> Result<Page<'_>> {
        if self.page.take() != Some(page) {
            let offset = page.saturating_mul(self.bytes.len() as u64);
            read_at(file, &mut self.bytes, offset)?;
            let node_bytes = |at| even(ROW_HEAD + short(&self.bytes, at + KEY_LENGTH_AT));
            Page::read(&self.bytes, page, BRANCH)?.check_nodes(node_bytes)?;
        }
        self.page = Some(page);
        Page::read(&self.bytes, page, BRANCH)
    }
}

/// Returns the row of a branch that leads to `key`.
fn row_of(branch: &Page<'_>, key: &[u8]) -> Result<usize> {
    if branch.rows == 0 {
        return damage(format!("the branch at page {} has no rows", branch.number));
    }
    // The key of the first row is not used.
    let mut rows = 0..branch.rows;
    while rows.len() > 1 {
        let middle = rows.start.midpoint(rows.end);
        if branch.key(branch.row(middle)?)? <= key {
            rows.start = middle;
        } else {
            rows.end = middle;
        }
    }
    Ok(rows.start)
}
