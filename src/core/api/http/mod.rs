//! What the HTTP endpoints share.
//!
//! - [`router`] passes each request that is not gRPC to its service.
//! - [`pages`] serves versions and metrics, and passes on the health probes.
//! - [`log_level`] changes the log level of a running member.

pub mod log_level;
pub mod pages;
pub mod router;
