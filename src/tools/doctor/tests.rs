//! Each fault in a healthy cluster gives its findings, and no others.

use quorate_planner::view::{Answer, MemberStatus, MemberView, View};
use quorate_proto::etcdserverpb::HashKvResponse;

use super::{
    examination::{add_new_failures, diagnose},
    facts::{Certificate, ClockOffset, Facts},
    finding::{
        Finding,
        Severity::{self, Critical, Note, Warning},
    },
};
use crate::cluster::metrics::Metrics;

const METRICS: &str = "etcd_disk_wal_fsync_duration_seconds_sum 1
etcd_disk_wal_fsync_duration_seconds_count 1000
etcd_server_quota_backend_bytes 1e+09
process_open_fds 20
process_max_fds 10000";

const QUORATE: &str = "quorate_heartbeat_interval_seconds 0.1\nquorate_election_timeout_seconds 1";

/// Returns healthy members of etcd, named `m1` and so on. The first one leads.
fn etcd(size: u64) -> Vec<Facts> {
    let member = |id| Facts {
        id,
        name: format!("m{id}"),
        status: MemberStatus {
            endpoint: "http://a:1".into(),
            leader: 1,
            committed: 9000,
            applied: 9000,
            ..Default::default()
        },
        other_voters: (1..=size).filter(|other| *other != id).collect(),
        metrics: Metrics((1..=size).fold(METRICS.to_owned(), |page, peer| {
            page + "\n" + &link(peer, 0.002) + &active(peer, 1)
        })),
        round_trips: vec![0.001],
        clock_offset: Some(ClockOffset {
            least: -0.1,
            most: 0.1,
        }),
        hash: Some(Ok(HashKvResponse::default())),
        ..Facts::default()
    };
    (1..=size).map(member).collect()
}

fn quorate(size: u64) -> Vec<Facts> {
    let mut members = etcd(size);
    for member in &mut members {
        set(member, QUORATE);
    }
    members
}

/// Returns the metrics of one round trip to a peer.
fn link(peer: u64, time: f64) -> String {
    let name = "etcd_network_peer_round_trip_time_seconds";
    format!("{name}_sum{{To=\"{peer}\"}} {time}\n{name}_count{{To=\"{peer}\"}} 1\n")
}

fn active(peer: u64, value: u8) -> String {
    format!("etcd_network_active_peers{{Local=\"0\",Remote=\"{peer}\"}} {value}")
}

/// Overrides metrics: the first line with a name counts.
fn set(member: &mut Facts, lines: &str) {
    member.metrics.0 = format!("{lines}\n{}", member.metrics.0);
}

fn disconnect(member: &mut Facts, peer: u64) {
    member.metrics.0 = member.metrics.0.replace(&active(peer, 1), &active(peer, 0));
}

fn view(members: &[Facts]) -> View {
    let views = members.iter().map(|facts| MemberView {
        id: facts.id,
        name: facts.name.clone(),
        peer_urls: Vec::new(),
        is_learner: false,
        is_switched: false,
        answer: Answer::Status(facts.status.clone()),
        failed_checks: 0,
    });
    View {
        members: views.collect(),
    }
}

fn not_ok(findings: &[Finding]) -> Vec<(&'static str, Severity)> {
    let all = findings
        .iter()
        .map(|finding| (finding.check, finding.verdict.severity));
    all.filter(|(_, severity)| *severity != Severity::Ok)
        .collect()
}

fn problems_of(members: &[Facts]) -> Vec<(&'static str, Severity)> {
    not_ok(&diagnose(&mut view(members), members))
}

fn problems(change: impl FnOnce(&mut Facts)) -> Vec<(&'static str, Severity)> {
    let mut members = etcd(3);
    change(&mut members[2]);
    problems_of(&members)
}

fn with_metric(line: &str) -> Vec<(&'static str, Severity)> {
    problems(|member| set(member, line))
}

