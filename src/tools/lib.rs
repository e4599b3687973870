//! The operator's tools behind Quorate's commands. They are clients, and work with etcd too.
//!
//! | task | module |
//! |---|---|
//! | the status of all members | [`cluster`] |
//! | what clients do, and which leases and locks they hold | [`activity`] |
//! | finding problems and their remedies | [`doctor`] |
//! | adding, removing and replacing members | [`membership`] |
//! | making a cluster match YAML files | [`apply`] |
//! | draining, stopping and restarting members | [`maintenance`] |
//! | the stable reasons of failures | [`reason`] |
//! | checking that a revocation list is in force | [`revocation`] |
//! | replacing the certificate authority | [`rotation`] |
//! | listing, searching, copying and renaming directories of keys | [`keys`] |
//! | keeping a copy in another cluster | [`mirror`] |
//!
//! The crate needs a Tokio runtime. It never prints or prompts.

#![expect(
    clippy::disallowed_methods,
    reason = "deadlines need the clock, and a client is never simulated"
)]

pub mod activity;
pub mod apply;
pub mod cluster;
pub mod doctor;
pub mod keys;
pub mod maintenance;
pub mod membership;
pub mod mirror;
pub mod reason;
pub mod revocation;
pub mod rotation;
