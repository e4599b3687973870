//! The endpoints for commands that ask each member separately.

use crate::cmd::support::{
    client::{Client, call},
    context::Context,
    error::{CliError, Kind},
};
use quorate_proto::etcdserverpb::MemberListRequest;

/// The endpoints of the command line, or with `cluster` the client URLs of all members.
///
/// # Errors
/// The member list cannot be fetched: exit code 1.
pub(crate) async fn endpoints(context: &Context, cluster: bool) -> Result<Vec<String>, CliError> {
    if !cluster {
        return Ok(context.global.endpoints.clone());
    }
    let request = MemberListRequest { linearizable: true };
    let client = Client::new(&context.global)?;
    let list = call!(client, Idempotent, cluster.member_list(request)).await.map_err(|error| {
        CliError::new(Kind::General, format!("failed to fetch endpoints from etcd cluster member list: {error}"))
    })?;
    Ok(list.members.into_iter().flat_map(|member| member.client_ur_ls).collect())
}
