//! `member list`.

use quorate_proto::etcdserverpb::MemberListRequest;

use crate::cmd::{
    get::serializable,
    support::{
        args::{extensions, unused_args::UnusedArgs},
        client::call,
        cluster::status::{ClusterStatus, StatusCollector},
        context::Context,
        error::{CliError, note},
        output::{Format, MemberDetail, Reply, unsupported},
    },
};

const DETAILED: &str = "With --detail every member is asked at its own address, all at the same time. In the output format simple: \
                        id, name, role, health, entries behind the leader, raft term, version, size of the database, the part in \
                        use, endpoint that answered.";

/// List the members of the cluster
///
/// In the output format simple: id, status, name, peer URLs, client URLs, is learner.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member list [options]", after_long_help = DETAILED)]
pub(crate) struct Args {
    /// Linearizable (l) or serializable (s)
    #[arg(long, value_name = "LEVEL", default_value = "l")]
    consistency: String,

    /// Show the status of each member: role, health, lag, version, size
    #[arg(long, help_heading = extensions::HEADING)]
    detail: bool,

    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let linearizable = !serializable(&self.consistency)?;
        if self.detail {
            return detail(context, linearizable).await;
        }
        let request = MemberListRequest { linearizable };
        let session = context.session()?;
        let reply = call!(session.client, Idempotent, cluster.member_list(request)).await?;
        session.output.print(Reply::MemberList(&reply))
    }
}

/// Prints the members with their status. Without a quorum, the list of any reachable member is
/// used, because the operator needs it most then.
async fn detail(context: &Context, linearizable: bool) -> Result<(), CliError> {
    let output = context.output()?;
    if output.format() == Format::Protobuf {
        return Err(unsupported("protobuf"));
    }
    let mut collector = StatusCollector::new(context)?;
    let cluster = match collector.fetch(linearizable).await {
        Err(error) if linearizable => match collector.fetch(false).await {
            Ok(cluster) => {
                note(format_args!(
                    "this list is not confirmed by a quorum: {error}"
                ));
                cluster
            }
            Err(_) => return Err(error.into()),
        },
        cluster => cluster?,
    };
    output.print(Reply::MemberDetails {
        header: &cluster.reply.header,
        members: &details(&cluster),
    })
}

fn details(cluster: &ClusterStatus) -> Vec<MemberDetail<'_>> {
    let view = &cluster.view;
    let leader = view.leader();
    let detail = |(member, seen): (_, &crate::cmd::support::cluster::view::MemberView)| {
        let status = seen.status();
        let role = match seen {
            _ if !seen.is_started() => "unstarted",
            _ if seen.is_learner => "learner",
            _ if leader == Some(seen.id) => "leader",
            // No leader is known.
            _ if leader.is_none() => "voter",
            _ => "follower",
        };
        MemberDetail {
            member,
            role,
            problem: view.problem(seen),
            lag: view.lag(seen),
            term: status.map(|status| status.term),
            version: status.map(|status| status.version.clone()),
            db_size: status.map(|status| status.db_size),
            db_size_in_use: status.map(|status| status.db_size_in_use),
            endpoint: status.map(|status| status.endpoint.clone()),
        }
    };
    cluster
        .reply
        .members
        .iter()
        .zip(&view.members)
        .map(detail)
        .collect()
}
