//! Records when each member last sent a message, in ticks. The `raft` crate has no such record: it
//! resets its activity flags at every quorum check.

use std::collections::{BTreeMap, BTreeSet};

/// The tick at which each member last sent a message.
#[derive(Default, Hash)]
pub(super) struct LastContact {
    now: u64,
    last: BTreeMap<u64, u64>,
    /// The members that were reported as stopped, and have sent nothing since.
    stopped: BTreeSet<u64>,
}

impl LastContact {
    pub(crate) fn tick(&mut self) {
        self.now += 1;
    }

    pub(crate) fn record(&mut self, member: u64) {
        self.last.insert(member, self.now);
        self.stopped.remove(&member);
    }

    pub(crate) fn record_stop(&mut self, member: u64) {
        self.stopped.insert(member);
    }

    /// Like [`Self::is_within`], but false for a member that has stopped since.
    pub(crate) fn is_running(&self, member: u64, ticks: usize) -> bool {
        self.is_within(member, ticks) && !self.stopped.contains(&member)
    }

    /// Returns the ticks since this member's last message, if it has sent one.
    pub(crate) fn ticks_since(&self, member: u64) -> Option<usize> {
        usize::try_from(self.now - self.last.get(&member)?).ok()
    }

    /// Whether this member sent a message within the last `ticks` ticks.
    pub(crate) fn is_within(&self, member: u64, ticks: usize) -> bool {
        self.ticks_since(member).is_some_and(|since| since <= ticks)
    }
}
