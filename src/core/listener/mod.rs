//! The client port: accepts connections, limits them, and passes requests to gRPC or HTTP.
//!
//! ```text
//! bind          open the addresses
//! accept        wait for a slot, accept, do the TLS handshake
//! connection/   run HTTP/1 or HTTP/2
//! requests      count each request and its response
//!   ├─ grpc/    count and report the call, then api::grpc::router
//!   └─ http/    check the host name, then api::http::router
//! ```
//!
//! - [`limits`] protects the other clients from one that asks for too much.
//! - [`traces`] sends sampled calls to a collector.
//! - [`early`] answers on the ports while the member does not run yet.
//! - [`body`], [`counter`] and [`yielding`] have small types that the folders share.

pub(crate) mod accept;
pub(crate) mod bind;
pub(crate) mod body;
pub(crate) mod connection;
pub(crate) mod counter;
pub(crate) mod early;
pub(crate) mod grpc;
pub(crate) mod http;
pub(crate) mod limits;
pub(crate) mod requests;
pub(crate) mod traces;
mod yielding;