#[test]
fn voters_that_hold_the_quorum_together_are_named() {
    let outlook = |size, cuts: &[(u64, u64)]| {
        let mut members = etcd(size);
        for (from, to) in cuts.iter().flat_map(|&(a, b)| [(a, b), (b, a)]) {
            disconnect(
                members.iter_mut().find(|member| member.id == from).unwrap(),
                to,
            );
        }
        let findings = diagnose(&mut view(&members), &members);
        assert_eq!(
            not_ok(&findings).contains(&("links", Warning)),
            !cuts.is_empty()
        );
        format!(
            "{:?}: {}",
            findings[0].verdict.severity,
            findings[0].verdict.evidence.split_once("; ").unwrap().1
        )
    };
    assert_eq!(outlook(1, &[]), "Note: the loss of m1 can stop the cluster");
    assert_eq!(
        outlook(2, &[]),
        "Warning: the loss of m1 or m2 can stop the cluster"
    );
    assert_eq!(outlook(3, &[]), "Ok: 1 more may fail");
    assert_eq!(
        outlook(3, &[(2, 3)]),
        "Warning: the loss of m1 can stop the cluster"
    );
    assert_eq!(outlook(5, &[]), "Ok: 2 more may fail");
    assert_eq!(outlook(5, &[(2, 3), (2, 4)]), "Ok: 1 more may fail");
    assert_eq!(
        outlook(5, &[(2, 4), (2, 5), (3, 4), (3, 5)]),
        "Warning: the loss of m1 can stop the cluster"
    );
}

#[test]
fn link_that_is_routed_around_counts_as_cut() {
    let mut members = quorate(3);
    members[1].status.detours.insert(3, 1);
    assert_eq!(problems_of(&members), [("detour", Warning)]);
    members[2].status.detours.insert(2, 1);
    assert_eq!(
        problems_of(&members),
        ["quorum", "links", "detour", "detour"].map(|check| (check, Warning))
    );
}

#[test]
fn stalled_disk_is_reported_before_its_sync_ends() {
    assert_eq!(
        problems(|member| member.status.has_slow_disk = true),
        [("disk", Warning)]
    );
}

#[test]
fn link_works_if_one_side_can_connect() {
    assert_eq!(problems(|member| disconnect(member, 2)), []);
}

#[test]
fn link_of_quorate_needs_a_new_round_trip_within_the_election_timeout() {
    let mut silent = quorate(3);
    let mut slow = quorate(3);
    for (at, peer) in [(1, 3), (2, 2)] {
        silent[at].earlier_metrics = Metrics(link(peer, 0.002));
        set(&mut slow[at], &link(peer, 3.0));
    }
    assert_eq!(
        problems_of(&silent),
        [("quorum", Warning), ("links", Warning)]
    );
    assert_eq!(
        problems_of(&slow)[..2],
        [("quorum", Warning), ("links", Warning)]
    );
}

#[test]
fn voter_that_completes_no_write_is_unhealthy() {
    assert_eq!(
        problems(|member| member.is_stalled = true),
        [("quorum", Warning), ("member", Warning)]
    );
}

#[test]
fn learner_may_be_behind_or_not_started_but_not_down() {
    let with_learner = |name: &str, problem: Option<&str>| {
        let mut members = etcd(3);
        let mut learner = Facts {
            id: 4,
            other_voters: Vec::new(),
            name: name.to_owned(),
            ..members[0].clone()
        };
        learner.status.applied = 1;
        members.push(learner);
        let mut view = view(&members);
        view.members[3].is_learner = true;
        if let Some(problem) = problem {
            view.members[3].answer = Answer::Unreachable(problem.to_owned());
            members.pop();
        }
        not_ok(&diagnose(&mut view, &members))
    };
    assert_eq!(with_learner("m4", None), [("lag", Note)]);
    assert_eq!(with_learner("", Some("not started")), [("member", Note)]);
    assert_eq!(
        with_learner("m4", Some("etcdserver: rpc not supported for learner")),
        [("member", Note)]
    );
    assert_eq!(
        with_learner("m4", Some("connection refused")),
        [("member", Warning)]
    );
}

