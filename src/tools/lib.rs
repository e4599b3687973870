//! The operator's tools behind Quorate's commands. They are clients, and work with etcd too.
//!
//! | task | module |
//! |---|---|
//! | the status of all members | [`cluster`] |
//! | finding problems and their remedies | [`doctor`] |
//! | adding, removing and replacing members | [`membership`] |
//! | listing, copying and renaming directories of keys | [`keys`] |
//! | keeping a copy in another cluster | [`mirror`] |
//! | showing values, also those of Kubernetes | [`values`] |
//!
//! The crate needs a Tokio runtime. It never prints or prompts.

#![expect(
    clippy::disallowed_methods,
    reason = "deadlines need the clock, and a client is never simulated"
)]

pub mod cluster;
pub mod doctor;
pub mod keys;
pub mod membership;
pub mod mirror;
pub mod values;
