//! Everything that a member keeps on disk.
//!
//! - [`backend`]: the applied state in LMDB, with recent changes in memory.
//! - [`wal`]: the Raft log.
//! - [`bbolt`]: etcd's file format, for snapshots and migration.
//! - [`etcd_log`]: etcd's write-ahead log, for migration.
//! - [`data_dir`]: the directory that holds the state, the Raft log and the member's identity.
//! - [`revision`]: positions in the history, by which stored records are ordered.
//! - [`disk_space`] and [`writeback`]: free space, and large writes that do not delay other syncs.

#![cfg_attr(test, expect(clippy::disallowed_methods, reason = "tests wait with deadlines"))]

// The tests include a file of `quorate-testing` that uses this name.
#[cfg(test)]
extern crate self as quorate_storage;

pub mod backend;
pub mod bbolt;
pub mod data_dir;
pub mod disk_space;
pub mod etcd_log;
#[cfg(test)]
#[expect(unreachable_pub, reason = "the file belongs to `quorate-testing`")]
#[path = "../../../tests/support/memory_store.rs"]
mod memory_store;
pub mod revision;
pub mod wal;
pub mod writeback;
