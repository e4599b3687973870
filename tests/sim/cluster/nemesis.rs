//! Fault injection: chooses the next fault, its target and its duration.

use std::sync::Arc;

use quorate_core::internals::{NodeStatus, Wake};
use tokio::sync::oneshot;

use super::{Cluster, Event, Phase, repairs::PendingRepair};
use crate::{
    faults::Kind,
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

pub(super) enum FaultEvent {
    Next,
    Restart(usize),
    Repair(PendingRepair),
    /// All links work again.
    NetworkRepaired,
    DiskRecovered(usize),
    /// Check who leads. `isolated` is the term and position of the leader that was last cut off.
    CheckLeader {
        isolated: Option<(u64, usize)>,
    },
    /// Cut off the current leader.
    IsolateLeader,
    /// The single fault of a run that checks pauses.
    Outage,
}

impl Cluster {
    pub(super) fn schedule_next_fault(&mut self) {
        let delay = self.fault_random.skewed(self.plan.fault_pause.clone());
        self.schedule_after(delay, Event::Fault(FaultEvent::Next));
    }

    pub(super) fn fault_event(&mut self, event: FaultEvent) {
        match event {
            FaultEvent::Next if self.phase == Phase::Faults && self.awaits_first_witness() => {
                self.schedule_next_fault();
            }
            FaultEvent::Next if self.phase == Phase::Faults => {
                let kind = self.fault_random.weighted(&self.plan.weights);
                self.fault_happens(kind, |cluster| cluster.fault(kind));
                self.schedule_next_fault();
            }
            FaultEvent::Next => {}
            FaultEvent::Restart(at) => self.start(at),
            FaultEvent::Repair(repair) => self.continue_repair(repair),
            FaultEvent::NetworkRepaired => self.repair_network(),
            FaultEvent::DiskRecovered(at) => self.disk_slowdown[at] = 1,
            FaultEvent::CheckLeader { isolated } => self.check_leader(isolated),
            FaultEvent::IsolateLeader => self.isolate_leader(),
            FaultEvent::Outage => self.begin_outage(),
        }
    }

    /// Injects a fault, unless the options exclude it. `fault` returns its description.
    pub(super) fn fault_happens(&mut self, kind: Kind, fault: impl FnOnce(&mut Self) -> String) {
        let allowed = self
            .options
            .faults_max
            .is_none_or(|max| self.fault_count < max);
        self.fault_count += 1;
        if allowed && !self.options.without.contains(&kind) {
            let text = fault(self);
            self.trace.log(self.now, || format!("FAULT {text}"));
            self.faults.push_back((self.now, text));
        }
    }

    pub(super) fn repair_network(&mut self) {
        self.network.repair();
        self.refresh_links();
        self.network.lost_permille = 0;
        self.network.delay = self.plan.network_delay.clone();
    }

    /// Completes an orderly stop.
    pub(super) fn stopped(&mut self, at: usize) {
        self.trace.record(self.now, "stopped", &[at as u64]);
        let disk = Arc::clone(&self.members[at].disk);
        if let Some(process) = &mut self.members[at].process {
            process.assembly.raft.end();
            // An orderly stop writes everything that was handed over.
            process.writes.sync(&disk, usize::MAX);
        }
        self.crash(at);
        self.restart_later(at);
    }

    pub(super) fn leader(&self) -> Option<usize> {
        self.leading().map(|(_, at)| at)
    }

    /// Returns the term and position of the newest leader.
    pub(super) fn leading(&self) -> Option<(u64, usize)> {
        let status = |at: usize| {
            self.members[at]
                .process
                .as_ref()
                .map(|process| process.assembly.server.node.status())
        };
        let leads = |status: &NodeStatus, at: usize| status.leader == self.members[at].id;
        let leading = (0..self.members.len()).filter_map(|at| {
            status(at)
                .filter(|status| leads(status, at))
                .map(|status| (status.term, at))
        });
        leading.max()
    }

    /// Chooses a member for the next fault. Prefers the leader, where a fault does most harm.
    pub(super) fn victim(&mut self) -> usize {
        match self.leader() {
            Some(leader) if self.fault_random.percent(40) => leader,
            _ => self.fault_random.pick(&self.in_use()),
        }
    }

    /// Injects a fault and returns its description.
    fn fault(&mut self, kind: Kind) -> String {
        let at = self.victim();
        let member = at + 1;
        match kind {
            Kind::Crash => {
                self.crash(at);
                self.restart_later(at);
                format!("member {member} crashes")
            }
            Kind::CrashAll => {
                let mut processes = self.members.iter().flat_map(|member| &member.process);
                if processes.any(|process| process.has_applied_unsynced()) {
                    self.trace
                        .record(self.now, "power lost with unsynced entries applied", &[]);
                }
                for at in 0..self.members.len() {
                    self.crash(at);
                    self.restart_later(at);
                }
                if let Some(at) = self.witness_position() {
                    self.crash_witness(at);
                }
                "all members crash".into()
            }
            Kind::Stop => {
                self.stop(at);
                format!("member {member} is told to stop")
            }
            Kind::Pause => {
                let pause = self.pause(at);
                format!(
                    "member {member} is paused for {} ms, its clock runs on",
                    pause / MILLIS
                )
            }
            Kind::Suspend => {
                let pause = self.suspend(at);
                format!(
                    "member {member} and its clock are suspended for {} ms",
                    pause / MILLIS
                )
            }
            Kind::Partition => self.partition(at),
            Kind::Loss => self.lose_messages(),
            Kind::Delay => self.delay_messages(),
            Kind::SlowDisk => self.slow_disk_down(at),
            Kind::StalledDisk => {
                let lasts = self.fault_random.within(200 * MILLIS..4 * SECONDS);
                self.stalled_until[at] = self.now + lasts;
                format!(
                    "the disk of member {member} stalls for {} ms",
                    lasts / MILLIS
                )
            }
            Kind::LogFails => {
                let after = self.fault_random.below(4);
                self.expects_failure[at] = true;
                self.members[at].disk.fail_log_after(after);
                format!("the log of member {member} fails after {after} writes")
            }
            Kind::DiskFull => {
                self.expects_failure[at] = true;
                self.members[at].disk.fill_up();
                format!("the disk of member {member} is full")
            }
            Kind::WallClock => self.set_wall_clock(at),
            Kind::Transfer => self.transfer_leadership(at),
            Kind::Defragment => self.defragment(at),
            Kind::Repair => self.begin_repair(at),
            Kind::Quota => self.set_quota(at),
            Kind::Finish => self.end_etcd_mode(at),
            Kind::Witness => self.witness_fault(),
            Kind::Members | Kind::Users | Kind::LostDisk => {
                unreachable!(
                    "operators and administrators do these, which have no weight among the others"
                )
            }
        }
    }

    /// Pauses a process. Returns for how long.
    fn pause(&mut self, at: usize) -> Nanos {
        let pause = self.fault_random.skewed(self.plan.pause.clone());
        self.members[at].paused_until = self.members[at].paused_until.max(self.now + pause);
        pause
    }

    /// Suspends a machine: its process is paused, and its monotonic clock stops.
    fn suspend(&mut self, at: usize) -> Nanos {
        let pause = self.pause(at);
        // If suspensions overlap, only the additional time counts.
        let asleep = self.members[at].asleep_until.max(self.now);
        let wakes = asleep.max(self.now + pause);
        self.members[at].time.suspended += wakes - asleep;
        self.members[at].asleep_until = wakes;
        pause
    }

    fn lose_messages(&mut self) -> String {
        self.network.lost_permille = self.fault_random.pick(&[10, 100, 400]);
        let lasts = self.network_lasts();
        format!(
            "of a thousand messages {} are lost for {lasts} ms",
            self.network.lost_permille
        )
    }

    fn delay_messages(&mut self) -> String {
        let most = self.fault_random.pick(&[20, 200, 1_500]) * MILLIS;
        self.network.delay = self.plan.network_delay.start..most;
        let lasts = self.network_lasts();
        format!("messages take up to {} ms for {lasts} ms", most / MILLIS)
    }

    fn slow_disk_down(&mut self, at: usize) -> String {
        let factor = self.fault_random.pick(&[10, 100, 500]);
        self.disk_slowdown[at] = factor;
        let lasts = self.fault_random.skewed(50 * MILLIS..4 * SECONDS);
        self.schedule_after(lasts, Event::Fault(FaultEvent::DiskRecovered(at)));
        format!(
            "the disk of member {} is {factor} times slower for {} ms",
            at + 1,
            lasts / MILLIS
        )
    }

    fn transfer_leadership(&mut self, at: usize) -> String {
        let to = self.fault_random.pick(&self.in_use());
        if let Some(process) = &self.members[at].process {
            process
                .assembly
                .server
                .node
                .transfer_leader(self.members[to].id);
            self.settle(at);
        }
        format!(
            "member {} is told to hand leadership to member {}",
            at + 1,
            to + 1
        )
    }

    fn defragment(&mut self, at: usize) -> String {
        self.members[at].defragmented = Some(self.now);
        if let Some(process) = &self.members[at].process {
            // The result is not needed.
            let (done, _) = oneshot::channel();
            process.assembly.flusher.signal.ask(Wake::Defragment(done));
            self.settle(at);
        }
        format!("member {} defragments", at + 1)
    }

    /// Schedules the repair of the network. Returns the time until then in milliseconds.
    fn network_lasts(&mut self) -> Nanos {
        let lasts = self.fault_random.skewed(100 * MILLIS..6 * SECONDS);
        self.schedule_after(lasts, Event::Fault(FaultEvent::NetworkRepaired));
        lasts / MILLIS
    }

    fn partition(&mut self, at: usize) -> String {
        let mut all = self.in_use();
        all.extend(self.witness_position());
        let others: Vec<usize> = all.iter().copied().filter(|&other| other != at).collect();
        let member = at + 1;
        let lasts = self.network_lasts();
        let text = match self.fault_random.below(6) {
            0..=3 if self.plan.routes_around_cuts => {
                let other = self.fault_random.pick(&others);
                self.network.cut(at, other);
                format!(
                    "the link from member {member} to {} is cut for {lasts} ms",
                    other + 1
                )
            }
            0 | 1 => {
                self.network.separate(&[at], &others);
                format!("member {member} is cut off for {lasts} ms")
            }
            2 => {
                let all_count = all.len();
                let mut side = all;
                let mut other = Vec::new();
                for _ in 0..=self.fault_random.below(all_count) {
                    let one = self.fault_random.below(side.len().max(1));
                    if one < side.len() {
                        other.push(side.swap_remove(one));
                    }
                }
                self.network.separate(&side, &other);
                format!(
                    "members at {side:?} receive nothing from those at {other:?} for {lasts} ms"
                )
            }
            3 => {
                others.iter().for_each(|&other| self.network.cut(at, other));
                format!("no member receives messages of member {member} for {lasts} ms")
            }
            4 => {
                others.iter().for_each(|&other| self.network.cut(other, at));
                format!("member {member} receives no messages for {lasts} ms")
            }
            // Random single links: leaves bridges between members, and circles with a gap.
            _ => {
                let mut cut = Vec::new();
                for &one in &all {
                    for &other in &all {
                        if one != other && self.fault_random.percent(30) {
                            self.network.cut(one, other);
                            cut.push((one + 1, other + 1));
                        }
                    }
                }
                format!("the links {cut:?} are cut for {lasts} ms")
            }
        };
        self.refresh_links();
        text
    }
}
