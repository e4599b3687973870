//! Limits the proposals that a follower forwards to the leader before they are committed.
//!
//! Each follower keeps within its limit, so the leader can queue everything it receives. Further
//! proposals wait at the follower, which can refuse them at once.
//!
//! A proposal that was lost with a connection or a leader is never seen as committed. It stops
//! counting when the leader changes, when the leader is unreachable, or at its deadline.

use std::{collections::BTreeMap, time::Instant};

use bytes::Bytes;

use crate::server::consensus::mailbox::{FORWARDED_BYTES_MAX, FORWARDED_MAX};

/// The proposals that this follower has forwarded and not yet seen committed.
#[derive(Default)]
pub(super) struct ForwardedProposals {
    /// Deadline and bytes of each proposal, by id.
    in_flight: BTreeMap<u64, (Instant, usize)>,
    bytes: usize,
}

impl ForwardedProposals {
    /// Whether proposals of this size may be forwarded now. One above the limit is forwarded alone.
    pub(crate) fn has_capacity_for(&self, proposals: &[Bytes]) -> bool {
        let bytes: usize = proposals.iter().map(Bytes::len).sum();
        let fits = self.in_flight.len() + proposals.len() <= FORWARDED_MAX
            && self.bytes + bytes <= FORWARDED_BYTES_MAX;
        fits || self.in_flight.is_empty()
    }

    pub(crate) fn add(&mut self, id: u64, bytes: usize, deadline: Instant) {
        self.bytes += bytes;
        if let Some((_, earlier)) = self.in_flight.insert(id, (deadline, bytes)) {
            self.bytes -= earlier;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Stops counting a committed proposal. Ids of other members are ignored.
    pub(crate) fn committed(&mut self, id: u64) {
        if let Some((_, bytes)) = self.in_flight.remove(&id) {
            self.bytes -= bytes;
        }
    }

    /// Stops counting proposals whose deadline has passed.
    pub(crate) fn expire(&mut self, now: Instant) {
        self.in_flight.retain(|_, (deadline, _)| *deadline > now);
        self.bytes = self.in_flight.values().map(|(_, bytes)| bytes).sum();
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn forwarded_bytes_are_bounded_until_committed() {
        let now = Instant::now();
        let half = [Bytes::from(vec![0; FORWARDED_BYTES_MAX / 2])];
        let mut forwarded = ForwardedProposals::default();
        for id in [1, 2] {
            assert!(forwarded.has_capacity_for(&half));
            forwarded.add(id, half[0].len(), now);
        }
        assert!(!forwarded.has_capacity_for(&["x".into()]));
        forwarded.committed(3);
        assert!(
            !forwarded.has_capacity_for(&["x".into()]),
            "that was another member's"
        );
        forwarded.committed(1);
        assert!(forwarded.has_capacity_for(&half));
        forwarded.committed(2);
        assert!(forwarded.is_empty() && forwarded.bytes == 0);
        assert!(
            forwarded.has_capacity_for(&[vec![0; 2 * FORWARDED_BYTES_MAX].into()]),
            "a large one goes alone"
        );
    }

    #[test]
    fn lost_proposals_expire_with_their_deadline() {
        let now = Instant::now();
        let mut forwarded = ForwardedProposals::default();
        (0..FORWARDED_MAX as u64)
            .for_each(|id| forwarded.add(id, 1, now + Duration::from_secs(id)));
        assert!(!forwarded.has_capacity_for(&["x".into()]));
        forwarded.expire(now + Duration::from_secs(9));
        assert_eq!(forwarded.bytes, FORWARDED_MAX - 10);
        assert!(forwarded.has_capacity_for(&["x".into()]));
    }
}
