//! The endpoints for commands that ask each member separately.

use quorate_proto::is_witness;
use quorate_tools::cluster::status::member_list;

use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind, note},
};

/// The endpoints of the command line, or with `cluster` the client URLs of all members. It warns of
/// members that have none.
///
/// # Errors
/// The member list cannot be fetched: exit code 1.
pub(crate) async fn endpoints(context: &Context, cluster: bool) -> Result<Vec<String>, CliError> {
    Ok(find_endpoints(context, cluster).await?.urls)
}

/// An empty item of `--endpoints` may stand for a member whose variable is not set.
#[derive(Debug, thiserror::Error)]
#[error("an item of --endpoints is empty; remove it, or fill in the missing member")]
pub(crate) struct EmptyEndpoint;

impl From<EmptyEndpoint> for CliError {
    fn from(empty: EmptyEndpoint) -> Self {
        Self::new(Kind::General, empty.to_string())
    }
}

/// Fails if [`endpoints`] has left out an empty item. Like etcdctl, commands first serve the others.
pub(crate) fn check_none_is_empty(context: &Context, cluster: bool) -> Result<(), EmptyEndpoint> {
    if context.global.had_empty_endpoint && !cluster {
        return Err(EmptyEndpoint);
    }
    Ok(())
}

/// The result of [`find_endpoints`].
pub(crate) struct Endpoints {
    pub urls: Vec<String>,
    /// Whether no member is left out.
    pub is_complete: bool,
}

/// Like [`endpoints`], and also returns whether a member is left out.
pub(crate) async fn find_endpoints(
    context: &Context,
    cluster: bool,
) -> Result<Endpoints, CliError> {
    if !cluster {
        return Ok(Endpoints {
            urls: context.global.endpoints.clone(),
            is_complete: true,
        });
    }
    let client = context.global.client()?;
    let list = member_list(&client, true).await.map_err(|error| {
        CliError::new(
            Kind::General,
            format!("failed to fetch endpoints from etcd cluster member list: {error}"),
        )
    })?;
    let mut found = Endpoints {
        urls: Vec::new(),
        is_complete: true,
    };
    // A witness serves no clients, and has no data to maintain.
    for member in list.members.into_iter().filter(|it| !is_witness(it.id)) {
        if member.client_ur_ls.is_empty() {
            note(format_args!(
                "Warning: member {:x} is left out, because it has not published a client URL",
                member.id
            ));
            found.is_complete = false;
        }
        found.urls.extend(member.client_ur_ls);
    }
    Ok(found)
}
