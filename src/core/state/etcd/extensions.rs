//! Imports what etcd does not have: prefix quotas and the records of the tree.
//!
//! etcd keeps their buckets while it changes the keys. So they are added after the keys and the
//! log, and the usage of each prefix quota is counted again.

use std::sync::Arc;

use prost::Message;
use quorate_proto::storage::Quota;
use quorate_storage::{
    backend::{self, Backend, BackendError, Durable, Table, table::TREE_OLDEST_ROW},
    bbolt::{Database, ReadAt},
};

use super::{
    buckets::{CLUSTER, META, ORIGIN, PREFIX_QUOTAS, TREE},
    error::{Result, damaged},
    inspect::rows_of,
    saved_tree::SavedTree,
};
use crate::{
    mvcc::{MvccStore, View},
    prefix_quota::PrefixQuotaChange,
    tree::{
        Tree,
        records::{EXPIRY, Record},
    },
    user_rate::{is_rate, row_key},
};

/// The contents of Quorate's own buckets.
#[derive(Default)]
pub struct Extensions {
    pub(super) quotas: Vec<Quota>,
    pub(super) tree: Vec<(Vec<u8>, Vec<u8>)>,
    /// Whether etcd has written the file. Only etcd stores the cluster version.
    pub(super) is_from_etcd: bool,
    /// The origin of the cluster of which the file is a backup.
    pub origin: Option<u64>,
}

impl Extensions {
    /// Reads and checks the buckets of the prefix quotas and the tree.
    ///
    /// # Errors
    /// - `EtcdFileError::NoBucket`: the file has a tree, but no bucket `key` or `meta`.
    /// - `EtcdFileError::Damaged`: a prefix quota, a record of the tree or a revision is malformed.
    /// - `EtcdFileError::File`: the file cannot be read, or has a damaged page.
    pub fn read(file: &Database<impl ReadAt>) -> Result<Self> {
        let rows = |bucket| rows_of(file, bucket);
        let quota = |(key, value): (Vec<u8>, Vec<u8>)| {
            let quota = Quota::decode(&value[..])
                .ok()
                .filter(|quota| row_key(quota) == key && is_rate(quota) == is_complete_rate(quota));
            quota.ok_or_else(|| {
                damaged(
                    PREFIX_QUOTAS,
                    &key,
                    "its value is not the quota of this prefix",
                )
            })
        };
        let quotas = rows(PREFIX_QUOTAS)?
            .into_iter()
            .map(quota)
            .collect::<Result<_>>()?;
        let tree = rows(TREE)?;
        SavedTree::read(file)?;
        let origin = rows(META)?.into_iter().find(|(key, _)| key == ORIGIN);
        Ok(Self {
            quotas,
            tree,
            is_from_etcd: !rows(CLUSTER)?.is_empty(),
            origin: origin.and_then(|(_, value)| value.try_into().ok().map(u64::from_be_bytes)),
        })
    }

    /// Counts the usage of the prefix quotas that a store has already.
    ///
    /// # Errors
    /// Those of [`Self::add_to`].
    pub fn count_quotas_again(store: &Arc<dyn Durable>) -> backend::Result<()> {
        let mut stored = Self::default();
        for row in store.read()?.scan(Table::Quota, &[])? {
            let (key, value) = row?;
            let quota = Quota::decode(value).map_err(|_| BackendError::damaged(Table::Quota, key));
            stored.quotas.push(quota?);
        }
        stored.add_to(store)
    }

    /// Adds the prefix quotas and the records of the tree to a store that has all its keys.
    ///
    /// # Errors
    /// If the store cannot be read or written, or a row in it is damaged. Some of the rows may be
    /// committed by then.
    pub fn add_to(mut self, store: &Arc<dyn Durable>) -> backend::Result<()> {
        let keys = Arc::new(MvccStore::open(Arc::new(Backend::open(Arc::clone(
            store,
        ))?))?);
        let view = || View::new(keys.backend().state(), keys.current_revision());
        // etcd has ignored the TTLs, and its clients may rely on the keys now.
        let is_ttl =
            |row: &[u8]| Record::decode(row).is_ok_and(|record| record.name.starts_with(EXPIRY));
        if self.is_from_etcd {
            self.tree
                .retain(|(key, row)| *key == TREE_OLDEST_ROW || !is_ttl(row));
        }
        store.commit(&mut |batch| {
            self.tree
                .iter()
                .try_for_each(|(key, value)| batch.put(Table::Tree, key, value))
        })?;
        let records = Tree::load(Arc::clone(&keys))?.records.into_inner();
        for mut quota in self.quotas {
            if !is_rate(&quota) {
                let mut counted = PrefixQuotaChange::count(quota, &view())?;
                counted.add_directories(&records);
                quota = counted.quota;
            }
            store.commit(&mut |batch| {
                batch.put(Table::Quota, &row_key(&quota), &quota.encode_to_vec())
            })?;
        }
        Ok(())
    }
}

fn is_complete_rate(quota: &Quota) -> bool {
    !quota.user.is_empty() && quota.rate_max != 0
}
