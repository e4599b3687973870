//! The Raft log on disk.
//!
//! - [`EngineLog`] stores the log with the `raft-engine` crate.
//! - [`LogWriter`] is a thread that makes writes durable in groups. Members of a cluster use it, so
//!   that they can exchange messages during a sync.
//!
//! The log has its own directory:
//!
//! ```text
//! 0000000000000001.raftlog   records in the order of writing; the newest file is appended to
//! 0000000000000001.rewrite   old entries that the engine has moved, so that it can remove files
//! durable                    how far the log was synced
//! ```
//!
//! A crash may leave an incomplete last record, which is dropped. Damage anywhere else is an error.
//! `tail` and `durable` distinguish the two, which the engine does not do.

mod blocks;
mod durable;
mod engine;
mod files;
mod record;
mod tail;
mod writer;

pub use engine::{EngineLog, FileSizes, panic_text};
pub use writer::LogWriter;
