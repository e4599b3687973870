//! Follows a cluster, and uploads its changes. This is the work of `quorate backup run`.
//!
//! ```text
//!  watch ── changes ──┐                      ┌─ segments ──► queue ──┐
//!  polls ─────────────┼─► session ─► recorder┤                       ├─► store ◄── prune
//!  hashes, snapshots ─┘                      └─ snapshots ───────────┘
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`follower`] | goes from one connection to the next, and begins new timelines |
//! | [`timeline_check`] | checks at each connection that the cluster has the recorded events |
//! | [`session`], [`end`] | records what arrives on one connection, and why that ends |
//! | [`changes`] | the watch of all keys, with directories and TTLs |
//! | [`origins`] | the time, author and cause of each revision |
//! | [`polls`] | what a watch does not show: leases, users, compactions and hashes |
//! | [`recorder`], [`pace`] | writes the open segment, and decides when it is sealed |
//! | [`snapshots`] | when a snapshot is due, and its download |
//! | [`uploads`] | repeats uploads until they succeed |
//! | [`retention`], [`pruner`] | how long restore points are kept, and the deletion of the others |
//! | [`metrics`] | what is saved so far, and whether that is healthy |

mod changes;
mod end;
mod follower;
mod metrics;
mod origins;
mod pace;
mod polls;
mod pruner;
pub(crate) mod recorder;
mod retention;
mod session;
mod snapshots;
mod timeline_check;
mod uploads;

pub use follower::{Follower, Settings};
pub use metrics::Metrics;
pub use retention::Keep;