#[test]
fn entries_in_flight_are_no_lag() {
    let members = etcd(3);
    let mut before = members.clone();
    before[2].status.applied = 2000;
    assert_eq!(not_ok(&diagnose(&mut view(&before), &members)), []);
}

#[test]
fn distant_members_need_only_the_advised_timeouts() {
    let mut members = quorate(3);
    set(&mut members[2], &link(1, 0.305));
    members[2].commits = vec![0.62];
    assert_eq!(
        problems_of(&members),
        [("network", Note), ("timeouts", Warning)]
    );
    for member in &mut members {
        set(
            member,
            "quorate_heartbeat_interval_seconds 0.3\nquorate_election_timeout_seconds 3",
        );
    }
    assert_eq!(
        problems_of(&members),
        [("network", Note), ("timeouts", Note)]
    );
    members[2].commits = vec![1.2];
    assert_eq!(
        problems_of(&members),
        [("network", Warning), ("timeouts", Note)]
    );
}

#[test]
fn past_events_and_removed_members_cause_no_warning() {
    let mut members = quorate(3);
    members[2].earlier_metrics = Metrics(link(1, 3.0));
    set(&mut members[2], &link(1, 3.002).replace("} 1\n", "} 2\n"));
    assert_eq!(problems_of(&members), []);
    assert_eq!(with_metric(&link(9, 3.0)), []);
    assert_eq!(
        with_metric(&link(1, 0.6)),
        [("network", Note), ("timeouts", Note)]
    );
    assert_eq!(
        with_metric("etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.128\"} 980"),
        [("disk", Note)]
    );
}

#[test]
fn differences_between_members_are_found() {
    assert_eq!(problems(|_| {}), []);
    assert_eq!(
        problems(|member| member.status.leader = 0),
        [("quorum", Warning), ("member", Warning)]
    );
    assert_eq!(
        problems(|member| member.status.release = "3.6.0".into()),
        [("versions", Warning)]
    );
    assert_eq!(
        problems(|member| member.status.applied = 7000),
        [("lag", Warning)]
    );
    assert_eq!(
        problems(|member| member.clock_offset = Some(ClockOffset {
            least: -3.0,
            most: -2.9
        })),
        [("clocks", Warning)]
    );
    assert_eq!(
        problems(|member| member.clock_offset = Some(ClockOffset {
            least: -0.1,
            most: 5.0
        })),
        [],
        "a slow response is no skew"
    );
    let hash = |compact_revision| HashKvResponse {
        hash: 7,
        compact_revision,
        ..Default::default()
    };
    assert_eq!(
        problems(|member| member.hash = Some(Ok(hash(0)))),
        [("hashes", Critical)]
    );
    assert_eq!(
        problems(|member| member.hash = Some(Ok(hash(5)))),
        [("hashes", Note)]
    );
}

#[test]
fn standby_is_reported_before_its_recovery_lacks_space() {
    let with_free = |bytes: &str| {
        with_metric(&format!(
            "quorate_recovery_needed_bytes 100000000\nquorate_state_disk_available_bytes {bytes}"
        ))
    };
    assert_eq!(with_free("120000000"), [("recovery", Warning)]);
    assert_eq!(with_free("130000000"), []);
    assert_eq!(with_free("-1"), [], "the free space is unknown");
}

#[test]
fn long_hold_on_history_gets_a_note() {
    let held_for = |seconds: u32| {
        with_metric(&format!(
            "quorate_history_hold_seconds{{reason=\"snapshot\"}} {seconds}"
        ))
    };
    assert_eq!(held_for(59), []);
    assert_eq!(held_for(60), [("holds", Note)]);
}

