//! Tests of the deadlines that a leader keeps.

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
        let term = self.clock.leading_term().unwrap();
        self.clock.renew(term, &[id], self.at(secs)).unwrap()[0]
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

/// Regression: all ended in the same second, up to minutes earlier than in etcd.
#[test]
fn new_leader_spreads_the_ends_of_many_leases() {
    let world = World::new();
    (1..=1600).for_each(|id| world.grant(id, 10, 0.0));
    world.clock.leadership(4, true);
    world.clock.applied(4, &[], world.at(0.0));
    let renew = |ids: &[i64], secs| world.clock.renew(4, ids, world.at(secs)).unwrap();
    assert_eq!(renew(&[750, 751], 12.5), [Renewal::Expired, renewed(10)]);
    assert_eq!(renew(&[1500, 1501], 13.5), [Renewal::Expired, renewed(10)]);
}

#[test]
fn new_leader_grants_the_full_ttl_and_two_election_timeouts() {
    let world = World::new();
    world.grant(1, 10, 0.0);
    world.grant(2, 600, 0.0);
    world.checkpoint(2, 30, 0.0);
    world.clock.leadership(4, true);
    assert_eq!(world.clock.renew(4, &[1], world.at(50.0)), None);
    world.clock.applied(3, &[], world.at(50.0));
    assert!(
        !world.clock.is_leading() && world.due(1e6).is_empty(),
        "entries of its predecessor are not its own"
    );
    world.clock.applied(4, &[], world.at(60.0));
    assert!(world.due(71.9).is_empty());
    assert_eq!(world.due(72.0), [1]);
    assert!(world.due(78.9).is_empty());
    assert_eq!(world.due(92.0), [1, 2]);
}

#[test]
fn follower_neither_expires_nor_renews_leases() {
    let world = World::leading();
    world.grant(1, 10, 0.0);
    world.clock.leadership(4, false);
    assert!(world.due(1e6).is_empty());
    assert_eq!(
        (
            world.clock.renew(3, &[1], world.at(1.0)),
            world.clock.time_left(1, world.at(1.0))
        ),
        (None, None)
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
