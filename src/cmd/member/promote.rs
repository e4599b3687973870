//! `member promote`.

use std::ffi::OsString;

use quorate_client::call;
use quorate_proto::{etcdserverpb::MemberPromoteRequest, is_standby};
use quorate_tools::{
    cluster::view::View,
    membership::describe::{self, PlanStep},
};

use super::{guided, id::only_member};
use crate::cmd::support::{
    args::extensions,
    context::Context,
    error::{CliError, Kind},
    output::Reply,
};

/// Promote a learner to a voting member
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member promote <memberID>")]
pub(crate) struct Args {
    /// Member: its id in hexadecimal, or (not as etcdctl) its name
    #[arg(value_name = "ID", num_args = 0..)]
    args: Vec<OsString>,

    /// Print the steps without running them
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let id = only_member(context, &self.args).await?;
        if self.dry_run {
            return guided::print_step(context, |view| describe(view, id)).await;
        }
        let session = context.session()?;
        let reply = call!(
            session.client,
            AtMostOnce,
            cluster.member_promote(MemberPromoteRequest { id })
        )
        .await?;
        session
            .output
            .print(Reply::MemberPromote { id, reply: &reply })
    }
}

fn describe(view: &View, id: u64) -> Result<PlanStep, CliError> {
    let Some(member) = view.get(id) else {
        return Err(super::id::unknown_id(id));
    };
    if !member.is_learner {
        return Err(CliError::new(
            Kind::General,
            format!("member {} votes already", member.title()),
        ));
    }
    if is_standby(id) {
        let text = format!(
            "member {} is a standby, and is never promoted",
            member.title()
        );
        return Err(CliError::new(Kind::General, text));
    }
    let before = view.tally();
    let after = view.tally_with(member);
    let state = match (view.problem(member), view.lag(member)) {
        (Some(problem), _) => problem,
        (None, Some(lag)) => format!("{lag} entries behind the leader"),
        (None, None) => "lag unknown".to_owned(),
    };
    let text = format!(
        "promote {}, {state}: {}",
        member.title(),
        describe::change(before, after)
    );
    Ok(PlanStep {
        step: "promote",
        text,
        before,
        after,
    })
}
