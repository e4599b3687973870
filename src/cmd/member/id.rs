//! Finds the member that an argument names, and reports ids and names that match no single member.

use std::ffi::OsString;

use quorate_client::{call, gotext::parse_uint};
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::MemberListRequest;
use quorate_tools::cluster::{
    status::member_view,
    view::{Answer, Found, MemberView, View},
};
use quorate_tools::reason::Reason;

use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind},
    key,
};

/// Returns the member with this name or hexadecimal id.
pub(crate) fn find_member<'v>(view: &'v View, who: &str) -> Result<&'v MemberView, CliError> {
    match view.find(who) {
        Found::One(id) => view.get(id).ok_or_else(|| unknown_id(id)),
        Found::Several => Err(ambiguous_name(view, who)),
        Found::Missing => Err(unknown_member(view, who)),
    }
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
    if context.personality == Personality::Etcdctl {
        return parsed;
    }
    // This list needs no quorum, and does not wait for members that are down.
    let request = MemberListRequest {
        linearizable: false,
    };
    let client = context.global.client()?;
    let listed = call!(client, Idempotent, cluster.member_list(request)).await?;
    let members = listed.members.iter();
    let view = View {
        members: members.map(|it| member_view(it, Answer::Reached)).collect(),
    };
    match view.find(who) {
        Found::One(id) => Ok(id),
        Found::Several => Err(ambiguous_name(&view, who)),
        Found::Missing => parsed.map_err(|_| unknown_member(&view, who)),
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
    let error = CliError::new(Kind::General, format!("several members are called {name}"))
        .because(Reason::InvalidArgument);
    error.hint(format!(
        "Give the id of one: {}",
        ids.collect::<Vec<_>>().join(", ")
    ))
}

/// The error for an id that no member has.
pub(crate) fn unknown_id(id: u64) -> CliError {
    CliError::new(Kind::General, format!("no member has the id {id:x}")).because(Reason::NotFound)
}

/// The error for an argument that is neither the id nor the name of a member.
fn unknown_member(view: &View, who: &str) -> CliError {
    let error = CliError::new(Kind::General, format!("no member has the id or name {who}"))
        .because(Reason::NotFound);
    match unstarted_hint(view) {
        Some(hint) => error.hint(hint),
        None => error,
    }
}

/// Points to a member that an unknown name may mean.
fn unstarted_hint(view: &View) -> Option<String> {
    let unnamed = view.members.iter().find(|member| !member.is_started())?;
    Some(format!(
        "Member {:x} has no name until it has started. Give its id if you mean that one.",
        unnamed.id
    ))
}
