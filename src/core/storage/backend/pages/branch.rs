//! Finds leaves through the branches above them, without reading the leaves.

use std::fs::File;

use super::{
    layout::{BRANCH, Page, Result, TreeHeader, damage},
    walk::read_at,
};

/// A page of a tree, as the branch above it describes it.
#[derive(Debug)]
pub(crate) struct PageLink {
    pub page: u64,
    /// Its keys are below this one. `None` for the last page of its level.
    end: Option<Vec<u8>>,
}

impl PageLink {
    /// Whether `key` belongs in a later page.
    pub(crate) fn is_before(&self, key: &[u8]) -> bool {
        self.end.as_ref().is_some_and(|end| **end <= *key)
    }
}

/// Returns the leaf in which `key` belongs, and the following leaves of the same branch. The result
/// is empty if the tree is.
///
/// `tree` is LMDB's record of the tree. A read transaction must keep its pages from being reused.
pub(crate) fn leaves_from(
    file: &File,
    page_bytes: usize,
    tree: &[u8],
    key: &[u8],
) -> Result<Vec<PageLink>> {
    let header = TreeHeader::read_checked(tree)?;
    if header.depth == 0 {
        return Ok(Vec::new());
    }
    let mut bytes = vec![0; page_bytes];
    let mut level = vec![PageLink {
        page: header.root,
        end: None,
    }];
    for _ in 1..header.depth {
        let branch = level.swap_remove(0);
        read_at(
            file,
            &mut bytes,
            branch.page.saturating_mul(page_bytes as u64),
        )?;
        level = children_from(&Page::read(&bytes, branch.page, BRANCH)?, branch.end, key)?;
    }
    Ok(level)
}

/// Returns the child of a branch in which `key` belongs, and the following ones. The last one ends
/// at `end`.
fn children_from(branch: &Page<'_>, mut end: Option<Vec<u8>>, key: &[u8]) -> Result<Vec<PageLink>> {
    let mut children = Vec::new();
    for row in (0..branch.rows).rev() {
        let at = branch.row(row)?;
        let start = branch.key(at)?;
        children.push(PageLink {
            page: branch.child(at),
            end: end.replace(start.to_vec()),
        });
        // The key of the first child is not used.
        if row == 0 || start <= key {
            children.reverse();
            return Ok(children);
        }
    }
    damage(format!("the branch at page {} has no rows", branch.number))
}
