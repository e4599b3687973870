//! What the HTTP endpoints share.
//!
//! - [`router`] passes each request that is not gRPC to its service.
//! - [`health_facts`] provides the data for the health checks and metrics.
//! - [`log_level`] changes the log level of a running member.

pub(crate) mod health_facts;
pub(crate) mod log_level;
pub(crate) mod router;
