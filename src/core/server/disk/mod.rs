//! Keeps the state file up to date and small.
//!
//! - [`flusher`] is the thread that writes applied changes to the file. It also deletes compacted
//!   history ([`sweep_progress`]) and runs a [`defragmentation`].
//! - [`flush_signal`] is how other threads reach that thread.
//! - [`auto_compaction`] proposes compactions on a schedule.
//! - [`space`] warns when the space quota or the disk is nearly full, and ends the NOSPACE alarm.
//! - [`snapshots`] reads the state for another member, and installs a received snapshot.

pub(crate) mod auto_compaction;
pub(crate) mod defragmentation;
pub(crate) mod flush_signal;
pub(crate) mod flusher;
pub(crate) mod snapshots;
pub(crate) mod space;
pub(crate) mod sweep_progress;
