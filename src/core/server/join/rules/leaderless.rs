//! Finds out whether a member without a leader must join again.

use quorate_proto::is_witness;

use super::survey::Survey;

/// Why a member has no leader.
#[derive(Debug, PartialEq, Eq)]
pub enum Diagnosis {
    /// The cluster continues without this member's data, for the given reason. It must join again.
    Outdated(String),
    /// This member was added, but neither it nor any answering member has received data.
    NoData,
}

/// Returns `None` if joining is not the cause. `server/history/` explains a lost quorum.
pub(crate) fn diagnose(survey: &Survey) -> Option<Diagnosis> {
    if let Some((_, peer)) = survey.peers().find(|(_, peer)| peer.leader != 0) {
        let removed = || Diagnosis::Outdated("the cluster has removed this member".into());
        return peer.is_caller_removed.then(removed);
    }
    if let Some((_, other)) = survey.members().find(|(_, other)| other.leader != 0) {
        // A witness has no log, but its mark must not be lost.
        let has_nothing_to_lose = !is_witness(survey.own.id) && survey.cluster().log_end == (0, 0);
        let reason = format!("cluster {:x} has replaced its cluster", other.cluster_id);
        return has_nothing_to_lose.then_some(Diagnosis::Outdated(reason));
    }
    let has_data = survey.peers().any(|(_, peer)| peer.log_end != (0, 0));
    (!has_data).then_some(Diagnosis::NoData)
}
