//! Reads a lease id from the command line.

use std::ffi::OsStr;

use quorate_client::gotext::parse_int;

use crate::cmd::support::{error::CliError, key};

/// Parses a lease id in hexadecimal.
pub(crate) fn lease_id(arg: &OsStr) -> Result<i64, CliError> {
    parse_int(&key::text(arg), 16).map_err(|error| {
        CliError::bad_args(format!("bad lease ID arg ({error}), expecting ID in Hex"))
    })
}
