//! Keeps a cluster serving while the state machine of one member is slower than the others.
//!
//! - That member keeps acknowledging entries, so the quorum can rely on it. Committed entries wait
//!   in its log, and not in memory.
//! - Its heartbeat responses have the flag `reject`, which etcd ignores there. A leader hands over
//!   to such a member only if there is no other.
//! - If it leads and delays the cluster, it transfers its leadership.

use std::collections::BTreeMap;

use raft::{
    Ready,
    eraftpb::{Message, MessageType},
};

use super::{Node, UNCOMMITTED_BYTES_MAX};

/// A follower accepts no further entries while this many bytes of its log wait to be applied.
const UNAPPLIED_BYTES_MAX: u64 = 1 << 30;

/// What this member knows about the progress of its own state machine, and those of its followers.
#[derive(Default)]
pub(super) struct ApplyLag {
    /// See [`Node::hold_committed`].
    pub holds_committed: bool,
    /// The followers whose last heartbeat response reported no lag, with the term of that response.
    keeping_up: BTreeMap<u64, u64>,
}

impl Node {
    /// Turns backpressure from an overloaded state machine on or off. While it is on, committed
    /// entries stay in the log. A leader counts them as uncommitted, which limits its proposals.
    pub fn hold_committed(&mut self, hold: bool) {
        self.apply_lag.holds_committed = hold;
    }

    /// Whether the caller must drop further appends, because the log has no space for more held
    /// entries. The limit is 1 GiB, or [`Self::catch_up_bytes`] if that is less.
    pub fn is_apply_backlog_full(&self) -> bool {
        let bytes_max = self.catch_up_bytes.min(UNAPPLIED_BYTES_MAX);
        self.apply_lag.holds_committed && self.log_growth.index_within(bytes_max) > self.applied
    }

    /// Takes the next batch of output of the `raft` crate, without committed entries that are held.
    pub(super) fn next_ready(&mut self) -> Ready {
        if !self.apply_lag.holds_committed {
            return self.raw.ready();
        }
        // The crate adds at least one committed entry to each batch, but only synced ones.
        let persisted = std::mem::take(&mut self.raw.raft.raft_log.persisted);
        let ready = self.raw.ready();
        self.raw.raft.raft_log.persisted = persisted;
        ready
    }

    /// Whether an entry that was committed an election timeout ago is not applied.
    pub(super) fn apply_lags(&self) -> bool {
        self.succession.earlier_commit() > self.applied
    }

    /// Adds this member's lag to a heartbeat response.
    pub(super) fn report_apply_lag(&self, message: &mut Message) {
        if message.get_msg_type() == MessageType::MsgHeartbeatResponse {
            message.reject = self.apply_lags();
        }
    }

    /// Records the lag that a heartbeat response reports.
    pub(super) fn note_apply_lag(&mut self, message: &Message) {
        let is_response = message.get_msg_type() == MessageType::MsgHeartbeatResponse;
        if !is_response || self.raw.raft.prs().get(message.from).is_none() {
            return;
        }
        let keeping_up = &mut self.apply_lag.keeping_up;
        if message.reject {
            keeping_up.remove(&message.from);
        } else {
            keeping_up.insert(message.from, message.term);
        }
    }

    /// Whether a follower has stored and applied what was committed an election timeout ago.
    pub(super) fn keeps_up(&self, member: u64) -> bool {
        let raft = &self.raw.raft;
        let matched = raft.prs().get(member).map(|progress| progress.matched);
        matched >= Some(self.succession.earlier_commit())
            && self.apply_lag.keeping_up.get(&member) == Some(&raft.term)
    }

    /// Transfers leadership if clients of other members wait for this member's state machine.
    ///
    /// A new leader renews no lease until it has applied the entries of earlier terms. And any
    /// leader soon refuses all proposals if it holds committed entries.
    pub(super) fn tick_apply_lag(&mut self) {
        if !self.is_leader() || !self.apply_lags() {
            return;
        }
        let raft = &self.raw.raft;
        let is_new = !raft.raft_log.match_term(self.applied, raft.term);
        let is_half_full = raft.uncommitted_size() as u64 > UNCOMMITTED_BYTES_MAX / 2;
        let delays_others = is_new || (self.apply_lag.holds_committed && is_half_full);
        if delays_others && self.transfer_target().is_some_and(|id| self.keeps_up(id)) {
            self.transfer_to_faster_member("this member is behind in applying entries");
        }
    }
}
