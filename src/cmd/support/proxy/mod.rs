//! What the TCP gateway and the gRPC proxy share. Both stand between clients and a cluster.
//!
//! | module | purpose |
//! |---|---|
//! | [`endpoints`] | the members to forward to, from flags or DNS |
//! | [`listener`] | accepts connections, up to a limit |
//! | [`process`] | log, runtime and exit code |

pub(crate) mod endpoints;
pub(crate) mod listener;
pub(crate) mod process;
