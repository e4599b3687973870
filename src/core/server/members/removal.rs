//! Decides when a removed member may stop.
//!
//! A removed member often applies its removal before the others do. Until they have applied it too,
//! they still need its vote. So it keeps running until a majority of the remaining voters have
//! refused its messages. A member that refuses has applied the removal for good. Every later
//! majority then includes a member that knows of the removal.
//!
//! Some voters may be lost for good. So the member also stops 5 seconds after the first voter
//! refused it. Then the others could only be left waiting if all members that refused were lost.
//!
//! etcd's members stop after one second. If the others have not received the removal by then, for
//! example the last one of two members, they wait forever for the missing vote.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_state::membership::{Membership, quorum};

/// After the first voter has refused this member, it waits this long for others.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Called when this member was removed from the cluster and may stop. May be called more than once.
pub type OnRemoved = Box<dyn Fn() + Send + Sync>;

/// The members that have refused this removed member.
pub struct RemovalConfirmations {
    own: u64,
    confirmations: Mutex<Confirmations>,
    may_stop: OnRemoved,
}

#[derive(Default)]
struct Confirmations {
    by: BTreeSet<u64>,
    /// The members that report being voters.
    voting: BTreeSet<u64>,
    /// When the first voter refused.
    since: Option<Instant>,
}

impl RemovalConfirmations {
    /// `may_stop` is called when member `own` may stop, possibly more than once.
    pub fn new(own: u64, may_stop: OnRemoved) -> Self {
        Self {
            own,
            confirmations: Mutex::default(),
            may_stop,
        }
    }

    /// Records that member `by` refuses this one as removed, and whether `by` is a voter. It
    /// repeats this at each contact. `members` is the member list known here.
    pub fn confirm(&self, by: u64, by_voter: bool, members: &Membership, now: Instant) {
        let mut confirmations = self.confirmations.lock();
        if confirmations.by.insert(by) {
            tracing::warn!(
                by = %format!("{by:x}"),
                "another member reports that this member was removed from the cluster"
            );
        }
        if by_voter {
            confirmations.voting.insert(by);
        }
        if confirmations.may_stop(self.own, members, now) {
            (self.may_stop)();
        }
    }
}

impl Confirmations {
    /// Whether the confirmations are enough for member `own` to stop. Starts the timeout at the
    /// first one from a voter.
    fn may_stop(&mut self, own: u64, members: &Membership, now: Instant) -> bool {
        // This member has not applied its own removal, so its member list may be long outdated.
        let is_behind = !members.is_removed(own);
        // A member added or promoted after the removal: a majority of the voters has decided that
        // later change.
        let came_later = |by: &u64| members.get(*by).is_none() && !members.is_removed(*by);
        let votes_by_now = |by: &u64| members.get(*by).is_some_and(|member| member.is_learner);
        let by_a_later_decision =
            self.by.iter().any(came_later) || self.voting.iter().any(votes_by_now);
        // A witness refuses no member, because it applies no change.
        let voters = members
            .full_voters()
            .filter(|voter| self.by.contains(&voter.id))
            .count();
        if voters > 0 {
            self.since.get_or_insert(now);
        }
        let waited = self
            .since
            .is_some_and(|since| now.saturating_duration_since(since) >= CONFIRMATION_TIMEOUT);
        is_behind
            || by_a_later_decision
            || waited
            || voters >= quorum(members.full_voters().count())
    }
}

#[cfg(test)]
mod tests {
    use quorate_state::membership::Member;
    use quorate_storage::backend::Generation;

    use super::*;

    /// Members 2 to 4 are voters, 5 is a learner, 1 and 6 are removed.
    fn members() -> Membership {
        let mut members = Membership::default();
        let out = Generation::default();
        for id in 1..=6 {
            members.set(
                Member {
                    id,
                    is_learner: id == 5,
                    ..Member::default()
                },
                &out,
            );
        }
        members.remove(1, &out);
        members.remove(6, &out);
        members
    }

    fn may_stop_confirmed_by(own: u64, confirmed_by: &[u64]) -> bool {
        let mut confirmations = Confirmations {
            by: confirmed_by.iter().copied().collect(),
            ..Confirmations::default()
        };
        confirmations.may_stop(own, &members(), Instant::now())
    }

    #[test]
    fn removed_member_stops_after_a_quorum_confirmed() {
        assert!(!may_stop_confirmed_by(1, &[]));
        assert!(!may_stop_confirmed_by(1, &[2]));
        assert!(
            !may_stop_confirmed_by(1, &[2, 5, 6]),
            "a learner does not vote, nor does a removed member"
        );
        assert!(may_stop_confirmed_by(1, &[2, 4]));
    }

    #[test]
    fn removed_member_stops_some_time_after_the_first_voter_confirmed() {
        let mut confirmations = Confirmations {
            by: [5].into(),
            ..Confirmations::default()
        };
        let begin = Instant::now();
        assert!(!confirmations.may_stop(1, &members(), begin));
        assert!(
            !confirmations.may_stop(1, &members(), begin + 2 * CONFIRMATION_TIMEOUT),
            "no voter knows yet"
        );
        confirmations.by.insert(3);
        assert!(!confirmations.may_stop(1, &members(), begin + 2 * CONFIRMATION_TIMEOUT));
        assert!(confirmations.may_stop(1, &members(), begin + 3 * CONFIRMATION_TIMEOUT));
    }

    #[test]
    fn confirmation_by_a_member_added_later_is_enough() {
        assert!(may_stop_confirmed_by(1, &[7]));
    }

    /// Regression: all voters that the member knew had been replaced while it was disconnected, and
    /// it never stopped.
    #[test]
    fn confirmation_by_a_learner_promoted_later_is_enough() {
        let mut confirmations = Confirmations {
            by: [5].into(),
            voting: [5].into(),
            since: None,
        };
        assert!(confirmations.may_stop(1, &members(), Instant::now()));
        let mut confirmations = Confirmations {
            by: [2].into(),
            voting: [2].into(),
            since: None,
        };
        assert!(
            !confirmations.may_stop(1, &members(), Instant::now()),
            "it voted before"
        );
    }

    #[test]
    fn member_that_has_not_applied_its_removal_stops_at_once() {
        assert!(may_stop_confirmed_by(3, &[2]));
    }
}
