//! Lists all pairs of faults that leave a connected quorum, in each layout.
//!
//! A process is named by its *role* when the faults begin: the leader is 0, and then come the
//! followers, the witness and the standby. Pairs that differ only in their followers count as one.

use std::{collections::BTreeSet, fmt, sync::LazyLock};

/// All pairs. The scenario `fault-pairs` takes the one at its seed, modulo their number.
pub(crate) static PAIRS: LazyLock<Vec<Pair>> =
    LazyLock::new(|| LAYOUTS.into_iter().flat_map(Layout::pairs).collect());

const LAYOUTS: [Layout; 6] = [
    Layout::new(2, true, false),
    Layout::new(3, false, false),
    Layout::new(4, true, false),
    Layout::new(5, false, false),
    Layout::new(2, true, true),
    Layout::new(3, false, true),
];

/// The processes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Layout {
    pub full_voters: usize,
    pub has_witness: bool,
    pub has_standby: bool,
}

/// A lasting fault of the process with a role, or of the link between two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    Killed(usize),
    Frozen(usize),
    StalledDisk(usize),
    Isolated(usize),
    /// No message of the first reaches the second.
    OneWayCut(usize, usize),
    /// The lower role comes first.
    Cut(usize, usize),
}

/// Two faults in one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pair {
    pub layout: Layout,
    pub faults: [Fault; 2],
}

impl Layout {
    const fn new(full_voters: usize, has_witness: bool, has_standby: bool) -> Self {
        Self {
            full_voters,
            has_witness,
            has_standby,
        }
    }

    fn voters(self) -> usize {
        self.full_voters + usize::from(self.has_witness)
    }

    fn processes(self) -> usize {
        self.voters() + usize::from(self.has_standby)
    }

    fn is_witness(self, role: usize) -> bool {
        self.has_witness && role == self.full_voters
    }

    fn faults(self) -> Vec<Fault> {
        let mut faults = Vec::new();
        for role in 0..self.processes() {
            faults.extend([
                Fault::Killed(role),
                Fault::Frozen(role),
                Fault::StalledDisk(role),
                Fault::Isolated(role),
            ]);
            for lower in 0..role {
                faults.extend([
                    Fault::OneWayCut(lower, role),
                    Fault::OneWayCut(role, lower),
                    Fault::Cut(lower, role),
                ]);
            }
        }
        faults
    }

    fn pairs(self) -> BTreeSet<Pair> {
        let faults = self.faults();
        let renamings = self.renamings();
        let mut pairs = BTreeSet::new();
        for (at, first) in faults.iter().enumerate() {
            for second in &faults[..at] {
                let renamed = |roles: &Vec<usize>| {
                    let mut faults = [first.renamed(roles), second.renamed(roles)];
                    faults.sort();
                    Pair {
                        layout: self,
                        faults,
                    }
                };
                pairs.extend(renamings.iter().map(renamed).min());
            }
        }
        pairs.retain(|pair| !pair.possible_leaders().is_empty());
        pairs
    }

    /// Returns each order of the roles that differs only in the followers.
    fn renamings(self) -> Vec<Vec<usize>> {
        let mut orders = vec![(0..self.processes()).collect::<Vec<_>>()];
        for follower in 2..self.full_voters {
            for order in orders.clone() {
                for earlier in 1..follower {
                    let mut swapped = order.clone();
                    swapped.swap(earlier, follower);
                    orders.push(swapped);
                }
            }
        }
        orders
    }
}

impl Fault {
    /// Returns the same fault with `names[role]` in place of each role.
    pub(crate) fn renamed(self, names: &[usize]) -> Self {
        match self {
            Self::Killed(role) => Self::Killed(names[role]),
            Self::Frozen(role) => Self::Frozen(names[role]),
            Self::StalledDisk(role) => Self::StalledDisk(names[role]),
            Self::Isolated(role) => Self::Isolated(names[role]),
            Self::OneWayCut(from, to) => Self::OneWayCut(names[from], names[to]),
            Self::Cut(one, other) => {
                let (one, other) = (names[one], names[other]);
                Self::Cut(one.min(other), one.max(other))
            }
        }
    }

    /// Whether no request and its response can pass directly between two processes.
    fn separates(self, one: usize, other: usize) -> bool {
        let ends = [one, other];
        match self {
            Self::Killed(role) | Self::Frozen(role) | Self::Isolated(role) => ends.contains(&role),
            Self::OneWayCut(from, to) | Self::Cut(from, to) => {
                ends.contains(&from) && ends.contains(&to)
            }
            Self::StalledDisk(_) => false,
        }
    }
}

impl Pair {
    /// Returns the full voters that reach a quorum of working disks, including their own.
    pub(crate) fn possible_leaders(&self) -> Vec<usize> {
        let voters = self.layout.voters();
        let has_disk = |role: &usize| !self.faults.contains(&Fault::StalledDisk(*role));
        let has_quorum = |leader: &usize| {
            let is_reached = |voter: &usize| voter == leader || self.are_connected(*leader, *voter);
            2 * (0..voters).filter(has_disk).filter(is_reached).count() > voters
        };
        let candidates = (0..self.layout.full_voters).filter(has_disk);
        candidates.filter(has_quorum).collect()
    }

    /// Whether two processes reach each other, directly or through one relay.
    fn are_connected(&self, one: usize, other: usize) -> bool {
        let is_direct = |from, to| !self.faults.iter().any(|fault| fault.separates(from, to));
        let is_relay = |via: usize| {
            let is_third = via != one && via != other && !self.layout.is_witness(via);
            is_third && is_direct(one, via) && is_direct(via, other)
        };
        is_direct(one, other) || (0..self.layout.processes()).any(is_relay)
    }
}

impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let witness = if self.has_witness { ", a witness" } else { "" };
        let standby = if self.has_standby { ", a standby" } else { "" };
        write!(f, "{} members{witness}{standby}", self.full_voters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaders(layout: usize, faults: [Fault; 2]) -> Vec<usize> {
        let layout = LAYOUTS[layout];
        Pair { layout, faults }.possible_leaders()
    }

    #[test]
    fn quorum_needs_disks_and_links() {
        assert_eq!(leaders(0, [Fault::StalledDisk(0), Fault::Cut(0, 1)]), [1]);
        assert_eq!(leaders(0, [Fault::Killed(2), Fault::Cut(0, 1)]), [0; 0]);
        assert_eq!(
            leaders(1, [Fault::StalledDisk(2), Fault::OneWayCut(1, 0)]),
            [0, 1],
            "a stalled member still relays"
        );
        assert_eq!(
            leaders(0, [Fault::StalledDisk(2), Fault::Cut(0, 1)]),
            [0; 0],
            "a witness does not"
        );
    }

    #[test]
    fn followers_are_renamed_in_each_order() {
        let orders: BTreeSet<_> = LAYOUTS[3].renamings().into_iter().collect();
        assert_eq!(orders.len(), 4 * 3 * 2);
    }
}
