//! Consensus on the running member: the thread that drives the pure Raft node.
//!
//! - [`node_loop`] is the thread. [`node_handle`] is how other threads reach it, through a [`mailbox`].
//! - [`peer_handler`] passes on what other members send.
//! - [`pending_requests`] has the requests that wait for the outcome of their proposal.
//! - [`measured_log`] measures how long writes to the Raft log take.

pub mod mailbox;
pub mod measured_log;
pub mod node_handle;
pub mod node_loop;
#[cfg(test)]
mod node_loop_tests;
pub mod peer_handler;
pub mod pending_requests;
