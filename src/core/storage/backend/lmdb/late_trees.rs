//! The trees of [`Table::LATE`], which a file gets with their first row.
//!
//! LMDB gives out a new tree only when its transaction is committed. So that transaction keeps the
//! rows in memory, and creates and fills the trees just before its commit. A read transaction can
//! use them only if it begins after that.

use std::collections::BTreeMap;

use heed::{CommitOrAbort, Database, Env, RwTxn, WithoutTls, types::Bytes};

use super::{super::Table, raw::LmdbTree, rows::checksum};

/// The rows for the trees that the file still lacks.
pub(super) type FirstRows = BTreeMap<(Table, Vec<u8>), Vec<u8>>;

/// The tree of each table in [`Table::LATE`].
#[derive(Clone, Copy)]
pub(super) struct LateTrees(pub [LmdbTree; 2]);

impl LateTrees {
    /// Creates the trees with these rows, and commits the transaction.
    pub(super) fn create_and_commit<'e>(
        env: &'e Env<WithoutTls>,
        txn: RwTxn<'e>,
        rows: &FirstRows,
    ) -> heed::Result<Self> {
        let committed = env.create_databases_and_commit(txn, |opener, txn| {
            let [first, second] =
                Table::LATE.map(|it| opener.create_database(txn, Some(it.name())));
            let trees: [Database<'_, Bytes, Bytes>; 2] = [first?, second?];
            for (table, tree) in Table::LATE.into_iter().zip(&trees) {
                for ((_, key), value) in rows.iter().filter(|((of, _), _)| *of == table) {
                    let row = [&value[..], &checksum(table, key, value)].concat();
                    tree.put(txn, key, &row)?;
                }
            }
            heed::Result::Ok(CommitOrAbort::<_, ()>::Commit(trees))
        })?;
        Ok(Self(committed.unwrap_commit()))
    }

    /// Returns the tree of a table, if that is one of [`Table::LATE`].
    pub(super) fn of(self, table: Table) -> Option<LmdbTree> {
        let position = Table::LATE.iter().position(|late| *late == table)?;
        Some(self.0[position])
    }
}
