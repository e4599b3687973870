//! Plans the next step from the cluster as it is to the membership that is wanted.
//!
//! [`plan`] is pure and keeps no state: it derives the next step from the cluster's status and the
//! goal. So it does not matter who executed a step before: this run, an interrupted one, another
//! operator, or a request whose response was lost. A new member is identified by its peer URLs,
//! because it has no name before its first start. An old member is identified by its id.
//!
//! The order of the steps keeps a quorum of healthy voters at every moment:
//!
//! - A new member is added as a learner, and is promoted only when it has caught up with the
//!   leader.
//! - A healthy old member is removed after the new one votes. Leadership is moved away from it
//!   first.
//! - An old member that is down is removed first. It takes part in no decision, its removal makes
//!   no quorum larger, and servers refuse to add members while too many are down.
//! - An old member whose peer URLs the new one takes over is also removed first, because two
//!   members cannot have the same URLs.
//!
//! An interrupted replacement is recognized by the new member, which usually exists before the old
//! one is removed: see [`resume_replacement`]. If the old member was removed first, an interruption
//! can leave neither of them. Our servers then report that the old member was removed. etcd answers
//! alike for removed ids and for ids that never existed. Adding a member by mistake is worse than
//! asking, so there the operator is asked, with the command that continues.

use crate::cmd::support::cluster::view::{Answer, MemberStatus, MemberView, View, VoteCount};

/// A learner is promoted when it lags by at most this many entries. The leader keeps as many
/// entries for members that lag. Source: etcd 3.7, `server/etcdserver/server.go`.
pub(crate) const CATCH_UP_LAG_MAX: u64 = 5000;
/// Failed checks in a row after which a member counts as down. One lost response must not decide
/// the order of the steps.
pub(crate) const DOWN_AFTER_CHECKS: u32 = 3;
/// The id in a plan for a member that has not been added yet. Ids are hashes, so no member will
/// have it.
pub(crate) const UNASSIGNED_ID: u64 = u64::MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NewMember {
    pub name: String,
    /// Sorted in ascending order.
    pub peer_urls: Vec<String>,
    /// Whether it is to become a voter, or to stay a learner.
    pub votes: bool,
}

/// The membership that is wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    Add(NewMember),
    Remove {
        id: u64,
        /// Remove it even if the other members have no quorum then.
        even_if_quorum_is_lost: bool,
    },
    /// Also valid if the old member is already removed.
    Replace {
        old: u64,
        new: NewMember,
    },
}

impl Goal {
    /// The member that a goal adds.
    pub(crate) fn new_member(&self) -> Option<&NewMember> {
        match self {
            Self::Add(new) | Self::Replace { new, .. } => Some(new),
            Self::Remove { .. } => None,
        }
    }
}

/// The next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    AddLearner,
    /// Wait for the first start of a member that was added.
    AwaitStart(u64),
    /// Wait until a started member is reachable.
    AwaitAnswer(u64),
    /// Wait until a learner has caught up with the leader.
    AwaitCatchUp {
        id: u64,
        lag: u64,
    },
    Promote(u64),
    /// Wait until the voters agree on a leader.
    AwaitLeader,
    /// Wait until enough voters are healthy for the change.
    AwaitQuorum,
    /// Check again before a member counts as down.
    ConfirmDown(u64),
    MoveLeader {
        from: u64,
        to: u64,
    },
    Remove(u64),
    Done,
}

/// Why a goal cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Obstacle {
    /// The remaining members would have no quorum.
    #[error("removing {who} would lose the quorum: now {before}; then {after}")]
    QuorumLost {
        who: String,
        before: VoteCount,
        after: VoteCount,
    },
    /// A cluster needs at least one voter.
    #[error("{who} is the only voting member: a cluster needs at least one")]
    LastVoter { who: String },
    /// Two members with the same name could not be distinguished in `--initial-cluster`.
    #[error("the name {name} belongs to member {id:x} at {peer_urls}")]
    NameTaken {
        name: String,
        id: u64,
        peer_urls: String,
    },
    /// The member with these peer URLs has another name.
    #[error("the member at {peer_urls} is {who}, not {wanted}")]
    OtherName {
        who: String,
        wanted: String,
        peer_urls: String,
    },
    /// Some of the peer URLs belong to another member.
    #[error("the peer URL {url} belongs to member {who}")]
    UrlTaken { url: String, who: String },
    /// Another learner exists. Servers allow one by default, and do not report their limit.
    #[error(
        "{learner} is a learner, so the cluster may refuse the new member after {old} is removed"
    )]
    OtherLearner { learner: String, old: String },
    /// Neither the old member nor the new one exists.
    #[error(
        "no member has the id or name {old}, and none has the peer URLs {} of the new one; the members are {}",
        .new.peer_urls.join(","), .known.join(", ")
    )]
    UnknownOld {
        old: String,
        new: NewMember,
        known: Vec<String>,
    },
}

