//! Everything that a member keeps on disk.
//!
//! - [`backend`]: the applied state. A [`backend::Backend`] keeps recent changes in a
//!   [`backend::Generation`] in memory, above the [`backend::Durable`] tables in [`backend::Lmdb`].
//! - [`wal`]: the Raft log, [`wal::SegmentLog`], and the thread that writes it, [`wal::LogWriter`].
//! - [`batch_compression`]: compresses entries for that log, and for the links between members.
//! - [`data_dir`]: [`data_dir::DataDir`] holds the state, the Raft log and the member's identity.
//! - [`directory_lock`]: keeps other processes out of that directory.
//! - [`bbolt`]: etcd's file format, for backups: [`bbolt::Database`] and [`bbolt::write()`].
//! - [`etcd_log`]: etcd's write-ahead log, for migration: [`etcd_log::read_etcd_log`].
//! - [`revision`]: a [`revision::Revision`] is a position in the history, and orders the records.
//! - [`disk_space`] and [`writeback`]: free space, and large writes that do not delay other syncs.

#![cfg_attr(
    test,
    expect(clippy::disallowed_methods, reason = "tests wait with deadlines")
)]

pub mod backend;
pub mod batch_compression;
pub mod bbolt;
pub mod data_dir;
pub mod directory_lock;
pub mod disk_space;
pub mod etcd_log;
#[cfg(any(test, feature = "testing"))]
pub mod memory_store;
pub mod revision;
pub mod wal;
pub mod writeback;
