//! Takes members out of service and restarts them, without a pause for clients.
//!
//! ```text
//!  ┌─► all is well ─► may stop ─► drain ─► operator's command ─► new process is healthy ─┐
//!  └─────────────────────────────── next member, the leader last ────────────────────────┘
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`wait`] | waits until a condition holds for the cluster |
//! | [`stop`] | may a member stop now? |
//! | [`drain`] | moves the leadership and the clients away from a member |
//! | [`leadership`] | will a move of the leadership last? |
//! | [`restart`] | the loop above |
//! | `process` | tells a new process of a member from the old one |
//! | `unfinished` | the members that the command of an interrupted restart may still stop |
//!
//! The cluster stores no step, and each can be interrupted and repeated. All of this works with members that
//! run etcd or Quorate 0.1.0, but those cannot be drained.

pub mod drain;
pub mod leadership;
mod process;
pub mod restart;
pub mod stop;
mod trouble;
mod unfinished;
pub mod wait;

pub use trouble::Trouble;
