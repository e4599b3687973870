//! The searches. `docs/internals/model.md` lists their numbers of states.

use quorate_proto::MemberKind::{self, Full, Witness};

use super::{
    Bug,
    cluster::{Bounds, Cluster, Violation},
};
use crate::{exhaust, find_violation};

const ONE_PROPOSAL: Bounds = Bounds {
    proposals: 1,
    resends: 0,
    suspicions: 0,
    resignations: 0,
    crashes: 0,
    lost_messages: 0,
    flushes: 0,
    repairs: 0,
    repeated_probes: 0,
    has_rollback: false,
    leader_loses_disk_and_link: false,
};

const ELECTION_AND_CRASH: Bounds = Bounds {
    suspicions: 1,
    crashes: 1,
    ..ONE_PROPOSAL
};

/// Checks that the real code is right within `bounds`, and that `bug` is found within the same.
fn check(third: MemberKind, bounds: Bounds, bug: Bug, expected: &[Violation]) {
    exhaust(Cluster::new(third, bounds, None));
    assert_found(third, bounds, bug, expected);
}

fn assert_found(third: MemberKind, bounds: Bounds, bug: Bug, expected: &[Violation]) {
    let state = find_violation(Cluster::new(third, bounds, Some(bug)));
    assert!(expected.contains(&state.violation.unwrap()), "{state:?}");
}

/// A member that gets another entry for a committed index applies it, stops, or finds a fork.
const LOST_ENTRY: &[Violation] = &[
    Violation::Diverged,
    Violation::MemberStopped,
    Violation::Forked,
];

#[test]
fn repeated_proposal_is_applied_once() {
    let bounds = Bounds {
        resends: 1,
        crashes: 1,
        lost_messages: 1,
        ..ONE_PROPOSAL
    };
    let twice = [Violation::AppliedTwice];
    check(Full, bounds, Bug::RenumbersProposals, &twice);
}

#[test]
fn proposal_ends_with_the_term_to_which_it_is_bound() {
    let twice = [Violation::AppliedTwice];
    check(Witness, ELECTION_AND_CRASH, Bug::IgnoresBinding, &twice);
}

#[test]
fn entries_that_are_applied_before_their_sync_survive_a_crash() {
    let bounds = Bounds {
        crashes: 1,
        lost_messages: 1,
        flushes: 1,
        ..ONE_PROPOSAL
    };
    let stopped = [Violation::MemberStopped];
    check(Full, bounds, Bug::FlushesUnlogged, &stopped);
}

#[test]
fn repaired_member_has_all_that_it_has_acknowledged() {
    let bounds = Bounds {
        suspicions: 1,
        repairs: 1,
        ..ONE_PROPOSAL
    };
    exhaust(Cluster::new(Full, bounds, None));
    check(Witness, bounds, Bug::RepairsFromOldSnapshot, LOST_ENTRY);
}

#[test]
fn witness_survives_an_election_a_crash_and_a_lost_message() {
    let bounds = Bounds {
        lost_messages: 1,
        ..ELECTION_AND_CRASH
    };
    exhaust(Cluster::new(Witness, bounds, None));
}

/// The search must reach a commit by the second member, which only the resignation allows.
#[test]
fn leader_without_disk_and_link_frees_the_witness() {
    let bounds = Bounds {
        resignations: 1,
        leader_loses_disk_and_link: true,
        ..ELECTION_AND_CRASH
    };
    exhaust(Cluster::new(Witness, bounds, None));
}

#[test]
fn rollback_overwrites_no_committed_entry() {
    let bounds = Bounds {
        proposals: 2,
        suspicions: 1,
        repeated_probes: 1,
        has_rollback: true,
        ..ONE_PROPOSAL
    };
    check(Full, bounds, Bug::DropsChecksums, &[Violation::Overwritten]);
    let unprotected = [Violation::Overwritten, Violation::MemberStopped];
    assert_found(Full, bounds, Bug::IgnoresHistory, &unprotected);
}

#[test]
fn leader_may_step_down_at_any_time() {
    let bounds = Bounds {
        resignations: 1,
        ..ONE_PROPOSAL
    };
    exhaust(Cluster::new(Witness, bounds, None));
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn three_members_survive_an_election_a_crash_and_a_lost_message() {
    let bounds = Bounds {
        lost_messages: 1,
        ..ELECTION_AND_CRASH
    };
    check(Full, bounds, Bug::SkipsSync, LOST_ENTRY);
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn three_members_survive_two_elections() {
    let bounds = Bounds {
        suspicions: 2,
        ..ONE_PROPOSAL
    };
    exhaust(Cluster::new(Full, bounds, None));
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn witness_keeps_its_mark() {
    let bounds = Bounds {
        suspicions: 2,
        ..ELECTION_AND_CRASH
    };
    check(Witness, bounds, Bug::ForgetsMark, LOST_ENTRY);
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn witness_keeps_its_vote() {
    let bounds = Bounds {
        proposals: 0,
        suspicions: 2,
        crashes: 2,
        ..ONE_PROPOSAL
    };
    let two_leaders = [Violation::TwoLeadersInOneTerm];
    check(Witness, bounds, Bug::ForgetsVote, &two_leaders);
}
