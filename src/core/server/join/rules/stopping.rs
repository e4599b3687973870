//! Decides whether a member that was told to stop may do so now.

use quorate_peer::join::{KnownMember, MemberReport, Stopping};
use quorate_proto::peer::CurrentQuery;
use quorate_state::membership::quorum;

use super::survey::Survey;

/// What the stop of a member would do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StopEffect {
    /// This member has no vote, the others have already lost their quorum, or all stop too.
    Harmless,
    /// The others keep their quorum, if the leader finds that enough of them are current.
    HarmlessIfCurrent(CurrentQuery),
    /// It is harmless only if a voter is gone that may just be slow: it has not answered, but it is
    /// connected, or has not refused the query.
    Unknown,
    /// The others would lose their quorum. `staying` has the most complete log of the voters that
    /// were not told to stop.
    CostsQuorum { staying: u64 },
}

/// Returns what the stop of the surveying member would do.
pub(crate) fn effect_of_stop(survey: &Survey) -> StopEffect {
    let own = survey.own.id;
    let voters: Vec<u64> = survey.cluster().voters().map(|voter| voter.id).collect();
    let needed = quorum(voters.len());
    let others = voters.iter().copied().filter(|id| *id != own);
    let answers = others.filter_map(|id| Some((id, survey.peer(id)?)));

    if !voters.contains(&own) {
        return StopEffect::Harmless;
    }
    let is_serving = |(_, other): &(u64, &MemberReport)| {
        other.has_caught_up && other.stopping != Stopping::Leaving
    };
    let serving = answers.clone().filter(is_serving);
    let members: Vec<u64> = serving.map(|(id, _)| id).collect();
    // A witness votes for no member that lacks the last writes.
    if members.len() >= needed && !survey.cluster().has_single_copy {
        let needed = needed as u64;
        return StopEffect::HarmlessIfCurrent(CurrentQuery { members, needed });
    }
    let answering = answers.clone().count();
    let may_be_slow = |voter: &KnownMember| {
        let may_run = survey.is_alive(voter.id) || survey.has_timed_out(voter);
        may_run && survey.peer(voter.id).is_none()
    };
    let staying = answers.filter(|(_, other)| other.stopping == Stopping::No);
    match staying.max_by_key(|(_, other)| other.log_end) {
        Some((staying, _)) if answering + 1 >= needed => StopEffect::CostsQuorum { staying },
        _ if survey.cluster().voters().any(may_be_slow) => StopEffect::Unknown,
        _ => StopEffect::Harmless,
    }
}
