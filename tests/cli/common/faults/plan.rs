//! Draws faults from a seed. Only the current leader is determined during the run.

use std::{
    fmt::{self, Display},
    time::Duration,
};

use rand::{RngExt, rngs::StdRng, seq::SliceRandom};

use super::network::Rule;

/// A class of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// SIGKILL, then restart.
    Kill,
    /// SIGTERM, then restart.
    Stop,
    /// SIGSTOP, then SIGCONT.
    Pause,
    /// Members cannot reach each other.
    Partition,
    /// Delayed, slow, refused and reset connections.
    Links,
    /// A member's disk is full.
    FullDisk,
}

impl Class {
    /// Whether the fault affects processes. The others affect the network.
    pub fn is_of_processes(self) -> bool {
        !matches!(self, Self::Partition | Self::Links)
    }
}

/// The members that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    These(Vec<usize>),
    Leader,
}

/// One fault.
#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    Kill(Target),
    Stop(Target),
    Pause(Target),
    FullDisk(Target),
    /// No messages between these members and the others.
    Split(Target),
    /// Messages from these members are held back.
    Mute(Target),
    /// Messages to these members are held back.
    Deaf(Target),
    /// Two sides are connected only through the first member in this order. The rest is split in
    /// the middle.
    Bridge(Vec<usize>),
    /// A random partition that changes repeatedly.
    Shifting(u64),
    /// Applies a rule to all links between members.
    Late(Rule),
    /// Applies a rule to the links from and to these members.
    LateAt(Target, Rule),
    /// Connections between members are reset repeatedly.
    Resets(u64),
    /// Applies a rule to the links from clients to these members.
    ClientsOf(Target, Rule),
    /// Client connections are reset repeatedly.
    ClientResets(u64),
}

impl Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

/// Draws faults of the given classes for a cluster of `size` members.
pub struct Plan {
    pub random: StdRng,
    pub classes: Vec<Class>,
    pub size: usize,
}

/// A fault, its duration, and the pause after it.
pub struct Step {
    pub fault: Fault,
    pub lasts: Duration,
    pub rest: Duration,
}

impl Plan {
    pub fn draw(&mut self) -> Step {
        let class = self.classes[self.random.random_range(0..self.classes.len())];
        let (fault, lasts) = match class {
            Class::Kill => (Fault::Kill(self.victims()), 0..1500),
            Class::Stop => (Fault::Stop(self.minority()), 0..500),
            Class::Pause => (Fault::Pause(self.victims()), 100..5000),
            Class::FullDisk => (Fault::FullDisk(self.minority()), 500..4000),
            Class::Partition => (self.partition(), 200..5000),
            Class::Links => (self.links(), 200..4000),
        };
        // Mostly short, for more faults in a run.
        let part = self.random.random::<f64>().powi(2);
        let lasts =
            Duration::from_millis(lasts.start + ((lasts.end - lasts.start) as f64 * part) as u64);
        Step {
            fault,
            lasts,
            rest: Duration::from_millis(self.random.random_range(50..800)),
        }
    }

    /// One member, the leader, a minority, a majority, or all.
    fn victims(&mut self) -> Target {
        match self.random.random_range(0..10) {
            0..3 => self.random_members(1),
            3..6 => Target::Leader,
            6 => self.random_members((self.size - 1) / 2),
            7 => self.random_members(self.size / 2 + 1),
            8 => self.random_members(self.size),
            _ => self.minority(),
        }
    }

    fn minority(&mut self) -> Target {
        if self.random.random_ratio(1, 3) {
            return Target::Leader;
        }
        let count = self.random.random_range(1..=(self.size - 1) / 2);
        self.random_members(count)
    }

    fn random_members(&mut self, count: usize) -> Target {
        let mut order = self.order();
        order.truncate(count);
        Target::These(order)
    }

    fn order(&mut self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.size).collect();
        order.shuffle(&mut self.random);
        order
    }

    fn partition(&mut self) -> Fault {
        match self.random.random_range(0..8) {
            0 => Fault::Split(self.minority()),
            1 => Fault::Split(Target::Leader),
            2 => Fault::Mute(self.minority()),
            3 => Fault::Mute(Target::Leader),
            4 => Fault::Deaf(self.minority()),
            5 => Fault::Deaf(Target::Leader),
            6 => Fault::Bridge(self.order()),
            _ => Fault::Shifting(self.random.random()),
        }
    }

    fn links(&mut self) -> Fault {
        let millis =
            |low, high, random: &mut StdRng| Duration::from_millis(random.random_range(low..high));
        let delay = millis(1, 150, &mut self.random);
        let jitter = millis(0, 100, &mut self.random);
        let late = Rule {
            delay,
            jitter,
            ..Rule::default()
        };
        let narrow = Rule {
            bytes_per_sec: Some(self.random.random_range(20_000..300_000)),
            ..Rule::default()
        };
        let hole = Rule {
            holds: true,
            ..Rule::default()
        };
        let refusal = Rule {
            refuses: true,
            ..Rule::default()
        };
        match self.random.random_range(0..10) {
            0 | 1 => Fault::Late(late),
            2 => Fault::Late(narrow),
            3 => Fault::LateAt(self.minority(), late),
            4 => Fault::LateAt(self.minority(), narrow),
            5 => Fault::Resets(self.random.random()),
            6 => Fault::LateAt(self.minority(), refusal),
            7 => Fault::ClientsOf(self.minority(), hole),
            8 => Fault::ClientsOf(self.minority(), late),
            _ => Fault::ClientResets(self.random.random()),
        }
    }
}

/// Draws one side of a random partition.
pub fn random_side(size: usize, random: &mut StdRng) -> Vec<usize> {
    (0..size).filter(|_| random.random()).collect()
}
