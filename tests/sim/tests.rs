//! Runs many seeds and scenarios through the simulator.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZero,
    ops::Range,
    thread,
};

use parking_lot::Mutex;
use quorate_verify::history::Outcome;

use super::{fault_pairs::PAIRS, faults::Kind, plan::MILLIS, *};

/// `QUORATE_SIM_FACTOR` multiplies the number of random runs.
pub(crate) fn factor() -> u64 {
    std::env::var("QUORATE_SIM_FACTOR").map_or(1, |text| text.parse().unwrap())
}

/// Returns `count` seeds from `first` on, or more with a [`factor`].
fn seeds(first: u64, count: u64) -> Range<u64> {
    first..first + factor() * count
}

/// Calls `check` with each case, on all cores. Otherwise a long test ends alone on one core.
pub(crate) fn on_all_cores<T>(
    cases: impl IntoIterator<Item = T, IntoIter: Send>,
    check: impl Fn(T) + Sync,
) {
    let cases = Mutex::new(cases.into_iter());
    let next = || cases.lock().next();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(|| std::iter::from_fn(next).for_each(&check));
        }
    });
}

/// `QUORATE_SIM_SCENARIO=members` sets the scenario for [`random_runs_have_no_findings`].
fn scenario() -> Option<Scenario> {
    std::env::var("QUORATE_SIM_SCENARIO")
        .ok()
        .map(|name| name.parse().unwrap())
}

fn describe(report: &Report) -> String {
    format!(
        "{}\n{}",
        report.options.command(),
        report.findings.join("\n")
    )
}

/// Runs all seeds. Fails with the commands that repeat the runs with findings.
fn assert_no_findings(seeds: Range<u64>, scenario: Option<Scenario>) {
    let simulator = Simulator::default();
    // Prints all events of the runs.
    let trace = std::env::var_os("QUORATE_SIM_TRACE").is_some();
    let mut undecided = 0;
    let mut found = Vec::new();
    let runs = seeds.end - seeds.start;
    for seed in seeds {
        let report = simulator.run(&Options {
            scenario,
            trace,
            ..Options::seed(seed)
        });
        print!("{}", report.trace.as_deref().unwrap_or_default());
        if !report.findings.is_empty() {
            println!("{}", describe(&report));
            found.push(seed);
            continue;
        }
        assert!(
            report.operations > 20 && report.revisions > 5,
            "seed {seed} does next to nothing"
        );
        undecided += u64::from(!report.undecided.is_empty());
    }
    assert!(
        found.is_empty(),
        "something is wrong in {} of {runs} runs: seeds {found:?}, as was printed",
        found.len()
    );
    assert!(
        undecided * 10 <= runs.max(10),
        "{undecided} of {runs} runs have keys without a second opinion"
    );
}

// Several tests, so that they run in parallel.
#[test]
fn random_runs_have_no_findings() {
    assert_no_findings(seeds(0, 3), scenario());
}

/// The jobs that compact, compare hashes and end the NOSPACE alarm must run, or nothing checks them.
#[test]
fn full_space_quota_is_freed_while_hashes_are_compared() {
    let has_both_events = |seed| {
        let report = Simulator::default().run(&Options {
            scenario: Some(Scenario::SpaceQuota),
            members: Some(3),
            fault_secs: Some(4),
            ..Options::seed(seed)
        });
        assert!(report.findings.is_empty(), "{}", describe(&report));
        report.counts.contains_key("no space") && report.counts.contains_key("hash requested")
    };
    assert!((1..10).any(has_both_events));
}

