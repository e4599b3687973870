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
    /// Each call that waits for the lessor on a blocking thread holds a read lock. It is fair.
    pub(super) waiting: Arc<tokio::sync::RwLock<()>>,
}

#[derive(Default)]
struct Inner {
    deadlines: Deadlines,
    /// The term in which this member leads, and whether its deadlines are set.
    leading: Option<(u64, bool)>,
    /// Leases renewed while a checkpoint of their remaining time was in progress. That checkpoint
    /// is too low.
    outdated: BTreeSet<i64>,
}

impl LeaseClock {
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
        if is_self && inner.leading.is_some_and(|(leading, _)| leading == term) {
            return;
        }
        *inner = Inner {
            leading: is_self.then_some((term, false)),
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

    /// Applies the effects of entries up to one of `term`.
    pub fn applied(&self, term: u64, effects: &[Effect], now: Instant) {
        let at = self.since_origin(now);
        let mut inner = self.inner.lock();
        match inner.leading {
            Some((leading, false)) if leading <= term => {
                // Renewals lock in the other order. That is safe, because only this thread writes
                // the lessor.
                let lessor = self.lessor.read();
                let start = at + self.election_timeout;
                inner.deadlines.replace_all(
                    lessor
                        .iter()
                        .map(|(id, lease)| (id, start + seconds(lease.seconds_left()))),
                );
                inner.leading = Some((leading, true));
            }
            Some((_, true)) => apply_effects(&mut inner, effects, at),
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
        inner.deadlines.set(
            id,
            deadline
                .unwrap_or_default()
                .max(at + seconds(lease.granted_secs)),
        );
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
        self.leading()?.leading.map(|(term, _)| term)
    }

    /// Whether this member leads and holds the deadlines.
    pub fn is_leading(&self) -> bool {
        self.leading().is_some()
    }

    /// The deadlines, if this member leads and has set them.
    fn leading(&self) -> Option<MutexGuard<'_, Inner>> {
        let inner = self.inner.lock();
        matches!(inner.leading, Some((_, true))).then_some(inner)
    }

    /// Returns expired leases. Each is returned again after `retry` unless it was revoked by then.
    pub fn due(&self, limit: usize, retry: Duration, now: Instant) -> Vec<i64> {
        let at = self.since_origin(now);
        self.leading().map_or_else(Vec::new, |mut inner| {
            inner.deadlines.due(at, at + retry, limit)
        })
    }

    /// Takes up to `limit` leases whose checkpoint must be cleared.
    pub(crate) fn take_outdated(&self, limit: usize) -> Vec<i64> {
        let mut inner = self.inner.lock();
        let ids: Vec<_> = inner.outdated.iter().take(limit).copied().collect();
        ids.iter().for_each(|id| _ = inner.outdated.remove(id));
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

fn apply_effects(inner: &mut Inner, effects: &[Effect], at: Duration) {
    for effect in effects {
        match effect {
            Effect::LeaseGranted { id, ttl_secs } => {
                inner.deadlines.set(*id, at + seconds(*ttl_secs))
            }
            Effect::LeaseRevoked { id } => {
                inner.deadlines.remove(*id);
                inner.outdated.remove(id);
            }
            // Time only passes between the checkpoint and its application. More time left means
            // that the lease was renewed in between.
            Effect::LeaseCheckpointed {
                id,
                remaining_secs: left @ 1..,
            } if inner
                .deadlines
                .get(*id)
                .is_some_and(|deadline| deadline > at + seconds(*left)) =>
            {
                inner.outdated.insert(*id);
            }
            _ => {}
        }
    }
}

fn seconds(secs: i64) -> Duration {
    Duration::from_secs(secs.max(0).cast_unsigned())
}

#[cfg(test)]
mod tests {
    use quorate_storage::backend::Generation;

    use super::*;

    const ELECTION: Duration = Duration::from_secs(1);

    struct World {
        clock: LeaseClock,
        lessor: Arc<RwLock<Lessor>>,
        out: Generation,
        start: Instant,
    }

    impl World {
        fn new() -> Self {
            let lessor = Arc::<RwLock<Lessor>>::default();
            let start = Instant::now();
            Self {
                clock: LeaseClock::new(Arc::clone(&lessor), ELECTION, start),
                lessor,
                out: Generation::default(),
                start,
            }
        }

        fn leading() -> Self {
            let world = Self::new();
            world.clock.leadership(3, true);
            world.clock.applied(3, &[], world.at(0.0));
            world
        }

        fn at(&self, secs: f64) -> Instant {
            self.start + Duration::from_secs_f64(secs)
        }

        fn grant(&self, id: i64, ttl_secs: i64, secs: f64) {
            assert!(self.lessor.write().grant(id, ttl_secs, &self.out));
            self.clock
                .applied(3, &[Effect::LeaseGranted { id, ttl_secs }], self.at(secs));
        }

        fn revoke(&self, id: i64, secs: f64) {
            self.lessor.write().remove(id, &self.out);
            self.clock
                .applied(3, &[Effect::LeaseRevoked { id }], self.at(secs));
        }

        fn checkpoint(&self, id: i64, remaining_secs: i64, secs: f64) {
            self.lessor
                .write()
                .checkpoint(id, remaining_secs, &self.out);
            self.clock.applied(
                3,
                &[Effect::LeaseCheckpointed { id, remaining_secs }],
                self.at(secs),
            );
        }

        fn due(&self, secs: f64) -> Vec<i64> {
            self.clock.due(500, Duration::from_secs(7), self.at(secs))
        }

        fn renew(&self, id: i64, secs: f64) -> Renewal {
            self.clock
                .renew(&self.lessor.read(), id, self.at(secs), self.at(secs))
        }
    }

    fn renewed(ttl_secs: i64) -> Renewal {
        Renewal::Renewed {
            ttl_secs,
            was_checkpointed: false,
        }
    }

    #[test]
    fn lease_expires_at_its_deadline_and_not_before() {
        let world = World::leading();
        world.grant(1, 10, 5.0);
        assert!(world.due(14.999).is_empty());
        assert_eq!(world.due(15.0), [1]);
        assert_eq!(world.renew(1, 15.0), Renewal::Expired);
        world.revoke(1, 15.1);
        assert_eq!(world.renew(1, 15.2), Renewal::Gone);
        assert!(world.due(100.0).is_empty());
    }

    #[test]
    fn renewal_restores_the_full_ttl() {
        let world = World::leading();
        world.grant(1, 10, 0.0);
        assert_eq!(world.renew(1, 9.9), renewed(10));
        assert!(world.due(19.8).is_empty());
        assert_eq!(
            world.clock.time_left(1, world.at(12.9)),
            Some(Duration::from_secs(7))
        );
        assert_eq!(world.due(19.9), [1]);
    }

    #[test]
    fn delayed_renewal_neither_shortens_nor_revives_a_lease() {
        let world = World::leading();
        world.grant(1, 10, 0.0);
        assert_eq!([world.renew(1, 9.0), world.renew(1, 2.0)], [renewed(10); 2]);
        assert_eq!((world.due(18.0), world.due(19.0)), (vec![], vec![1]));
        assert_eq!(world.renew(1, 18.0), Renewal::Expired);
    }

    #[test]
    fn new_leader_extends_leases_by_an_election_timeout() {
        let world = World::new();
        world.grant(1, 10, 0.0);
        world.grant(2, 600, 0.0);
        world.checkpoint(2, 30, 0.0);
        world.clock.leadership(4, true);
        assert_eq!(world.renew(1, 50.0), Renewal::NotLeader);
        world.clock.applied(3, &[], world.at(50.0));
        assert!(
            !world.clock.is_leading() && world.due(1e6).is_empty(),
            "entries of its predecessor are not its own"
        );
        world.clock.applied(4, &[], world.at(60.0));
        assert!(world.due(70.9).is_empty());
        assert_eq!(world.due(71.0), [1]);
        assert!(world.due(77.9).is_empty());
        assert_eq!(world.due(91.0), [1, 2]);
    }

    #[test]
    fn follower_neither_expires_nor_renews_leases() {
        let world = World::leading();
        world.grant(1, 10, 0.0);
        world.clock.leadership(4, false);
        assert!(world.due(1e6).is_empty());
        assert_eq!(
            (world.renew(1, 1.0), world.clock.time_left(1, world.at(1.0))),
            (Renewal::NotLeader, None)
        );
    }

    #[test]
    fn repeated_leadership_in_the_same_term_keeps_deadlines() {
        let world = World::leading();
        world.grant(1, 10, 0.0);
        world.clock.leadership(3, true);
        assert_eq!(world.due(10.0), [1]);
    }

    #[test]
    fn renewal_after_a_checkpoint_reports_the_checkpoint() {
        let world = World::leading();
        world.grant(1, 600, 0.0);
        world.checkpoint(1, 500, 101.0);
        assert_eq!(
            world.renew(1, 102.0),
            Renewal::Renewed {
                ttl_secs: 600,
                was_checkpointed: true
            }
        );
        assert_eq!(
            world.clock.time_left(1, world.at(102.0)),
            Some(Duration::from_secs(600)),
            "not the 500 of the checkpoint"
        );
        assert!(world.clock.take_outdated(10).is_empty());
    }

    /// Regression: the renewal was answered before the checkpoint was applied, so the checkpoint
    /// was never cleared. The next leader would have let the lease expire early.
    #[test]
    fn checkpoint_overtaken_by_a_renewal_is_outdated() {
        let world = World::leading();
        world.grant(1, 600, 0.0);
        assert_eq!(world.renew(1, 200.1), renewed(600));
        world.checkpoint(1, 400, 200.2);
        assert_eq!(world.clock.take_outdated(10), [1]);
        assert!(world.clock.take_outdated(10).is_empty());
        world.clock.return_outdated(&[1]);
        assert_eq!(world.clock.take_outdated(10), [1]);
    }
}
