//! The facts from which a process decides.

use quorate_peer::history::{Meeting, Met, Verdict, compare};
use quorate_proto::peer::{ClusterAnswer, ClusterMember};
use quorate_state::membership::quorum;

use crate::join::rules::survey::overlap;

/// The history of a process, and those that it has met.
pub struct Scene<'a> {
    pub own: &'a ClusterAnswer,
    /// The URLs of `--join`, if it has that flag.
    pub listed: &'a [String],
    pub met: &'a Met,
}

impl<'a> Scene<'a> {
    /// Returns each meeting with its URL and its verdict.
    pub(super) fn verdicts(&self) -> impl Iterator<Item = (&'a String, &'a Meeting, Verdict)> {
        let met = self.met.iter();
        met.map(|(url, it)| (url, it, compare(self.own, &it.history)))
    }
}

/// Whether a process is this member, or has taken its address.
pub(super) fn is_at(member: &ClusterMember, process: &ClusterAnswer) -> bool {
    member.id == process.member_id || overlap(&member.peer_urls, &process.peer_urls)
}

/// Whether the voters that `counts` accepts are a quorum of the cluster in a history.
pub(super) fn is_quorum(history: &ClusterAnswer, counts: impl Fn(&ClusterMember) -> bool) -> bool {
    let voters = || history.members.iter().filter(|it| !it.is_learner);
    voters().filter(|it| counts(it)).count() >= quorum(voters().count())
}

/// Returns the name of a member, or its id if it has not published one.
pub(super) fn name(member: &ClusterMember) -> String {
    if member.name.is_empty() {
        format!("{:x}", member.id)
    } else {
        member.name.clone()
    }
}

/// Returns the name of the process that has reported a history.
pub(super) fn name_of(process: &ClusterAnswer) -> String {
    let mut members = process.members.iter();
    let own = members.find(|it| it.id == process.member_id);
    own.map_or_else(|| format!("{:x}", process.member_id), name)
}
