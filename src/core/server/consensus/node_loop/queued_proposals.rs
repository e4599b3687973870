//! Queue of proposals that wait for a leader to accept them.

use std::{collections::VecDeque, time::Instant};

use bytes::Bytes;

use crate::server::consensus::mailbox::{FOLLOWERS_MAX, FORWARDED_BYTES_MAX, FORWARDED_MAX};

/// Bytes of proposals in one batch for the node.
const OFFER_BYTES_MAX: usize = 1024 * 1024;
/// Limits for queued proposals of this member, by number and bytes. This is about what a disk
/// writes before the clients time out. Further proposals are refused.
const OWN_MAX: usize = 100_000;
const OWN_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Offers proposals in order and in batches until one is refused. Returns how many were accepted.
fn offer(
    owners: &[(Instant, u64)],
    proposals: &[Bytes],
    mut take: impl FnMut(&[(Instant, u64)], &[Bytes]) -> bool,
) -> usize {
    let mut taken = 0;
    while taken < proposals.len() {
        let mut bytes = 0;
        let fits = proposals[taken..].iter().take_while(|data| {
            bytes += data.len();
            bytes <= OFFER_BYTES_MAX
        });
        let batch = taken..taken + fits.count().max(1);
        if !take(&owners[batch.clone()], &proposals[batch.clone()]) {
            break;
        }
        taken = batch.end;
    }
    taken
}

/// Proposals that no leader has accepted yet, in order. On a leader this includes those that
/// followers have forwarded.
#[derive(Default)]
pub(super) struct QueuedProposals {
    /// Deadline and id of each proposal in `data`. The id is 0 for a forwarded proposal.
    owners: VecDeque<(Instant, u64)>,
    data: VecDeque<Bytes>,
    bytes: usize,
}

impl QueuedProposals {
    /// Returns whether the proposal fits. Forwarded proposals have separate capacity, which this
    /// member's clients cannot use.
    pub(crate) fn push(&mut self, deadline: Instant, id: u64, data: Bytes) -> bool {
        let followers = if id == 0 { FOLLOWERS_MAX } else { 0 };
        let bytes_max = OWN_BYTES_MAX + followers * FORWARDED_BYTES_MAX;
        if self.data.len() >= OWN_MAX + followers * FORWARDED_MAX
            || self.bytes + data.len() > bytes_max
        {
            return false;
        }
        self.bytes += data.len();
        self.owners.push_back((deadline, id));
        self.data.push_back(data);
        true
    }

    /// Offers batches with their deadlines and ids until one is refused. Returns whether any was
    /// accepted.
    pub(crate) fn offer(&mut self, take: impl FnMut(&[(Instant, u64)], &[Bytes]) -> bool) -> bool {
        if self.data.is_empty() {
            return false;
        }
        let owners = self.owners.make_contiguous();
        let data = self.data.make_contiguous();
        let taken = offer(owners, data, take);
        self.owners.drain(..taken);
        self.bytes -= self
            .data
            .drain(..taken)
            .map(|data| data.len())
            .sum::<usize>();
        taken > 0
    }

    /// Removes expired proposals and returns their ids. All have the same timeout, so they are at
    /// the front.
    pub(crate) fn expire(&mut self, now: Instant) -> Vec<u64> {
        let expired = self
            .owners
            .iter()
            .take_while(|(deadline, _)| *deadline <= now)
            .count();
        self.bytes -= self
            .data
            .drain(..expired)
            .map(|data| data.len())
            .sum::<usize>();
        self.owners.drain(..expired).map(|(_, id)| id).collect()
    }

    pub(crate) fn drain(&mut self) -> impl Iterator<Item = u64> {
        self.data.clear();
        self.bytes = 0;
        std::mem::take(&mut self.owners)
            .into_iter()
            .map(|(_, id)| id)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn queued(count: u64, now: Instant) -> QueuedProposals {
        let mut queued = QueuedProposals::default();
        for id in 1..=count {
            assert!(queued.push(
                now + Duration::from_secs(id),
                id,
                vec![0; OFFER_BYTES_MAX / 2].into()
            ));
        }
        queued
    }

    #[test]
    fn proposals_are_offered_in_batches_until_one_is_refused() {
        let mut queued = queued(5, Instant::now());
        let mut batches = Vec::new();
        assert!(queued.offer(|owners, data| {
            assert_eq!(owners.len(), data.len());
            batches.push(owners.iter().map(|(_, id)| *id).collect::<Vec<_>>());
            batches.len() < 3
        }));
        assert_eq!(batches, [vec![1, 2], vec![3, 4], vec![5]]);
        assert_eq!(queued.drain().collect::<Vec<_>>(), [5]);
        assert!(queued.data.is_empty() && queued.bytes == 0);
    }

    #[test]
    fn proposal_larger_than_a_batch_is_offered_alone() {
        let mut queued = QueuedProposals::default();
        assert!(queued.push(Instant::now(), 1, vec![0; OFFER_BYTES_MAX + 1].into()));
        assert!(queued.push(Instant::now(), 2, Bytes::new()));
        let mut batches = Vec::new();
        queued.offer(|_, batch| {
            batches.push(batch.len());
            true
        });
        assert_eq!(batches, [1, 1]);
    }

    #[test]
    fn expired_proposals_are_removed() {
        let now = Instant::now();
        let mut queued = queued(4, now);
        assert_eq!(queued.expire(now + Duration::from_secs(2)), [1, 2]);
        assert_eq!(queued.bytes, OFFER_BYTES_MAX);
        assert!(queued.expire(now).is_empty());
    }

    #[test]
    fn queue_is_bounded_and_followers_have_separate_capacity() {
        let now = Instant::now();
        let mut queued = QueuedProposals::default();
        // The bytes are shared, so the test needs little memory.
        let batch = Bytes::from(vec![0; FORWARDED_BYTES_MAX]);
        while queued.push(now, 1, batch.clone()) {}
        assert_eq!(queued.bytes, OWN_BYTES_MAX);
        assert_eq!(
            (0..1000)
                .filter(|_| queued.push(now, 0, batch.clone()))
                .count(),
            FOLLOWERS_MAX
        );
    }
}
