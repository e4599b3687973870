//! Each member's copy of the leases.
//!
//! Renewals use this copy, because a long write locks the replicated leases for seconds.

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use quorate_state::lease::{AttachedKeys, Lease, Lessor};

/// The applied leases.
pub(super) struct KnownLeases(BTreeMap<i64, KnownLease>);

/// The last grant or renewal of a lease by a client of this member.
#[derive(Clone)]
pub struct LastUse {
    /// The client's user, or else the common name of its certificate, or else its host.
    pub client: Arc<str>,
    pub address: Arc<str>,
    /// In milliseconds since 1970.
    pub millis: u64,
    pub is_renewal: bool,
}

/// One applied lease.
#[derive(Clone)]
pub(super) struct KnownLease {
    pub granted_secs: i64,
    pub is_checkpointed: bool,
    pub keys: AttachedKeys,
    pub last_use: Option<LastUse>,
}

impl KnownLease {
    fn new(lease: &Lease) -> Self {
        Self {
            granted_secs: lease.granted_secs,
            is_checkpointed: lease.remaining_secs > 0,
            keys: lease.attached().clone(),
            last_use: None,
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
        let last_use = self.0.remove(&id).and_then(|before| before.last_use);
        if let Some(lease) = lease {
            let lease = KnownLease {
                last_use,
                ..KnownLease::new(lease)
            };
            self.0.insert(id, lease);
        }
    }

    /// Records who has used a lease. An unknown lease is ignored.
    pub(super) fn set_last_use(&mut self, id: i64, last_use: &LastUse) {
        if let Some(lease) = self.0.get_mut(&id) {
            lease.last_use = Some(last_use.clone());
        }
    }

    /// Copies up to `count` leases with ids above `after`, in order.
    pub(super) fn page(&self, after: Option<i64>, count: usize) -> Vec<(i64, KnownLease)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let leases = self.0.range((from, Bound::Unbounded)).take(count);
        leases.map(|(id, lease)| (*id, lease.clone())).collect()
    }

    pub(super) fn get(&self, id: i64) -> Option<&KnownLease> {
        self.0.get(&id)
    }
}
