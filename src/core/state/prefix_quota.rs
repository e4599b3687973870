//! Prefix quotas: limits for the number of keys below a prefix, and for their bytes with values.
//!
//! The usage is replicated with each prefix quota and updated by each write, so all members refuse
//! the same writes. The proposing member counts the existing keys, because that may take seconds.
//!
//! A directory of the [tree](crate::tree) counts like a key with its path and an empty value.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message;
use quorate_proto::storage::Quota;
use quorate_storage::backend::{BackendError, DurableRead, Generation, Result, Table};

use crate::{
    key_range::KeyRange,
    mvcc::{MvccStore, Revision, RevisionChanges, View, key_in},
    refusal::{QuotaRefusal, Refusal},
    tree::Records,
    user_rate::{USER_ROWS, is_rate},
};

/// The number of prefix quotas is limited, because each written key is compared with all of them.
const QUOTAS_MAX: usize = 256;
const PREFIX_BYTES_MAX: usize = 256;

/// The command that sets a prefix quota or a [rate](crate::user_rate), or removes it if it has no
/// limits.
#[derive(Clone, PartialEq, Message)]
pub struct PrefixQuotaChange {
    #[prost(message, required, tag = "1")]
    pub quota: Quota,
    /// The revision of the usage in `quota`.
    #[prost(int64, tag = "2")]
    pub counted_at: i64,
}

impl PrefixQuotaChange {
    /// Counts the keys and bytes that a prefix quota covers in `view`.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn count(mut quota: Quota, view: &View) -> Result<Self> {
        quota.keys = 0;
        quota.bytes = 0;
        let mut scan = view.scan(&KeyRange::From(quota.prefix.clone()))?;
        while let Some((key, found)) = scan.next_key()?
            && key.starts_with(&quota.prefix)
        {
            add(
                &mut quota,
                key,
                None,
                Some(found.version.value_bytes as usize),
            );
        }
        Ok(Self {
            quota,
            counted_at: view.upper().main,
        })
    }

    /// Adds the directories that exist now.
    pub(crate) fn add_directories(&mut self, records: &Records) {
        for path in &records.counted_directories(&self.quota.prefix) {
            add_directory(&mut self.quota, path, true);
        }
    }

    /// Adds the changes up to the revision of `view`. `counted_at` must not be compacted.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record or the index in it is damaged.
    pub fn catch_up(&mut self, view: &View) -> Result<()> {
        let mut changed = BTreeSet::new();
        view.records(Revision::new(self.counted_at + 1, 0), |_, _, record| {
            if let Some(key) = key_in(record)
                && key.starts_with(&self.quota.prefix)
            {
                changed.insert(Bytes::copy_from_slice(key));
            }
            Ok(true)
        })?;
        let now = view.upper().main;
        for key in changed {
            add(
                &mut self.quota,
                &key,
                size_at(view, &key, self.counted_at)?,
                size_at(view, &key, now)?,
            );
        }
        self.counted_at = now;
        Ok(())
    }
}

/// Keys that a command will write, with the sizes of their values. `None` deletes a key.
pub type PlannedWrites = BTreeMap<Bytes, Option<usize>>;

/// A directory that a command creates or deletes.
pub struct DirectoryChange {
    pub path: Bytes,
    pub is_created: bool,
}

/// All prefix quotas, by prefix.
#[derive(Default)]
pub struct PrefixQuotas(BTreeMap<Bytes, Quota>);

