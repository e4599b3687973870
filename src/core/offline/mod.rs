//! Work on data directories while no server runs.
//!
//! - [`recovery`] creates a new cluster from the data of one member after the quorum is lost
//! - [`defragment`] makes the state file as small as possible
//! - [`etcd_files`] saves and restores backups, and converts between etcd's data directories and
//!   ours
//! - [`new_cluster`] sets the ids and members of the cluster that a recovery or a restore creates
//! - [`scratch_store`] is the storage engine alone, for benchmarks

pub mod defragment;
pub mod etcd_files;
pub mod new_cluster;
pub mod recovery;
pub mod scratch_store;
