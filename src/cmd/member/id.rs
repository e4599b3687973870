//! Reads a member id from the command line, and reports ids and names that match no single member.

use std::ffi::OsString;

use quorate_client::gotext::parse_uint;
use quorate_tools::cluster::view::View;

use crate::cmd::support::{
    error::{CliError, Kind},
    key,
};

/// The one argument of most subcommands: a member id in hexadecimal.
pub(crate) fn member_id(args: &[OsString]) -> Result<u64, CliError> {
    let [id] = args else {
        return Err(CliError::bad_args("member ID is not provided"));
    };
    parse_uint(&key::text(id), 16).map_err(|error| {
        CliError::bad_args(format!("bad member ID arg ({error}), expecting ID in Hex"))
    })
}

/// The error for a name that several members have.
pub(crate) fn ambiguous_name(view: &View, name: &str) -> CliError {
    let ids = view
        .members
        .iter()
        .filter(|member| member.name == name)
        .map(|member| format!("{:x}", member.id));
    let error = CliError::new(Kind::General, format!("several members are called {name}"));
    error.hint(format!(
        "Give the id of one: {}",
        ids.collect::<Vec<_>>().join(", ")
    ))
}

/// The error for an id that no member has.
pub(crate) fn unknown_id(id: u64) -> CliError {
    CliError::new(Kind::General, format!("no member has the id {id:x}"))
}
