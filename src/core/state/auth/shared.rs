//! Shares the users and roles between the apply thread and requests.

use std::sync::{
    PoisonError,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use crossbeam_utils::sync::{ShardedLock, ShardedLockReadGuard};
use quorate_storage::backend::Generation;

use super::{super::refusal::AuthRefusal, AuthCommand, AuthStore, Author};
use crate::membership::EtcdMode;

/// The store, shared by apply and requests. Whether authentication is enabled can be read without a
/// lock.
#[derive(Debug, Default)]
pub struct SharedAuth {
    enabled: AtomicBool,
    revision: AtomicU64,
    /// Each request with a user reads it, so threads have separate locks for reading.
    store: ShardedLock<AuthStore>,
}

impl SharedAuth {
    pub fn new(store: AuthStore) -> Self {
        let enabled = AtomicBool::new(store.is_enabled());
        let revision = AtomicU64::new(store.revision());
        Self {
            enabled,
            revision,
            store: ShardedLock::new(store),
        }
    }

    pub fn is_enabled(&self) -> bool {
        self.enabled.load(Ordering::SeqCst)
    }

    /// Incremented with each change of users and roles.
    pub fn revision(&self) -> u64 {
        self.revision.load(Ordering::SeqCst)
    }

    /// Locks the store for reading. Changes of users wait until the guard is dropped.
    pub fn read(&self) -> ShardedLockReadGuard<'_, AuthStore> {
        self.store.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the store by that of a received snapshot.
    pub fn replace(&self, store: AuthStore) {
        let mut own = self.store.write().unwrap_or_else(PoisonError::into_inner);
        *own = store;
        self.publish(&own);
    }

    /// Applies a change; see [`AuthStore::apply`]. Disabling also removes the user of guests,
    /// except in etcd mode.
    ///
    /// # Errors
    /// The refusals of [`AuthStore::apply`].
    pub fn apply(
        &self,
        command: &AuthCommand,
        author: &Author,
        index: u64,
        etcd_mode: EtcdMode,
        out: &Generation,
    ) -> Result<(), AuthRefusal> {
        let mut own = self.store.write().unwrap_or_else(PoisonError::into_inner);
        let verdict = own.apply(command, author, index, etcd_mode, out);
        let is_turned_off = self.is_enabled() && !own.is_enabled();
        if is_turned_off && !etcd_mode.keeps_guest_user {
            own.remove_guest(out);
        }
        self.publish(&own);
        verdict
    }

    /// Updates the copies that requests read without the lock.
    fn publish(&self, store: &AuthStore) {
        self.revision.store(store.revision(), Ordering::SeqCst);
        self.enabled.store(store.is_enabled(), Ordering::SeqCst);
    }
}
