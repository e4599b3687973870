//! The client port: accepts connections, limits them, and passes requests to gRPC or HTTP.
//!
//! ```text
//! limits       wait for a free slot
//! accept       accept, TLS handshake, run HTTP/1 or HTTP/2
//! http2        begin the calls of an HTTP/2 connection, send their responses
//! calls        run the calls of an HTTP/2 connection in its task
//! socket       detect the protocol, pace the reads
//! authority    replace an `:authority` that the library would refuse
//! requests     count each request and its response
//!   ├─ gRPC    api::grpc::router
//!   └─ other   host_whitelist, then api::http::router
//! ```
//!
//! Every limit protects the other clients of this member:
//!
//! | client | what happens when a limit is reached | module |
//! |---|---|---|
//! | opens many connections | the longest idle one is closed for a new one | [`limits`], [`connections`] |
//! | does not read responses | its connection is closed | [`connections`] |
//! | has very many calls in progress | further ones are refused | [`connections`] |
//! | does not finish requests | the oldest are cancelled | [`unfinished_requests`] |
//! | opens calls faster than they start | it is read more slowly | [`socket`] |
//!
//! [`call_metrics`] counts gRPC calls and messages. [`call_reports`] writes to
//! the log, a limited number of lines per second. [`traces`] sends sampled calls to a collector.

pub(crate) mod accept;
mod authority;
mod bind;
pub(crate) mod body;
pub(crate) mod call_metrics;
pub(crate) mod call_reports;
mod calls;
pub(crate) mod connection_info;
pub(crate) mod connections;
mod counter;
pub(crate) mod early;
pub(crate) mod grpc_timeout;
pub(crate) mod gzip;
mod host_whitelist;
pub(crate) mod http;
mod http2;
pub(crate) mod limits;
pub(crate) mod origins;
pub(crate) mod paths;
pub(crate) mod requests;
pub(crate) mod socket;
pub(crate) mod traces;
pub(crate) mod unfinished_requests;
