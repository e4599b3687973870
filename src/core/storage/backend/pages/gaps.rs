//! Estimates the gaps in the leaves of a tree from a sample, without reading all of them.
//!
//! The sample is spread evenly over the children of each branch. A leaf below a full branch stands
//! for more leaves than one below a nearly empty branch, so each has a weight.

use std::{
    fs::File,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
};

use super::{
    layout::{BRANCH, LEAF, PAGE_HEAD, Page, Result, TreeHeader},
    leaf::node_bytes,
    walk::read_at,
};

/// About this many leaves are read, which gives an error of a few percent.
const SAMPLED_LEAVES: usize = 256;

/// Returns about how many fewer leaves a tree would have if all its rows were appended again.
///
/// `tree` is LMDB's record of the tree. A read transaction must keep its pages from being reused.
pub(crate) fn surplus_leaves(file: &File, page_bytes: usize, tree: &[u8]) -> Result<usize> {
    let header = TreeHeader::read_checked(tree)?;
    let mut sample = Sample {
        file,
        page_bytes,
        surplus: 0.0,
        free_bytes: 0,
    };
    if header.depth > 0 {
        sample.add_subtree(header.root, header.depth, SAMPLED_LEAVES, 1.0)?;
    }
    Ok(sample.surplus.max(0.0) as usize)
}

/// Packs the rows of the sampled leaves into imaginary new ones.
struct Sample<'a> {
    file: &'a File,
    page_bytes: usize,
    /// The weight of the sampled leaves, less that of the new ones.
    surplus: f64,
    /// The space that is left in the last new leaf.
    free_bytes: usize,
}

impl Sample<'_> {
    /// Adds about this many `leaves` of the subtree at `page`, which stands for `weight` subtrees.
    fn add_subtree(&mut self, page: u64, depth: u16, leaves: usize, weight: f64) -> Result<()> {
        let mut bytes = vec![0; self.page_bytes];
        let offset = page.saturating_mul(self.page_bytes as u64);
        read_at(self.file, &mut bytes, offset)?;
        if depth == 1 {
            return self.add_leaf(&Page::read(&bytes, page, LEAF)?, weight);
        }
        let branch = Page::read(&bytes, page, BRANCH)?;
        let parts = branch.rows.min(leaves);
        for part in 0..parts {
            let first = part * branch.rows / parts;
            let children = (part + 1) * branch.rows / parts - first;
            // A fixed position in each part would miss gaps that recur at the same distance.
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one((page, part));
            let child = branch.child(branch.row(first + hash as usize % children)?);
            let child_weight = weight * children as f64;
            self.add_subtree(child, depth - 1, leaves.div_ceil(parts), child_weight)?;
        }
        Ok(())
    }

    fn add_leaf(&mut self, leaf: &Page<'_>, weight: f64) -> Result<()> {
        self.surplus += weight;
        for row in 0..leaf.rows {
            // Each row also has two bytes in the node table.
            let needed = 2 + node_bytes(leaf.bytes, leaf.row(row)?);
            if needed > self.free_bytes {
                self.surplus -= weight;
                self.free_bytes = self.page_bytes - PAGE_HEAD;
            }
            self.free_bytes = self.free_bytes.saturating_sub(needed);
        }
        Ok(())
    }
}
