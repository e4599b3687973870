//! [`LeaseClock`]: the times of all leases. Only the leader keeps deadlines.
//!
//! [`expiry`](super::expiry) describes how they are used.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use parking_lot::{Mutex, MutexGuard, RwLock};
use quorate_raft::Committed;
use quorate_runtime::clock::Clock;
use quorate_state::{
    apply::Effect,
    lease::{AttachedKeys, Lessor},
};
use tokio::sync::{Notify, Semaphore};

use super::{
    deadlines::Deadlines,
    known::{KnownLeases, LastUse},
    unapplied::Unapplied,
};

/// At most this many blocking threads wait for the lessor. Further calls wait without a thread.
const WAITING_THREADS_MAX: usize = 16;
/// A new leader gives each lease its full TTL and this many election timeouts. etcd 3.7 adds one
/// (`server/lease/lessor.go`), but it needs another one to replace a leader whose process has ended.
const GRACE_ELECTIONS: u32 = 2;
/// From this number of leases on, a new leader lets only [`EXPIRIES_PER_SECOND`] end in each second.
/// Source: etcd 3.7, `server/lease/lessor.go`.
const SPREAD_FROM: usize = 1000;
const EXPIRIES_PER_SECOND: usize = 750;

/// The result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Renewal {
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
}

/// The leases, and their deadlines while this member leads.
///
/// `inner` is locked before `known`. It may stay locked while all deadlines are sorted, so checks
/// of permissions never need it.
pub struct LeaseClock {
    lessor: Arc<RwLock<Lessor>>,
    inner: Mutex<Inner>,
    origin: Instant,
    /// What a new leader adds to the TTL of each lease.
    grace: Duration,
    revoked: Notify,
    /// See [`Self::stop_expiry`].
    is_stopping: AtomicBool,
    pub(super) known: Mutex<KnownLeases>,
    pub(super) unapplied: Mutex<Unapplied>,
    /// A permit for each call that waits for the lessor on a blocking thread.
    pub(super) waiting: Arc<Semaphore>,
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
        let known = KnownLeases::load(&lessor.read());
        Self {
            lessor,
            inner: Mutex::default(),
            origin: now,
            grace: election_timeout * GRACE_ELECTIONS,
            revoked: Notify::new(),
            is_stopping: AtomicBool::new(false),
            known: Mutex::new(known),
            unapplied: Mutex::default(),
            waiting: Arc::new(Semaphore::new(WAITING_THREADS_MAX)),
        }
    }

    fn since_origin(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.origin)
    }

    /// Records a change of leadership.
    pub fn leadership(&self, term: u64, is_self: bool) {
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

    /// Reads all leases again, because a received snapshot replaced them. This never happens on a
    /// leader.
    pub fn reload(&self) {
        let mut leases = KnownLeases::load(&self.lessor.read());
        // The old leases are freed after the lock is released.
        std::mem::swap(&mut *self.known.lock(), &mut leases);

        let mut inner = self.inner.lock();
        *inner = Inner {
            leading: inner.leading,
            ..Inner::default()
        };
    }

    /// Notes committed entries before they are applied. `applied` is the applied index.
    pub fn committed(&self, entries: &[Committed], applied: u64) {
        self.unapplied.lock().add(entries, applied);
    }

    /// Updates the deadlines after a batch of entries whose last one has `term`. A new leader sets
    /// all deadlines at the first entry of its own term.
    pub fn applied(&self, term: u64, effects: &[Effect], now: Instant) {
        let at = self.since_origin(now);
        let mut inner = self.inner.lock();
        self.update_known(effects);
        match inner.leading {
            Some(leading) if leading.has_deadlines => apply_effects(&mut inner, effects, at),
            Some(leading) if leading.term <= term => {
                let lessor = self.lessor.read();
                let start = at + self.grace;
                let deadlines = lessor
                    .iter()
                    .map(|(id, lease)| (id, start + seconds(lease.seconds_left())));
                inner
                    .deadlines
                    .replace_all(spread(deadlines.collect()).into_iter());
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

    /// Copies the leases that `effects` have changed.
    fn update_known(&self, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::LeaseGranted { id, .. } | Effect::LeaseCheckpointed { id, .. } => {
                    // This never waits, because only the calling thread writes the lessor.
                    let lessor = self.lessor.read();
                    self.known.lock().update(*id, lessor.get(*id));
                }
                Effect::LeaseRevoked { id } => self.known.lock().update(*id, None),
                _ => {}
            }
        }
    }

    /// Renews leases from `now` on, unless they have expired. A deadline never moves back. Returns
    /// `None` unless this member holds the deadlines of `term`.
    pub(super) fn renew(&self, term: u64, ids: &[i64], now: Instant) -> Option<Vec<Renewal>> {
        let mut inner = self.leading_in(term)?;
        let known = self.known.lock();
        let at = self.since_origin(now);
        let renew = |id: &i64| {
            let Some(deadline) = inner.deadlines.get(*id) else {
                return Renewal::Gone;
            };
            if deadline <= at {
                return Renewal::Expired;
            }
            let lease = known.get(*id).expect("a lease with a deadline is known");
            let renewed = at + seconds(lease.granted_secs);
            inner.deadlines.set(*id, renewed.max(deadline));
            Renewal::Renewed {
                ttl_secs: lease.granted_secs,
                was_checkpointed: lease.is_checkpointed,
            }
        };
        Some(ids.iter().map(renew).collect())
    }

    /// Records who has granted or renewed these leases at this member.
    pub fn set_last_use(&self, ids: &[i64], last_use: &LastUse) {
        let mut known = self.known.lock();
        for id in ids {
            known.set_last_use(*id, last_use);
        }
    }

    /// Returns the keys of a lease for a check of permissions, without waiting for a write.
    pub(crate) fn attached_keys(&self, id: i64) -> Option<AttachedKeys> {
        Some(self.known.lock().get(id)?.keys.clone())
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

    /// The deadlines, if this member has set them in `term`.
    fn leading_in(&self, term: u64) -> Option<MutexGuard<'_, Inner>> {
        let inner = self.leading()?;
        (inner.leading?.term == term).then_some(inner)
    }

    /// Returns expired leases. Each is returned again after `retry` unless it was revoked by then.
    pub fn due(&self, limit: usize, retry: Duration, now: Instant) -> Vec<i64> {
        let at = self.since_origin(now);
        match self.leading() {
            Some(mut inner) if !self.is_stopping.load(Relaxed) => {
                inner.deadlines.due(at, at + retry, limit)
            }
            _ => Vec::new(),
        }
    }

    /// Lets no further lease expire here. A member that stops accepts no connections, so clients
    /// may be unable to renew their leases.
    pub fn stop_expiry(&self) {
        self.is_stopping.store(true, Relaxed);
    }

    /// Returns whether this member leads, and a lease may expire by this time.
    pub(crate) fn may_expire_by(&self, time: Instant) -> bool {
        let earliest = self.leading().and_then(|inner| inner.deadlines.earliest());
        earliest.is_some_and(|at| at <= self.since_origin(time))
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

/// Postpones deadlines that lie close together. Their clients need time to reach the new leader.
fn spread(mut deadlines: Vec<(i64, Duration)>) -> Vec<(i64, Duration)> {
    if deadlines.len() >= SPREAD_FROM {
        deadlines.sort_unstable_by_key(|&(id, deadline)| (deadline, id));
        for at in EXPIRIES_PER_SECOND..deadlines.len() {
            let earliest = deadlines[at - EXPIRIES_PER_SECOND].1 + seconds(1);
            deadlines[at].1 = deadlines[at].1.max(earliest);
        }
    }
    deadlines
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