impl PrefixQuotas {
    /// Reads the prefix quotas with their usage from the disk.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if the row of a quota is malformed. Also fails if the state file
    /// cannot be read.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let mut quotas = BTreeMap::new();
        for row in disk.scan(Table::Quota, &[])? {
            let (key, value) = row?;
            let quota =
                Quota::decode(value).map_err(|_| BackendError::damaged(Table::Quota, key))?;
            if !is_rate(&quota) {
                quotas.insert(quota.prefix.clone(), quota);
            }
        }
        Ok(Self(quotas))
    }

    pub fn iter(&self) -> impl Iterator<Item = &Quota> {
        self.0.values()
    }

    /// Sets a prefix quota, or removes it if both of its limits are 0.
    ///
    /// # Errors
    /// The inner error is a refusal:
    /// - [`Refusal::Compacted`]: the usage was counted at a revision that is compacted now.
    /// - [`QuotaRefusal::NotFound`]: the quota to remove does not exist.
    /// - [`QuotaRefusal::Invalid`]: the prefix is empty or too long, or there are too many
    ///   quotas.
    /// - [`QuotaRefusal::BelowUsage`]: a limit is below the current usage.
    ///
    /// The outer error is a fault: the state file cannot be read, or is damaged.
    pub fn change(
        &mut self,
        mut change: PrefixQuotaChange,
        store: &MvccStore,
        records: &Records,
    ) -> Result<std::result::Result<(), Refusal>> {
        let state = store.backend().state();
        let prefix = Bytes::copy_from_slice(&change.quota.prefix);
        let is_removal = change.quota.keys_max == 0 && change.quota.bytes_max == 0;
        if is_removal {
            if self.0.remove(&prefix).is_none() {
                return Ok(Err(QuotaRefusal::NotFound.into()));
            }
            state.active.delete_small(Table::Quota, &prefix);
            return Ok(Ok(()));
        }
        if change.counted_at < store.compact_revision() {
            return Ok(Err(Refusal::Compacted));
        }
        change.catch_up(&View::new(state.clone(), store.current_revision()))?;
        change.add_directories(records);
        let quota = Quota {
            prefix: prefix.clone(),
            ..change.quota
        };
        if let Err(refusal) = self.check_setting(&quota) {
            return Ok(Err(refusal.into()));
        }
        state
            .active
            .put_small(Table::Quota, &prefix, &quota.encode_to_vec());
        self.0.insert(prefix, quota);
        Ok(Ok(()))
    }

    fn check_setting(&self, quota: &Quota) -> std::result::Result<(), QuotaRefusal> {
        let is_new = !self.0.contains_key(&quota.prefix);
        let has_valid_prefix = (1..=PREFIX_BYTES_MAX).contains(&quota.prefix.len())
            && !quota.prefix.starts_with(USER_ROWS);
        let is_one_too_many = is_new && self.0.len() >= QUOTAS_MAX;
        if !has_valid_prefix || is_one_too_many {
            return Err(QuotaRefusal::Invalid);
        }
        check_limits(quota).map_err(|_| QuotaRefusal::BelowUsage)
    }

    /// Checks that writes and changes of `directories` fit into the prefix quotas; `plan` is called
    /// only if there are any.
    ///
    /// # Errors
    /// The inner error is [`QuotaRefusal::TooManyKeys`] or
    /// [`QuotaRefusal::TooManyBytes`] if the writes would exceed a quota. The outer error is
    /// a fault: the state file cannot be read, or is damaged.
    pub fn check(
        &self,
        store: &MvccStore,
        plan: impl FnOnce() -> PlannedWrites,
        directories: &[DirectoryChange],
    ) -> Result<std::result::Result<(), Refusal>> {
        if self.0.is_empty() {
            return Ok(Ok(()));
        }
        let view = View::new(store.backend().state(), store.current_revision());
        let mut after = BTreeMap::new();
        for (key, size) in plan()
            .into_iter()
            .filter(|(key, _)| self.covering(key).next().is_some())
        {
            let before = size_at(&view, &key, view.upper().main)?;
            for quota in self.covering(&key) {
                add(
                    after
                        .entry(quota.prefix.clone())
                        .or_insert_with(|| at_least_usage(quota)),
                    &key,
                    before,
                    size,
                );
            }
        }
        for DirectoryChange { path, is_created } in directories {
            for quota in self.covering(path) {
                add_directory(
                    after
                        .entry(quota.prefix.clone())
                        .or_insert_with(|| at_least_usage(quota)),
                    path,
                    *is_created,
                );
            }
        }
        Ok(after
            .values()
            .try_for_each(check_limits)
            .map_err(Refusal::from))
    }

    /// Updates the usage after the newest revision was written.
    ///
    /// # Errors
    /// If the previous version of a changed key cannot be read.
    pub fn record(&mut self, store: &MvccStore, written: &RevisionChanges) -> Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        store.read_keys_of_deletes(written)?;
        let RevisionChanges { revision, changes } = written;
        let state = store.backend().state();
        let view = View::new(state.clone(), *revision);
        let keys: BTreeSet<_> = changes
            .single()
            .iter()
            .map(|change| &change.key)
            .filter(|key| self.covering(key).next().is_some())
            .collect();
        let mut changed = BTreeSet::new();
        for key in &keys {
            let before = size_at(&view, key, revision - 1)?;
            let after = size_at(&view, key, *revision)?;
            for quota in self
                .0
                .values_mut()
                .filter(|quota| key.starts_with(&quota.prefix))
            {
                add(quota, key, before, after);
                changed.insert(quota.prefix.clone());
            }
        }
        let before = View::new(state.clone(), revision - 1);
        for deleted in changes.large_deletes() {
            for (prefix, quota) in &mut self.0 {
                // The other keys were counted above.
                let only_deleted = deleted
                    .with_prefix(prefix)
                    .filter(|key| !keys.contains(key));
                if subtract_keys(quota, &before, only_deleted)? {
                    changed.insert(prefix.clone());
                }
            }
        }
        for prefix in &changed {
            state
                .active
                .put_small(Table::Quota, prefix, &self.0[prefix].encode_to_vec());
        }
        Ok(())
    }

    /// Updates the usage for directories that were created or deleted.
    pub(crate) fn record_directories(&mut self, directories: &[DirectoryChange], out: &Generation) {
        for (prefix, quota) in &mut self.0 {
            let mut has_changed = false;
            for directory in directories {
                if directory.path.starts_with(prefix) {
                    add_directory(quota, &directory.path, directory.is_created);
                    has_changed = true;
                }
            }
            if has_changed {
                out.put_small(Table::Quota, prefix, &quota.encode_to_vec());
            }
        }
    }

    fn covering(&self, key: &[u8]) -> impl Iterator<Item = &Quota> {
        self.iter().filter(|quota| key.starts_with(&quota.prefix))
    }
}

