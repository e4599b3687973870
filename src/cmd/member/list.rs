//! `member list`.

use quorate_proto::MemberKind;
use quorate_tools::cluster::{
    status::{StatusCollector, member_list},
    view::{MemberView, View},
};

use crate::cmd::{
    get::serializable,
    support::{
        args::{extensions, unused_args::UnusedArgs},
        context::Context,
        error::{CliError, note},
        output::{Cell, Layout, Reply, Row, health_cell, row},
    },
};

const DETAILED: &str = "With --detail every member is asked at its own address, all at the same \
    time. The columns are: id, name, role, health, entries behind the leader, raft term, version, \
    size of the database, the part in use, endpoint that answered, error. JSON and YAML also have \
    the member's URLs, and whether it is a learner.";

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
        let session = context.session()?;
        let reply = member_list(&session.client, linearizable).await?;
        session.output.print(Reply::MemberList(&reply))
    }
}

/// Prints the members with their status. Without a quorum, the list of any reachable member is
/// used, because the operator needs it most then.
async fn detail(context: &Context, linearizable: bool) -> Result<(), CliError> {
    let output = context.output()?;
    output.check_rows()?;
    let mut collector = StatusCollector::new(context.global.client()?);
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

    let has_all_fields = matches!(
        output.layout(),
        Layout::Json | Layout::Ndjson | Layout::Yaml
    );
    let mut rows = Vec::new();
    for (listed, member) in cluster.reply.members.iter().zip(&cluster.view.members) {
        let mut row = status_row(&cluster.view, member);
        if has_all_fields {
            row.extend(row![
                "peer_urls" => listed.peer_ur_ls.clone(),
                "client_urls" => listed.client_ur_ls.clone(),
                "is_learner" => listed.is_learner,
            ]);
        }
        rows.push(row);
    }
    output.rows(&rows)
}

/// Describes a member. The cells of its status are null if it did not answer.
fn status_row(view: &View, member: &MemberView) -> Row<'static> {
    let role = if !member.is_started() {
        "unstarted"
    } else if member.kind() == MemberKind::Witness {
        "witness"
    } else if member.kind() == MemberKind::Standby {
        "standby"
    } else if member.is_learner {
        "learner"
    } else {
        match view.leader() {
            Some(leader) if leader == member.id => "leader",
            Some(_) => "follower",
            None => "voter",
        }
    };
    let status = member.status();
    let problem = view.problem(member);
    row![
        "id" => Cell::member(member.id),
        "name" => member.name.as_str(),
        "role" => role,
        "health" => health_cell(problem.is_none()),
        "lag" => view.lag(member),
        "term" => status.map(|status| status.term),
        "version" => status.map(|status| status.version.as_str()),
        "db_size" => status.map_or(Cell::NULL, |status| Cell::Size(status.db_size)),
        "in_use" => status.map_or(Cell::NULL, |status| Cell::Size(status.db_size_in_use)),
        "endpoint" => status.map(|status| status.endpoint.as_str()),
        "error" => problem,
    ]
}
