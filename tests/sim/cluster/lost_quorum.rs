//! Permanent loss of the quorum, and recovery with `--force-new-cluster`.
//!
//! 1. Most voters' disks are lost at once. One survivor continues as a new cluster.
//! 2. Operators add members to it.
//! 3. At the end the lost members return one by one, with their old disks. They must learn that
//!    they were removed.
//!
//! The survivor has all acknowledged entries when the disks are lost, so that nothing may be
//! missing afterwards.
//!
//! Not simulated: lost members that return together. They would be a quorum of the members that
//! they know, and serve as a second cluster with the same ids until they hear of the new one. With
//! etcd's `--force-new-cluster` it is the same.

use std::sync::Arc;

use quorate_core::internals::force_new_cluster;
use quorate_raft::{LogPoint, LogStore};
use quorate_state::membership::quorum;

use super::{
    super::{
        member::MachineState,
        network::Nanos,
        plan::{MILLIS, SECONDS},
    },
    Cluster, Event, Phase,
};

/// Interval between checks for a survivor that has everything.
const CHECK_INTERVAL: Nanos = 7 * MILLIS;
/// Pause between returning members: enough to learn of the removal and to stop.
pub(super) const RETURN_PAUSE: Nanos = 2_500 * MILLIS;

pub(super) enum LostQuorumEvent {
    Lose,
    /// The lost member at this position returns.
    Return(usize),
}

impl Cluster {
    pub(super) fn schedule_quorum_loss(&mut self) {
        if self.plan.loses_quorum {
            let first = self.plan.fault_time / 4;
            let when = self.fault_random.within(first..2 * first);
            self.schedule_after(when, Event::LostQuorum(LostQuorumEvent::Lose));
        }
    }

    pub(super) fn lost_quorum_event(&mut self, event: LostQuorumEvent) {
        match event {
            LostQuorumEvent::Lose if self.phase != Phase::Faults => {
                self.quorum_loss_pending = false;
            }
            LostQuorumEvent::Lose => match self.survivor() {
                Some(survivor) => self.lose_quorum(survivor),
                None => {
                    self.schedule_after(CHECK_INTERVAL, Event::LostQuorum(LostQuorumEvent::Lose));
                }
            },
            LostQuorumEvent::Return(at) => {
                self.members[at].state = MachineState::Member;
                self.trace
                    .record(self.now, "lost member returned", &[at as u64]);
                self.start(at);
            }
        }
    }

    /// Schedules the return of the lost members.
    pub(super) fn schedule_returns(&mut self) {
        let aside =
            (0..self.members.len()).filter(|&at| self.members[at].state == MachineState::SetAside);
        let returns: Vec<usize> = aside.collect();
        for (at, delay) in returns
            .into_iter()
            .zip((1..).map(|count| count * RETURN_PAUSE - RETURN_PAUSE / 2))
        {
            self.schedule_after(delay, Event::LostQuorum(LostQuorumEvent::Return(at)));
        }
    }

    /// Chooses the survivor from a random minority of the members: the one with the most complete
    /// log. Returns `None` if it lacks an acknowledged entry.
    fn survivor(&mut self) -> Option<usize> {
        // Restarted members may know of fewer entries than were acknowledged, so the recorder's
        // index counts.
        let (applied, term) = self.recorder.last_applied;
        // A log without commands does not show which members belong together.
        if applied <= self.plan.members as u64 + 1 {
            return None;
        }
        let mut left = self.in_use();
        let keeps = left.len() - quorum(left.len());
        while left.len() > keeps {
            left.swap_remove(self.fault_random.below(left.len()));
        }
        let most = left.into_iter().max_by_key(|&at| {
            let last = self.members[at]
                .disk
                .state()
                .map_or(LogPoint::default(), |state| state.last);
            (last.term, last.index)
        })?;
        (self.term_at(most, applied) == Some(term)).then_some(most)
    }

    /// Returns the term of an entry, if it is synced on this member's disk.
    fn term_at(&self, at: usize, index: u64) -> Option<u64> {
        self.members[at]
            .disk
            .entries(index, index + 1, u64::MAX)
            .ok()?
            .first()
            .map(|entry| entry.term)
    }

    fn lose_quorum(&mut self, survivor: usize) {
        for at in self.in_use() {
            self.crash(at);
            if at != survivor {
                self.members[at].state = MachineState::SetAside;
            }
        }
        let id = self.members[survivor].id;
        let text = format!("all disks but that of member {id:x} are lost; it continues alone");
        self.trace
            .record(self.now, "quorum lost", &[survivor as u64]);
        self.trace.log(self.now, || format!("FAULT {text}"));
        self.faults.push_back((self.now, text));
        let disk = Arc::clone(&self.members[survivor].disk);
        disk.repair();
        if let Err(error) = force_new_cluster(disk.open_state(), &*disk, id) {
            self.finding(format!(
                "member {id:x} cannot become a cluster with one member: {error}"
            ));
        }
        self.quorum_loss_pending = false;
        self.unsettled_until = self.now + SECONDS;
        self.restart_later(survivor);
    }
}
