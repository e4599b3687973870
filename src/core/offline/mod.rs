//! Work on data directories while no server runs.
//!
//! - [`recovery`] creates a new cluster from the data of one member after the quorum is lost
//! - [`defragment`] makes the state file as small as possible
//! - [`snapshot`] moves data between etcd's file format and ours
//! - [`new_cluster`] has what both need to create a cluster
//! - [`scratch_store`] is the storage engine alone, for benchmarks

pub mod backup;
pub mod defragment;
pub mod new_cluster;
pub mod recovery;
pub mod scratch_store;
