//! Decides whether a member that was told to stop may do so now.

use quorate_state::membership::quorum;

use super::survey::Survey;
use crate::peer::join::{MemberReport, Stopping};

/// Returns whether the others keep their quorum, or waiting would not help.
pub(crate) fn may_stop(survey: &Survey) -> bool {
    let own = survey.own.id;
    let voters: Vec<u64> = survey.cluster().voters().map(|voter| voter.id).collect();
    let needed = quorum(voters.len());
    let others = voters.iter().filter(|id| **id != own);
    let others: Vec<_> = others.filter_map(|id| survey.peer(*id)).collect();

    let has_no_quorum = others.len() + 1 < needed;
    let do_all_stop = others.iter().all(|other| other.stopping != Stopping::No);
    let stays = |other: &&MemberReport| other.has_caught_up && other.stopping != Stopping::Leaving;
    let keeps_quorum = others.into_iter().filter(stays).count() >= needed;
    !voters.contains(&own) || has_no_quorum || do_all_stop || keeps_quorum
}
