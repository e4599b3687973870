//! Converts log entries, configurations and roles between the types of the `raft` crate and ours.

use raft::{
    StateRole,
    eraftpb::{ConfState, Entry, EntryType, Snapshot},
};

use crate::{
    AppliedState, Committed, Configuration, EntryKind, MembershipChange, Role, conf_change,
    log_store::{LogEntry, LogKind},
};

/// Converts a log entry to the type of the `raft` crate.
pub(super) fn to_raft_entry(entry: LogEntry) -> Entry {
    let mut converted = Entry::default();
    converted.set_entry_type(match entry.kind {
        LogKind::Proposal => EntryType::EntryNormal,
        LogKind::ConfChange => EntryType::EntryConfChange,
    });
    converted.term = entry.term;
    converted.index = entry.index;
    converted.data = entry.data;
    converted.context = entry.context;
    converted
}

pub(super) fn log_kind(kind: EntryType) -> LogKind {
    match kind {
        EntryType::EntryNormal => LogKind::Proposal,
        EntryType::EntryConfChange => LogKind::ConfChange,
        EntryType::EntryConfChangeV2 => {
            unreachable!("joint changes are neither proposed nor taken from other members")
        }
    }
}

/// Converts an entry for the log. The bytes are shared.
pub(super) fn log_entry(entry: &Entry) -> LogEntry {
    LogEntry {
        index: entry.index,
        term: entry.term,
        kind: log_kind(entry.get_entry_type()),
        data: entry.data.clone(),
        context: entry.context.clone(),
    }
}

/// Converts an entry for the state machine. Also returns the membership change, if it is one.
pub(super) fn committed(entry: Entry) -> (Committed, Option<MembershipChange>) {
    let mut committed = Committed {
        index: entry.index,
        term: entry.term,
        kind: EntryKind::Proposal,
        data: entry.data,
    };
    if log_kind(entry.entry_type) == LogKind::Proposal {
        return (committed, None);
    }
    // The data of a change is for Raft. The state machine gets its context.
    let change =
        conf_change::decode(&committed.data).expect("changes are checked before they enter a log");
    committed.kind = EntryKind::ConfChange;
    committed.data = entry.context;
    (committed, Some(change))
}

pub(super) fn conf_state(configuration: &Configuration) -> ConfState {
    let mut state = ConfState::default();
    state.set_voters(configuration.voters.clone());
    state.set_learners(configuration.learners.clone());
    state.set_voters_outgoing(configuration.voters_outgoing.clone());
    state.set_learners_next(configuration.learners_next.clone());
    state.auto_leave = configuration.auto_leave;
    state
}

/// Converts a configuration. The ids are sorted, because the `raft` crate lists them in any order.
pub(super) fn configuration(state: &ConfState) -> Configuration {
    let sorted = |ids: &[u64]| {
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        ids
    };
    Configuration {
        voters: sorted(state.get_voters()),
        learners: sorted(state.get_learners()),
        voters_outgoing: sorted(state.get_voters_outgoing()),
        learners_next: sorted(state.get_learners_next()),
        auto_leave: state.auto_leave,
    }
}

/// Returns the metadata of a snapshot. Its data is sent separately.
pub(super) fn snapshot(state: &AppliedState) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    metadata.index = state.index;
    metadata.term = state.term;
    metadata.set_conf_state(conf_state(&state.configuration));
    snapshot
}

pub(super) fn role(role: StateRole) -> Role {
    match role {
        StateRole::Follower => Role::Follower,
        StateRole::PreCandidate => Role::PreCandidate,
        StateRole::Candidate => Role::Candidate,
        StateRole::Leader => Role::Leader,
    }
}
