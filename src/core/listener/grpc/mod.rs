//! What the client port does for every gRPC call, before and after its service.
//!
//! - [`handler`] is the interface of the services, and [`response_body`] has what they return.
//! - [`request_body`] counts the messages that arrive, and [`gzip`] decompresses them.
//! - [`call_metrics`] counts calls and their responses. Both counts use [`message_scanner`].
//! - [`call_reports`] logs slow calls, and traces sampled ones.
//! - [`timeout`] reads how long the client waits.

pub mod call_metrics;
pub(crate) mod call_reports;
pub mod gzip;
pub mod handler;
mod message_scanner;
pub mod request_body;
pub mod response_body;
pub mod timeout;
