//! Finds out whether a member may stop now. The rule is that of `--stop-wait`, in the planner.
//!
//! In two cases a member that was told to stop does so, because waiting would not help. Here the
//! answer is no:
//!
//! - The others have no quorum to lose. They may only be unreachable from here.
//! - The others are drained. One would serve again, but its clients need minutes to return.

use quorate_client::{Error, call};
use quorate_planner::{
    stop::{OtherVoter, Presence, Stop, StopEffect},
    view::{Answer, MemberView, View},
};
use quorate_proto::{peer::CurrentQuery, storage::AreCurrentRequest};

use super::{
    Trouble,
    drain::successor,
    wait::{Wait, find_again, may_pass},
};
use crate::cluster::status::StatusCollector;

/// Waits until [`check`] succeeds. It begins with `view`.
///
/// # Errors
/// [`Trouble::Unsafe`] with the reason if the time has passed, and those of the client.
pub async fn wait_until_dispensable(
    collector: &mut StatusCollector,
    mut view: View,
    member: &MemberView,
    wait: &Wait,
) -> Result<(), Trouble> {
    loop {
        match check(collector, &view, find_again(&view, member)?).await {
            Ok(()) => return Ok(()),
            Err(trouble) => wait.pause_after(trouble).await?,
        }
        view = wait.view(collector).await?;
    }
}

/// Checks that the other members keep their quorum, and serve the clients, without `member`.
///
/// # Errors
/// [`Trouble::Unsafe`] with the reason, and those of the client.
pub async fn check(
    collector: &StatusCollector,
    view: &View,
    member: &MemberView,
) -> Result<(), Trouble> {
    let reason = match stop_of(view, member).effect() {
        StopEffect::Harmless => return Ok(()),
        StopEffect::HarmlessIfCurrent(_) if serves_alone(view, member) => {
            "no other member serves clients; run `quorate member undrain` for one".to_owned()
        }
        StopEffect::HarmlessIfCurrent(query) => {
            if are_current(collector, view, query).await? {
                return Ok(());
            }
            "too few other voters store new writes in time, or reach each other directly".to_owned()
        }
        StopEffect::CostsQuorum | StopEffect::Unknown | StopEffect::NoQuorumLeft => {
            explain(view, member)
        }
    };
    let title = member.title();
    Err(Trouble::Unsafe(format!("{title} must not stop: {reason}")))
}

/// Whether a voter serves clients, and all others that could are drained.
fn serves_alone(view: &View, member: &MemberView) -> bool {
    let is_in_service = !member.is_drained() || view.leader() == Some(member.id);
    let serves = member.status().is_some() && view.is_healthy(member) && is_in_service;
    serves && successor(view, member).is_none()
}

fn stop_of(view: &View, member: &MemberView) -> Stop {
    let other = |voter: &MemberView| OtherVoter {
        id: voter.id,
        presence: match voter.answer {
            Answer::Unreachable(_) => Presence::Silent,
            Answer::Status(_) | Answer::Reached => Presence::Running {
                serves: view.is_reliable(voter),
                stays: true,
            },
        },
    };
    let others = view.voters().filter(|voter| voter.id != member.id);
    Stop {
        votes: !member.is_learner,
        has_single_copy: member.status().is_some_and(|it| it.has_single_copy),
        others: others.map(other).collect(),
    }
}

/// Asks a member for the leader's test. If none can ask, the voters only need direct links.
async fn are_current(
    collector: &StatusCollector,
    view: &View,
    CurrentQuery { members, needed }: CurrentQuery,
) -> Result<bool, Error> {
    let healthy = view.voters().filter(|voter| view.is_healthy(voter));
    let mut statuses = healthy.filter_map(MemberView::status);
    let Some(asked) = statuses.find(|status| status.started.is_some()) else {
        let voters = members.iter().filter_map(|id| view.get(*id));
        let direct = voters.filter(|voter| view.detours(voter).is_empty());
        return Ok(direct.count() as u64 >= needed);
    };
    let client = collector.client_of(&asked.endpoint)?;
    let request = AreCurrentRequest { members, needed };
    match call!(client, Idempotent, storage.are_current(request)).await {
        Err(error) if may_pass(&error) => Ok(false),
        response => Ok(response?.are_current),
    }
}

/// Says why the others are no quorum.
fn explain(view: &View, member: &MemberView) -> String {
    let votes = view.tally();
    if votes.voters <= votes.quorum() {
        return format!(
            "the quorum needs all voters, of which there are {}",
            votes.voters
        );
    }
    let others = view.voters().filter(|voter| voter.id != member.id);
    let unreliable = others.filter(|voter| !view.is_reliable(voter));
    let problems = unreliable.map(|voter| {
        let problem = view.problem(voter);
        let problem = problem.unwrap_or_else(|| view.hidden_faults(voter).join(", "));
        format!("{}: {problem}", voter.title())
    });
    let problems: Vec<_> = problems.collect();
    if problems.is_empty() {
        return "it has the only copy of the last writes".to_owned();
    }
    format!("the others would have no quorum; {}", problems.join("; "))
}
