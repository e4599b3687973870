//! The voters and learners of a cluster, and the log position at which they are in force.

use quorate_proto::peer as wire;

use super::{LogPoint, MembershipChange, Terms};

/// The voters and learners of a cluster, as stored with the applied index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configuration {
    pub voters: Vec<u64>,
    pub learners: Vec<u64>,
    /// This and the following fields describe a joint configuration. Quorate changes one member at
    /// a time, so it leaves them empty.
    pub voters_outgoing: Vec<u64>,
    pub learners_next: Vec<u64>,
    pub auto_leave: bool,
}

impl Configuration {
    /// Returns the configuration after `change`, with ids in ascending order.
    /// [`super::Node::conf_change_applied`] arrives at the same one.
    pub fn after(&self, change: MembershipChange) -> Self {
        let mut next = self.clone();
        let id = change.member();
        next.voters.retain(|&member| member != id);
        next.learners.retain(|&member| member != id);
        match change {
            MembershipChange::AddVoter(_) => next.voters.push(id),
            MembershipChange::AddLearner(_) => next.learners.push(id),
            MembershipChange::Remove(_) => {}
        }
        next.voters.sort_unstable();
        next.learners.sort_unstable();
        next
    }

    /// Whether this is the only member, learners included.
    pub fn is_alone(&self, id: u64) -> bool {
        self.is_sole_voter(id) && self.learners.is_empty() && self.learners_next.is_empty()
    }

    /// Whether the configuration contains this member, as a voter or as a learner.
    pub fn has(&self, id: u64) -> bool {
        [
            &self.voters,
            &self.learners,
            &self.voters_outgoing,
            &self.learners_next,
        ]
        .iter()
        .any(|ids| ids.contains(&id))
    }

    /// Whether this member is the only voter.
    pub fn is_sole_voter(&self, id: u64) -> bool {
        self.voters == [id] && self.voters_outgoing.is_empty()
    }
}

/// A position in the log whose effects are durable in the backend, with its configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AppliedState {
    pub index: u64,
    pub term: u64,
    pub configuration: Configuration,
    /// The terms up to here. Empty in a state that etcd or version 0.1.0 has written.
    pub terms: Terms,
}

impl AppliedState {
    /// The position without the configuration.
    pub fn point(&self) -> LogPoint {
        LogPoint {
            index: self.index,
            term: self.term,
        }
    }

    /// Returns the history up to this position, all of which is committed.
    pub fn history(&self) -> wire::LogHistory {
        wire::LogHistory {
            terms: self.known_terms().to_vec(),
            committed: self.index,
            last_index: self.index,
        }
    }

    /// Returns the terms up to this position. Of a state without them, only the last is known.
    pub fn known_terms(&self) -> Terms {
        if self.terms.get(self.index) == Some(self.term) {
            self.terms.clone()
        } else {
            Terms::ending_at(self.point())
        }
    }
}

impl From<AppliedState> for wire::Snapshot {
    fn from(state: AppliedState) -> Self {
        let Configuration {
            voters,
            learners,
            voters_outgoing,
            learners_next,
            auto_leave,
        } = state.configuration;
        Self {
            index: state.index,
            term: state.term,
            voters,
            learners,
            voters_outgoing,
            learners_next,
            auto_leave,
            terms: state.terms.to_vec(),
        }
    }
}

impl From<wire::Snapshot> for AppliedState {
    fn from(snapshot: wire::Snapshot) -> Self {
        let wire::Snapshot {
            index,
            term,
            voters,
            learners,
            voters_outgoing,
            learners_next,
            auto_leave,
            terms,
        } = snapshot;
        Self {
            index,
            term,
            configuration: Configuration {
                voters,
                learners,
                voters_outgoing,
                learners_next,
                auto_leave,
            },
            terms: terms.into(),
        }
    }
}
