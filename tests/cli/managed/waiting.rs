//! Commands that are given a time to wait, beside a member whose cluster is not complete.

use std::{process::Output, slice};

use futures_util::future::join_all;

use super::group::Group;
use crate::common::command::{Running, output, quorate};

/// Each line has the text with which its command ends, if it fails in a cluster that serves.
const LINES: [(&str, &str); 13] = [
    ("endpoint health --command-timeout=2m", ""),
    ("etcdctl endpoint status --command-timeout=2m", ""),
    ("etcdctl put k v --command-timeout=2m", ""),
    ("etcdctl get k --user=a:b --dial-timeout=2m", ""),
    ("del other --command-timeout=2m", ""),
    ("get k --dial-timeout=2m", ""),
    ("member list --command-timeout=2m", ""),
    ("lease grant 60 --command-timeout=2m", ""),
    ("wait k --timeout=2m", ""),
    ("migrate finish --timeout=2m", ""),
    ("bench put --total=1 --dial-timeout=2m --timeout=2m", ""),
    ("member remove m9 --timeout=2m", "no member has"),
    (
        "member add m1 --peer-urls=http://127.0.0.1:1 --wait",
        "the name m1 belongs to",
    ),
];

#[tokio::test]
async fn commands_wait_for_a_cluster_that_is_forming() {
    let mut group = Group::new(2, 2, &[]);
    group.start(0..1);
    group.logs(0, "only when all listed members answer").await;
    let endpoint = group.at(0).endpoint();
    let commands = join_all(LINES.map(|(line, _)| run(&endpoint, line)));
    let forming = async {
        // It outlasts all default time limits, and shows that the wait has an end.
        let late = run(&endpoint, "put late 1 --command-timeout=7s").await;
        group.start(1..2);
        String::from_utf8(late.stderr).unwrap()
    };
    let (outputs, late) = tokio::join!(commands, forming);

    let mut failures = Vec::new();
    for ((line, error), done) in LINES.iter().zip(outputs) {
        let stderr = String::from_utf8(done.stderr).unwrap();
        if done.status.success() != error.is_empty() || !stderr.contains(error) {
            failures.push(format!("{line}: {stderr}"));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(late.contains("within 7s"), "{late}");
}

#[tokio::test]
async fn renewals_wait_for_a_member_that_restarts() {
    let mut group = Group::running(1, 1, &[]).await;
    let endpoint = group.at(0).endpoint();
    let granted = run(&endpoint, "etcdctl lease grant 600 --command-timeout=2m").await;
    let granted = String::from_utf8(granted.stdout).unwrap();
    let id = granted.split(' ').nth(1).unwrap();
    group.at(0).kill();

    let args = ["lease", "keep-alive", id, "--command-timeout=2m"];
    let mut renewals = Running::start(&mut quorate(slice::from_ref(&endpoint), &args));
    // It outlasts the default time for the first renewal.
    run(&endpoint, "get k --command-timeout=4s").await;
    group.start(0..1);
    assert!(renewals.lines(1).await[0].contains("600"));
}

async fn run(endpoint: &str, line: &str) -> Output {
    let mut command = quorate(&[], &line.split(' ').collect::<Vec<_>>());
    command.env_remove("ETCDCTL_ENDPOINTS");
    output(command.arg(format!("--endpoints={endpoint}"))).await
}
