//! Calls to a server, at the least cost for the load generator.
//!
//! ```text
//! pool ──► calls, streams ──► HTTP/2 ──► socket
//! ```
//!
//! [`requests`], [`template`] and [`framing`] make the messages. [`status`] and [`failure`]
//! describe the outcome of a call.

pub(crate) mod calls;
pub(crate) mod failure;
pub(crate) mod framing;
pub(crate) mod method;
pub(crate) mod pool;
pub(crate) mod requests;
pub(crate) mod socket;
pub(crate) mod status;
pub(crate) mod streams;
pub(crate) mod template;
pub(crate) mod time_limit;
pub(crate) mod token;
pub(crate) mod watch_stream;
