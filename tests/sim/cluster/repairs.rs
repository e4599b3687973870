//! Repairs: a member stops, and continues with an empty log and the state of another member.
//!
//! This tests the rule of `startup/repair.rs`: the state must contain an entry from after the stop.

use quorate_raft::{LogStore, start_after_repair};
use quorate_state::apply::read_applied;
use quorate_storage::backend::StoreCopy;

use super::{Cluster, Event, nemesis::FaultEvent};
use crate::{
    disk::Disk,
    member::MachineState,
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

const CHECK_INTERVAL: Nanos = 10 * MILLIS;
/// Without a suitable state within this time, the member starts with its old disk.
const WAIT_MAX: Nanos = 3 * SECONDS;

pub(super) struct PendingRepair {
    at: usize,
    /// The id and the incarnation of the stopped member.
    stopped: (u64, u64),
    /// No log was longer when it stopped.
    last_index: u64,
    until: Nanos,
}

impl Cluster {
    pub(super) fn begin_repair(&mut self, at: usize) -> String {
        let on_disk = self
            .members
            .iter()
            .filter_map(|member| Some(member.disk.state().ok()?.last.index));
        let in_memory = self.members.iter().filter_map(|member| {
            Some(
                member
                    .process
                    .as_ref()?
                    .assembly
                    .server
                    .node
                    .status()
                    .last_index,
            )
        });
        let last_index = on_disk.chain(in_memory).max().unwrap_or(0);
        self.crash(at);
        let stopped = (self.members[at].id, self.members[at].incarnation);
        self.continue_repair(PendingRepair {
            at,
            stopped,
            last_index,
            until: self.now + WAIT_MAX,
        });
        format!("member {} stops for a repair", at + 1)
    }

    pub(super) fn continue_repair(&mut self, repair: PendingRepair) {
        const WORKS: &str = "a simulated disk can be read, and a new one can be written";
        let member = &self.members[repair.at];
        if (member.id, member.incarnation) != repair.stopped || member.state != MachineState::Member
        {
            return;
        }
        let source = self.members.iter().find_map(|other| {
            let state = other.disk.open_state().read().expect(WORKS);
            let applied = read_applied(&*state).expect(WORKS);
            (applied.index > repair.last_index && applied.configuration.has(member.id))
                .then_some((state, applied))
        });
        if let Some((state, applied)) = source {
            let disk = Disk::new();
            StoreCopy::new(disk.open_state())
                .step(&*state, usize::MAX)
                .expect(WORKS);
            start_after_repair(&*disk, &applied, member.id).expect(WORKS);
            self.members[repair.at].disk = disk;
            self.trace
                .record(self.now, "repaired", &[repair.at as u64, applied.index]);
        } else if self.now < repair.until {
            return self.schedule_after(CHECK_INTERVAL, Event::Fault(FaultEvent::Repair(repair)));
        }
        self.start(repair.at);
    }
}
