//! Consensus on the running member: the thread that drives the pure Raft node.
//!
//! - [`node_loop`] is the thread. [`node_handle`] is how other threads reach it, through a
//!   [`mailbox`].
//! - [`tasks`] has the messages between it and the apply and flush threads.
//! - [`peer_handler`] passes on what other members send.
//! - [`pending_requests`] has the requests that wait for the outcome of their proposal.
//! - [`measured_log`] measures how long writes to the Raft log take.

pub(crate) mod mailbox;
pub(crate) mod measured_log;
pub(crate) mod node_handle;
pub(crate) mod node_loop;
#[cfg(test)]
mod node_loop_tests;
pub(crate) mod peer_handler;
pub(crate) mod pending_requests;
pub(crate) mod shared_reads;
pub(crate) mod tasks;