#[test]
fn scarce_resources_are_found() {
    assert_eq!(
        problems(|member| member.status.db_size = 850_000_000),
        [("space", Warning)]
    );
    assert_eq!(
        with_metric("quorate_disk_usable_bytes 1000"),
        [("space", Critical)]
    );
    assert_eq!(
        with_metric(
            "quorate_state_disk_available_bytes 200000000\nquorate_disk_usable_bytes 130000000"
        ),
        []
    );
    assert_eq!(with_metric("process_open_fds 9900"), [("files", Critical)]);
    assert_eq!(with_metric("process_max_fds 1024"), [("files", Note)]);
    assert_eq!(
        problems(|member| member.certificates = vec![
            Certificate {
                file: "a".into(),
                time_left: 1e9
            },
            Certificate {
                file: "b".into(),
                time_left: 1e6
            }
        ]),
        [("certificates", Warning)]
    );
}

/// Regression: after the recovery from NOSPACE, the warning stayed until the next compaction.
#[test]
fn deletes_that_a_compaction_keeps_do_not_fill_the_quota() {
    let mut members = quorate(1);
    set(
        &mut members[0],
        "etcd_mvcc_db_total_size_in_use_in_bytes 9e+08\nquorate_quota_used_percent 1",
    );
    let findings = diagnose(&mut view(&members), &members);
    let space = findings.iter().find(|it| it.check == "space").unwrap();
    let evidence = &space.verdict.evidence;
    assert!(evidence.starts_with("20 MB of 1.0 GB;"), "{evidence}");
}

/// Regression: the size of the file stood beside the quota, as in "1.2 GB of 1.0 GB".
#[test]
fn quota_is_shown_with_the_size_that_counts_for_it() {
    let mut members = quorate(1);
    members[0].status.db_size = 1_200_000_000;
    members[0].status.db_size_in_use = 1_100_000_000;
    set(
        &mut members[0],
        "etcd_mvcc_db_total_size_in_use_in_bytes 9e+08",
    );
    let findings = diagnose(&mut view(&members), &members);
    let space = findings.iter().find(|it| it.check == "space").unwrap();
    let evidence = &space.verdict.evidence;
    assert!(evidence.starts_with("900 MB of 1.0 GB;"), "{evidence}");
}

#[test]
fn free_pages_count_for_the_space_quota_of_etcd_only() {
    let quorate = |in_use| {
        problems(|member| {
            member.metrics.0 += "\nquorate_heartbeat_interval_seconds 0.1";
            member.status.db_size = 990_000_000;
            member.status.db_size_in_use = in_use;
        })
    };
    assert_eq!(quorate(20_000), [("space", Note)]);
    assert_eq!(quorate(960_000_000), [("space", Critical)]);
    assert_eq!(
        problems(|member| member.status.db_size = 990_000_000),
        [("space", Critical)]
    );
}

#[test]
fn latencies_are_compared_with_limits_and_timeouts() {
    assert_eq!(
        with_metric("etcd_disk_wal_fsync_duration_seconds_sum 50"),
        [("disk", Warning)]
    );
    assert_eq!(
        with_metric(&link(1, 1.2)),
        [("network", Note), ("timeouts", Warning)]
    );
    assert_eq!(
        problems(|member| member.command_line = vec!["--election-timeout".into(), "3".into()]),
        [("timeouts", Warning)]
    );
}

#[test]
fn missing_facts_are_not_reported_as_success() {
    assert_eq!(
        problems(|member| member.metrics.0.clear()),
        ["space", "disk", "timeouts", "files"].map(|check| (check, Note))
    );
    assert_eq!(
        problems(|member| member.hash = Some(Err("denied".into()))),
        [("hashes", Note)]
    );
    let mut members = etcd(3);
    members[1].metrics.0.clear();
    disconnect(&mut members[2], 2);
    assert_eq!(
        problems_of(&members)[..2],
        [("quorum", Note), ("links", Note)]
    );
}

