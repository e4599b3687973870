//! [`LeaseClock`]: the deadlines of all leases, which only the leader keeps.
//!
//! [`expiry`](super::expiry) describes how they are used.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::{Mutex, MutexGuard, RwLock};
use quorate_state::{apply::Effect, lease::Lessor};
use tokio::sync::Notify;

use super::deadlines::Deadlines;
use crate::runtime::clock::Clock;

/// At most this many blocking threads wait for the lessor. Further calls wait without a thread.
const WAITING_THREADS_MAX: u32 = 16;

/// The result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    /// The lease has its full TTL again. With `was_checkpointed`, the replicated remaining time
    /// must be cleared.
    Renewed {
        ttl_secs: i64,
        was_checkpointed: bool,
    },
    /// There is no such lease.
    Gone,
    /// It has expired but is not revoked yet. The caller waits for the revocation.
    Expired,
    /// This member does not lead, or has not set the deadlines yet.
    NotLeader,
}

/// The deadlines while this member leads.
pub struct LeaseClock {
    lessor: Arc<RwLock<Lessor>>,
    inner: Mutex<Inner>,
    origin: Instant,
    election_timeout: Duration,
    revoked: Notify,
    /// Each call that waits for the lessor on a blocking thread holds a read lock. The lock is
    /// fair, so the expiry takes the write lock to wait for all earlier renewals.
    pub(super) waiting: Arc<tokio::sync::RwLock<()>>,
}

#[derive(Default)]
struct Inner {
    deadlines: Deadlines,
    /// `None` while this member does not lead.
    leading: Option<Leading>,
    /// Leases renewed while a checkpoint of their remaining time was in progress. That checkpoint
    /// is too low.
    outdated: BTreeSet<i64>,
}

/// The leadership of this member.
#[derive(Clone, Copy)]
struct Leading {
    term: u64,
    /// Set when the first entry of this term is applied.
    has_deadlines: bool,
}

impl LeaseClock {
    /// Creates the clock of a member that does not lead yet.
    pub fn new(lessor: Arc<RwLock<Lessor>>, election_timeout: Duration, now: Instant) -> Self {
        let waiting = Arc::new(tokio::sync::RwLock::with_max_readers(
            (),
            WAITING_THREADS_MAX,
        ));
        Self {
            lessor,
            inner: Mutex::default(),
            origin: now,
            election_timeout,
            revoked: Notify::new(),
            waiting,
        }
    }

