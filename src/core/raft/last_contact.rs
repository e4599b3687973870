//! Records when each member last sent a message, in ticks. The `raft` crate has no such record: it
//! resets its activity flags at every quorum check.

use std::collections::BTreeMap;

/// The tick at which each member last sent a message.
#[derive(Default)]
pub(super) struct LastContact {
    now: u64,
    last: BTreeMap<u64, u64>,
}

impl LastContact {
    pub(crate) fn tick(&mut self) {
        self.now += 1;
    }

    pub(crate) fn record(&mut self, member: u64) {
        self.last.insert(member, self.now);
    }

    /// Whether this member sent a message within the last `ticks` ticks.
    pub(crate) fn is_within(&self, member: u64, ticks: usize) -> bool {
        self.last
            .get(&member)
            .is_some_and(|last| self.now - last <= ticks as u64)
    }
}
