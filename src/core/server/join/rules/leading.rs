//! Decides which changes the leader makes.
//!
//! This file chooses the goals. [`plan`], which the `member` commands use too, chooses the steps.
//!
//! No change lowers the number of failures that the cluster survives: only healthy members get a
//! vote, and only members that are down or stopping lose one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use quorate_peer::join::{KnownMember, Report, Stopping};
use quorate_planner::{Goal, NewMember, Step, plan, view::View};
use quorate_proto::MemberKind;
use quorate_state::membership::Member;

use super::survey::{Survey, overlap};

/// A change of the membership.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Add(Member),
    Promote(u64),
    Remove(u64),
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add(member) if !member.is_learner => {
                write!(f, "add {} as the witness {:x}", member.name, member.id)
            }
            Self::Add(member) => write!(f, "add {} as the learner {:x}", member.name, member.id),
            Self::Promote(id) => write!(f, "promote {id:x}"),
            Self::Remove(id) => write!(f, "remove {id:x}"),
        }
    }
}

/// What the leader knows.
pub(crate) struct Leader<'a> {
    survey: &'a Survey,
    view: View,
    /// The members that have been silent for several election timeouts.
    down: &'a BTreeSet<u64>,
}

impl<'a> Leader<'a> {
    pub(crate) fn new(survey: &'a Survey, down: &'a BTreeSet<u64>) -> Self {
        let view = survey.view();
        Self { survey, view, down }
    }

    /// Returns the changes that are safe now, of which one may be made. Also returns why newcomers
    /// are not added, by their ids.
    pub(crate) fn next_changes(
        &self,
        is_list_complete: bool,
    ) -> (Vec<Change>, BTreeMap<u64, String>) {
        let mut changes = Vec::new();
        let mut obstacles = BTreeMap::new();
        for (_, applicant) in self.survey.applicants() {
            match self.admission(applicant) {
                Ok(change) => changes.extend(change),
                Err(obstacle) => drop(obstacles.insert(applicant.id, obstacle)),
            }
        }
        for member in &self.survey.cluster().members {
            let is_stopping = self
                .survey
                .peer(member.id)
                .is_some_and(|it| it.stopping != Stopping::No);
            let is_leaving = is_stopping || self.down.contains(&member.id);
            let is_wanted =
                !is_list_complete || overlap(&member.peer_urls, &self.survey.own.listed);
            if !is_leaving {
                changes.extend(self.promotion(member));
            } else if !is_wanted {
                // A removal that is unsafe now is considered again in the next round.
                changes.extend(self.removal(member).unwrap_or_default());
            }
        }
        (changes, obstacles)
    }

    /// Returns the next change for a newcomer. A member with its name or URL is removed first.
    fn admission(&self, new: &Report) -> Result<Option<Change>, String> {
        if self.view.get(new.id).is_some() {
            return Ok(None);
        }
        let is_replaced =
            |old: &&KnownMember| old.name == new.name || overlap(&old.peer_urls, &new.peer_urls);
        let (replaced, kept): (Vec<_>, Vec<_>) =
            self.survey.cluster().members.iter().partition(is_replaced);
        if let Some(old) = replaced.iter().find(|old| self.survey.is_alive(old.id)) {
            return Err(format!(
                "member {:x}, {} at {}, still answers; stop it, or choose another name and URL",
                old.id,
                old.name,
                old.peer_urls.join(",")
            ));
        }
        self.check_founders_stay_a_majority(&kept, new)?;
        if let Some(old) = replaced.first() {
            let is_gone = self.survey.has_answer_at(old) || self.down.contains(&old.id);
            return if is_gone { self.removal(old) } else { Ok(None) };
        }

        let wanted = NewMember::new(new.name.clone(), new.peer_urls.clone(), true);
        let goal = Goal::Add(wanted.of_kind(MemberKind::of(new.id)));
        let is_learner = match self.step(&goal)? {
            Step::AddLearner => true,
            Step::AddWitness => false,
            _ => return Ok(None),
        };
        Ok(Some(Change::Add(Member {
            id: new.id,
            name: new.name.clone(),
            peer_urls: new.peer_urls.clone(),
            client_urls: Vec::new(),
            is_learner,
        })))
    }

    /// Checks that no list of founders is outgrown. If all members of such a list lost their data,
    /// they would found a second cluster while the first still had a quorum.
    fn check_founders_stay_a_majority(
        &self,
        kept: &[&KnownMember],
        new: &Report,
    ) -> Result<(), String> {
        for (member, _) in self.survey.peers() {
            let urls = kept.iter().map(|it| &it.peer_urls).chain([&new.peer_urls]);
            let unlisted = urls.filter(|urls| !overlap(urls, &member.listed)).count();
            let is_founder = overlap(&member.peer_urls, &member.listed);
            let adds_unlisted = !overlap(&new.peer_urls, &member.listed);
            if is_founder && adds_unlisted && unlisted >= member.listed.len() {
                return Err(format!(
                    "{} would list too few of the members, and could found a second cluster after \
                     a loss of data; add {} to its --join or --join-file",
                    member.name, new.peer_urls[0]
                ));
            }
        }
        Ok(())
    }

    fn promotion(&self, member: &KnownMember) -> Option<Change> {
        let voter = NewMember::new(member.name.clone(), member.peer_urls.clone(), true);
        let voter = voter.of_kind(MemberKind::of(member.id));
        let is_due = self.step(&Goal::Add(voter)) == Ok(Step::Promote(member.id));
        is_due.then_some(Change::Promote(member.id))
    }

    /// A leader is not removed. It hands leadership over when it is told to stop.
    fn removal(&self, member: &KnownMember) -> Result<Option<Change>, String> {
        let goal = Goal::Remove {
            id: member.id,
            even_if_quorum_is_lost: false,
        };
        Ok((self.step(&goal)? == Step::Remove(member.id)).then_some(Change::Remove(member.id)))
    }

    fn step(&self, goal: &Goal) -> Result<Step, String> {
        plan(&self.view, goal, true).map_err(|obstacle| obstacle.to_string())
    }
}
