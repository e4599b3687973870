//! The name server for SRV lookups, if it is not the system's.

use std::{env, net::SocketAddr};

use thiserror::Error;

/// Environment variable for the name server, as `ADDRESS:PORT`. It is for networks whose records
/// the system's resolver does not have, and for tests.
pub const VARIABLE: &str = "QUORATE_RESOLVER";

#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{VARIABLE}={0:?} in the environment is not an address and port such as 127.0.0.1:53")]
pub struct NameServerError(String);

/// The name server from the environment, if there is one.
///
/// # Errors
/// The environment variable is malformed.
pub fn name_server() -> Result<Option<SocketAddr>, NameServerError> {
    let Some(value) = env::var_os(VARIABLE).filter(|value| !value.is_empty()) else {
        return Ok(None);
    };
    let text = value.to_string_lossy().into_owned();
    text.parse().map(Some).map_err(|_| NameServerError(text))
}
