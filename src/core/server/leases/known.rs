//! What each member knows about the leases: their terms, and when they were last renewed.
//!
//! Renewals use this copy, because a long write locks the replicated leases for seconds.
//! [`ages`](super::ages) explains how members learn of renewals. Time is an argument.

use std::{
    collections::BTreeMap,
    ops::Bound,
    time::{Duration, Instant},
};

use quorate_state::lease::{AttachedKeys, Lease, Lessor};

/// The applied leases.
pub(super) struct KnownLeases {
    leases: BTreeMap<i64, KnownLease>,
    /// Until this time, any lease may have been renewed without this member's knowledge.
    uncertain_until: Option<Instant>,
    /// Whether this member leads and knows of all confirmed renewals, also those of earlier terms.
    pub is_complete: bool,
}

/// One applied lease.
pub(super) struct KnownLease {
    pub granted_secs: i64,
    pub is_checkpointed: bool,
    pub keys: AttachedKeys,
    /// The time of the grant, or of the last renewal that this member knows of.
    renewed: Instant,
}

impl KnownLease {
    fn new(lease: &Lease, now: Instant) -> Self {
        Self {
            granted_secs: lease.granted_secs,
            is_checkpointed: lease.remaining_secs > 0,
            keys: lease.attached().clone(),
            renewed: now,
        }
    }
}

impl KnownLeases {
    /// Copies the leases after a start or a snapshot. Their renewals are unknown.
    pub(super) fn load(lessor: &Lessor, now: Instant) -> Self {
        Self {
            leases: lessor
                .iter()
                .map(|(id, lease)| (id, KnownLease::new(lease, now)))
                .collect(),
            uncertain_until: Some(now),
            is_complete: false,
        }
    }

    /// Copies one lease after an entry has changed it. `None` removes it.
    pub(super) fn update(&mut self, id: i64, lease: Option<&Lease>, now: Instant) {
        let renewed = self.leases.remove(&id).map_or(now, |old| old.renewed);
        if let Some(lease) = lease {
            self.leases.insert(id, KnownLease::new(lease, renewed));
        }
    }

    pub(super) fn get(&self, id: i64) -> Option<&KnownLease> {
        self.leases.get(&id)
    }

    /// Returns the ids above `last`, in order.
    pub(super) fn ids_after(&self, last: Option<i64>, limit: usize) -> Vec<i64> {
        let from = last.map_or(Bound::Unbounded, Bound::Excluded);
        let leases = self.leases.range((from, Bound::Unbounded));
        leases.take(limit).map(|(id, _)| *id).collect()
    }

    /// Records a renewal at the time `at`, unless a later one is known. An unknown lease needs no
    /// record: if its grant is applied later, that time counts.
    pub(super) fn note_renewal(&mut self, id: i64, at: Instant) -> Option<&KnownLease> {
        let lease = self.leases.get_mut(&id)?;
        lease.renewed = lease.renewed.max(at);
        Some(lease)
    }

    /// Treats all leases as renewed at `now`, because this member may have missed renewals.
    pub(super) fn assume_all_renewed(&mut self, now: Instant) {
        self.uncertain_until = self.uncertain_until.max(Some(now));
    }

    /// Like [`Self::assume_all_renewed`], but a leader that knows all renewals keeps its ages.
    pub(super) fn doubt_ages(&mut self, now: Instant) {
        if !self.is_complete {
            self.assume_all_renewed(now);
        }
    }

    /// Whether the leader may know better ages.
    pub(super) fn is_uncertain(&self) -> bool {
        self.uncertain_until.is_some() && !self.leases.is_empty()
    }

    /// Takes the leader's time of a renewal. A renewal since the leader was `asked` stays.
    pub(super) fn adopt(&mut self, id: i64, renewed: Instant, asked: Instant) {
        if let Some(lease) = self.leases.get_mut(&id)
            && (lease.renewed < asked || lease.renewed < renewed)
        {
            lease.renewed = renewed;
        }
    }

    /// Records that the times of all leases were adopted from the leader, beginning at `asked`.
    pub(super) fn adopted_all(&mut self, asked: Instant) {
        self.uncertain_until.take_if(|until| *until < asked);
    }

    /// Returns for how long this member has certainly seen no renewal. It is zero for an unknown
    /// lease.
    pub(super) fn age(&self, id: i64, now: Instant) -> Duration {
        let renewed = self.get(id).map_or(now, |lease| lease.renewed);
        let latest = self
            .uncertain_until
            .map_or(renewed, |until| until.max(renewed));
        now.saturating_duration_since(latest)
    }
}
