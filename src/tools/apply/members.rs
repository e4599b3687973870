//! Compares members and preferred leaders. The planner decides each step towards a goal.
//!
//! A member is pruned only if the file has neither its name nor one of its peer URLs. So a mistyped
//! name or URL is refused, and does not replace a member.

use std::collections::BTreeSet;

use quorate_client::{Client, Error, call};
use quorate_planner::{
    Goal, NewMember, Obstacle, Step as MemberStep, plan as next_step,
    view::{MemberView, View},
    view_after,
};
use quorate_proto::{MemberKind, storage::ListPreferredLeadersRequest};

use super::{
    error::{ApplyError, Place, Result},
    report::{Change, Report},
    state::{Prune, State, Stated},
    step::Step,
};
use crate::cluster::status::StatusCollector;

/// No goal needs this many steps, unless it waits for a leader or a quorum.
const STEPS_MAX: usize = 32;

/// The changes of the members, and then that of the preferred leaders.
#[derive(Default)]
pub(super) struct MemberSteps {
    pub goals: Vec<Goal>,
    pub preference: Option<Step>,
}

pub(super) async fn read_view(client: &Client) -> Result<View, Error> {
    Ok(StatusCollector::new(client.clone()).fetch(true).await?.view)
}

pub(super) async fn read_preferred(client: &Client) -> Result<BTreeSet<String>, Error> {
    let request = ListPreferredLeadersRequest {};
    let listed = call!(client, Idempotent, storage.list_preferred_leaders(request)).await?;
    Ok(listed.names.into_iter().collect())
}

/// Returns the word for a kind of member in a file.
pub(super) fn kind_name(kind: MemberKind, votes: bool) -> &'static str {
    match kind {
        MemberKind::Full if votes => "voter",
        MemberKind::Full => "learner",
        MemberKind::Witness => "witness",
        MemberKind::Standby => "standby",
    }
}

pub(super) async fn plan(
    client: &Client,
    state: &State,
    prune: Prune,
    is_like_etcd: bool,
    report: &mut Report,
) -> Result<MemberSteps> {
    if is_like_etcd {
        refuse_extensions(state)?;
    }
    let preferred = state.preferred_leaders.as_ref().filter(|_| !is_like_etcd);
    if state.members.place.is_none() && preferred.is_none() {
        return Ok(MemberSteps::default());
    }
    let view = read_view(client).await?;
    let mut steps = MemberSteps::default();
    let mut after = view.clone();
    for (number, (goal, place)) in (1..).zip(goals(state, &view, prune, report)?) {
        after = predict(after, &goal, number).map_err(|it| refusal(place, &it))?;
        steps.goals.push(goal);
    }
    if let Some(wanted) = preferred {
        let present = read_preferred(client).await?;
        if present != wanted.value || !steps.goals.is_empty() {
            check_preferred(wanted, &after)?;
        }
        if present != wanted.value {
            let lost = present.difference(&wanted.value).map(|it| format!("-{it}"));
            let gained = wanted.value.difference(&present).map(|it| format!("+{it}"));
            let details = lost.chain(gained).collect();
            report.add(Change::Update, "preferred_leaders", "", details);
            let names = wanted.value.iter().cloned().collect();
            steps.preference = Some(Step::PreferLeaders(names));
        }
    }
    Ok(steps)
}

fn refuse_extensions(state: &State) -> Result<()> {
    let mut members = state.members.items.values();
    if let Some(member) = members.find(|it| it.value.kind != MemberKind::Full) {
        let feature = "witness or standby";
        return Err(ApplyError::Unsupported(member.place.clone(), feature));
    }
    match &state.preferred_leaders {
        Some(names) if !names.value.is_empty() => {
            let feature = "preferred leaders";
            Err(ApplyError::Unsupported(names.place.clone(), feature))
        }
        _ => Ok(()),
    }
}

