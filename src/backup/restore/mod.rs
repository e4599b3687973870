//! Reads a backup: rebuilds the database of a restore point, and verifies all objects.
//!
//! | module | purpose |
//! |---|---|
//! | [`reader`] | chooses a timeline, and downloads the objects of a restore point |
//! | [`substitutes`] | the objects that can replace an unreadable one |
//! | [`parts`] | the history before gaps and in other timelines |
//! | [`replay`] | applies segments to a snapshot |
//! | [`history`] | the times, authors and causes of the revisions |
//! | [`rebuilt`] | the result: a snapshot in etcd's format |
//! | [`saved_keys`] | the keys of a snapshot in the order of their names |
//! | [`verify`] | reads all objects, and compares hashes |
//! | [`hashes`] | computes those hashes in little memory |

mod hashes;
mod history;
mod parts;
mod reader;
mod rebuilt;
mod replay;
mod saved_keys;
mod substitutes;
mod verify;

pub use reader::{Backup, TimelineChoice};
pub use rebuilt::Rebuilt;
pub(crate) use saved_keys::SavedKeys;
pub use verify::Verified;
