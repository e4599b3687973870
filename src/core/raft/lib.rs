//! Raft consensus as a pure state machine: inputs go in, effects come out.
//!
//! The protocol is implemented by the `raft` crate, which only this crate names. [`Node`] wraps
//! it:
//!
//! ```text
//!   ticks, messages, proposals,  ┌──────┐  messages to send, a write for the log,
//!   finished writes,          ──►│ Node │──► committed entries, a snapshot to install,
//!   applied index                └──────┘  finished read-index rounds
//! ```
//!
//! - A node has no thread and no clock. It draws its election timeouts from a seed.
//!   So a test can run whole clusters on one thread.
//! - Durable data goes through [`LogStore`]. The crate `quorate-storage` keeps it in files.
//!
//! | purpose | public interface |
//! |---|---|
//! | running a member | [`Node`], [`NodeOptions`], [`Status`], [`ProposeError`] |
//! | its output | [`Effects`], [`Committed`], [`ReadReady`], [`Leadership`] |
//! | the log | [`LogStore`], [`LogWrite`], [`LogEntry`], [`HardState`], [`LogFault`] |
//! | membership | [`MembershipChange`], [`Configuration`], [`AppliedState`] |
//! | preparing a log for a node | [`bootstrap`], [`recover()`], [`start_after_repair`] |
//!
//! **Membership changes.** A new configuration takes effect when its entry is *applied*, not when
//! it is committed. The change goes through the apply thread like any other entry and returns as
//! [`Node::conf_change_applied`]. The configuration of a node is therefore always that of its
//! applied index, also after a restart.

// The tests include a file of `quorate-testing` that uses this name.
#[cfg(test)]
extern crate self as quorate_raft;

mod conf_change;
mod convert;
mod deferred_messages;
mod effects;
mod last_contact;
mod log_growth;
#[cfg(test)]
mod log_retention_tests;
mod log_store;
mod logging;
#[cfg(test)]
#[expect(dead_code, unreachable_pub, reason = "the file belongs to `quorate-testing`")]
#[path = "../../../tests/support/memory_log.rs"]
mod memory_log;
mod message_checks;
mod node;
#[cfg(test)]
mod node_tests;
mod raft_storage;
mod random;
mod read_context;
#[cfg(test)]
mod received_snapshot_tests;
mod recover;
#[cfg(test)]
mod removed_leader_tests;
mod removed_member;
#[cfg(test)]
mod script_tests;
#[cfg(test)]
mod test_options;

use bytes::Bytes;

pub use conf_change::MembershipChange;
pub use convert::APPEND_BYTES_MAX;
pub use effects::{Effects, Followers, Leadership, ProposeError, ReadReady, Role, Status};
pub use log_store::{HardState, LogEntry, LogFault, LogKind, LogPoint, LogState, LogStore, LogWrite};
pub use message_checks::term_max;
pub use node::{Node, NodeOptions};
pub use recover::{bootstrap, change_entry, recover, start_after_repair};

/// A committed log entry for the state machine.
#[derive(Clone, Debug)]
pub struct Committed {
    pub index: u64,
    pub term: u64,
    pub kind: EntryKind,
    /// The bytes of the proposal. Empty for the first entry of a new leader's term.
    pub data: Bytes,
}

/// The kind of a committed entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    Proposal,
    /// A membership change. `data` is the context that was given when it was proposed.
    ConfChange,
}

/// The voters and learners of a cluster, as stored with the applied index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configuration {
    pub voters: Vec<u64>,
    pub learners: Vec<u64>,
    pub voters_outgoing: Vec<u64>,
    pub learners_next: Vec<u64>,
    pub auto_leave: bool,
}

impl Configuration {
    /// Returns the configuration after `change`, with ids in ascending order.
    /// [`Node::conf_change_applied`] arrives at the same one.
    pub fn after(&self, change: MembershipChange) -> Self {
        let mut next = self.clone();
        let (voter, learner) = match change {
            MembershipChange::AddVoter(id) => (Some(id), None),
            MembershipChange::AddLearner(id) => (None, Some(id)),
            MembershipChange::Remove(_) => (None, None),
        };
        let id = change.member();
        next.voters.retain(|&member| member != id);
        next.learners.retain(|&member| member != id);
        next.voters.extend(voter);
        next.learners.extend(learner);
        next.voters.sort_unstable();
        next.learners.sort_unstable();
        next
    }

    /// Whether this is the only member, learners included.
    pub fn is_alone(&self, id: u64) -> bool {
        self.is_sole_voter(id) && self.learners.is_empty() && self.learners_next.is_empty()
    }

    /// Whether the configuration contains this member, as a voter or as a learner.
    pub fn has(&self, id: u64) -> bool {
        [&self.voters, &self.learners, &self.voters_outgoing, &self.learners_next].iter().any(|ids| ids.contains(&id))
    }

    /// Whether this member is the only voter.
    pub fn is_sole_voter(&self, id: u64) -> bool {
        self.voters == [id] && self.voters_outgoing.is_empty()
    }
}

/// A position in the log whose effects are durable in the backend, with its configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AppliedState {
    pub index: u64,
    pub term: u64,
    pub configuration: Configuration,
}

impl AppliedState {
    /// The position without the configuration.
    pub fn point(&self) -> LogPoint {
        LogPoint { index: self.index, term: self.term }
    }
}
