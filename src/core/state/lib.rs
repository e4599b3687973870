//! The replicated state of the cluster: a deterministic state machine.
//!
//! The same log entries lead to the same state on every member. So there is no clock, randomness,
//! thread or I/O in this crate.
//!
//! - [`apply`] applies committed entries one by one and changes the other parts
//! - [`mvcc`] stores keys with their history; [`lease`] the leases and the keys attached to them
//! - [`auth`] stores users, roles and tokens, and checks permissions
//! - [`membership`] stores the members of the cluster; [`alarm`] their alarms
//! - [`prefix_quota`] limits the keys below prefixes
//! - [`tree`] presents the keys as files and directories, for the HTTP keys API
//! - [`etcd`] converts the state to and from the database of etcd
//! - [`refusal`] defines why requests are refused
//! - [`key_range`] defines the ranges of keys that requests name

pub mod alarm;
pub mod apply;
pub mod auth;
#[cfg(test)]
mod damage_tests;
pub mod etcd;
pub mod key_range;
pub mod lease;
pub mod membership;
pub mod mvcc;
pub mod prefix_quota;
pub mod refusal;
pub mod tree;
