//! Continuous backups of a cluster in an object store. `docs/internals/backup-format.md` has the
//! format.
//!
//! A backup consists of *snapshots*, and of *segments* with the changes after them. One process
//! writes one *run*: segments with consecutive numbers. A later process continues the run of an
//! earlier one if the cluster still has the same events. Runs that are linked this way form a
//! *history*.
//!
//! ```text
//!  run A   snapshot            snapshot
//!          │                   │
//!          0 ─ 1 ─ 2 ─ 3 ─ 4 ─ 5 ─ 6
//!  run B                           └─ 7 ─ 8 ─ 9      the same history, after a restart
//!                                     │
//!                                     snapshot
//! ```
//!
//! Objects never change, and no name is used twice. There is no index and no lock: the names
//! describe the whole backup. So a store needs only to put, get, list and delete.
//!
//! | item | purpose |
//! |---|---|
//! | [`Store`] | a bucket or a local folder |
//! | [`Object`] | the name of a snapshot or segment |
//! | [`PublicKeys`], [`SecretKeys`] | encryption with age |
//! | [`Recorder`] | writes the segments of a run; [`Snapshot`] prepares a snapshot |
//! | [`Catalog`] | what the names reveal: the moments, the gaps, each [`History`], and what may be pruned |
//! | [`Backup`] | rebuilds the database of a [`Moment`], and verifies all objects |

#![expect(
    clippy::disallowed_methods,
    reason = "a backup has times and random names, and is no part of the replicated state"
)]

mod catalog;
mod encryption;
mod error;
mod history;
mod object;
mod prune;
mod reader;
mod recorder;
mod replay;
mod segment;
mod snapshot;
mod store;
#[cfg(test)]
mod tests;
mod tree;
mod verify;

pub use catalog::{
    CLOCK_SKEW_MILLIS_MAX, Catalog, Moment, Stretch, StretchKind, UNRECORDED_MILLIS_MAX,
};
pub use encryption::{PublicKeys, SecretKeys};
pub use error::Error;
pub use history::History;
pub use object::{Millis, Object, format_time, now};
pub use quorate_state::etcd::Users;
pub use reader::{Backup, HistoryChoice, revision_above};
pub use recorder::{EventDigest, Recorder};
pub use replay::Rebuilt;
pub use segment::{Hash, Lease, Poll};
pub use snapshot::Snapshot;
pub use store::{Store, Upload, scratch_file};
pub use verify::Verified;
