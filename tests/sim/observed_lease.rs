//! A lease that a client renews once, late in its life, and then observes until it ends.
//!
//! A new leader that shortens leases ends it too early. The other leases of the
//! workload are too young to show that.

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
};
use quorate_verify::history::{Answer, Call};

const TTL_SECS: i64 = 8;
/// The lease is renewed when it has at most this many seconds left.
const RENEW_AT_SECS: i64 = 4;

/// The present lease of one client. Its id is negative, unlike those of other leases.
pub(crate) struct ObservedLease {
    id: i64,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Missing,
    Young,
    Old,
    Renewed,
}

impl ObservedLease {
    pub(crate) fn new(client: i64) -> Self {
        Self {
            id: -1_000_000 * client,
            stage: Stage::Missing,
        }
    }

    /// Returns the next request about the lease.
    pub(crate) fn next_call(&mut self) -> Call {
        if self.stage == Stage::Missing {
            self.id -= 1;
        }
        let id = self.id;
        match self.stage {
            Stage::Missing => Call::LeaseGrant(LeaseGrantRequest { id, ttl: TTL_SECS }),
            Stage::Old => Call::LeaseKeepAlive(LeaseKeepAliveRequest { id }),
            Stage::Young | Stage::Renewed => {
                Call::LeaseTimeToLive(LeaseTimeToLiveRequest { id, keys: false })
            }
        }
    }

    /// Notes an answer, and returns whether it is about this lease.
    pub(crate) fn take_answer(&mut self, answer: &Answer) -> bool {
        self.stage = match answer {
            Answer::LeaseGrant(reply) if reply.id == self.id => Stage::Young,
            Answer::LeaseKeepAlive(reply) if reply.id == self.id => Stage::Renewed,
            Answer::LeaseTimeToLive(reply) if reply.id == self.id => match reply.ttl {
                ..0 => Stage::Missing,
                0..=RENEW_AT_SECS if self.stage == Stage::Young => Stage::Old,
                _ => self.stage,
            },
            _ => return false,
        };
        true
    }
}
