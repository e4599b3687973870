//! Each process can say which history it has, and two that meet compare theirs.
//!
//! A history is a `ClusterAnswer` of `peer.proto`: the ids of the cluster and of its ancestors, the
//! data directories that the process knows, and the terms of its log. Two processes exchange them
//! when they open a link, and once a second while they have none.
//!
//! | module | content |
//! |---|---|
//! | `verdict` | [`compare`], the rule; pure |
//! | `meetings` | [`Meetings`], the last history of each process that this one has met |
//!
//! Only two with [one history](Verdict::is_one_history) get a link. `server/history/` decides what
//! else follows.

mod meetings;
mod verdict;

pub use meetings::{Meeting, Meetings, Met};
pub use verdict::{Verdict, are_related, compare, is_restored_from, knows_other_directory};
