//! A cluster of two members that is saved, lost and restored, several times.
//!
//! Each member is restored at its own time, and proposes a raise before it serves clients. The real
//! [`RevisionRaise`] chooses the revision, and decides which proposal counts.

use std::collections::BTreeSet;

use quorate_state::mvcc::{REVISION_MARGIN, RevisionRaise};
use stateright::{Model, Property};

use crate::{exhaust, find_violation};

/// The time of the first step, in 2027. Each step takes a millisecond.
const START_UNIX_MILLIS: u64 = 1_800_000_000_000;
const RESTORES_MAX: u8 = 3;
const WRITES_MAX: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Member {
    Starting,
    /// It waits until its raise is applied.
    Proposing(RevisionRaise),
    Serving,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    unix_millis: u64,
    revision: i64,
    compacted: i64,
    /// The revision with which the members were restored.
    provisional: Option<i64>,
    members: [Member; 2],
    /// The revisions of the snapshots. Each state that served a write was saved.
    snapshots: BTreeSet<i64>,
    /// The highest revision that a client has seen.
    seen: i64,
    /// Whether a write got a revision that is not above it.
    has_gone_back: bool,
    restores: u8,
    writes: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Write,
    /// A key of the v2 API expires before any member serves.
    Expire,
    Restore(i64),
    Start(usize),
    Commit(usize),
}

struct Restores {
    /// The planted bug is to add a fixed amount, as `--bump-revision` does.
    raise: fn(i64, u64) -> RevisionRaise,
}

impl Model for Restores {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            unix_millis: START_UNIX_MILLIS,
            revision: 1,
            compacted: 0,
            provisional: None,
            members: [Member::Serving; 2],
            snapshots: BTreeSet::from([1]),
            seen: 1,
            has_gone_back: false,
            restores: 0,
            writes: 0,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.writes < WRITES_MAX && state.members.contains(&Member::Serving) {
            actions.push(Action::Write);
        }
        if state.provisional == Some(state.revision) {
            actions.push(Action::Expire);
        }
        if state.restores < RESTORES_MAX {
            actions.extend(state.snapshots.iter().copied().map(Action::Restore));
        }
        for (at, member) in state.members.iter().enumerate() {
            match member {
                Member::Starting => actions.push(Action::Start(at)),
                Member::Proposing(_) => actions.push(Action::Commit(at)),
                Member::Serving => {}
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        state.unix_millis += 1;
        match action {
            Action::Write => {
                state.writes += 1;
                state.revision += 1;
                state.has_gone_back |= state.revision <= state.seen;
                state.seen = state.seen.max(state.revision);
                state.snapshots.insert(state.revision);
            }
            Action::Expire => state.revision += 1,
            Action::Restore(revision) => {
                state.compacted = 0;
                state.restores += 1;
                state.revision = revision;
                state.provisional = Some(revision);
                state.members = [Member::Starting; 2];
            }
            Action::Start(at) => {
                state.members[at] = match state.provisional.filter(|it| state.compacted <= *it) {
                    Some(from) => Member::Proposing(RevisionRaise {
                        from,
                        ..(self.raise)(state.revision, state.unix_millis)
                    }),
                    None => Member::Serving,
                };
            }
            Action::Commit(at) => {
                if let Member::Proposing(raise) = state.members[at]
                    && raise.is_due(state.revision, state.compacted)
                {
                    state.revision = raise.to;
                    state.compacted = raise.to;
                }
                state.members[at] = Member::Serving;
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("each write gets a higher revision", |_, state: &State| {
                !state.has_gone_back
            }),
            Property::sometimes("both members propose a raise", |_, state: &State| {
                let proposes = |member: &Member| matches!(member, Member::Proposing(_));
                state.members.iter().all(proposes)
            }),
        ]
    }
}

#[test]
fn no_order_of_restores_reuses_a_revision() {
    exhaust(Restores {
        raise: RevisionRaise::at,
    });
}

#[test]
fn raise_by_a_fixed_amount_is_found() {
    let state = find_violation(Restores {
        raise: |from, _| RevisionRaise {
            from,
            to: from + REVISION_MARGIN,
        },
    });
    assert!(state.restores >= 2, "{state:?}");
}
