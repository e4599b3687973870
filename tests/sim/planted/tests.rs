//! Checks that the simulator finds each planted bug.

use super::Bug;
use crate::{Options, Scenario, Simulator, faults::Kind};

/// Seeds within which a bug must be found.
const SEEDS: u64 = 400;

/// The bugs, the scenario in which each of them shows soonest, and the first seed. That seed has found
/// the bug, and does so until the server's code changes.
const PLANTED: &[(Bug, Option<Scenario>, u64)] = &[
    (Bug::ForgottenVote, Some(Scenario::SplitVotes), 19),
    (Bug::ForgottenEntry, None, 0),
    (Bug::AcknowledgedBeforeSync, Some(Scenario::Issue13766), 2),
    (Bug::CommittedOlderTerm, Some(Scenario::ManyLeaders), 25),
    (Bug::VoteForAll, None, 0),
    (Bug::AppliedIndexBehind, None, 0),
    (Bug::AppliedIndexAhead, None, 0),
    (Bug::ReusedRevision, Some(Scenario::Issue17780), 0),
    (Bug::LostTombstone, None, 0),
    (Bug::LostNewest, Some(Scenario::Issue17780), 0),
    (Bug::LearnersVote, Some(Scenario::Members), 0),
    (Bug::LearnersNotStored, Some(Scenario::Members), 0),
    (Bug::RemovedVotes, Some(Scenario::Members), 0),
    (Bug::ChangeAppliedTwice, Some(Scenario::Members), 0),
    (Bug::LogCutTooEarly, None, 17),
    (Bug::SnapshotWithoutLeases, Some(Scenario::Issue18055), 0),
    (Bug::SnapshotWithoutUsers, Some(Scenario::Users), 0),
    (Bug::SnapshotKeepsConfiguration, Some(Scenario::Members), 0),
    (Bug::SnapshotSkipsWatchers, Some(Scenario::Issue18055), 0),
    (Bug::ProposedTwice, None, 0),
    (Bug::SharedProposalIds, None, 0),
    (Bug::HalfTransaction, None, 1),
    (Bug::StaleRead, None, 0),
    (Bug::ReadJoinsRound, Some(Scenario::Issue20221), 0),
    (Bug::ReadBeforeApplied, Some(Scenario::Issue20221), 0),
    (Bug::ReadsCompacted, None, 0),
    (Bug::ServedTooEarly, None, 0),
    (Bug::SwappedAnswers, None, 0),
    (Bug::RenewedWithoutLeader, None, 0),
    (Bug::LeaseKeepsKey, None, 0),
    (Bug::LeaseTimeLost, None, 0),
    (Bug::RevokeInParts, Some(Scenario::SleepingLeaders), 0),
    (Bug::PermissionCheckedEarly, Some(Scenario::Users), 10),
    (Bug::PutNotChecked, Some(Scenario::Users), 0),
    (Bug::CachedPermissionKept, Some(Scenario::Users), 0),
    (Bug::CachedPasswordKept, Some(Scenario::Users), 2),
    (Bug::TokensNotRenewed, Some(Scenario::Users), 16),
    (Bug::TokensNotLoaded, Some(Scenario::Users), 0),
    (Bug::TokensShortLived, Some(Scenario::Users), 0),
    (Bug::WatchTwice, None, 0),
    (Bug::FutureWatchEarly, Some(Scenario::Issue20221), 0),
    (Bug::WatchGap, Some(Scenario::Issue17529), 0),
    (Bug::WatchSplit, None, 0),
    (Bug::ProgressAhead, Some(Scenario::Issue15220), 0),
];

/// Returns the first seed with a finding, and the finding.
fn find(bug: Bug, scenario: Option<Scenario>, first: u64) -> Option<(u64, String)> {
    let simulator = Simulator::with_bug(bug);
    (first..first + SEEDS).find_map(|seed| {
        let mut options = Options { scenario, ..Options::seed(seed) };
        if scenario.is_none() {
            // They have their own scenarios.
            options.without.extend([Kind::Members, Kind::Users]);
        }
        simulator.run(&options).findings.into_iter().next().map(|finding| (seed, finding))
    })
}

/// `QUORATE_PLANTED=ForgottenVote` searches only for this bug.
#[test]
fn every_planted_bug_is_found() {
    let only = std::env::var("QUORATE_PLANTED").ok();
    let selected: Vec<_> =
        PLANTED.iter().filter(|(bug, ..)| only.as_ref().is_none_or(|name| *name == format!("{bug:?}"))).collect();
    assert!(!selected.is_empty(), "unknown bug {only:?}");
    let mut missed = Vec::new();
    for &(bug, scenario, first) in selected {
        let found = find(bug, scenario, first);
        println!("{bug:?}: {found:?}");
        if found.is_none() {
            missed.push(bug);
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}
