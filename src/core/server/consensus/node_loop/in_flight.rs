//! This member's proposals that a leader was given, and that are not committed yet.
//!
//! A *bound* proposal can be appended only in the term in which it was sent, at most once, and in
//! the order of sending (see [`quorate_raft::Node::forward`]). So it is lost for good once the log
//! has committed, without it, an entry of a later term or a later proposal of this member. Only
//! then is it proposed again. `docs/internals/failover.md` has the whole argument.
//!
//! A follower also limits these proposals, so that its leader can queue all that it receives.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Instant,
};

use bytes::Bytes;
use quorate_raft::Committed;
use quorate_state::apply::Proposal;

use crate::consensus::mailbox::FORWARDED_MAX;

/// A proposal that a leader was given.
pub struct Sent {
    pub id: u64,
    pub data: Bytes,
    pub deadline: Instant,
    pub term: u64,
    /// Its number, if it is bound to `term` and may be sent again. It has none beside etcd, and
    /// after its client has gone.
    pub number: Option<u64>,
}

/// The proposals in the order of sending.
#[derive(Default)]
pub struct InFlight {
    sent: VecDeque<Sent>,
    ids: BTreeSet<u64>,
    bytes: usize,
}

impl InFlight {
    /// Whether proposals of this size may be forwarded now. One above `bytes_max` is forwarded alone.
    pub(super) fn has_capacity_for(&self, proposals: &[Bytes], bytes_max: usize) -> bool {
        let bytes: usize = proposals.iter().map(Bytes::len).sum();
        let fits =
            self.sent.len() + proposals.len() <= FORWARDED_MAX && self.bytes + bytes <= bytes_max;
        fits || self.sent.is_empty()
    }

    /// Records a proposal, unless its entry could not be recognised by its id.
    pub fn add(&mut self, sent: Sent) {
        if Proposal::id_of(&sent.data) == Some(sent.id) {
            self.ids.insert(sent.id);
            self.bytes += sent.data.len();
            self.sent.push_back(sent);
        }
    }

    /// Removes the proposals that `entries` decide. Returns those that can never be committed.
    /// It must see every committed entry, in order.
    pub fn committed(&mut self, entries: &[Committed]) -> Vec<Sent> {
        let mut overtaken = Vec::new();
        for entry in entries {
            if self.sent.is_empty() {
                break;
            }
            while self.sent.front().is_some_and(|sent| sent.term < entry.term) {
                overtaken.push(self.pop());
            }
            if let Some(position) = self.position_of(entry) {
                for _ in 0..position {
                    overtaken.push(self.pop());
                }
                self.pop();
            }
        }
        overtaken.retain(|sent| sent.number.is_some());
        overtaken
    }

    fn position_of(&self, entry: &Committed) -> Option<usize> {
        let id = Proposal::id_of(&entry.data).filter(|id| self.ids.contains(id))?;
        let position = self.sent.iter().position(|sent| sent.id == id)?;
        // Another member may have chosen the same id. That must not make proposals count as lost.
        let sent = &self.sent[position];
        let is_same = sent.term == entry.term && (position == 0 || sent.data == entry.data);
        is_same.then_some(position)
    }

    fn pop(&mut self) -> Sent {
        let sent = self.sent.pop_front().expect("the caller has seen one");
        self.ids.remove(&sent.id);
        self.bytes -= sent.data.len();
        sent
    }

    /// Returns the number and the data of each proposal that is bound to `term`.
    pub fn bound_to(&self, term: u64) -> impl Iterator<Item = (u64, Bytes)> {
        let of_term = self.sent.iter().filter(move |sent| sent.term == term);
        of_term.filter_map(|sent| Some((sent.number?, sent.data.clone())))
    }

    /// Forgets the proposals for which `keep` returns `false`. They are not sent again.
    pub(super) fn retain(&mut self, keep: impl Fn(&Sent) -> bool) {
        self.sent.retain(|sent| {
            let is_kept = keep(sent);
            if !is_kept {
                self.ids.remove(&sent.id);
                self.bytes -= sent.data.len();
            }
            is_kept
        });
    }

    /// Ensures that these proposals are never sent again. They still count until they are decided.
    pub(super) fn abandon(&mut self, ids: &BTreeSet<u64>) {
        for sent in self.sent.iter_mut().filter(|sent| ids.contains(&sent.id)) {
            sent.number = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::PutRequest;
    use quorate_raft::EntryKind;
    use quorate_state::apply::Command;

    use super::*;

    fn put(id: u64, key: &'static str) -> Bytes {
        let command = Command::Put(PutRequest {
            key: key.into(),
            ..PutRequest::default()
        });
        Proposal::new(id, command).encode()
    }

    /// Proposals 1 to 4 of term 5.
    fn in_flight(is_bound: bool) -> InFlight {
        let mut in_flight = InFlight::default();
        for id in 1..=4 {
            in_flight.add(Sent {
                id,
                data: put(id, "ours"),
                deadline: Instant::now(),
                term: 5,
                number: is_bound.then_some(id),
            });
        }
        in_flight
    }

    fn lost_by(in_flight: &mut InFlight, term: u64, data: Bytes) -> Vec<u64> {
        let lost = in_flight.committed(&[Committed {
            index: 1,
            term,
            kind: EntryKind::Proposal,
            data,
        }]);
        lost.iter().map(|sent| sent.id).collect()
    }

    #[test]
    fn proposal_is_lost_when_a_later_one_or_a_later_term_commits() {
        let mut in_flight = in_flight(true);
        assert!(lost_by(&mut in_flight, 5, put(1, "ours")).is_empty());
        assert_eq!(lost_by(&mut in_flight, 5, put(3, "ours")), [2]);
        assert_eq!(lost_by(&mut in_flight, 6, Bytes::new()), [4]);
        assert_eq!((in_flight.bytes, in_flight.ids.len()), (0, 0));
    }

    #[test]
    fn same_id_of_another_member_or_an_earlier_start_decides_nothing() {
        let mut in_flight = in_flight(true);
        assert!(lost_by(&mut in_flight, 4, put(3, "ours")).is_empty());
        assert!(lost_by(&mut in_flight, 5, put(3, "theirs")).is_empty());
        assert_eq!(in_flight.bound_to(5).count(), 4);
    }

    #[test]
    fn proposal_beside_etcd_is_never_sent_again() {
        let mut in_flight = in_flight(false);
        assert_eq!(in_flight.bound_to(5).count(), 0);
        assert!(lost_by(&mut in_flight, 5, put(3, "ours")).is_empty());
        assert!(lost_by(&mut in_flight, 6, Bytes::new()).is_empty());
    }

    #[test]
    fn abandoned_proposal_is_never_sent_again() {
        let mut in_flight = in_flight(true);
        in_flight.abandon(&BTreeSet::from([2, 4]));
        assert!(in_flight.bound_to(5).map(|(number, _)| number).eq([1, 3]));
        assert_eq!(lost_by(&mut in_flight, 6, Bytes::new()), [1, 3]);
    }

    #[test]
    fn proposal_above_the_limit_is_forwarded_alone() {
        let large = [Bytes::from(vec![0; 1001])];
        let mut in_flight = in_flight(true);
        assert!(!in_flight.has_capacity_for(&large, 1000));
        in_flight.retain(|_| false);
        assert!(in_flight.has_capacity_for(&large, 1000));
    }
}
