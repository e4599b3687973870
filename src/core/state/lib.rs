//! The replicated state of the cluster: a deterministic state machine.
//!
//! The same log entries lead to the same state on every member. So there is no clock, randomness,
//! thread or I/O in this crate.
//!
//! | module | subject | main types |
//! |---|---|---|
//! | [`apply`] | applies committed entries | [`apply::Applier`], [`apply::Command`], [`apply::Reply`], [`apply::SharedState`] |
//! | [`mvcc`] | keys with their history | [`mvcc::MvccStore`], [`mvcc::View`], [`mvcc::WriteTxn`], [`mvcc::Flush`] |
//! | [`history`] | when, by whom and why revisions were made | [`history::Stamp`], [`history::Origins`] |
//! | [`lease`] | leases and their keys | [`lease::Lessor`] |
//! | [`auth`] | users, roles, tokens and permissions | [`auth::AuthStore`], [`auth::AuthCommand`], [`auth::Author`] |
//! | [`membership`] | members of the cluster | [`membership::Membership`], [`membership::MemberChange`] |
//! | [`alarm`] | alarms of members | [`alarm::Alarms`] |
//! | [`prefix_quota`] | limits for the keys below a prefix | [`prefix_quota::PrefixQuotas`] |
//! | [`tree`] | keys as files and directories, for the v2 API | [`tree::Reader`], [`tree::TreeWrite`] |
//! | [`etcd`] | conversion to and from etcd's database | [`etcd::export()`], [`etcd::import()`] |
//! | [`refusal`] | why requests are refused | [`refusal::Refusal`] |
//! | [`key_range`] | ranges of keys in requests | [`key_range::KeyRange`] |

pub mod alarm;
pub mod apply;
pub mod auth;
#[cfg(test)]
mod damage_tests;
pub mod etcd;
pub mod history;
pub mod key_range;
pub mod lease;
pub mod membership;
pub mod mvcc;
pub mod prefix_quota;
pub mod refusal;
pub mod tree;
pub mod user_rate;

// The tests named `interleavings` decide when a thread passes these atomics and locks.
#[cfg(not(all(test, feature = "shuttle")))]
use std::sync;

#[cfg(all(test, feature = "shuttle"))]
use shuttle::sync;
