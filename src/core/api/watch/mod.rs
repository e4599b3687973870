//! The Watch service. One bidirectional stream carries many watchers.
//!
//! Each stream has two parts:
//!
//! - A task in [`service`] reads the client's requests and sends progress notifications.
//! - [`responses`] takes the responses from the stream's queue in the watch hub, and [`message`]
//!   encodes them.
//!
//! When the call ends, the HTTP/2 library drops the response stream, which ends the task and all
//! watchers. A client that only closes its sending side still receives events.
//!
//! The service is written by hand, not generated, because its responses are already encoded.

pub mod message;
mod responses;
mod service;
#[cfg(test)]
mod tests;

pub use responses::BecomesJson;
pub use service::WatchService;
pub use service::spec;
