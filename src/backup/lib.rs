//! Continuous backups of a cluster in an object store. `docs/internals/backup-format.md` has the
//! format.
//!
//! A backup consists of *snapshots*, and of *segments* with the changes after them. One process
//! writes one *run*: segments with consecutive numbers. A later process continues the run of an
//! earlier one if the cluster still has the same events. Runs that are linked this way form a
//! *timeline*.
//!
//! ```text
//!  run A   snapshot            snapshot
//!          │                   │
//!          0 ─ 1 ─ 2 ─ 3 ─ 4 ─ 5 ─ 6
//!  run B                           └─ 7 ─ 8 ─ 9      the same timeline, after a restart
//!                                     │
//!                                     snapshot
//! ```
//!
//! Objects never change, and no name is used twice. There is no index and no lock: the names
//! describe the whole backup. So a store needs only to put, get, list and delete.
//!
//! Each folder uses only those below it.
//!
//! | folder | start at | purpose |
//! |---|---|---|
//! | `undo/` | [`undo::Comparison`] | writes keys of a restore point or of the history back into a running cluster |
//! | `record/` | [`Follower`] | follows a cluster, and uploads its changes |
//! | `restore/` | [`Backup`] | rebuilds the database of a [`RestorePoint`], and verifies all objects |
//! | `catalog/` | [`Catalog`] | what the names reveal: restore points, gaps, and what may be pruned |
//! | `contents/` | [`PublicKeys`], [`SecretKeys`] | the bytes of objects, and their encryption |
//! | `store/` | [`Store`] | a bucket or a local folder |
//! | `names/` | [`Object`], [`Timeline`] | the names of snapshots, segments and the retention |
//! | `rows/` | | tables that may be larger than the memory |
//!
//! The crate never prints. Work on a cluster reports to the client's
//! [`on_warning`](quorate_client::Options::on_warning).
//!
//! # Features
//!
//! - `cloud-stores`: `s3://`, `gs://` and `az://`. Local folders always work.
//! - `encryption`: encryption with age.
//!
//! Whatever needs a feature that is off fails with [`Error::MissingFeature`].

#![expect(
    clippy::disallowed_methods,
    reason = "a backup has times and random names, and is no part of the replicated state"
)]

mod catalog;
mod contents;
mod error;
mod names;
mod record;
mod restore;
mod rows;
mod store;
#[cfg(test)]
mod tests;
pub mod undo;

pub use catalog::{Catalog, RestorePoint, Stretch, StretchKind};
pub use contents::{Encrypting, PublicKeys, SecretKeys};
pub use error::Error;
pub use names::{CLOCK_SKEW_MILLIS_MAX, Millis, Object, Retention, Timeline, format_time, now};
pub use record::{Follower, Keep, Metrics, Settings};
pub use restore::{Backup, Rebuilt, TimelineChoice, Verified};
pub use store::{Store, scratch_file};
