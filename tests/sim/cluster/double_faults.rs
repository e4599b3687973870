//! Injects a [pair of faults](crate::fault_pairs) into a healthy cluster, and measures the longest
//! time without a confirmed write.
//!
//! From the first fault on, each member that could lead proposes an entry at each tick. The others
//! may get no request that shows them their fault. The faults are never repaired, and the run ends
//! with the measurement.

use std::{cell::Cell, rc::Rc};

use quorate_core::internals::NewRole;
use quorate_raft::{LogPoint, LogStore};

use super::{Cluster, Event, Phase};
use crate::{
    fault_pairs::{Fault, Pair},
    member::{Process, peer_url},
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

/// Writes must resume within this time.
const PAUSE_MAX: Nanos = 3 * SECONDS;
/// How long writes are measured. A stalled leader hands over only after two seconds.
const DURATION: Nanos = 6 * SECONDS;
const WRITE_INTERVAL: Nanos = 100 * MILLIS;
/// The end of faults that are never repaired.
const NEVER: Nanos = 3600 * SECONDS;

pub(super) enum PairEvent {
    /// Adds the standby, and waits until all processes serve.
    Prepare,
    Begin,
    /// The second fault, in which positions have replaced the roles.
    Second(Fault),
    Write,
}

/// The measurement of one run.
#[derive(Default)]
pub(super) struct PauseMeter {
    /// The position of the machine with each role.
    positions: Vec<usize>,
    /// Set by each confirmed write.
    has_written: Rc<Cell<bool>>,
    /// When the last write was confirmed, or the last fault began.
    waits_since: Nanos,
    ends_at: Nanos,
    pub longest: Nanos,
}

impl Cluster {
    pub(super) fn pair_event(&mut self, event: PairEvent) {
        let pair = self.plan.pair.expect("the run has a pair of faults");
        match event {
            _ if self.phase != Phase::Faults => {}
            PairEvent::Prepare => self.prepare_layout(pair),
            PairEvent::Begin => self.begin_pair(pair),
            PairEvent::Second(fault) => self.inject(fault),
            PairEvent::Write => self.measure_writes(pair),
        }
    }

    fn prepare_layout(&mut self, pair: Pair) {
        let standby = self.plan.members;
        if pair.layout.has_standby && !self.runs(standby) {
            self.add_remote(0, peer_url(standby), NewRole::Standby);
            self.run_all_members();
        }
        let is_ready = |at: usize| {
            let process = self.members[at].process.as_ref();
            self.runs(at) && process.is_none_or(Process::serves_clients)
        };
        if (0..self.members.len()).all(is_ready) {
            let delay = self.fault_random.within(SECONDS..2 * SECONDS);
            self.schedule_after(delay, Event::Pair(PairEvent::Begin));
        } else {
            self.schedule_after(200 * MILLIS, Event::Pair(PairEvent::Prepare));
        }
    }

    /// Gives the roles to the machines, and injects the faults: at once, or one soon after the other.
    fn begin_pair(&mut self, pair: Pair) {
        let Some(leader) = self.leader() else {
            return self.finding("a healthy cluster has no leader".into());
        };
        let mut followers: Vec<_> = (0..self.plan.members).filter(|at| *at != leader).collect();
        let mut positions = vec![leader];
        while !followers.is_empty() {
            positions.push(followers.swap_remove(self.fault_random.below(followers.len())));
        }
        positions.extend(self.witness_position());
        positions.extend(pair.layout.has_standby.then_some(self.plan.members));

        let mut faults = pair.faults.map(|fault| fault.renamed(&positions));
        faults.rotate_left(self.fault_random.below(2));
        let delay = if self.fault_random.percent(50) {
            0
        } else {
            self.fault_random.within(0..200 * MILLIS)
        };
        self.pause_meter.positions = positions;
        self.inject(faults[0]);
        self.schedule_after(delay, Event::Pair(PairEvent::Second(faults[1])));
        self.schedule_after(0, Event::Pair(PairEvent::Write));
    }

    fn inject(&mut self, fault: Fault) {
        let text = format!("{fault:?}, by position");
        self.trace.log(self.now, || format!("FAULT {text}"));
        self.faults.push_back((self.now, text));
        self.pause_meter.waits_since = self.now;
        self.pause_meter.ends_at = self.now + DURATION;
        match fault {
            Fault::Killed(at) if self.witness_position() == Some(at) => self.kill_witness(at),
            Fault::Killed(at) => self.crash(at),
            Fault::Frozen(at) => self.members[at].paused_until = NEVER,
            Fault::StalledDisk(at) => self.stalled_until[at] = NEVER,
            Fault::Isolated(at) => {
                let others: Vec<_> = (0..self.members.len()).filter(|it| *it != at).collect();
                self.network.separate(&[at], &others);
            }
            Fault::OneWayCut(from, to) => self.network.cut(from, to),
            Fault::Cut(one, other) => self.network.separate(&[one], &[other]),
        }
        self.refresh_links();
    }

    fn measure_writes(&mut self, pair: Pair) {
        let meter = &mut self.pause_meter;
        meter.longest = meter.longest.max(self.now - meter.waits_since);
        if meter.has_written.take() {
            meter.waits_since = self.now;
        }
        if self.now >= meter.ends_at {
            return self.check_pair(pair);
        }
        for role in pair.possible_leaders() {
            self.write_at(self.pause_meter.positions[role]);
        }
        self.schedule_after(WRITE_INTERVAL, Event::Pair(PairEvent::Write));
    }

    fn write_at(&mut self, at: usize) {
        let member = &mut self.members[at];
        member.set_clocks(&self.member_options, self.now);
        let Some(process) = &mut member.process else {
            return;
        };
        let server = process.assembly.server.clone();
        let has_written = Rc::clone(&self.pause_meter.has_written);
        process.pool.spawn(async move {
            if server.propose_without_effect().await.is_ok() {
                has_written.set(true);
            }
        });
        self.settle(at);
    }

    fn check_pair(&mut self, pair: Pair) {
        self.finished = true;
        // The checkers learn from this that leases may have ended after the last response.
        self.quiet_since = Some(self.now);
        self.trace.record(self.now, "pair checked", &[]);
        let still_waits = self.now - self.pause_meter.waits_since > PAUSE_MAX;
        if still_waits && self.are_survivors_stale(pair) {
            self.trace.record(self.now, "survivors are stale", &[]);
            self.pause_meter.longest = 0;
        } else if self.pause_meter.longest > PAUSE_MAX {
            let millis = self.pause_meter.longest / MILLIS;
            let Pair { layout, faults } = pair;
            self.finding(format!(
                "{layout}: no write for {millis} ms after {faults:?}"
            ));
        }
    }

    /// Whether each member that could lead lacks an entry that was committed through the witness.
    fn are_survivors_stale(&self, pair: Pair) -> bool {
        let order = |point: LogPoint| (point.term, point.index);
        pair.possible_leaders().into_iter().all(|role| {
            let disk = &self.members[self.pause_meter.positions[role]].disk;
            let last = disk.state().expect("memory can be read").last;
            order(last) < order(self.witness_mark())
        })
    }
}
