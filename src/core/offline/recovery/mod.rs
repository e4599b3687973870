//! Recovery of a cluster that has lost its quorum, from the remaining data directories.
//!
//! 1. [`plan()`] examines the directories and chooses the one with the most data.
//! 2. [`rebuild()`] creates a new cluster from it, in a new directory.
//!
//! Neither step changes the old directories, which are called *survivors*.
//!
//! **All log entries are kept.** A survivor cannot know which entries were committed: the lost
//! leader may have had a quorum for an entry without notifying the survivor. So its whole log
//! counts, also the entries after the commit index. Some of them may never have been acknowledged;
//! their clients got no response. For the same reason the best survivor is the one that the others
//! would elect: the highest term of the last entry, then the highest index (Raft paper, section
//! 5.4.1).
//!
//! **The new cluster has new ids**, so members of both clusters never communicate. Its revision is
//! raised above any that the old cluster may have reached, and its history is compacted. A
//! client that continues from a lost revision then gets an error and must read again.
//!
//! `--force-new-cluster` is etcd's alternative: in place and with the old ids; see `force`.

mod contents;
mod force;
mod in_place;
mod plan;
mod rebuild;
#[cfg(test)]
mod tests;

pub use contents::Facts;
pub use force::{force_new_cluster, raise_forced_revision};
pub use in_place::{InPlace, Progress};
pub use plan::{Found, FoundWitness, Plan, Quorum, plan};
pub use rebuild::check_rebuild_in_place;
pub use rebuild::{Rebuild, Rebuilt, rebuild, token};
