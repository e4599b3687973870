//! One run: machines, their faults, and an operator who accepts offers and replaces members.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_core::{
    internals::{Duty, Meetings, Prospect},
    runtime::clock,
};
use quorate_proto::peer::ClusterAnswer;
use quorate_testing::SimulatedClock;

use super::{
    Bug,
    checks::{Observations, Situation, Violation},
    disk::Disk,
    network::{Port, Wires, url_of},
    process::Process,
};
use crate::{clock::member_clock, random::Random};

pub(super) const STEP: Duration = Duration::from_millis(100);
const FAULTS_END: Duration = Duration::from_secs(60);
const RUN_END: Duration = Duration::from_secs(70);
/// How long a replaced process answers before it exits.
const ANSWER_TIME: Duration = Duration::from_millis(2500);

/// What happens in a run besides kills, restarts, cuts and replacements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Faults {
    Ordinary,
    Rollbacks,
    Recoveries,
    All,
}

/// Three or five machines, which begin as one cluster.
pub(super) struct Run {
    pub faults: Faults,
    pub bug: Option<Bug>,
    pub random: Random,
    pub now: Duration,
    pub disks: Vec<Disk>,
    pub processes: BTreeMap<usize, Process>,
    pub wires: Arc<Mutex<Wires>>,
    pub observed: Observations,
    /// When each replaced process that still answers exits.
    exits: BTreeMap<usize, Duration>,
    /// Earlier copies of all disks. They are deleted when the members change.
    copies: Vec<Vec<Disk>>,
    last_id: u64,
    time: Arc<SimulatedClock>,
    beginning: Instant,
}

impl Run {
    pub(super) fn new(seed: u64, faults: Faults, bug: Option<Bug>) -> Self {
        let mut random = Random::new(seed);
        let machines = random.pick(&[3, 5]);
        let disk = Disk {
            cluster: 10,
            members: (0..machines).zip(1..).collect(),
            ..Disk::default()
        };
        let beginning = clock::now();
        Self {
            faults,
            bug,
            random,
            now: Duration::ZERO,
            last_id: disk.cluster,
            disks: vec![disk; machines],
            processes: BTreeMap::new(),
            wires: Arc::default(),
            observed: Observations::default(),
            exits: BTreeMap::new(),
            copies: Vec::new(),
            time: Arc::new(SimulatedClock::new(beginning, 0)),
            beginning,
        }
    }

    /// Runs with faults, and then without. Returns the situations that have occurred.
    pub(super) fn finish(mut self) -> Result<BTreeSet<Situation>, Violation> {
        self.heal();
        while self.now < FAULTS_END {
            if self.random.percent(5) {
                self.disturb();
            }
            if matches!(self.faults, Faults::Recoveries | Faults::All) {
                self.accept_offers();
            }
            self.step()?;
        }
        self.heal();
        while self.now < RUN_END {
            self.step()?;
        }
        self.check_forks_are_reported()?;
        Ok(self.observed.situations)
    }

    fn step(&mut self) -> Result<(), Violation> {
        self.now += STEP;
        self.time.set(self.beginning + self.now, 0);
        let running: Vec<usize> = self.processes.keys().copied().collect();
        for &at in &running {
            self.update_links(at);
            self.take_part(at)?;
        }
        for (&at, process) in &self.processes {
            let disk = &self.disks[at];
            process.report(ClusterAnswer {
                leader: process.leader.map_or(0, |it| disk.members[&it]),
                ..disk.history(at, |to| process.links.contains(&to), self.bug)
            });
        }
        self.processes.values_mut().for_each(Process::run);
        self.check()?;
        for at in running {
            if let Duty::Replaced(successor) = self.processes[&at].findings().duty {
                self.check_is_replaced(at)?;
                self.disks[at].successor = Some(successor);
                self.start(at);
            } else if self.processes[&at].must_restart() {
                self.give_way(at);
            }
        }
        for at in 0..self.disks.len() {
            if self.exits.get(&at).is_some_and(|exit| *exit <= self.now) {
                self.kill(at);
            }
        }
        Ok(())
    }

    fn disturb(&mut self) {
        let machines = self.disks.len();
        let (one, other) = (self.random.below(machines), self.random.below(machines));
        let has_rollbacks = matches!(self.faults, Faults::Rollbacks | Faults::All);
        match self.random.below(12) {
            0 => self.kill(one),
            1 | 2 => self.start(one),
            3 => self.wires.lock().cuts.extend([(one, other)]),
            4 => self.cut_off(&[one], Some(other)),
            5 => self.cut_off(&[one, other], None),
            6 => self.heal(),
            7 => self.replace(one),
            8 | 9 => self.copies.push(self.disks.clone()),
            _ if has_rollbacks => self.roll_back(),
            _ => {}
        }
    }