/// Returns the goals in their order, each with the line that causes it.
///
/// Members that are down or do not vote are removed first, because they could block an addition.
/// Healthy voters are removed last.
fn goals<'s>(
    state: &'s State,
    view: &View,
    prune: Prune,
    report: &mut Report,
) -> Result<Vec<(Goal, &'s Place)>> {
    let Some(part) = &state.members.place else {
        return Ok(Vec::new());
    };
    let stated = || state.members.items.values();
    let is_stated = |member: &MemberView| stated().any(|it| resembles(member, &it.value));
    if !view.members.iter().any(is_stated) {
        return Err(part.refused(
            "the cluster has none of these members; check --endpoints, or list a member that stays",
        ));
    }
    let is_left_over = |it: &&MemberView| !is_stated(it) && !it.is_started() && !it.is_learner;
    if prune == Prune::No
        && let Some(member) = view.members.iter().find(is_left_over)
    {
        report.notes.push(format!(
            "The member {} counts for the quorum, but has never started; --prune removes it.",
            member.title()
        ));
    }
    let is_surplus = |member: &&MemberView| prune != Prune::No && !is_stated(member);
    let mut surplus: Vec<_> = view.members.iter().filter(is_surplus).collect();
    surplus.sort_by_key(|it| (view.is_healthy(it), it.kind() != MemberKind::Witness));
    for member in &surplus {
        let urls = member.peer_urls.join(",");
        report.add(Change::Remove, "member", &member.title(), vec![urls]);
    }

    let mut additions = Vec::new();
    for member in pending(state, view, report)? {
        let new = member.value.clone();
        let is_alike = |old: &&MemberView| new.votes && !old.is_learner && old.kind() == new.kind;
        let goal = match surplus.iter().position(is_alike) {
            Some(at) => {
                let old = surplus.remove(at).id;
                Goal::Replace { old, new }
            }
            None => Goal::Add(new),
        };
        additions.push((goal, &member.place));
    }
    let (first, last): (Vec<_>, Vec<_>) = surplus
        .into_iter()
        .partition(|member| member.is_learner || !view.is_healthy(member));
    let removal = |member: &MemberView| {
        let goal = Goal::Remove {
            id: member.id,
            even_if_quorum_is_lost: false,
        };
        (goal, part)
    };
    let goals = first.into_iter().map(removal).chain(additions);
    Ok(goals.chain(last.into_iter().map(removal)).collect())
}

/// Returns the stated members that are yet to be added, started or promoted.
fn pending<'s>(
    state: &'s State,
    view: &View,
    report: &mut Report,
) -> Result<Vec<&'s Stated<NewMember>>> {
    let mut pending = Vec::new();
    for stated in state.members.items.values() {
        let new = &stated.value;
        next_step(view, &Goal::Add(new.clone()), true).map_err(|it| refusal(&stated.place, &it))?;
        let found = view.members.iter().find(|it| it.peer_urls == new.peer_urls);
        let detail = match found {
            None => {
                let kind = kind_name(new.kind, new.votes);
                format!("{kind} at {}", new.peer_urls.join(","))
            }
            Some(member) if !member.is_learner && !new.votes => {
                let reason = "this member votes, and cannot become a learner; remove it first";
                return Err(stated.place.refused(reason));
            }
            Some(member) if !member.is_started() => "wait for its first start".to_owned(),
            Some(member) if member.is_learner && new.votes => "promote".to_owned(),
            Some(_) => continue,
        };
        let change = Change::between(found.is_some(), true);
        report.add(change, "member", &new.name, vec![detail]);
        pending.push((stated, found.is_none()));
    }
    // Servers allow one learner by default, and a witness needs two full voters.
    pending.sort_by_key(|(stated, is_new)| (!stated.value.votes, stated.value.kind, *is_new));
    Ok(pending.into_iter().map(|(stated, _)| stated).collect())
}

fn resembles(member: &MemberView, stated: &NewMember) -> bool {
    let is_shared = |url: &String| stated.peer_urls.contains(url);
    member.name == stated.name || member.peer_urls.iter().any(is_shared)
}

