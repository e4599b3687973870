//! Two servers that stand between clients and a cluster.
//!
//! | module | purpose |
//! |---|---|
//! | [`gateway`] | forwards TCP connections, without reading them |
//! | [`grpc`] | forwards gRPC calls, with a cache, merged watches and a namespace |
//! | [`endpoints`] | the members to forward to, from a list or from DNS |
//! | [`listener`] | the port of a proxy, and its limit of connections |
//! | `freezes` | closes the connections of a proxy that was frozen |

#![expect(
    clippy::disallowed_methods,
    reason = "a proxy has no replicated state, and is never simulated"
)]

pub mod endpoints;
mod freezes;
pub mod gateway;
pub mod grpc;
pub mod listener;
