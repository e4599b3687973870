//! Disks that are put back to earlier copies, and the checks of histories.
//!
//! A link is refused if `find_fork` finds a fork. But right after a rollback the copies are only
//! behind, so each link may be open. The model therefore delivers every message, which leaves the
//! protection to the nodes. It checks separately what `find_fork` would say about each pair.

use quorate_raft::LogPoint;

use super::{Action, Cluster, State, Violation};
use crate::consensus::{
    member::{Input, START},
    replay::{Replay, Transition},
};

/// The ends of the copies: before the first election, whose term then occurs again, and after it.
const COPIES: [LogPoint; 2] = [START, LogPoint { index: 2, term: 2 }];
/// The quorums that are put back, with and without the leader. Its followers are alike until then.
const VICTIMS: [[usize; 2]; 2] = [[0, 1], [1, 2]];

impl Cluster {
    /// Adds the only actions before a rollback: a write, which all members apply, and the rollback.
    pub(super) fn add_rollbacks(&self, state: &State, actions: &mut Vec<Action>) {
        if state.left.proposals == self.bounds.proposals {
            let propose = Input::Propose(state.left.proposals.into());
            actions.push(Action::At(0, propose));
        } else if state.network.is_empty() {
            for victims in VICTIMS {
                actions.extend(COPIES.map(|copy| Action::RollBack(victims, copy)));
            }
        }
    }

    /// Adds the events after a rollback: an old copy campaigns, and writes or waits once it leads.
    pub(super) fn add_events_after_rollback(&self, state: &State, actions: &mut Vec<Action>) {
        let left = state.left;
        let mut allow = |is_allowed: bool, action| actions.extend(is_allowed.then_some(action));
        for (at, facts) in self.facts(state).into_iter().enumerate() {
            if !state.rolled_back[at] {
                continue;
            }
            allow(left.suspicions > 0 && !facts.leads, Action::Timeout(at));
            let propose = Input::Propose(left.proposals.into());
            allow(left.proposals > 0 && facts.leads, Action::At(at, propose));
            let has_waited = facts.leads && state.network.is_empty();
            allow(
                left.repeated_probes > 0 && has_waited,
                Action::RepeatProbe(at),
            );
        }
    }

    /// Starts the victims on their copies. The others notice that their links have ended.
    pub(super) fn roll_back(&self, state: &mut State, victims: [usize; 2], copy: LogPoint) {
        state.rolled_back = std::array::from_fn(|at| victims.contains(&at));
        for victim in victims {
            self.give(state, victim, Input::RollBack(copy));
            for other in (0..3).filter(|it| !victims.contains(it)) {
                self.give(state, other, Input::Unreachable(self.voters[victim]));
            }
        }
    }

    /// Ends the leader's wait as a lost link does, and sends the heartbeat that leads to a probe.
    pub(super) fn repeat_probe(&self, state: &mut State, leader: usize) {
        state.left.repeated_probes -= 1;
        let newest = state.rolled_back.iter().position(|it| !it).unwrap();
        self.give(state, leader, Input::Unreachable(self.voters[newest]));
        self.give(state, leader, Input::Tick);
    }

    /// Checks the step of the member `at` from the state `before`.
    pub(super) fn check_histories(
        &self,
        replay: &Replay,
        state: &State,
        (at, before): (usize, u32),
        step: &Transition,
    ) -> Option<Violation> {
        let own = state.members[at];
        let mut others = state.members.into_iter().filter(|it| *it != own);
        if !state.has_rollback() {
            let is_alarmed =
                replay.facts(own).has_met_fork || others.any(|it| replay.finds_fork(own, it));
            return is_alarmed.then_some(Violation::Forked);
        }

        for other in others {
            let mut pairs = replay.committed(own).iter().zip(replay.committed(other));
            if pairs.any(|(a, b)| a != b) && !replay.finds_fork(own, other) {
                return Some(Violation::MissedFork);
            }
        }
        let committed = replay.committed(before);
        if !state.rolled_back[at] && !replay.log(own).starts_with(committed) {
            return Some(Violation::Overwritten);
        }
        // An acknowledgement says that both logs are equal up to its index.
        for &(to, point) in &step.acknowledged {
            let leader = state.members[self.position_of(to)];
            let facts = replay.facts(leader);
            let equal = &committed[..committed.partition_point(|it| it.point.index <= point.index)];
            if facts.leads && facts.term == point.term && !replay.log(leader).starts_with(equal) {
                return Some(Violation::Overwritten);
            }
        }
        None
    }
}

impl State {
    pub(super) fn has_rollback(&self) -> bool {
        self.rolled_back.contains(&true)
    }
}
