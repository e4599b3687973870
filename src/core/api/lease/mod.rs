//! The Lease service.
//!
//! Leases are granted and revoked by replicated commands. Only the leader knows when they expire,
//! so other members forward renewals and questions about remaining times to it.
//!
//! [`service`] has the methods, and [`keep_alive`] the stream of renewals.

mod keep_alive;
mod service;

pub use service::LeaseService;
