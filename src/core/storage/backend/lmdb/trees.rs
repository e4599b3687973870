//! Opens the trees of an LMDB file.

use std::collections::BTreeMap;

use heed::{CommitOrAbort, CommitToken, Database, Env, OnCommit, WithoutTls, types::Bytes};

use super::{
    super::{
        Table,
        table::{ETCD_SIZE_TREE, FURTHER_RECORD_TREES},
    },
    late_trees::LateTrees,
    raw::LmdbTree,
};

/// The name of a tree. The main tree has none.
pub(super) type TreeName = Option<&'static str>;

/// The trees that a file has. They outlive the transaction that opens them only if it is committed.
pub(super) struct Trees<'txn>(BTreeMap<TreeName, Database<'txn, Bytes, Bytes>>);

impl Trees<'static> {
    /// Opens the trees that exist.
    pub(super) fn open(env: &Env<WithoutTls>) -> heed::Result<Self> {
        env.open_databases_and_commit(env.read_txn()?, |opener, txn| {
            Trees::find(|name| opener.open_database(txn, name))
        })
        .map(CommitOrAbort::unwrap_commit)
    }

    /// Opens the trees, and creates those that are missing, except [`Table::LATE`]. Nothing is written
    /// if none is.
    pub(super) fn open_or_create(env: &Env<WithoutTls>) -> heed::Result<Self> {
        env.create_databases_and_commit(env.write_txn()?, |opener, txn| {
            Trees::find(|name| {
                if Table::LATE.iter().any(|table| name == Some(table.name())) {
                    opener.open_database(txn, name)
                } else {
                    opener.create_database(txn, name).map(Some)
                }
            })
        })
        .map(CommitOrAbort::unwrap_commit)
    }

    pub(super) fn get(&self, name: TreeName) -> Option<LmdbTree> {
        self.0.get(&name).copied()
    }

    pub(super) fn late(&self) -> Option<LateTrees> {
        let [first, second] = Table::LATE.map(|table| self.get(Some(table.name())));
        Some(LateTrees([first?, second?]))
    }
}

impl<'txn> Trees<'txn> {
    fn find(
        mut find_tree: impl FnMut(TreeName) -> heed::Result<Option<Database<'txn, Bytes, Bytes>>>,
    ) -> heed::Result<CommitOrAbort<Self, ()>> {
        let names = Table::ALL
            .map(Table::name)
            .into_iter()
            .chain(FURTHER_RECORD_TREES)
            .chain([ETCD_SIZE_TREE]);
        let mut trees = BTreeMap::new();
        for name in names.map(Some).chain([None]) {
            if let Some(tree) = find_tree(name)? {
                trees.insert(name, tree);
            }
        }
        Ok(CommitOrAbort::Commit(Self(trees)))
    }
}

impl OnCommit for Trees<'_> {
    type Committed = Trees<'static>;

    fn on_commit(self, token: &CommitToken) -> Self::Committed {
        let trees = self.0.into_iter();
        Trees(
            trees
                .map(|(name, tree)| (name, tree.on_commit(token)))
                .collect(),
        )
    }
}
