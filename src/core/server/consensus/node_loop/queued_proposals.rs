//! Queue of proposals that wait for a leader to accept them.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Instant,
};

use bytes::Bytes;
use quorate_config::limits::{COUNTED_BYTES_MAX, FORWARDED_BYTES_MAX};

use crate::consensus::mailbox::{FOLLOWERS_MAX, FORWARDED_MAX};

/// Bytes of proposals in one batch for the node.
const OFFER_BYTES_MAX: usize = 1024 * 1024;
/// Limits for queued proposals of this member, by number and bytes. This is about what a disk
/// writes before the clients time out. Further proposals are refused.
const OWN_MAX: usize = 100_000;
const OWN_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Stands for the id of a proposal that a follower has forwarded. No request waits for it here.
pub(super) const FORWARDED_ID: u64 = 0;

/// The request to which a proposal belongs.
pub(super) struct Owner {
    pub id: u64,
    pub deadline: Instant,
    /// Whether a follower has bound it to the term in which this member leads.
    pub is_bound: bool,
}

/// Proposals that no leader has accepted yet, in order. On a leader this includes those that
/// followers have forwarded.
#[derive(Default)]
pub(super) struct QueuedProposals {
    /// The owner of each proposal in `data`.
    owners: VecDeque<Owner>,
    data: VecDeque<Bytes>,
    bytes: usize,
    leading_term: Option<u64>,
}

impl QueuedProposals {
    pub(crate) fn is_empty(&self) -> bool {
        self.data.is_empty()
    }

    /// Returns whether the proposal fits. Forwarded proposals have separate capacity, which this
    /// member's clients cannot use.
    pub(crate) fn push(&mut self, deadline: Instant, id: u64, data: Bytes) -> bool {
        let followers = if id == FORWARDED_ID { FOLLOWERS_MAX } else { 0 };
        let count_max = OWN_MAX + followers * FORWARDED_MAX;
        let bytes_max = OWN_BYTES_MAX + followers * FORWARDED_BYTES_MAX;
        let bytes = data.len().min(COUNTED_BYTES_MAX);
        if self.data.len() >= count_max || self.bytes + bytes > bytes_max {
            return false;
        }
        self.bytes += bytes;
        self.owners.push_back(Owner {
            id,
            deadline,
            is_bound: false,
        });
        self.data.push_back(data);
        true
    }

    /// Queues a follower's proposal if it fits.
    pub(crate) fn push_forwarded(&mut self, deadline: Instant, is_bound: bool, data: Bytes) {
        if self.push(deadline, FORWARDED_ID, data) {
            self.owners.back_mut().expect("just pushed").is_bound = is_bound;
        }
    }

    /// Queues a lost proposal again, before the newer ones.
    pub(crate) fn push_front(&mut self, owner: Owner, data: Bytes) {
        self.bytes += data.len().min(COUNTED_BYTES_MAX);
        self.owners.push_front(owner);
        self.data.push_front(data);
    }

    /// Sets the term in which this member leads. A change drops the proposals that were bound to
    /// the previous one: their members propose them again.
    pub(crate) fn set_leading_term(&mut self, term: Option<u64>) {
        if self.leading_term == term {
            return;
        }
        self.leading_term = term;
        self.remove_if(|owner| owner.is_bound);
    }

    /// Removes the proposals with these ids, and returns the ids that were queued.
    pub(crate) fn remove(&mut self, ids: &BTreeSet<u64>) -> Vec<u64> {
        self.remove_if(|owner| ids.contains(&owner.id))
    }

    fn remove_if(&mut self, is_removed: impl Fn(&Owner) -> bool) -> Vec<u64> {
        let owners = std::mem::take(&mut self.owners);
        let data = std::mem::take(&mut self.data);
        self.bytes = 0;
        let mut removed = Vec::new();
        for (owner, data) in owners.into_iter().zip(data).rev() {
            if is_removed(&owner) {
                removed.push(owner.id);
            } else {
                self.push_front(owner, data);
            }
        }
        removed
    }

    /// Offers batches to `accept` until it returns `false`. Returns whether any was accepted.
    pub(crate) fn offer(&mut self, mut accept: impl FnMut(&[Owner], &[Bytes]) -> bool) -> bool {
        if self.data.is_empty() {
            return false;
        }
        let owners = self.owners.make_contiguous();
        let data = self.data.make_contiguous();
        let mut accepted = 0;
        while accepted < data.len() {
            let end = accepted + batch_len(&data[accepted..]);
            if !accept(&owners[accepted..end], &data[accepted..end]) {
                break;
            }
            accepted = end;
        }
        self.owners.drain(..accepted);
        self.remove_data(accepted);
        accepted > 0
    }

    /// Removes expired proposals and returns their ids. All have the same timeout, so they are at
    /// the front.
    pub(crate) fn expire(&mut self, now: Instant) -> Vec<u64> {
        let expired = self
            .owners
            .iter()
            .take_while(|owner| owner.deadline <= now)
            .count();
        self.remove_data(expired);
        self.owners.drain(..expired).map(|owner| owner.id).collect()
    }

    /// Removes all proposals and returns their ids.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = u64> {
        self.data.clear();
        self.bytes = 0;
        std::mem::take(&mut self.owners)
            .into_iter()
            .map(|owner| owner.id)
    }

    fn remove_data(&mut self, count: usize) {
        for data in self.data.drain(..count) {
            self.bytes -= data.len().min(COUNTED_BYTES_MAX);
        }
    }
}

/// Returns how many of the first proposals fit into [`OFFER_BYTES_MAX`], and at least one.
fn batch_len(proposals: &[Bytes]) -> usize {
    let mut bytes = 0;
    for (count, data) in proposals.iter().enumerate() {
        bytes += data.len();
        if bytes > OFFER_BYTES_MAX {
            return count.max(1);
        }
    }
    proposals.len()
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
            batches.push(owners.iter().map(|owner| owner.id).collect::<Vec<_>>());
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
    fn bound_proposals_end_with_their_term() {
        let now = Instant::now();
        let mut queued = QueuedProposals::default();
        queued.set_leading_term(Some(4));
        queued.push_forwarded(now, true, "bound".into());
        queued.push_forwarded(now, false, "of etcd".into());
        assert!(queued.push(now, 1, "own".into()));
        queued.set_leading_term(Some(4));
        assert_eq!(queued.data.len(), 3);
        queued.set_leading_term(Some(6));
        assert_eq!(queued.data, ["of etcd", "own"]);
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
        let batch = Bytes::from(vec![0; COUNTED_BYTES_MAX]);
        while queued.push(now, 1, batch.clone()) {}
        assert_eq!(queued.bytes, OWN_BYTES_MAX);
        assert_eq!(
            (0..1000)
                .filter(|_| queued.push(now, 0, batch.clone()))
                .count(),
            FOLLOWERS_MAX * FORWARDED_BYTES_MAX / COUNTED_BYTES_MAX
        );
    }
}
