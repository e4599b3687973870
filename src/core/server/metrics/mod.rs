//! Metrics of the server under etcd's names, for `/metrics`.
//!
//! [`table`] defines all metrics. An update is one relaxed atomic operation. The other files update
//! groups of them:
//!
//! | file | what it measures |
//! |---|---|
//! | [`grpc`] | calls and messages of each gRPC method |
//! | [`requests`], [`stages`] | durations of requests and of their stages |
//! | [`activity`] | slow requests, and the calls, reads and writes of each client |
//! | [`applied`] | commands that the apply thread has applied |
//! | [`peers`], [`snapshots`] | links to other members, and snapshot transfers |
//! | [`process`] | CPU time, memory and file descriptors |

mod activity;
mod applied;
mod grpc;
mod known_series;
mod peers;
mod process;
pub(crate) mod requests;
mod snapshots;
pub(crate) mod stages;
mod table;

pub(crate) use applied::AppliedCounts;
pub use grpc::{CallKind, GrpcMethod, MethodMetrics};
pub use process::fd_limit;
pub use table::Metrics;
