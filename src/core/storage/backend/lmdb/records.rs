//! The two trees of [`Table::Record`]. All keys of one are below all keys of the other.
//!
//! ```text
//! front: 3 8 9 14      ◄── packing moves rows ──      back: 15 . . 21 . 30 31 ◄── new records
//! ```
//!
//! The front is empty unless the records are being packed. When the back is empty, the trees have
//! changed their roles. So the roles follow from the rows, and a crash needs no recovery.

use heed::RoTxn;

use super::{
    super::{Result, Table},
    environment::{OpenFile, Tree, fault},
    rows::checked_row,
};

#[derive(Clone, Copy)]
pub(crate) struct RecordTrees {
    pub front: Tree,
    pub back: Tree,
}

impl OpenFile {
    /// Returns the trees of a table, in the order of their keys.
    pub(super) fn trees_of(&self, txn: &RoTxn<'_>, table: Table) -> Result<[Option<Tree>; 2]> {
        let (Table::Record, Some(one), Some(other)) =
            (table, self.trees[table as usize], self.second_records)
        else {
            return Ok([None, self.trees[table as usize]]);
        };
        let first = |tree: Tree| tree.first(txn).map_err(fault(&self.place, "read"));
        let is_ordered = match (first(one)?, first(other)?) {
            (Some(one), Some(other)) => checked_row(table, one)?.0 < checked_row(table, other)?.0,
            (_, other) => other.is_some(),
        };
        Ok(if is_ordered {
            [Some(one), Some(other)]
        } else {
            [Some(other), Some(one)]
        })
    }

    pub(super) fn record_trees(&self, txn: &RoTxn<'_>) -> Result<RecordTrees> {
        let [front, back] = self
            .trees_of(txn, Table::Record)?
            .map(|tree| tree.expect("a writable file has every tree"));
        Ok(RecordTrees { front, back })
    }
}
