//! Decides whether a member that was told to stop may do so now.

use quorate_peer::join::{KnownMember, MemberReport, Stopping};
use quorate_proto::is_witness;
use quorate_state::membership::quorum;

use super::survey::Survey;

/// What the stop of a member would do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StopEffect {
    /// The others keep their quorum, have already lost it, or all stop too.
    Harmless,
    /// It is harmless only if a voter is gone that may just be slow: it has not answered, but it is
    /// connected, or has not refused the query.
    Unknown,
    /// The others would lose their quorum. `staying` has the most complete log of the voters that
    /// were not told to stop.
    CostsQuorum { staying: u64 },
}

/// Returns what the stop of the surveying member would do. The quorum cannot rely on the voters
/// that are `behind`, because they catch up or have a stalled disk.
pub(crate) fn effect_of_stop(survey: &Survey, behind: &[u64]) -> StopEffect {
    let own = survey.own.id;
    let voters: Vec<u64> = survey.cluster().voters().map(|voter| voter.id).collect();
    let needed = quorum(voters.len());
    let others = voters.iter().copied().filter(|id| *id != own);
    let answers = others.filter_map(|id| Some((id, survey.peer(id)?)));

    let is_reliable = |id, other: &MemberReport| {
        !behind.contains(&id) && other.has_caught_up && other.stopping != Stopping::Leaving
    };
    let reliable = answers
        .clone()
        .filter(|(id, other)| is_reliable(*id, other));
    // This member may be the only relay, so one of the others must reach a quorum directly.
    let keeps_quorum = reliable.clone().any(|(candidate, report)| {
        let direct = reliable.clone().filter(|(id, other)| {
            !report.relayed.contains(id) && !other.relayed.contains(&candidate)
        });
        direct.count() >= needed && !is_witness(candidate)
    });
    // The only copy of the last writes needs the witness, which votes for no other member.
    let is_needed_for_single_copy = if is_witness(own) {
        answers.clone().any(|(_, other)| other.has_single_copy)
    } else {
        survey.cluster().has_single_copy
    };
    if !voters.contains(&own) || (keeps_quorum && !is_needed_for_single_copy) {
        return StopEffect::Harmless;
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
