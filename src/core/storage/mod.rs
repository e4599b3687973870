//! Everything that a member keeps on disk.
//!
//! - [`backend`]: the applied state in LMDB, with recent changes in memory.
//! - [`wal`]: the Raft log.
//! - [`bbolt`]: etcd's file format, for snapshots and migration.
//! - [`etcd_log`]: etcd's write-ahead log, for migration.
//! - [`data_dir`]: the directory that holds the state, the Raft log and the member's identity.

pub mod backend;
pub mod bbolt;
pub mod data_dir;
pub mod disk_space;
pub mod etcd_log;
pub mod wal;
pub mod writeback;