/// Raises the limits to the usage. A backup that etcd has added keys to exceeds them, and then only
/// writes that add to the usage must be refused.
fn at_least_usage(quota: &Quota) -> Quota {
    let raised = |limit: i64, usage| if limit == 0 { 0 } else { limit.max(usage) };
    Quota {
        keys_max: raised(quota.keys_max, quota.keys),
        bytes_max: raised(quota.bytes_max, quota.bytes),
        ..quota.clone()
    }
}

fn check_limits(quota: &Quota) -> std::result::Result<(), QuotaRefusal> {
    if quota.keys_max != 0 && quota.keys > quota.keys_max {
        Err(QuotaRefusal::TooManyKeys)
    } else if quota.bytes_max != 0 && quota.bytes > quota.bytes_max {
        Err(QuotaRefusal::TooManyBytes)
    } else {
        Ok(())
    }
}

/// Returns the size of a key's value at a main revision. `None` if the key does not exist.
fn size_at(view: &View, key: &Bytes, main: i64) -> Result<Option<usize>> {
    Ok(view
        .get_at(key, main)?
        .map(|found| found.version.value_bytes as usize))
}

/// Takes ascending keys, which exist in `view`, out of the usage. Returns whether there were any.
/// One scan finds them, because a lookup for each of a million keys would take more than a second.
fn subtract_keys(
    quota: &mut Quota,
    view: &View,
    keys: impl Iterator<Item = Bytes>,
) -> Result<bool> {
    let mut keys = keys.peekable();
    let Some(first) = keys.peek() else {
        return Ok(false);
    };
    let mut scan = view.scan(&KeyRange::From(first.clone()))?;
    for key in keys {
        while let Some((next, found)) = scan.next_key()? {
            if *next >= *key {
                assert!(*next == *key, "a deleted key has existed");
                add(quota, &key, Some(found.version.value_bytes as usize), None);
                break;
            }
            scan.skip_to(&key)?;
        }
    }
    Ok(true)
}

fn add_directory(quota: &mut Quota, path: &[u8], is_created: bool) {
    if is_created {
        add(quota, path, None, Some(0));
    } else {
        add(quota, path, Some(0), None);
    }
}

/// Adds the change of one key to the usage. `before` and `after` are the sizes of its value, or
/// `None` where the key does not exist.
fn add(quota: &mut Quota, key: &[u8], before: Option<usize>, after: Option<usize>) {
    if let Some(size) = before {
        quota.keys -= 1;
        quota.bytes -= (key.len() + size) as i64;
    }
    if let Some(size) = after {
        quota.keys += 1;
        quota.bytes += (key.len() + size) as i64;
    }
}
