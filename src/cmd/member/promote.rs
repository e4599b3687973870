//! `member promote`.

use super::{describe, guided, id::member_id};
use crate::cmd::support::{
    args::extensions,
    client::Retry,
    cluster::status::StatusCollector,
    context::Context,
    error::{CliError, Kind},
    output::{PlanStep, Reply},
};
use quorate_proto::etcdserverpb::MemberPromoteRequest;
use std::ffi::OsString;

/// Promote a learner to a voting member
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member promote <memberID>")]
pub(crate) struct Args {
    /// Member, in hexadecimal
    #[arg(value_name = "ID", num_args = 0..)]
    args: Vec<OsString>,

    /// Print the steps without running them
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let id = member_id(&self.args)?;
        if self.dry_run {
            return describe(context, id).await;
        }
        let session = context.session()?;
        let rpc = session.client.call(Retry::AtMostOnce, MemberPromoteRequest { id }, async |connection, request| {
            connection.cluster().member_promote(request).await
        });
        session.output.print(Reply::MemberPromote { id, reply: &rpc.await? })
    }
}

async fn describe(context: &Context, id: u64) -> Result<(), CliError> {
    let output = context.output()?;
    guided::check_format(output.format(), true)?;
    let view = guided::first_status(&mut StatusCollector::new(context)?).await?.view;
    let Some(member) = view.get(id) else { return Err(super::id::unknown_id(id)) };
    if !member.is_learner {
        return Err(CliError::new(Kind::General, format!("member {} votes already", member.title())));
    }
    let (before, after) = (view.tally(), view.tally_with(member));
    let state = match (view.problem(member), view.lag(member)) {
        (Some(problem), _) => problem,
        (None, Some(lag)) => format!("{lag} entries behind the leader"),
        (None, None) => "lag unknown".to_owned(),
    };
    let text = format!("promote {}, {state}: {}", member.title(), describe::change(before, after));
    output.print(Reply::Plan(&[PlanStep {
        step: "promote",
        text,
        before: describe::votes(before),
        after: describe::votes(after),
    }]))
}