/// Returns the cluster after a goal. A new member gets an id from `number`.
fn predict(mut view: View, goal: &Goal, number: u64) -> Result<View, Obstacle> {
    for _ in 0..STEPS_MAX {
        match next_step(&view, goal, true)? {
            MemberStep::Done => break,
            step => view = view_after(&view, goal, step),
        }
    }
    if let Some(new) = goal.new_member()
        && let Some(added) = view
            .members
            .iter_mut()
            .find(|it| it.id == new.unassigned_id())
    {
        added.id = new.kind.id_from(number);
    }
    Ok(view)
}

fn refusal(place: &Place, obstacle: &Obstacle) -> ApplyError {
    let remedy = match obstacle {
        Obstacle::NameTaken { .. } | Obstacle::UrlTaken { .. } | Obstacle::OtherName { .. } => {
            "correct the file, or run `quorate member update` or `member replace` first"
        }
        Obstacle::OtherKind { .. } => "correct the file, or run `quorate member switch` first",
        _ => "see `quorate member list --detail`",
    };
    place.refused(format_args!("{obstacle}; {remedy}"))
}

fn check_preferred(wanted: &Stated<BTreeSet<String>>, after: &View) -> Result<()> {
    let may_lead = |it: &&MemberView| it.kind() == MemberKind::Full || it.is_switched;
    for name in &wanted.value {
        let mut candidates = after.members.iter().filter(may_lead);
        if !candidates.any(|member| member.name == *name) {
            let reason = format!("{name} would be no full member; name another one");
            return Err(wanted.place.refused(reason));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorate_planner::view::{Answer, MemberStatus};

    use super::*;
    use crate::apply::file::tests::read;

    /// Has the voters m1 to m3. The member with the id `down` does not answer.
    fn cluster(down: u64) -> View {
        let member = |id| MemberView {
            id,
            name: format!("m{id}"),
            peer_urls: vec![format!("http://m{id}:1")],
            is_learner: false,
            is_switched: false,
            answer: if id == down {
                Answer::Unreachable("refused".to_owned())
            } else {
                Answer::Status(MemberStatus {
                    leader: 1,
                    ..MemberStatus::default()
                })
            },
            failed_checks: 0,
        };
        let members = (1..=3).map(member).collect();
        View { members }
    }

    /// Returns the names of the members after a pruning file with these names and hosts.
    fn pruned(mut view: View, members: &[(&str, &str)]) -> Result<Vec<String>> {
        let mut text = "members:\n".to_owned();
        for (name, host) in members {
            text += &format!("  {name}: {{peer_urls: ['http://{host}:1']}}\n");
        }
        let state = read(&text)?;
        let goals = goals(&state, &view, Prune::UnlessEmpty, &mut Report::default())?;
        for (number, (goal, place)) in (10..).zip(goals) {
            view = predict(view, &goal, number).map_err(|it| refusal(place, &it))?;
        }
        Ok(view.voters().map(|member| member.name.clone()).collect())
    }

    #[test]
    fn several_members_are_replaced_although_one_is_down() {
        let after = pruned(cluster(3), &[("m1", "m1"), ("m4", "m4"), ("m5", "m5")]);
        assert_eq!(after.unwrap(), ["m1", "m4", "m5"]);
    }

    #[test]
    fn slips_and_a_lost_quorum_are_refused() {
        for (members, error) in [
            (&[("m1", "m1"), ("m3", "m3")][..], "would lose the quorum"),
            (&[("m1", "m1"), ("m2", "typo")], "f:3: the name m2 belongs"),
            (&[("m1", "m1"), ("typo", "m2")], "f:3: the member at"),
            (&[("x", "x")], "f:1: the cluster has none of these"),
        ] {
            let text = pruned(cluster(3), members).unwrap_err().to_string();
            assert!(text.contains(error), "{text}");
        }
    }
}
