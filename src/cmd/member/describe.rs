//! Describes steps as text, with the votes before and after: for progress on stderr and for dry
//! runs.

use super::{
    dry_run::{PlanStep, Votes},
    plan::{Goal, Obstacle, Step, UNASSIGNED_ID, after, plan},
};
use crate::cmd::support::cluster::view::{MemberView, View, VoteCount};

/// Limit of the steps in a printed plan. Only a plan that never ends, which is a bug, could exceed
/// it.
const STEPS_MAX: usize = 32;

/// Name and id of a member.
pub(crate) fn who(view: &View, goal: &Goal, id: u64) -> String {
    match (view.get(id), goal.new_member()) {
        (Some(member), Some(new))
            if member.peer_urls == new.peer_urls && member.id == UNASSIGNED_ID =>
        {
            new.name.clone()
        }
        (Some(member), Some(new)) if !member.is_started() && member.peer_urls == new.peer_urls => {
            format!("{} ({id:x})", new.name)
        }
        (Some(member), _) => member.title(),
        (None, _) => format!("{id:x}"),
    }
}

/// The votes in the form for output.
pub(crate) fn votes(tally: VoteCount) -> Votes {
    Votes {
        voters: tally.voters,
        quorum: tally.quorum(),
        healthy: tally.healthy,
    }
}

/// `voters 3 → 4, quorum 2 → 3, healthy 3 → 4`.
pub(crate) fn change(before: VoteCount, after: VoteCount) -> String {
    format!(
        "voters {} → {}, quorum {} → {}, healthy {} → {}",
        before.voters,
        after.voters,
        before.quorum(),
        after.quorum(),
        before.healthy,
        after.healthy
    )
}

/// Describes a step in the imperative. For waits, it says what is waited for.
pub(crate) fn step(view: &View, goal: &Goal, step: Step) -> String {
    let who = |id| who(view, goal, id);
    let because = |id| {
        view.get(id)
            .and_then(|member| view.problem(member))
            .map(|why| format!(": {why}"))
            .unwrap_or_default()
    };
    match step {
        Step::AddLearner => {
            let new = goal
                .new_member()
                .map(|new| format!("{} at {} ", new.name, new.peer_urls.join(",")));
            format!(
                "add {}as a learner, which does not vote: {}",
                new.unwrap_or_default(),
                view.tally()
            )
        }
        Step::AwaitStart(id) => format!("wait until {} has been started", who(id)),
        Step::AwaitAnswer(id) => format!("wait until {} serves{}", who(id), because(id)),
        Step::AwaitCatchUp { id, lag } => format!(
            "wait until {} has caught up with the leader ({lag} entries behind)",
            who(id)
        ),
        Step::Promote(id) => {
            let after = view
                .get(id)
                .map_or(view.tally(), |member| view.tally_with(member));
            format!("promote {}: {}", who(id), change(view.tally(), after))
        }
        Step::AwaitLeader => "wait until the voters agree on a leader".to_owned(),
        Step::AwaitQuorum => format!("wait until more voters are healthy: {}", view.tally()),
        Step::ConfirmDown(id) => format!("make sure that {} is down{}", who(id), because(id)),
        Step::MoveLeader { from, to } => {
            format!("move leadership from {} to {}", who(from), who(to))
        }
        Step::Remove(id) => match view.get(id) {
            Some(member) if !member.is_learner => {
                format!(
                    "remove {}: {}",
                    who(id),
                    change(view.tally(), view.tally_without(member))
                )
            }
            Some(_) => format!("remove the learner {}", who(id)),
            None => format!("remove {id:x}"),
        },
        Step::Done => "nothing is left to do".to_owned(),
    }
}

/// All steps to the goal, assuming that each succeeds. If they lead to a refusal, it is returned
/// too.
pub(crate) fn all_steps(view: &View, goal: &Goal) -> (Vec<PlanStep>, Option<Obstacle>) {
    let mut steps = Vec::new();
    let mut view = view.clone();
    for _ in 0..STEPS_MAX {
        let next = match plan(&view, goal, true) {
            Ok(Step::Done) => return (steps, None),
            Ok(next) => next,
            Err(refusal) => return (steps, Some(refusal)),
        };
        // In a plan, a started member has caught up immediately: one wait stands for both.
        let text = match next {
            Step::AwaitStart(id) => {
                format!(
                    "wait until {} has been started and has caught up with the leader",
                    who(&view, goal, id)
                )
            }
            next => step(&view, goal, next),
        };
        let then = after(&view, goal, next);
        let changed = matches!(next, Step::Promote(_) | Step::Remove(_) | Step::AddLearner);
        steps.push(PlanStep {
            step: name(next),
            text,
            before: votes(view.tally()),
            after: votes(if changed { then.tally() } else { view.tally() }),
        });
        if matches!(next, Step::AwaitLeader | Step::AwaitQuorum) {
            // The next steps depend on which member leads.
            return (steps, None);
        }
        view = then;
    }
    (steps, None)
}

fn name(step: Step) -> &'static str {
    match step {
        Step::AddLearner => "add-learner",
        Step::AwaitStart(_) => "wait-for-start",
        Step::AwaitAnswer(_) => "wait-for-answer",
        Step::AwaitCatchUp { .. } => "wait-for-level",
        Step::Promote(_) => "promote",
        Step::AwaitLeader => "wait-for-leader",
        Step::AwaitQuorum => "wait-for-quorum",
        Step::ConfirmDown(_) => "confirm-down",
        Step::MoveLeader { .. } => "move-leader",
        Step::Remove(_) => "remove",
        Step::Done => "done",
    }
}

/// The unhealthy voters, each with the reason.
pub(crate) fn unhealthy(view: &View) -> Vec<String> {
    let voters = view.voters().filter_map(|voter: &MemberView| {
        Some(format!("{} ({})", voter.title(), view.problem(voter)?))
    });
    voters.collect()
}