/// The rest of a replacement whose `old` member does not exist. An earlier run has removed it if
/// the server reports that, or if the new member exists. Then the new member remains to be added
/// and promoted.
///
/// # Errors
/// [`Obstacle::UnknownOld`] otherwise: `old` is most likely a mistake. As [`plan`] if another
/// member has the new member's name or peer URLs.
pub(crate) fn resume_replacement(
    view: &View,
    old: &str,
    new: NewMember,
    was_removed: bool,
) -> Result<Goal, Obstacle> {
    if find_new_member(view, &new, None)?.is_some() || was_removed {
        return Ok(Goal::Add(new));
    }
    Err(Obstacle::UnknownOld {
        old: old.to_owned(),
        new,
        known: view.members.iter().map(MemberView::title).collect(),
    })
}

/// The next step towards `goal`. `may_move_leader` allows to move leadership before a leader is
/// removed. Without it, the other members elect a new leader after the removal.
///
/// # Errors
/// [`Obstacle`], before any unsafe step.
pub(crate) fn plan(view: &View, goal: &Goal, may_move_leader: bool) -> Result<Step, Obstacle> {
    match goal {
        Goal::Add(new) => match find_new_member(view, new, None)? {
            None => Ok(Step::AddLearner),
            Some(member) => Ok(next_step_to_vote(view, member, new.votes)),
        },
        Goal::Remove {
            id,
            even_if_quorum_is_lost,
        } => match view.get(*id) {
            None => Ok(Step::Done),
            Some(member) => removal(view, member, *even_if_quorum_is_lost, may_move_leader),
        },
        Goal::Replace { old, new } => {
            let old = view.get(*old);
            let present = find_new_member(view, new, old)?;
            match (old, present) {
                (None, None) => Ok(Step::AddLearner),
                (None, Some(member)) => Ok(next_step_to_vote(view, member, new.votes)),
                (Some(old), present) => replacement(view, old, new, present, may_move_leader),
            }
        }
    }
}

fn replacement(
    view: &View,
    old: &MemberView,
    new: &NewMember,
    present: Option<&MemberView>,
    may_move_leader: bool,
) -> Result<Step, Obstacle> {
    let takes_over = old.peer_urls.iter().any(|url| new.peer_urls.contains(url));
    let first = takes_over || old.is_learner;
    let remove_first = || match view.members.iter().find(|member| member.is_learner) {
        Some(learner) if present.is_none() && !old.is_learner => Err(Obstacle::OtherLearner {
            learner: learner.title(),
            old: old.title(),
        }),
        _ => removal(view, old, false, may_move_leader),
    };
    if !first && !view.is_healthy(old) && present.is_none_or(|member| member.is_learner) {
        if old.failed_checks < DOWN_AFTER_CHECKS {
            return Ok(Step::ConfirmDown(old.id));
        }
        return remove_first();
    }
    if first {
        return remove_first();
    }
    match present {
        None if old.name == new.name => Err(name_taken(old)),
        None => Ok(Step::AddLearner),
        Some(member) => match next_step_to_vote(view, member, new.votes) {
            Step::Done => removal(view, old, false, may_move_leader),
            step => Ok(step),
        },
    }
}

/// The new member, if it is in the cluster. The name and URLs of `old`, which it replaces, may be
/// the same.
fn find_new_member<'v>(
    view: &'v View,
    new: &NewMember,
    old: Option<&MemberView>,
) -> Result<Option<&'v MemberView>, Obstacle> {
    let others = || {
        view.members
            .iter()
            .filter(|member| Some(member.id) != old.map(|old| old.id))
    };
    let found = others().find(|member| member.peer_urls == new.peer_urls);
    if let Some(member) = found {
        if member.is_started() && member.name != new.name {
            let peer_urls = new.peer_urls.join(",");
            return Err(Obstacle::OtherName {
                who: member.title(),
                wanted: new.name.clone(),
                peer_urls,
            });
        }
        return Ok(Some(member));
    }
    for member in others() {
        if let Some(url) = member
            .peer_urls
            .iter()
            .find(|url| new.peer_urls.contains(url))
        {
            return Err(Obstacle::UrlTaken {
                url: url.clone(),
                who: member.title(),
            });
        }
        if member.name == new.name {
            return Err(name_taken(member));
        }
    }
    Ok(None)
}

fn name_taken(member: &MemberView) -> Obstacle {
    Obstacle::NameTaken {
        name: member.name.clone(),
        id: member.id,
        peer_urls: member.peer_urls.join(","),
    }
}

