//! Gives queued proposals to the leader, sends them again if they may be lost, and drops those whose
//! clients have gone.

use std::{collections::BTreeSet, time::Instant};

use quorate_raft::{Committed, Role};

use super::{
    NodeLoop,
    in_flight::Sent,
    queued_proposals::{FORWARDED_ID, Owner},
};
use crate::unavailable::Unavailable;

/// The oldest forwarded proposal counts as late after this many ticks.
const LATE_TICKS: u32 = 4;
/// Bytes of late proposals that are sent again on suspicion. Larger ones may just be slow.
const LATE_BYTES_MAX: usize = 64 * 1024;

/// When forwarded requests are sent again.
#[derive(Default)]
pub(super) struct Resending {
    /// A link has reported that messages to the leader may be lost.
    pub is_due: bool,
    /// Requests were sent again in this tick. A link that is down reports each of them as lost.
    is_paused: bool,
    /// The number of the oldest proposal in flight, and for how many ticks it has been that.
    oldest: Option<u64>,
    oldest_ticks: u32,
}

impl NodeLoop {
    /// Offers queued proposals to the node. Returns whether it accepted any.
    pub(super) fn offer_proposals(&mut self) -> bool {
        let status = self.node.status();
        let leads = status.role == Role::Leader;
        self.queued_proposals
            .set_leading_term(leads.then_some(status.term));
        // What a leader has queued precedes all later writes, so it need not be held.
        if status.leader == 0 || status.is_cut_off || (self.is_thawing && !leads) {
            return false;
        }
        self.queued_proposals.offer(|owners, proposals| {
            if !leads
                && !self
                    .in_flight
                    .has_capacity_for(proposals, self.forwarded_bytes_max)
            {
                return false;
            }
            // A cluster never returns to etcd mode.
            self.binds_proposals = self.binds_proposals || !(self.wiring.may_have_etcd)();
            let numbers = self.next_proposal_number..;
            if !leads && self.binds_proposals {
                self.node
                    .forward(numbers.clone().zip(proposals.iter().cloned()));
            } else if self.node.propose(proposals).is_err() {
                return false;
            }
            self.next_proposal_number += proposals.len() as u64;
            if self.is_alone {
                return true;
            }
            for ((owner, data), number) in owners.iter().zip(proposals).zip(numbers) {
                if owner.id != FORWARDED_ID {
                    self.in_flight.add(Sent {
                        id: owner.id,
                        data: data.clone(),
                        deadline: owner.deadline,
                        term: status.term,
                        number: self.binds_proposals.then_some(number),
                    });
                }
            }
            true
        })
    }

    /// Queues the proposals again that `committed` proves to be lost.
    pub(super) fn requeue_lost(&mut self, committed: &[Committed]) {
        for lost in self.in_flight.committed(committed).into_iter().rev() {
            let owner = Owner {
                id: lost.id,
                deadline: lost.deadline,
                is_bound: false,
            };
            self.queued_proposals.push_front(owner, lost.data);
        }
    }

    /// Repeats the requests to the leader if a link has reported a loss.
    pub(super) fn resend_if_due(&mut self, now: Instant) {
        if !self.resending.is_due || self.resending.is_paused || self.is_thawing {
            return;
        }
        self.resending.is_due = false;
        self.resending.is_paused = true;
        self.in_flight.retain(|sent| sent.number.is_some());
        self.resend_proposals(usize::MAX);
        if let Some(request) = self.reads.repeat(now) {
            self.node.read_index(request);
        }
    }

    /// Forgets expired proposals, and repeats late ones, because not every loss is reported.
    pub(super) fn tick_proposals(&mut self, now: Instant) {
        self.in_flight.retain(|sent| sent.deadline > now);

        let term = self.node.status().term;
        let oldest = self
            .in_flight
            .bound_to(term)
            .next()
            .map(|(number, _)| number);
        let resending = &mut self.resending;
        resending.is_paused = false;
        resending.oldest_ticks += 1;
        if resending.oldest != oldest {
            resending.oldest = oldest;
            resending.oldest_ticks = 0;
        } else if resending.oldest_ticks >= LATE_TICKS && !self.is_thawing {
            resending.oldest_ticks = 0;
            self.resend_proposals(LATE_BYTES_MAX);
        }
    }

    fn resend_proposals(&mut self, bytes_max: usize) {
        let status = self.node.status();
        if status.role == Role::Leader || status.leader == 0 {
            return;
        }
        let mut bytes = 0;
        let within_limit = self
            .in_flight
            .bound_to(status.term)
            .take_while(|(_, data)| {
                bytes += data.len();
                bytes <= bytes_max
            });
        let mut proposals = within_limit.peekable();
        if proposals.peek().is_some() {
            self.node.forward(proposals);
        }
    }

    /// Stops proposing for clients that have gone. Such a client may have sent its next write
    /// elsewhere, and a late copy of this one would overwrite that.
    pub(super) fn drop_abandoned(&mut self, ids: &BTreeSet<u64>) {
        self.in_flight.abandon(ids);
        self.drop_queued(ids);
    }

    /// Drops those of `ids` that wait for a leader. No leader has a copy that can be committed.
    pub(super) fn drop_queued(&mut self, ids: &BTreeSet<u64>) {
        let proposals = self.queued_proposals.remove(ids);
        for id in proposals.into_iter().chain(self.queued_changes.remove(ids)) {
            (self.wiring.dropped)(id, Unavailable::NotProposed);
        }
    }
}
