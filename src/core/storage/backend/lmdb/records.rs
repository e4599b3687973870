//! The trees of [`Table::Record`]. Of any two, one has only lower keys than the other.
//!
//! Packing moves the records, in their order, to the end of the *front* tree. New records go to the
//! last tree.
//!
//! ```text
//! during a packing   3 8 9 14  ◄──  15 . . 21 . 30 31
//! during the next    3 9       ◄──  14 . 21             30 31 32 33
//! ```
//!
//! The third tree lets a packing begin before the last one has moved the newest records, which have
//! no gaps. At rest, one tree has all records. The order of the trees follows from their rows, so a
//! crash needs no recovery.

use heed::RoTxn;

use super::{
    super::{Result, Table, table::FURTHER_RECORD_TREES},
    environment::{OpenFile, fault},
    raw::{LmdbTree, RawValue},
};

/// Finds the tree of each record, for one write transaction.
pub(super) struct RecordTrees {
    /// Each tree except the last, with the highest key that belongs to it. Empty trees come first,
    /// with an empty key.
    bounded: Vec<(LmdbTree, Vec<u8>)>,
    last: LmdbTree,
    /// The position of the front in `bounded`.
    front: usize,
}

impl RecordTrees {
    pub(super) fn new(file: &OpenFile, txn: &RoTxn<'_>) -> Result<Self> {
        let mut trees = file.ordered_record_trees(txn)?;
        let (_, last) = trees.pop().expect("the records have trees");
        let mut bounded = Vec::new();
        for (_, tree) in trees {
            let row = tree.last(txn).map_err(fault(&file.place, "read"))?;
            bounded.push((tree, row.map_or_else(Vec::new, |(key, _)| key.to_vec())));
        }
        // A packing that has begun continues.
        let front = bounded.iter().position(|(_, end)| !end.is_empty());
        Ok(Self {
            front: front.unwrap_or(0),
            bounded,
            last,
        })
    }

    /// Returns the tree that has the record with this key, or would get it.
    pub(super) fn tree_of(&self, key: &[u8]) -> LmdbTree {
        let mut trees = self.bounded.iter();
        // On AMD's processors, glibc takes 100 ns to compare with a vector that has no memory.
        let found = trees.find(|(_, end)| !end.is_empty() && key <= end.as_slice());
        found.map_or(self.last, |(tree, _)| *tree)
    }

    /// Returns the lowest key that is above all keys of the front.
    pub(super) fn first_unmoved(&self) -> Vec<u8> {
        [&self.bounded[self.front].1[..], &[0]].concat()
    }

    /// Makes all keys up to this one belong to the front.
    pub(super) fn extend_front(&mut self, key: &[u8]) {
        key.clone_into(&mut self.bounded[self.front].1);
    }

    /// Begins a new packing if `key` is in the front already, and an empty tree is left.
    pub(super) fn begin_again_for(&mut self, key: &[u8]) {
        if key <= self.bounded[self.front].1.as_slice() {
            self.front = self.front.saturating_sub(1);
        }
    }
}

impl OpenFile {
    /// Returns the trees of a table, in the order of [`tree_names`]. A late table has none here.
    pub(super) fn trees_of(&self, table: Table) -> impl Iterator<Item = LmdbTree> {
        let further = match table {
            Table::Record => &self.further_records[..],
            _ => &[],
        };
        let first = self.trees.get(table as usize);
        first.into_iter().chain(further).copied()
    }

    /// Returns the trees of the records with their names, in the order of their keys. Empty ones come
    /// first.
    pub(super) fn ordered_record_trees(
        &self,
        txn: &RoTxn<'_>,
    ) -> Result<Vec<(&'static str, LmdbTree)>> {
        let mut trees = Vec::new();
        for (name, tree) in tree_names(Table::Record).zip(self.trees_of(Table::Record)) {
            let first = RawValue::first(txn, tree).map_err(fault(&self.place, "read"))?;
            trees.push((first, (name, tree)));
        }
        // A damaged key matters only if it is compared with another.
        let first_rows = || trees.iter().filter_map(|(first, _)| *first);
        if first_rows().count() > 1 {
            for (key, value) in first_rows() {
                self.checked_value(Table::Record, key, value)?;
            }
        }
        // In an empty file, the first tree comes last and gets the records. Reads try it first.
        trees.reverse();
        trees.sort_by_key(|(first, _)| first.map(|(key, _)| key));
        Ok(trees.into_iter().map(|(_, tree)| tree).collect())
    }
}

/// Returns the names of the trees of a table.
pub(super) fn tree_names(table: Table) -> impl Iterator<Item = &'static str> {
    let further = (table == Table::Record).then_some(FURTHER_RECORD_TREES);
    std::iter::once(table.name()).chain(further.into_iter().flatten())
}
