//! The client port: accepts connections, limits them, and passes requests to gRPC or HTTP.
//!
//! ```text
//! bind          open the addresses
//! holding       until the member serves: answer probes, and hold all other connections
//! accept        wait for a slot, accept, do the TLS handshake
//! connection/   run HTTP/1 or HTTP/2
//! requests      count each request and its response
//!   ├─ grpc/    count and report the call, then the router of quorate-api
//!   └─ http/    check the host name, then the router of quorate-http
//! ```
//!
//! - [`limits`] protects the other clients from one that asks for too much.
//! - [`traces`] sends sampled calls to a collector.
//! - [`early`] notices calls at the peer port while the member does not run yet.
//! - [`body`], `http1_body`, [`counter`] and [`yielding`] have small types that the folders share.

pub mod accept;
pub mod bind;
pub mod body;
pub mod connection;
pub mod counter;
pub mod early;
pub mod grpc;
pub mod holding;
pub mod http;
mod http1_body;
pub mod limits;
pub mod requests;
pub mod traces;
mod yielding;

/// The parts of the client port that the gRPC proxy uses too, so that both serve the same clients.
pub mod client_port {
    pub use crate::{
        connection::socket::{ClientStream, Protocol},
        grpc::gzip::{Decompressed, DecompressionBudget, take_gzip_header},
        http::{
            compression::encode_page,
            paths::{redirect_to_clean, unescaped_path},
        },
    };
}