/// Four seeds cover the four sizes of cluster.
#[test]
fn wrong_clock_spoils_no_times_and_hastens_no_compaction() {
    assert_no_findings(seeds(0, 4), Some(Scenario::Clocks));
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn more_random_runs_have_no_findings() {
    assert_no_findings(seeds(1_000, 3), None);
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn runs_with_many_leaders_have_no_findings() {
    assert_no_findings(seeds(0, 3), Some(Scenario::ManyLeaders));
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn runs_with_users_have_no_findings() {
    assert_no_findings(seeds(0, 2), Some(Scenario::Users));
}

/// Checks that the runs with users contain what their checkers need. Otherwise the checkers would
/// prove nothing.
#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn runs_with_users_cover_every_auth_request() {
    const RUNS_MIN: usize = 6;
    let required_events = [
        "snapshot with users",
        "token of another member",
        "denied",
        "users changed",
    ];
    let simulator = Simulator::default();
    let mut reports = Vec::new();
    // What happens with a seed changes with each change of the members' code. A snapshot with users
    // is the rarest.
    for seed in 100..160 {
        reports.push(simulator.run(&Options {
            scenario: Some(Scenario::Users),
            ..Options::seed(seed)
        }));
        let occurs = |event: &str| {
            reports
                .iter()
                .any(|report| report.counts.get(event).is_some_and(|count| *count > 0))
        };
        if reports.len() >= RUNS_MIN && required_events.into_iter().all(occurs) {
            break;
        }
    }
    for event in required_events {
        let count: u64 = reports
            .iter()
            .filter_map(|report| report.counts.get(event))
            .sum();
        assert!(count > 0, "no {event}");
    }
    let mut outcomes = BTreeMap::<String, [u32; 2]>::new();
    for report in &reports {
        assert!(report.findings.is_empty(), "{}", describe(report));
        let users = report.history.users.as_ref().expect("there are users");
        assert!(
            users.log_incomplete_since.is_none() && users.seen.len() >= 3,
            "seed {}",
            report.options.seed
        );
        for operation in &report.history.operations {
            let kind = format!("{:?}", operation.call)
                .split(['(', ')', ' '])
                .take(2)
                .collect::<Vec<_>>()
                .join(" ");
            let counts = outcomes.entry(kind).or_default();
            match operation.outcome {
                Outcome::Answered(_) => counts[0] += 1,
                Outcome::Refused(_) => counts[1] += 1,
                Outcome::Failed(_) | Outcome::Unknown(_) => {}
            }
        }
    }
    println!("answered and refused: {outcomes:?}");
    let auth_requests: Vec<_> = outcomes
        .iter()
        .filter(|(kind, _)| kind.starts_with("Auth "))
        .collect();
    assert_eq!(auth_requests.len(), 17, "of each kind: {auth_requests:?}");
    assert!(
        auth_requests.iter().all(|(_, [answered, _])| *answered > 0),
        "{auth_requests:?}"
    );
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn runs_of_one_seed_are_identical() {
    let runs = factor().div_ceil(8);
    let with_users = (0..runs).map(|seed| (seed, Some(Scenario::Users)));
    for (seed, scenario) in (0..2 * runs).map(|seed| (seed, None)).chain(with_users) {
        let run = || {
            Simulator::default().run(&Options {
                scenario,
                ..Options::seed(seed)
            })
        };
        let one = run();
        let other = run();
        assert_eq!(
            (one.trace_hash, one.events),
            (other.trace_hash, other.events),
            "seed {seed} {scenario:?}"
        );
    }
}

/// Runs each scenario, with one seed for every 4 of the [`factor`]. Also checks that an event
/// occurs on which the bug depends.
#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn scenarios_have_no_findings() {
    let runs = factor().div_ceil(4);
    on_all_cores(Scenario::ALL, |scenario| {
        let simulator = Simulator::default();
        let mut occurrences = 0;
        // More seeds only if the event is rare. Seed 0 comes late, because its runs are among the
        // longest.
        for (done, seed) in (0..).zip((1..=runs).chain([0]).chain(runs + 1..runs + 60)) {
            if done >= runs && occurrences > 0 {
                break;
            }
            let report = simulator.run(&Options {
                scenario: Some(scenario),
                ..Options::seed(seed)
            });
            occurrences += scenario
                .required_events()
                .iter()
                .filter_map(|event| report.counts.get(event))
                .sum::<u64>();
            assert!(report.findings.is_empty(), "{}", describe(&report));
        }
        assert!(
            occurrences > 0,
            "{}: none of {:?}",
            scenario.name(),
            scenario.required_events()
        );
    });
}

/// What the runs of one layout have shown.
#[derive(Debug, Default)]
struct PairResults {
    runs: u64,
    /// Runs in which the first fault has made the survivors of the second one stale.
    without_newest_data: u64,
    longest_pause_millis: u64,
}

/// Runs each pair of faults in each layout, with one seed for every 16 of the [`factor`].
#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn writes_resume_after_each_pair_of_faults() {
    let results = Mutex::new(BTreeMap::<_, PairResults>::new());
    let found = Mutex::new(Vec::new());
    on_all_cores(0..PAIRS.len() as u64 * factor().div_ceil(16), |seed| {
        let report = Simulator::default().run(&Options {
            scenario: Some(Scenario::FaultPairs),
            ..Options::seed(seed)
        });
        if !report.findings.is_empty() || !report.counts.contains_key("pair checked") {
            println!("{}", describe(&report));
            found.lock().push(seed);
        }
        let mut results = results.lock();
        let layout = PAIRS[seed as usize % PAIRS.len()].layout;
        let result = results.entry(layout).or_default();
        result.runs += 1;
        result.without_newest_data += u64::from(report.counts.contains_key("survivors are stale"));
        result.longest_pause_millis = result
            .longest_pause_millis
            .max(report.longest_pause / MILLIS);
    });
    for (layout, result) in results.into_inner() {
        println!("{layout}: {result:?}");
        assert!(result.without_newest_data * 20 < result.runs, "{layout}");
    }
    assert_eq!(found.into_inner(), [0; 0], "seeds with findings");
}

/// Repeats the runs in which the simulator has found bugs of the server.
#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn fixed_bugs_stay_fixed() {
    let once = |seed, scenario| Options {
        scenario,
        ..Options::seed(seed)
    };
    // Found before membership changes and users were simulated. Without them the run is the same.
    let same_members = |seed, scenario| Options {
        without: BTreeSet::from([Kind::Members, Kind::Users]),
        ..once(seed, scenario)
    };
    let found = [
        // A leader that had not applied the grant of a lease replied that the lease did not exist.
        same_members(48, None),
        // A member stopped when a snapshot arrived while another one waited to be installed.
        once(57, Some(Scenario::Issue18055)),
        // Without the strict check two operators removed the last two voters, and all members
        // stopped for good.
        once(1020, None),
        // The last remaining voter served reads before it had applied everything that the removed
        // voter had shown.
        once(5516, Some(Scenario::Members)),
        // A removed leader stopped before the last voter knew of the removal. That voter waited for
        // its vote forever.
        once(6405, Some(Scenario::Members)),
        once(5381, Some(Scenario::Members)),
        // A learner was removed while it was cut off, and never learned of it.
        once(6054, Some(Scenario::Members)),
        // All voters were replaced while a member was away. It learned of its removal from a member
        // that it knew as a learner, and ignored that.
        once(6492, Some(Scenario::Members)),
        // A member that was behind waited for the entry of a token. Authentication had been
        // disabled meanwhile, and it rejected the token.
        once(2184, Some(Scenario::Users)),
        // Rejections that arrived late made a leader send one snapshot after the other.
        once(12, Some(Scenario::Snapshots)),
        // Without pre-votes, refused candidates kept the only possible leader from campaigning.
        Options {
            fault_secs: Some(6),
            clients_max: Some(4),
            ..once(7284, Some(Scenario::Failover))
        },
    ];
    on_all_cores(found, |options| {
        let report = Simulator::default().run(&options);
        assert!(report.findings.is_empty(), "{}", describe(&report));
    });
}
