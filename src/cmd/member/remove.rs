//! `member remove`.
//!
//! - Called as `etcdctl`, it sends one request.
//! - Called as `quorate`, it first shows the quorum that the other members would have, and refuses
//!   if there would be none. It moves leadership away from the member. A member that is already
//!   removed is no error.

use std::{ffi::OsString, time::Duration};

use quorate_client::{call, gotext::parse_duration};
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::MemberRemoveRequest;
use quorate_tools::{
    cluster::{status::ClusterStatus, view::Found},
    membership::Goal,
};

use super::{
    guided,
    id::{find_member, member_id},
};
use crate::cmd::support::{
    args::extensions,
    context::Context,
    error::{CliError, note},
    key,
    output::Reply,
};

/// An unknown argument with at least this many hexadecimal digits counts as an id. etcd does not
/// report whether it was removed, so that is assumed. Ids have up to 16 digits, because leading
/// zeros are omitted.
const ID_DIGITS_MIN: usize = 12;

const GUIDED: &str = "Shows the quorum before and after the removal. A removal that \
     would lose the quorum is refused. Leadership is moved away before \
     the leader is removed. The command succeeds if the member was \
     already removed; a name or id that no member ever had is an error. \
     So is the name of a removed member while another has not started yet. \
     etcd's servers do not know the names of removed members.\n\n\
     With --join, a removed member stays out until `member add` names its \
     peer URLs. Lists that still name it are reported.";

/// Remove a member from the cluster
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member remove <memberID> [options]", after_long_help = GUIDED)]
pub(crate) struct Args {
    /// Member: its id in hexadecimal, or (not as etcdctl) its name
    #[arg(value_name = "ID", num_args = 0..)]
    args: Vec<OsString>,

    /// Remove the member even if the cluster loses its quorum until other members return
    #[arg(long, help_heading = extensions::HEADING)]
    even_if_quorum_is_lost: bool,

    /// Time limit for retries while the cluster is unhealthy
    #[arg(
        long,
        help_heading = extensions::HEADING,
        value_name = "DURATION",
        default_value = "1m",
        value_parser = parse_duration
    )]
    timeout: Duration,

    /// Print the steps without running them
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        if context.personality == Personality::Etcdctl {
            return plain(context, member_id(&self.args)?).await;
        }
        let [who] = key::texts(&self.args, "member ID is not provided")?;
        let even_if_quorum_is_lost = self.even_if_quorum_is_lost;
        let options = guided::Options {
            dry_run: self.dry_run,
            timeout: self.timeout,
            peer_urls: String::new(),
            possibly_removed: Some(who.clone()),
        };
        guided::run(context, options, |cluster| {
            Ok(Goal::Remove {
                id: target(cluster, &who)?,
                even_if_quorum_is_lost,
            })
        })
        .await
    }
}

async fn plain(context: &Context, id: u64) -> Result<(), CliError> {
    let session = context.session()?;
    let reply = call!(
        session.client,
        AtMostOnce,
        cluster.member_remove(MemberRemoveRequest { id })
    )
    .await?;
    session
        .output
        .print(Reply::MemberRemove { id, reply: &reply })
}

/// Resolves a name or id to the id to remove. Also accepts a member that was removed already, so
/// that the command can be repeated.
fn target(cluster: &ClusterStatus, who: &str) -> Result<u64, CliError> {
    let view = &cluster.view;
    let id = u64::from_str_radix(who, 16).ok();
    let id = id.filter(|_| who.len() >= ID_DIGITS_MIN);
    let was_removed = cluster.was_removed.unwrap_or(id.is_some());
    // The name may have been added again, and a member has none until it has started.
    let may_be_unstarted = id.is_none() && view.members.iter().any(|it| !it.is_started());
    if view.find(who) != Found::Missing || !was_removed || may_be_unstarted {
        return find_member(view, who).map(|member| member.id);
    }
    if let Some(id) = id {
        note(format_args!(
            "no member has the id {who}: it was already removed"
        ));
        return Ok(id);
    }
    note(format_args!(
        "no member has the name {who}: it was already removed"
    ));
    Ok(guided::FORGOTTEN_ID)
}
