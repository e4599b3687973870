//! Queue of membership changes. One is in progress at a time; the others wait here.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Instant,
};

use bytes::Bytes;
use quorate_raft::{MembershipChange, ProposeError};

use crate::consensus::mailbox::ProposedChange;

/// Largest number of queued changes.
const CHANGES_MAX: usize = 64;

/// The waiting changes in order, each with its deadline.
#[derive(Default)]
pub(super) struct QueuedChanges(VecDeque<(Instant, ProposedChange)>);

impl QueuedChanges {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the change fits.
    pub(crate) fn push(&mut self, deadline: Instant, change: ProposedChange) -> bool {
        let fits = self.0.len() < CHANGES_MAX;
        if fits {
            self.0.push_back((deadline, change));
        }
        fits
    }

    /// Offers changes in order until one is refused. Returns whether any was accepted.
    pub(crate) fn offer(
        &mut self,
        mut take: impl FnMut(MembershipChange, Bytes) -> Result<(), ProposeError>,
    ) -> bool {
        let mut taken = false;
        while let Some((_, next)) = self.0.front() {
            if take(next.change, next.context.clone()).is_err() {
                break;
            }
            self.0.pop_front();
            taken = true;
        }
        taken
    }

    /// Removes expired changes and returns their ids.
    pub(crate) fn expire(&mut self, now: Instant) -> Vec<u64> {
        let expired = self
            .0
            .iter()
            .take_while(|(deadline, _)| *deadline <= now)
            .count();
        self.0
            .drain(..expired)
            .map(|(_, change)| change.id)
            .collect()
    }

    /// Removes the changes with these ids, and returns the ids that were queued.
    pub(crate) fn remove(&mut self, ids: &BTreeSet<u64>) -> Vec<u64> {
        let queued = self.0.iter().map(|(_, change)| change.id);
        let removed = queued.filter(|id| ids.contains(id)).collect();
        self.0.retain(|(_, change)| !ids.contains(&change.id));
        removed
    }

    pub(crate) fn drain(&mut self) -> impl Iterator<Item = u64> {
        std::mem::take(&mut self.0)
            .into_iter()
            .map(|(_, change)| change.id)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn change(id: u64) -> ProposedChange {
        ProposedChange {
            id,
            change: MembershipChange::Remove(id),
            context: Bytes::new(),
        }
    }

    #[test]
    fn changes_wait_in_order_until_accepted_or_expired() {
        let now = Instant::now();
        let mut changes = QueuedChanges::default();
        for id in 1..=4 {
            assert!(changes.push(now + Duration::from_secs(id), change(id)));
        }
        let mut offered = Vec::new();
        let take = |change: MembershipChange, _: Bytes| {
            offered.push(change.member());
            if change.member() == 2 {
                Err(ProposeError::ChangePending)
            } else {
                Ok(())
            }
        };
        assert!(changes.offer(take));
        assert_eq!(offered, [1, 2]);
        assert_eq!(changes.expire(now + Duration::from_secs(3)), [2, 3]);
        assert_eq!(changes.drain().collect::<Vec<_>>(), [4]);
    }

    #[test]
    fn queue_is_bounded() {
        let mut changes = QueuedChanges::default();
        let taken = (0..1000)
            .filter(|id| changes.push(Instant::now(), change(*id)))
            .count();
        assert_eq!(taken, CHANGES_MAX);
    }
}
