//! The network between members: delays, losses, duplicates and cut links.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::random::Random;

/// Nanoseconds of simulated time.
pub(crate) type Nanos = u64;

/// Directed links between members, by position.
pub(crate) struct Network {
    cut: BTreeSet<(usize, usize)>,
    /// The relay for the messages from one member to another.
    relays: BTreeMap<(usize, usize), usize>,
    /// Range of message delays.
    pub delay: Range<Nanos>,
    /// Lost messages per thousand.
    pub lost_permille: u32,
    /// Duplicated messages per thousand.
    pub doubled_permille: u32,
}

impl Network {
    pub(crate) fn new(delay: Range<Nanos>) -> Self {
        Self {
            cut: BTreeSet::new(),
            relays: BTreeMap::new(),
            delay,
            lost_permille: 0,
            doubled_permille: 0,
        }
    }

    /// Cuts the link in this direction.
    pub(crate) fn cut(&mut self, from: usize, to: usize) {
        self.cut.insert((from, to));
    }

    /// Cuts all links between two groups.
    pub(crate) fn separate(&mut self, one: &[usize], other: &[usize]) {
        for &a in one {
            for &b in other {
                self.cut.extend([(a, b), (b, a)]);
            }
        }
    }

    /// Restores all links.
    pub(crate) fn repair(&mut self) {
        self.cut.clear();
    }

    /// Returns whether the route from one member to another is cut.
    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        match self.relays.get(&(from, to)) {
            Some(&via) => self.cut.contains(&(from, via)) || self.cut.contains(&(via, to)),
            None => self.cut.contains(&(from, to)),
        }
    }

    /// Returns whether the link between two members works in both directions.
    pub(crate) fn has_direct_link(&self, one: usize, other: usize) -> bool {
        !self.cut.contains(&(one, other)) && !self.cut.contains(&(other, one))
    }

    /// Sets the route from one member to another. Returns whether it has changed.
    pub(crate) fn set_relay(&mut self, from: usize, to: usize, relay: Option<usize>) -> bool {
        let before = match relay {
            Some(via) => self.relays.insert((from, to), via),
            None => self.relays.remove(&(from, to)),
        };
        before != relay
    }

    /// Returns the delay of a message, or `None` if it is lost.
    pub(crate) fn passage(&self, from: usize, to: usize, random: &mut Random) -> Option<Nanos> {
        if self.is_cut(from, to) || random.permille(self.lost_permille) {
            return None;
        }
        Some(random.skewed(self.delay.clone()))
    }
}
