//! Each member's copy of the leases.
//!
//! Renewals use this copy, because a long write locks the replicated leases for seconds.

use std::collections::BTreeMap;

use quorate_state::lease::{AttachedKeys, Lease, Lessor};

/// The applied leases.
pub(super) struct KnownLeases(BTreeMap<i64, KnownLease>);

/// One applied lease.
pub(super) struct KnownLease {
    pub granted_secs: i64,
    pub is_checkpointed: bool,
    pub keys: AttachedKeys,
}

impl KnownLease {
    fn new(lease: &Lease) -> Self {
        Self {
            granted_secs: lease.granted_secs,
            is_checkpointed: lease.remaining_secs > 0,
            keys: lease.attached().clone(),
        }
    }
}

impl KnownLeases {
    /// Copies the leases after a start or a snapshot.
    pub(super) fn load(lessor: &Lessor) -> Self {
        let leases = lessor.iter();
        Self(
            leases
                .map(|(id, lease)| (id, KnownLease::new(lease)))
                .collect(),
        )
    }

    /// Copies one lease after an entry has changed it. `None` removes it.
    pub(super) fn update(&mut self, id: i64, lease: Option<&Lease>) {
        match lease {
            Some(lease) => self.0.insert(id, KnownLease::new(lease)),
            None => self.0.remove(&id),
        };
    }

    pub(super) fn get(&self, id: i64) -> Option<&KnownLease> {
        self.0.get(&id)
    }
}
