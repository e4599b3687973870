//! What the commands `gateway` and `grpc-proxy` share. Their servers are in [`quorate_proxy`].
//!
//! | module | purpose |
//! |---|---|
//! | [`endpoints`] | the members to forward to, from flags or DNS |
//! | [`process`] | log, runtime and exit code |

pub(crate) mod endpoints;
pub(crate) mod process;
