//! What the HTTP endpoints share.
//!
//! - [`router`] passes each request that is not gRPC to its service.
//! - [`pages`] serves versions and metrics, and passes on the health probes.
//! - [`log_level`] changes the log level of a running member.

pub(crate) mod log_level;
pub(crate) mod pages;
pub(crate) mod router;
