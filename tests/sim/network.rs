//! The network between members: delays, losses, duplicates and cut links.

use std::{collections::BTreeSet, ops::Range};

use super::random::Random;

/// Nanoseconds of simulated time.
pub(crate) type Nanos = u64;

/// Directed links between members, by position.
pub(crate) struct Network {
    cut: BTreeSet<(usize, usize)>,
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

    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cut.contains(&(from, to))
    }

    /// Returns the delay of a message, or `None` if it is lost.
    pub(crate) fn passage(&self, from: usize, to: usize, random: &mut Random) -> Option<Nanos> {
        if self.is_cut(from, to) || random.permille(self.lost_permille) {
            return None;
        }
        Some(random.skewed(self.delay.clone()))
    }
}
