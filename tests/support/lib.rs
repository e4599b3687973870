//! What the tests of several packages and the simulator share. The product contains none of it.
//!
//! - [`MemoryLog`] and [`MemoryStore`] replace the Raft log and the state file.
//! - [`SimulatedClock`] replaces the system's clock.
//! - [`certificates`] issues certificates.
//! - [`kubernetes`] builds stored objects of Kubernetes.
//! - [`log_files`] opens a Raft log on disk without a member.
//! - [`mangle`] gives malformed input to readers of external bytes.

pub mod certificates;
mod clock;
mod comparable_rows;
pub mod kubernetes;
pub mod log_files;
pub mod mangle;

pub use clock::SimulatedClock;
pub use comparable_rows::comparable_rows;
pub use quorate_raft::memory_log::MemoryLog;
pub use quorate_storage::memory_store::MemoryStore;
