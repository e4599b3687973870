//! Keeps a leader with another history from changing this member's log.
//!
//! Members compare their histories when they connect. But two that agreed then may differ later: one
//! was only behind, and is then elected by members that have forgotten as much. So a leader also
//! sends its history to each follower, until that has matched its log in this term.

use quorate_proto::{
    is_witness,
    peer::{self as wire, LogHistory},
};
use raft::{
    ProgressState,
    eraftpb::{Message, MessageType},
};

use super::Node;
use crate::{LogPoint, Terms, find_fork};

/// The terms of a log, and how far it is committed and written. It is cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct History {
    terms: Terms,
    committed: u64,
    last_index: u64,
}

impl From<History> for LogHistory {
    fn from(history: History) -> Self {
        Self {
            terms: history.terms.to_vec(),
            committed: history.committed,
            last_index: history.last_index,
        }
    }
}

impl Node {
    /// Returns the history of the log, without the changes that [`Self::poll`] has yet to return.
    pub fn history(&self) -> History {
        let log = &self.raw.raft.raft_log;
        let (terms, last_index) = match self.raw.snap().map(|it| it.get_metadata()) {
            Some(received) => {
                let (index, term) = (received.index, received.term);
                (Terms::ending_at(LogPoint { index, term }), index)
            }
            None => {
                let store = self.raw.store();
                (store.terms(), store.last().min(log.unstable.offset - 1))
            }
        };
        History {
            terms,
            committed: log.committed.min(last_index),
            last_index,
        }
    }

    /// Returns the entry from which on a leader had another history. The node takes no further
    /// messages then, and the caller must stop it.
    pub fn fork(&self) -> Option<u64> {
        self.fork
    }

    /// Returns the history that a message must carry, because it makes a follower rely on this
    /// leader's log. A leader has all that was ever committed, so all of its log counts.
    pub(super) fn history_for(&self, message: &Message) -> Option<Box<LogHistory>> {
        let relies_on_log = matches!(
            message.get_msg_type(),
            MessageType::MsgAppend | MessageType::MsgSnapshot | MessageType::MsgReadIndexResp
        );
        if !relies_on_log || !self.is_leader() || is_witness(message.to) {
            return None;
        }
        let raft = &self.raw.raft;
        let has_matched = raft.prs().get(message.to).is_some_and(|follower| {
            follower.state == ProgressState::Replicate
                && self.raw.store().has_term(follower.matched, raft.term)
        });
        (!has_matched).then(|| {
            let mut history = LogHistory::from(self.history());
            history.committed = history.last_index;
            Box::new(history)
        })
    }

    /// Whether a message may be processed, as far as the history of its sender shows.
    pub(super) fn shares_history_with(&mut self, message: &wire::Message) -> bool {
        let of_leader = message.history.as_deref();
        // A deposed leader may lack what was committed later. The response tells it of the new term.
        let Some(of_leader) = of_leader.filter(|_| message.term >= self.raw.raft.term) else {
            return self.fork.is_none();
        };
        let own = LogHistory::from(self.history());
        self.fork = self.fork.or_else(|| find_fork(&own, of_leader));
        // The message is either late, or from a second leader of this term. Only the second entry of
        // its term can show which, and the leader sends that next.
        let is_unclear = of_leader.terms.last().is_some_and(|term| {
            term.first_index == of_leader.last_index
                && own.last_index > term.first_index
                && self.raw.store().has_term(term.first_index + 1, term.number)
        });
        self.fork.is_none() && !is_unclear
    }
}
