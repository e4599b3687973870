//! Finds the member that an argument names, and reports ids and names that match no single member.

use std::ffi::OsString;

use quorate_client::gotext::parse_uint;
use quorate_command_line::Personality;
use quorate_tools::cluster::view::{Found, View};

use super::guided;
use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind},
    key,
};

/// An argument with at least this many hexadecimal digits is taken for an id, also if no member has
/// it. Ids have up to 16 digits, because leading zeros are omitted.
const ID_DIGITS_MIN: usize = 12;

/// Returns the id that `text` is, unless it is short enough to be a name such as `db1`.
pub(super) fn long_id(text: &str) -> Option<u64> {
    let id = u64::from_str_radix(text, 16).ok();
    id.filter(|_| text.len() >= ID_DIGITS_MIN)
}

/// Returns the id of the member that the one argument of a subcommand names.
pub(super) async fn only_member(context: &Context, args: &[OsString]) -> Result<u64, CliError> {
    match args {
        [who] => id_of(context, &key::text(who), member_id(args)).await,
        _ => member_id(args),
    }
}

/// Returns the id of the member with this id or name. `parsed` is the argument as etcdctl reads it,
/// which knows no names. An unknown id is returned too, so that the server refuses it.
pub(crate) async fn id_of(
    context: &Context,
    who: &str,
    parsed: Result<u64, CliError>,
) -> Result<u64, CliError> {
    if context.personality == Personality::Etcdctl || long_id(who).is_some() {
        return parsed;
    }
    let view = guided::present_view(context).await?;
    match view.find(who) {
        Found::One(id) => Ok(id),
        Found::Several => Err(ambiguous_name(&view, who)),
        Found::Missing => parsed.map_err(|_| unknown_member(who)),
    }
}

/// Reads the one argument of a subcommand as etcdctl does: a member id in hexadecimal.
pub(super) fn member_id(args: &[OsString]) -> Result<u64, CliError> {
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

/// The error for an argument that is neither the id nor the name of a member.
pub(super) fn unknown_member(who: &str) -> CliError {
    CliError::new(Kind::General, format!("no member has the id or name {who}"))
}
