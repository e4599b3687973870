//! The Maintenance service: operations on a single member.
//!
//! [`service`] serves status, alarms, hashes, defragmentation and the transfer of leadership.
//! [`snapshot`] sends a backup, and [`downgrade`] changes the cluster version.

pub(crate) mod downgrade;
mod service;
pub(crate) mod snapshot;
mod status_metadata;

pub use service::MaintenanceService;
