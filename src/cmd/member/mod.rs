//! `member`: lists the members of the cluster and changes the membership.
//!
//! etcdctl's plain commands send one request each. The guided changes are `add --wait`, `replace`,
//! and `remove` when the binary is called as `quorate`. They need several steps, which
//! [`quorate_tools::membership`] plans and executes. [`guided`] reports them, and [`failures`]
//! explains refusals. They work on clusters of etcd too.

mod add;
mod dry_run;
mod failures;
mod guided;
mod id;
mod kind;
mod list;
mod maintenance;
mod peer_urls;
mod prefer;
mod promote;
mod remove;
mod repair;
mod replace;
mod switch;
mod update;
mod with_join;

pub(crate) use guided::{print_step, reach};
pub(crate) use id::id_of;
use id::unknown_id;
use quorate_proto::MemberKind;
use quorate_tools::reason::Reason;
use quorate_tools::{cluster::view::View, membership::describe::PlanStep};

use super::support::{
    context::Context,
    error::{CliError, Kind},
};

/// List and change the members of the cluster
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    Add(add::Args),
    Replace(replace::Args),
    Repair(repair::Args),
    Remove(remove::Args),
    Update(update::Args),
    List(list::Args),
    Promote(promote::Args),
    Prefer(prefer::Args),
    MayStop(maintenance::may_stop::Args),
    Drain(maintenance::drain::DrainArgs),
    Undrain(maintenance::drain::UndrainArgs),
    Restart(maintenance::restart::Args),
    Switch(switch::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Add(args) => args.run(context).await,
            Self::Replace(args) => args.run(context).await,
            Self::Repair(args) => args.run(context).await,
            Self::Remove(args) => args.run(context).await,
            Self::Update(args) => args.run(context).await,
            Self::List(args) => args.run(context).await,
            Self::Promote(args) => args.run(context).await,
            Self::Prefer(args) => args.run(context).await,
            Self::MayStop(args) => args.run(context).await,
            Self::Drain(args) => args.run(context).await,
            Self::Undrain(args) => args.run(context).await,
            Self::Restart(args) => args.run(context).await,
            Self::Switch(args) => args.run(context).await,
        }
    }
}

/// The effect of moving leadership to a member, for a dry run.
///
/// # Errors
/// That member is unknown, or cannot lead.
pub(crate) fn move_leader_plan(view: &View, to: u64) -> Result<PlanStep, CliError> {
    let Some(member) = view.get(to) else {
        return Err(unknown_id(to));
    };
    if member.is_learner || member.kind() == MemberKind::Witness {
        let role = if member.is_learner {
            "learner"
        } else {
            "witness"
        };
        return Err(CliError::new(
            Kind::General,
            format!("member {} is a {role}, and cannot lead", member.title()),
        )
        .because(Reason::Refused));
    }
    let from = match view.leading_member() {
        Some(leader) => leader.title(),
        None => "no member".to_owned(),
    };
    let state = view
        .problem(member)
        .map_or_default(|problem| format!(", which is not healthy ({problem})"));
    let text = format!("move leadership from {from} to {}{state}", member.title());
    let votes = view.tally();
    Ok(PlanStep {
        step: "move-leader",
        text,
        before: votes,
        after: votes,
    })
}
