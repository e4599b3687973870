//! Programs that stand between clients and a cluster.
//!
//! | module | purpose |
//! |---|---|
//! | [`gateway`] | `gateway start`: forwards TCP connections |
//! | [`grpc`] | `grpc-proxy start`: forwards gRPC calls, with a cache, merged watches and a namespace |
//! | `endpoints` | the members to forward to, from flags or DNS |
//! | `listener` | accepts connections, up to a limit |
//! | `process` | log, runtime and exit code |

mod endpoints;
pub mod gateway;
pub mod grpc;
mod listener;
mod process;
