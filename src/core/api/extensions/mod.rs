//! The gRPC services `Storage` and `History`, which etcd lacks. Most of their methods serve operators.
//!
//! | file | methods |
//! |---|---|
//! | [`activity`] | activity by prefix, slow requests, and the users of leases |
//! | [`clients`] | list and close connections |
//! | [`events`] | what has happened to the cluster |
//! | [`maintenance`] | drains, and the test before a stop |
//! | [`origins`] | when, by whom and why revisions were made |
//! | [`quotas`] | usage and quotas of prefixes, and rates of users |
//! | [`members`] | repair, witnesses, standbys, preferred leaders, and the end of etcd mode |
//! | [`kv::tree`](crate::kv::tree) | the directories and TTLs of the v2 API |

pub(crate) mod activity;
pub(crate) mod clients;
pub(crate) mod events;
pub(crate) mod maintenance;
pub(crate) mod members;
pub(crate) mod origins;
pub(crate) mod quotas;