#[test]
fn voters_with_another_build_or_a_longer_timeout_are_named() {
    let with = |lines| {
        let mut members = quorate(3);
        set(&mut members[2], lines);
        problems_of(&members)
    };
    let mut mixed = quorate(3);
    mixed[2].status.release = "0.1.0".into();
    assert_eq!(problems_of(&mixed), [("versions", Warning)]);
    assert_eq!(
        with("quorate_election_timeout_seconds 30"),
        [("timeouts", Warning)]
    );
    assert_eq!(with("quorate_election_timeout_seconds 1.5"), []);
}

#[test]
fn voter_with_a_smaller_quota_or_memory_is_named() {
    let mut members = quorate(3);
    set(&mut members[0], "quorate_memory_bytes 8e+09");
    set(&mut members[1], "quorate_memory_bytes 1e+09");
    set(&mut members[2], "etcd_server_quota_backend_bytes 1e+07");
    assert_eq!(
        problems_of(&members),
        [("space", Warning), ("memory", Note)]
    );
    let mut members = quorate(3);
    set(&mut members[0], "etcd_server_quota_backend_bytes -1");
    assert_eq!(problems_of(&members), [("space", Warning)]);
}

/// Regression: a member that needed a snapshot compared its disk with its own, empty state.
#[test]
fn disk_must_hold_the_largest_state() {
    let with_largest_state = |bytes| {
        problems(|member| {
            set(member, "quorate_disk_available_bytes 4e+07");
            member.largest_state = bytes;
        })
    };
    assert_eq!(with_largest_state(30_000_000), []);
    assert_eq!(with_largest_state(50_000_000), [("space", Warning)]);
}

/// Regression: each remedy began with deleting keys, also if they were not the cause.
#[test]
fn remedy_for_the_space_quota_names_the_cause() {
    let remedy = |lines: &str| {
        let mut members = quorate(1);
        members[0].status.db_size_in_use = 900_000_000;
        members[0].status.revision = 77;
        members[0].earlier_metrics = Metrics(lines.to_owned());
        set(&mut members[0], lines);
        let findings = diagnose(&mut view(&members), &members);
        let space = findings.into_iter().find(|it| it.check == "space");
        space.unwrap().verdict.remedy.unwrap()
    };
    let compacted = remedy("etcd_debugging_mvcc_compact_revision 9");
    assert!(compacted.starts_with("Run `quorate compaction 77`"));
    assert!(!compacted.contains("--auto-compaction-retention"));
    assert!(remedy("etcd_debugging_mvcc_compact_revision 77").starts_with("While space is short"));
    let never = remedy("etcd_debugging_mvcc_compact_revision -1");
    assert!(never.contains("--auto-compaction-retention"));
    assert!(remedy("quorate_snapshots_to_clients 1").contains("saving a snapshot"));
    // A disk may be full of history too.
    let full_disk = remedy("quorate_disk_usable_bytes 0");
    assert!(full_disk.contains("enlarge the disk. Run `quorate compaction 77`"));
}

#[test]
fn member_with_a_wrong_clock_is_named() {
    for size in [2, 3, 5] {
        let mut members = etcd(size);
        members[1].clock_offset = Some(ClockOffset {
            least: 3600.0,
            most: 3600.1,
        });
        let findings = diagnose(&mut view(&members), &members);
        let clocks = findings.into_iter().find(|it| it.check == "clocks");
        let remedy = clocks.unwrap().verdict.remedy.unwrap();
        assert!(remedy.contains("the clock of m2 with"), "{remedy}");
    }
}

#[test]
fn damaged_data_and_a_member_that_fails_during_the_run_are_reported() {
    assert_eq!(
        problems(|member| member.hash = Some(Err("code = DataLoss desc = damaged row".into()))),
        [("hashes", Critical)]
    );
    let members = etcd(3);
    let mut first = view(&members);
    let mut later = view(&members);
    let Answer::Status(status) = &mut later.members[2].answer else {
        unreachable!()
    };
    status.read_error = Some("stopped".into());
    add_new_failures(&mut first, &Ok(later));
    assert_eq!(
        not_ok(&diagnose(&mut first, &members)),
        [("quorum", Warning), ("member", Warning)]
    );
}
