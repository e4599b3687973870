//! Each fault of one member in a healthy cluster gives its findings, and no others.

use quorate_proto::etcdserverpb::HashKvResponse;

use super::{
    Facts,
    Severity::{self, Critical, Note, Warning},
    diagnose,
    metrics::Metrics,
};
use crate::cmd::support::cluster::view::{Answer, MemberStatus, MemberView, View};

const METRICS: &str = "etcd_disk_wal_fsync_duration_seconds_sum 1
etcd_disk_wal_fsync_duration_seconds_count 1000
etcd_network_peer_round_trip_time_seconds_sum{To=\"1\"} 0.02
etcd_network_peer_round_trip_time_seconds_count{To=\"1\"} 10
etcd_server_quota_backend_bytes 1e+09
process_open_fds 20
process_max_fds 10000";

fn problems(change: impl FnOnce(&mut Facts)) -> Vec<(&'static str, Severity)> {
    let mut members = ["a", "b", "c"].map(|name| Facts {
        name: name.to_owned(),
        status: MemberStatus { endpoint: "http://a:1".into(), leader: 1, committed: 9000, applied: 9000, ..Default::default() },
        metrics: Metrics(METRICS.to_owned()),
        round_trips: vec![0.001],
        clock_offset: Some((-0.1, 0.1)),
        hash: Some(Ok(HashKvResponse::default())),
        ..Facts::default()
    });
    change(&mut members[2]);
    let views = members.iter().zip(1..).map(|(facts, id)| MemberView {
        id,
        name: facts.name.clone(),
        peer_urls: Vec::new(),
        is_learner: false,
        answer: Answer::Status(facts.status.clone()),
        failed_checks: 0,
    });
    let findings = diagnose(&View { members: views.collect() }, &members).into_iter();
    findings.map(|finding| (finding.check, finding.verdict.severity)).filter(|(_, severity)| *severity != Severity::Ok).collect()
}

fn with_metric(line: &str) -> Vec<(&'static str, Severity)> {
    problems(|member| member.metrics.0 = format!("{line}\n{METRICS}"))
}

#[test]
fn differences_between_members_are_found() {
    assert_eq!(problems(|_| {}), []);
    assert_eq!(problems(|member| member.status.leader = 0), [("quorum", Warning), ("member", Warning)]);
    assert_eq!(problems(|member| member.status.version = "3.6.0".into()), [("versions", Warning)]);
    assert_eq!(problems(|member| member.status.applied = 7000), [("lag", Warning)]);
    assert_eq!(problems(|member| member.clock_offset = Some((-3.0, -2.9))), [("clocks", Warning)]);
    assert_eq!(problems(|member| member.clock_offset = Some((-0.1, 5.0))), [], "a slow response is no skew");
    let hash = |compact_revision| HashKvResponse { hash: 7, compact_revision, ..Default::default() };
    assert_eq!(problems(|member| member.hash = Some(Ok(hash(0)))), [("hashes", Critical)]);
    assert_eq!(problems(|member| member.hash = Some(Ok(hash(5)))), [("hashes", Note)]);
}

#[test]
fn scarce_resources_are_found() {
    assert_eq!(problems(|member| member.status.db_size = 850_000_000), [("space", Warning)]);
    assert_eq!(with_metric("quorate_disk_available_bytes 1000"), [("space", Critical)]);
    assert_eq!(with_metric("process_open_fds 9900"), [("files", Critical)]);
    assert_eq!(problems(|member| member.certificates = vec![("a".into(), 1e9), ("b".into(), 1e6)]), [("certificates", Warning)]);
}

#[test]
fn free_pages_count_for_the_space_quota_of_etcd_only() {
    let quorate = |in_use| {
        problems(|member| {
            member.metrics.0 += "\nquorate_heartbeat_interval_seconds 0.1";
            (member.status.db_size, member.status.db_size_in_use) = (990_000_000, in_use);
        })
    };
    assert_eq!(quorate(20_000), [("space", Note)]);
    assert_eq!(quorate(960_000_000), [("space", Critical)]);
    assert_eq!(problems(|member| member.status.db_size = 990_000_000), [("space", Critical)]);
}

#[test]
fn latencies_are_compared_with_limits_and_timeouts() {
    assert_eq!(with_metric("etcd_disk_wal_fsync_duration_seconds_sum 50"), [("disk", Warning)]);
    assert_eq!(with_metric("etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.128\"} 980"), [("disk", Warning)]);
    assert_eq!(
        with_metric("etcd_network_peer_round_trip_time_seconds_sum{To=\"1\"} 2"),
        [("network", Warning), ("timeouts", Warning)]
    );
    assert_eq!(problems(|member| member.command_line = vec!["--election-timeout".into(), "15".into()]), [("timeouts", Warning)]);
}

#[test]
fn missing_facts_are_not_reported_as_success() {
    assert_eq!(problems(|member| member.metrics.0.clear()), ["space", "disk", "timeouts", "files"].map(|check| (check, Note)));
    assert_eq!(problems(|member| member.hash = Some(Err("denied".into()))), [("hashes", Note)]);
}
