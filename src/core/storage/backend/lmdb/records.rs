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
    environment::{OpenFile, fault},
    raw::{LmdbTree, RawValue},
};

#[derive(Clone, Copy)]
pub(crate) struct RecordTrees {
    pub front: LmdbTree,
    pub back: LmdbTree,
}

impl OpenFile {
    /// Returns the one or two trees of a table, in no particular order.
    pub(super) fn trees_of(&self, table: Table) -> impl Iterator<Item = LmdbTree> {
        let second = (table == Table::Record).then_some(self.second_records);
        std::iter::once(self.trees[table as usize]).chain(second)
    }

    /// Finds the roles of the two trees from their first rows.
    pub(super) fn record_trees(&self, txn: &RoTxn<'_>) -> Result<RecordTrees> {
        let mut front = self.trees[Table::Record as usize];
        let mut back = self.second_records;
        let first_row =
            |tree: LmdbTree| RawValue::first(txn, tree).map_err(fault(&self.place, "read"));
        let key_of = |(key, value)| self.checked_value(Table::Record, key, value).map(|_| key);
        let is_ordered = match (first_row(front)?, first_row(back)?) {
            (Some(of_front), Some(of_back)) => key_of(of_front)? < key_of(of_back)?,
            (None, Some(_)) => true,
            (_, None) => false,
        };
        if !is_ordered {
            std::mem::swap(&mut front, &mut back);
        }
        Ok(RecordTrees { front, back })
    }
}
