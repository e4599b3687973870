//! Discovery: finds the members of a cluster that are not listed in the flags.
//!
//! - **DNS** (`lookup`, [`srv`]): SRV records name the members ([`server_members`]) or
//!   the client endpoints ([`client_endpoints`]).
//! - **Discovery service** (`service`, [`registry`]): members register under a token in any
//!   etcd-compatible cluster ([`join`]). The first N of them form the new cluster.
//!
//! The result is a list like that of `--initial-cluster`. [`url_target`] compares URLs that may
//! lead to the same host.

mod error;
mod lookup;
pub mod registry;
mod service;
pub(crate) mod srv;
pub(crate) mod url_target;

pub use error::DiscoveryError;
pub(crate) use lookup::server_members;
pub use lookup::{client_endpoints, client_records};
pub use service::join;
