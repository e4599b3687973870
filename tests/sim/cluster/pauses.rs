//! Lets one member of a healthy cluster fail, and checks how long clients wait.

use quorate_verify::history::{Answer, Call, Operation, Outcome};

use super::{Cluster, Event, Phase, nemesis::FaultEvent};
use crate::{
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

/// How long the fault lasts.
const DURATION: Nanos = 6 * SECONDS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    Killed,
    Frozen,
    SlowDisk,
    StalledDisk,
    CutLink,
    Isolated,
}

/// The fault of a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    failure: Failure,
    victim: usize,
    began: Nanos,
}

impl Cluster {
    /// Schedules the fault for a time at which the cluster has started.
    pub(super) fn schedule_outage(&mut self) {
        let delay = self.fault_random.within(3 * SECONDS..4 * SECONDS);
        self.schedule_after(delay, Event::Fault(FaultEvent::Outage));
    }

    pub(super) fn begin_outage(&mut self) {
        if self.phase != Phase::Faults {
            return;
        }
        let victim = self.victim();
        let failure = self.fault_random.pick(&[
            Failure::Killed,
            Failure::Frozen,
            Failure::SlowDisk,
            Failure::StalledDisk,
            Failure::CutLink,
            Failure::Isolated,
        ]);
        let text = format!("member {}: {failure:?}", victim + 1);
        self.trace.log(self.now, || format!("FAULT {text}"));
        self.faults.push_back((self.now, text));
        self.outage = Some(Outage {
            failure,
            victim,
            began: self.now,
        });
        match failure {
            Failure::Killed => self.crash(victim),
            Failure::Frozen => self.members[victim].paused_until = self.now + DURATION,
            Failure::SlowDisk => self.disk_slowdown[victim] = 200,
            Failure::StalledDisk => self.stalled_until[victim] = self.now + DURATION,
            Failure::CutLink => {
                let other = (victim + 1) % self.plan.members;
                self.network.separate(&[victim], &[other]);
                self.refresh_links();
            }
            Failure::Isolated => {
                let mut others = self.in_use();
                others.retain(|&other| other != victim);
                self.network.separate(&[victim], &others);
                self.refresh_links();
            }
        }
    }

    /// Checks a finished request to `member` against the limits in `docs/failover.md`.
    pub(super) fn check_pause(&mut self, member: usize, operation: &Operation) {
        let Some(outage) = self.outage else { return };
        // A physical compaction asks to wait for the disk.
        let awaits_disk = matches!(&operation.call, Call::Compact(request) if request.physical);
        if operation.begun >= outage.began + DURATION || awaits_disk {
            return;
        }
        let is_at_victim = member == outage.victim;
        let millis_max = match outage.failure {
            Failure::Killed | Failure::Frozen if is_at_victim => return,
            // The request timeout, and the interval at which it is checked.
            Failure::Isolated if is_at_victim => 7_300,
            Failure::Killed => 200,
            Failure::SlowDisk | Failure::StalledDisk => 300,
            Failure::CutLink => 700,
            Failure::Frozen | Failure::Isolated => 1_300,
        };
        self.trace.record(self.now, "pause checked", &[]);
        let millis = (operation.ended - operation.begun.max(outage.began)) / MILLIS;
        let has_failed = matches!(operation.outcome, Outcome::Failed(_) | Outcome::Unknown(_));
        let may_fail = is_at_victim && outage.failure == Failure::Isolated;
        // Even without a fault, the renewal of an expired lease waits for the next check of leases.
        let usual_wait = match &operation.outcome {
            Outcome::Answered(Answer::LeaseKeepAlive(renewed)) if renewed.ttl == 0 => 250,
            _ => 0,
        };
        if millis > millis_max + usual_wait || (has_failed && !may_fail) {
            self.finding(format!("{outage:?} took {millis} ms for {operation:?}"));
        }
    }
}