    fn since_origin(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.origin)
    }

    /// Records a change of leadership.
    pub(crate) fn leadership(&self, term: u64, is_self: bool) {
        let mut inner = self.inner.lock();
        if is_self && inner.leading.is_some_and(|leading| leading.term == term) {
            return;
        }
        *inner = Inner {
            leading: is_self.then_some(Leading {
                term,
                has_deadlines: false,
            }),
            ..Inner::default()
        };
    }

    /// Removes the deadlines because a received snapshot replaced all leases. This never happens on
    /// a leader.
    pub(crate) fn reload(&self) {
        let mut inner = self.inner.lock();
        *inner = Inner {
            leading: inner.leading,
            ..Inner::default()
        };
    }

    /// Updates the deadlines after a batch of entries whose last one has `term`. A new leader sets
    /// all deadlines at the first entry of its own term.
    pub fn applied(&self, term: u64, effects: &[Effect], now: Instant) {
        let at = self.since_origin(now);
        let mut inner = self.inner.lock();
        match inner.leading {
            Some(leading) if leading.has_deadlines => apply_effects(&mut inner, effects, at),
            Some(leading) if leading.term <= term => {
                // Renewals lock in the other order. That is safe, because only this thread writes
                // the lessor.
                let lessor = self.lessor.read();
                let start = at + self.election_timeout;
                inner.deadlines.replace_all(
                    lessor
                        .iter()
                        .map(|(id, lease)| (id, start + seconds(lease.seconds_left()))),
                );
                inner.leading = Some(Leading {
                    has_deadlines: true,
                    ..leading
                });
            }
            _ => {}
        }
        drop(inner);
        if effects
            .iter()
            .any(|effect| matches!(effect, Effect::LeaseRevoked { .. }))
        {
            self.revoked.notify_waiters();
        }
    }

    /// Renews a lease from `now` on, unless it had expired when the renewal `arrived`. A deadline
    /// never moves back.
    pub fn renew(&self, lessor: &Lessor, id: i64, arrived: Instant, now: Instant) -> Renewal {
        let Some(mut inner) = self.leading() else {
            return Renewal::NotLeader;
        };
        let Some(lease) = lessor.get(id) else {
            return Renewal::Gone;
        };
        let at = self.since_origin(now);
        let deadline = inner.deadlines.get(id);
        if deadline.is_some_and(|deadline| deadline <= self.since_origin(arrived)) {
            return Renewal::Expired;
        }
        let renewed = at + seconds(lease.granted_secs);
        inner
            .deadlines
            .set(id, renewed.max(deadline.unwrap_or_default()));
        Renewal::Renewed {
            ttl_secs: lease.granted_secs,
            was_checkpointed: lease.remaining_secs > 0,
        }
    }

    /// Waits until a lease is revoked, for at most 100 ms.
    pub(crate) async fn wait_for_revocation(&self, clock: &Clock) {
        // The time limit covers a revocation between the caller's check and this wait.
        let _ = clock
            .timeout(Duration::from_millis(100), self.revoked.notified())
            .await;
    }

    /// Time until the lease expires, zero if it has. `None` if this member does not know it.
    pub fn time_left(&self, id: i64, now: Instant) -> Option<Duration> {
        let deadline = self.leading()?.deadlines.get(id)?;
        Some(deadline.saturating_sub(self.since_origin(now)))
    }

    /// The term in which this member leads and holds the deadlines.
    pub fn leading_term(&self) -> Option<u64> {
        self.leading()?.leading.map(|leading| leading.term)
    }

    /// Whether this member leads and holds the deadlines.
    pub fn is_leading(&self) -> bool {
        self.leading().is_some()
    }

    /// The deadlines, if this member leads and has set them.
    fn leading(&self) -> Option<MutexGuard<'_, Inner>> {
        let inner = self.inner.lock();
        if inner.leading?.has_deadlines {
            Some(inner)
        } else {
            None
        }
    }

    /// Returns expired leases. Each is returned again after `retry` unless it was revoked by then.
    pub fn due(&self, limit: usize, retry: Duration, now: Instant) -> Vec<i64> {
        let at = self.since_origin(now);
        match self.leading() {
            Some(mut inner) => inner.deadlines.due(at, at + retry, limit),
            None => Vec::new(),
        }
    }

    /// Takes up to `limit` leases whose checkpoint must be cleared.
    pub(crate) fn take_outdated(&self, limit: usize) -> Vec<i64> {
        let mut inner = self.inner.lock();
        let ids: Vec<_> = inner.outdated.iter().take(limit).copied().collect();
        for id in &ids {
            inner.outdated.remove(id);
        }
        ids
    }

    /// Puts leases back that [`Self::take_outdated`] returned, because their checkpoint could not
    /// be cleared.
    pub(crate) fn return_outdated(&self, ids: &[i64]) {
        if let Some(mut inner) = self.leading() {
            inner.outdated.extend(ids);
        }
    }
}

/// Updates the deadlines for the grants, revocations and checkpoints that were applied at `at`.
fn apply_effects(inner: &mut Inner, effects: &[Effect], at: Duration) {
    for effect in effects {
        match effect {
            Effect::LeaseGranted { id, ttl_secs } => {
                inner.deadlines.set(*id, at + seconds(*ttl_secs));
            }
            Effect::LeaseRevoked { id } => {
                inner.deadlines.remove(*id);
                inner.outdated.remove(id);
            }
            // Time only passes between the checkpoint and its application. More time left means
            // that the lease was renewed in between.
            Effect::LeaseCheckpointed { id, remaining_secs } if *remaining_secs > 0 => {
                let checkpointed = at + seconds(*remaining_secs);
                let deadline = inner.deadlines.get(*id);
                if deadline.is_some_and(|deadline| deadline > checkpointed) {
                    inner.outdated.insert(*id);
                }
            }
            _ => {}
        }
    }
}

fn seconds(secs: i64) -> Duration {
    Duration::from_secs(secs.max(0).cast_unsigned())
}

#[cfg(test)]
mod tests;
