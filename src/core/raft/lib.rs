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
//! | telling two histories apart | [`Terms`], [`History`], [`find_fork`] |
//! | a voter without entries | [`Witness`], [`WitnessState`], [`WitnessStatus`] |
//! | preparing a log for a node | [`bootstrap`], [`recover()`], [`start_after_repair`] |
//!
//! **Membership changes.** A new configuration takes effect when its entry is *applied*, not when
//! it is committed. The change goes through the apply thread like any other entry and returns as
//! [`Node::conf_change_applied`]. The configuration of a node is therefore always that of its
//! applied index, also after a restart.

mod conf_change;
mod configuration;
mod convert;
mod deferred_messages;
mod effects;
mod election_timeouts;
mod fork;
mod last_contact;
mod log_growth;
mod log_store;
mod logging;
#[cfg(any(test, feature = "testing"))]
pub mod memory_log;
mod message_checks;
mod messages;
mod node;
mod raft_storage;
mod read_context;
mod recover;
mod removed_member;
mod request_numbers;
mod terms;
#[cfg(test)]
mod tests;
mod witness;

pub use conf_change::MembershipChange;
pub use configuration::{AppliedState, Configuration};
pub use effects::{
    Committed, Effects, EntryKind, Followers, Leadership, ProposeError, ReadReady, Role, Status,
    WitnessStatus,
};
pub use fork::find_fork;
pub use log_store::{
    FORKED, HardState, LogEntry, LogFault, LogKind, LogPoint, LogState, LogStore, LogWrite,
};
pub use message_checks::{OLDER_COPY, term_max};
pub use messages::APPEND_BYTES_MAX;
pub use node::{History, Node, NodeOptions};
pub use recover::{
    announce_snapshot, bootstrap, change_entry, is_logged, recover, recovered_state,
    start_after_repair,
};
pub use terms::Terms;
pub use witness::{OutdatedWitness, Witness, WitnessState};