    /// Starts or restarts a machine. One with the mark of a replaced cluster only spreads that.
    fn start(&mut self, at: usize) {
        self.kill(at);
        if let Some(successor) = self.disks[at].successor.clone() {
            self.spread_notice(at, successor);
            self.exits.insert(at, self.now + ANSWER_TIME);
            return;
        }
        let port = Port {
            machine: at,
            wires: Arc::clone(&self.wires),
            clock: member_clock(&self.time),
            bug: self.bug,
        };
        let history = self.disks[at].history(at, |_| false, self.bug);
        let process = Process::start(port, history, self.now);
        let meetings = Arc::clone(&process.meetings);
        self.wires.lock().listeners.insert(at, meetings);
        self.processes.insert(at, process);
    }

    /// Restarts the member within its process, which ends its links and keeps its meetings.
    pub(super) fn give_way(&mut self, at: usize) {
        let met = self.processes[&at].meetings.met().clone();
        self.start(at);
        self.processes[&at].meetings.met().extend(met);
    }

    fn kill(&mut self, at: usize) {
        self.processes.remove(&at);
        self.exits.remove(&at);
        self.wires.lock().listeners.remove(&at);
        self.observed.forget(at);
        for process in self.processes.values_mut() {
            process.links.remove(&at);
            process.leader.take_if(|leader| *leader == at);
        }
    }

    /// Cuts all links between `side` and the other machines, except those to `bridge`.
    fn cut_off(&mut self, side: &[usize], bridge: Option<usize>) {
        let others = (0..self.disks.len()).filter(|it| !side.contains(it) && bridge != Some(*it));
        for other in others {
            let both_ways = side.iter().flat_map(|&it| [(it, other), (other, it)]);
            self.wires.lock().cuts.extend(both_ways);
        }
    }

    fn heal(&mut self) {
        self.wires.lock().cuts.clear();
        for at in 0..self.disks.len() {
            if !self.processes.contains_key(&at) {
                self.start(at);
            }
        }
    }

    /// Puts some machines back to one of the copies. The others may stop, and return at any time.
    fn roll_back(&mut self) {
        if self.copies.is_empty() {
            return;
        }
        let copy = self.copies[self.random.below(self.copies.len())].clone();
        for (at, disk) in copy.into_iter().enumerate() {
            if self.random.percent(60) {
                self.disks[at] = disk;
                self.start(at);
            } else if self.random.percent(50) {
                self.kill(at);
            }
        }
    }

    /// Makes `at` a new member of a cluster whose other members all follow one leader.
    fn replace(&mut self, at: usize) {
        let is_followed = |leader: &usize| {
            let mut members = self.disks[*leader].members.keys();
            *leader != at && members.all(|&it| it == at || self.leader_of(it) == Some(*leader))
        };
        let Some(leader) = (0..self.disks.len()).find(is_followed) else {
            return;
        };
        let id = self.new_id();
        let members: Vec<usize> = self.disks[leader].members.keys().copied().collect();
        for member in members {
            self.disks[member].members.insert(at, id);
        }
        self.disks[at] = self.disks[leader].clone();
        self.copies.clear();
        self.start(at);
        self.observed.situations.insert(Situation::Replacement);
    }

    /// Accepts offers after a random time, even if the silent members are only cut off.
    fn accept_offers(&mut self) {
        for at in 0..self.disks.len() {
            let prospect = self
                .processes
                .get(&at)
                .and_then(|it| it.findings().prospect);
            let is_offered = matches!(prospect, Some(Prospect::Recovery { better: None, .. }));
            if is_offered && self.random.percent(10) {
                self.recover(at);
            }
        }
    }

    fn recover(&mut self, at: usize) {
        self.kill(at);
        self.spread_notice(at, format!("a new cluster at {}", url_of(at)));
        let (cluster, id) = (self.new_id(), self.new_id());
        let disk = &mut self.disks[at];
        self.observed.replaced.insert(disk.cluster);
        disk.ancestors.push(disk.cluster);
        disk.cluster = cluster;
        disk.members = BTreeMap::from([(at, id)]);
        self.copies.clear();
        self.start(at);
        self.observed.situations.insert(Situation::Recovery);
    }

    /// Lets the stopped member `at` call each other member once, and answer their calls.
    fn spread_notice(&mut self, at: usize, successor: String) {
        let notice = self.disks[at].notice(at, successor);
        let mut wires = self.wires.lock();
        let meetings = Meetings::new(move || notice.clone());
        wires.listeners.insert(at, Arc::new(meetings));
        for &to in self.disks[at].members.keys().filter(|&&it| it != at) {
            wires.call(at, to);
        }
    }

    fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }
}
