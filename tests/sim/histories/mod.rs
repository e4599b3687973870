//! A search for rollbacks and recoveries, in which processes must keep one history.
//!
//! Each process runs the server's own guard and meetings, and describes its log with the real
//! terms. Consensus is only sketched here, because the model in `tests/model` runs real nodes.
//!
//! | module | content |
//! |---|---|
//! | `disk` | what a member stores, and the history that it reports |
//! | `network` | which process can call which |
//! | `process` | a running member with its guard |
//! | `consensus` | links, elections and replication |
//! | `run` | the faults and the operator |
//! | `checks` | what must hold |

mod checks;
mod consensus;
mod disk;
mod network;
mod process;
mod run;

use std::collections::BTreeSet;

use parking_lot::Mutex;

use self::{
    checks::{Situation, Violation},
    run::{Faults, Run},
};
use crate::tests::{factor, on_all_cores};

/// A deliberate fault in the history that a process reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    /// Terms are told apart only by their numbers.
    DropsChecksums,
    /// A recovered cluster looks unrelated to the one that it replaces.
    ForgetsParent,
    /// An answer does not say that the process follows a leader.
    HidesLeader,
}

/// Checks that no run has a violation, and that the runs reach these situations.
fn search(faults: Faults, expected: &[Situation]) {
    let reached = Mutex::new(BTreeSet::new());
    on_all_cores(0..30 * factor(), |seed| {
        match Run::new(seed, faults, None).finish() {
            Ok(situations) => reached.lock().extend(situations),
            Err(violation) => panic!("seed {seed}: {violation:?}"),
        }
    });
    let reached = reached.into_inner();
    for situation in expected {
        assert!(reached.contains(situation), "no run reaches {situation:?}");
    }
}

fn first_violation(faults: Faults, bug: Bug) -> Option<Violation> {
    (0..200).find_map(|seed| Run::new(seed, faults, Some(bug)).finish().err())
}

#[test]
fn kills_cuts_and_replacements_raise_no_alarm() {
    let expected = [Situation::Replacement, Situation::CutOffFromLeader];
    search(Faults::Ordinary, &expected);
}

#[test]
fn rollback_overwrites_nothing_and_is_reported() {
    search(Faults::Rollbacks, &[Situation::Fork]);
}

#[test]
fn replaced_cluster_stops_serving() {
    let expected = [Situation::Recovery, Situation::OldMemberStops];
    search(Faults::Recoveries, &expected);
}

#[test]
fn rollbacks_and_recoveries_keep_one_history() {
    search(Faults::All, &[Situation::Fork, Situation::OldMemberStops]);
}

#[test]
fn planted_bug_that_drops_checksums_is_found() {
    let found = first_violation(Faults::Rollbacks, Bug::DropsChecksums);
    let is_expected = matches!(found, Some(Violation::Overwritten { .. }));
    assert!(is_expected, "{found:?}");
}

#[test]
fn planted_bug_that_forgets_the_parent_is_found() {
    let found = first_violation(Faults::Recoveries, Bug::ForgetsParent);
    let is_expected = matches!(found, Some(Violation::ReplacedMemberServes { .. }));
    assert!(is_expected, "{found:?}");
}

#[test]
fn planted_bug_that_hides_the_leader_is_found() {
    let found = first_violation(Faults::Ordinary, Bug::HidesLeader);
    let is_expected = matches!(found, Some(Violation::RecoveryBesideLeader { .. }));
    assert!(is_expected, "{found:?}");
}
