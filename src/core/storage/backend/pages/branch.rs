//! Finds leaves through the branches above them, without reading the leaves.

use std::fs::File;

use super::{
    layout::{BRANCH, Page, Result, TreeHeader, damage},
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

/// A copy of a branch.
#[derive(Clone)]
struct Branch {
    /// `None` if `bytes` is not a whole page.
    page: Option<u64>,
    bytes: Vec<u8>,
}

impl<'a> LeafFinder<'a> {
    /// Returns `None` if the tree is empty.
    ///
    /// `tree` is LMDB's record of the tree. A read transaction must keep its pages from being reused.
    pub(crate) fn new(file: &'a File, page_bytes: usize, tree: &[u8]) -> Result<Option<Self>> {
        let header = TreeHeader::read_checked(tree)?;
        let unread = Branch {
            page: None,
            bytes: vec![0; page_bytes],
        };
        Ok(header.depth.checked_sub(1).map(|levels| Self {
            file,
            root: header.root,
            path: vec![unread; levels.into()],
        }))
    }

    /// Returns the leaf in which `key` belongs, and up to `following_max` of those after it in the
    /// same branch.
    pub(crate) fn leaves_from(&mut self, key: &[u8], following_max: usize) -> Result<Vec<u64>> {
        let mut page = self.root;
        let mut lowest = None;
        for branch in &mut self.path {
            let branch = branch.load(self.file, page)?;
            let row = row_of(&branch, key)?;
            page = branch.child(branch.row(row)?);
            lowest = Some((branch, row));
        }
        let Some((branch, row)) = lowest else {
            return Ok(vec![self.root]);
        };
        let rows = (row..branch.rows).take(following_max.saturating_add(1));
        rows.map(|row| Ok(branch.child(branch.row(row)?))).collect()
    }
}

impl Branch {
    /// Returns the branch at `page`. It is read unless this is its copy.
    fn load(&mut self, file: &File, page: u64) -> Result<Page<'_>> {
        if self.page.take() != Some(page) {
            let offset = page.saturating_mul(self.bytes.len() as u64);
            read_at(file, &mut self.bytes, offset)?;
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