/// The next step for a member that was added, until it votes.
fn next_step_to_vote(view: &View, member: &MemberView, votes: bool) -> Step {
    if !member.is_started() {
        return Step::AwaitStart(member.id);
    }
    if !member.is_learner {
        return Step::Done;
    }
    if view.leader().is_none() {
        return Step::AwaitLeader;
    }
    // With users, the learner's lag is unknown. The leader refuses its promotion until it has
    // caught up.
    if !member.refuses_login_as_learner() {
        let Some(lag) = view.lag(member).filter(|_| view.is_healthy(member)) else {
            return Step::AwaitAnswer(member.id);
        };
        if lag > CATCH_UP_LAG_MAX {
            return Step::AwaitCatchUp { id: member.id, lag };
        }
    }
    match votes {
        false => Step::Done,
        true if view.tally_with(member).has_quorum() => Step::Promote(member.id),
        true => Step::AwaitQuorum,
    }
}

fn removal(
    view: &View,
    member: &MemberView,
    even_if_quorum_is_lost: bool,
    may_move_leader: bool,
) -> Result<Step, Obstacle> {
    if member.is_learner {
        return Ok(Step::Remove(member.id));
    }
    let before = view.tally();
    let after = view.tally_without(member);
    if !even_if_quorum_is_lost {
        if after.voters == 0 {
            return Err(Obstacle::LastVoter {
                who: member.title(),
            });
        }
        if view.leader().is_none()
            && before.healthy == 0
            && view.voters().any(|voter| voter.status().is_some())
        {
            return Ok(Step::AwaitLeader);
        }
        if !after.has_quorum() {
            return Err(Obstacle::QuorumLost {
                who: member.title(),
                before,
                after,
            });
        }
    }
    if may_move_leader && view.leader() == Some(member.id) && member.status().is_some() {
        let rest = view
            .voters()
            .filter(|voter| voter.id != member.id && view.is_healthy(voter));
        if let Some(next) = rest.min_by_key(|voter| (view.lag(voter), voter.id)) {
            return Ok(Step::MoveLeader {
                from: member.id,
                to: next.id,
            });
        }
    }
    Ok(Step::Remove(member.id))
}

/// The cluster after a successful step. Dry runs continue from it, and a run uses it to detect the
/// last step.
pub(crate) fn after(view: &View, goal: &Goal, step: Step) -> View {
    let mut view = view.clone();
    let healthy = MemberStatus {
        leader: view.leader().unwrap_or_default(),
        committed: view.committed().unwrap_or_default(),
        applied: view.committed().unwrap_or_default(),
        ..MemberStatus::default()
    };
    let new = goal.new_member();
    let find = |view: &mut View, id: u64, change: &dyn Fn(&mut MemberView)| {
        view.members
            .iter_mut()
            .filter(|member| member.id == id)
            .for_each(change);
    };
    match step {
        Step::AddLearner => view.members.extend(new.map(|new| MemberView {
            id: UNASSIGNED_ID,
            name: String::new(),
            peer_urls: new.peer_urls.clone(),
            is_learner: true,
            answer: Answer::Unreachable("not started".to_owned()),
            failed_checks: 0,
        })),
        Step::AwaitStart(id) | Step::AwaitAnswer(id) | Step::AwaitCatchUp { id, .. } => {
            let name = new.map(|new| new.name.clone()).unwrap_or_default();
            find(&mut view, id, &|member| {
                member.name.clone_from(&name);
                member.answer = Answer::Status(healthy.clone());
            });
        }
        Step::Promote(id) => find(&mut view, id, &|member| member.is_learner = false),
        Step::ConfirmDown(id) => find(&mut view, id, &|member| {
            member.failed_checks = DOWN_AFTER_CHECKS
        }),
        Step::MoveLeader { from, to } => {
            for member in &mut view.members {
                if let Answer::Status(status) = &mut member.answer
                    && status.leader == from
                {
                    status.leader = to;
                }
            }
        }
        Step::Remove(id) => {
            view.members.retain(|member| member.id != id);
            // Without the leader the others elect a new one; the plan assumes that this succeeds.
            if healthy.leader == id {
                let next = view
                    .voters()
                    .find(|voter| voter.status().is_some())
                    .map(|voter| voter.id)
                    .unwrap_or_default();
                for member in &mut view.members {
                    if let Answer::Status(status) = &mut member.answer {
                        status.leader = next;
                    }
                }
            }
        }
        Step::AwaitLeader | Step::AwaitQuorum | Step::Done => {}
    }
    view
}

#[cfg(test)]
mod tests;
