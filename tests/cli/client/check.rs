//! `check perf` and `check datascale`. Whether a machine is fast enough to pass is not tested.

use rustix::process::Signal;

use super::bench::{run, wait_for_writes};
use crate::common::{
    Cluster,
    command::{Running, etcdctl, quorate, stdout},
    put, range_all,
};

#[tokio::test]
async fn used_prefix_and_unknown_load_are_refused() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "p/key", "value").await;
    for (verb, flag, code, text) in [
        (
            "perf",
            "--prefix=p/",
            3,
            "prefix \"p/\" has keys. Delete with 'etcdctl del --prefix p/' first",
        ),
        (
            "datascale",
            "--prefix=p/",
            3,
            "prefix \"p/\" has keys. Delete with etcdctl del --prefix p/ first",
        ),
        (
            "perf",
            "--prefix=",
            3,
            "--prefix must not be empty: the cleanup would delete all keys",
        ),
        ("perf", "--load=xs", 4, "unknown load option xs"),
    ] {
        let outcome = run(&mut etcdctl(&cluster.endpoints(), &["check", verb, flag])).await;
        assert_eq!(outcome, (code, String::new(), format!("Error: {text}\n")));
    }
    assert_eq!(range_all(&mut clients).await.unwrap().count, 1);
    assert!(
        stdout(&mut etcdctl(
            &cluster.endpoints(),
            &["check", "perf", "--help"]
        ))
        .await
        .contains("--auto-compact")
    );
}

#[tokio::test]
async fn interrupted_perf_prints_a_verdict_and_deletes_only_its_keys() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "/etcdctl-check-perf0", "value").await;
    let check = Running::start(&mut etcdctl(&cluster.endpoints(), &["check", "perf"]));
    wait_for_writes(&cluster).await;
    check.signal(Signal::INT);
    let (lines, code) = check.finish().await;
    assert!(
        lines.len() == 4
            && matches!(
                (lines[3].as_str(), code),
                ("PASS", Some(0)) | ("FAIL", Some(1))
            ),
        "{lines:?}"
    );
    assert_eq!(range_all(&mut clients).await.unwrap().count, 1);
}

#[tokio::test]
async fn datascale_reports_memory_after_compaction_and_defragmentation() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let out = stdout(&mut quorate(
        &endpoints,
        &[
            "check",
            "datascale",
            "--total=100",
            "--auto-compact",
            "--auto-defrag",
        ],
    ))
    .await;
    let expected = format!(
        "Start data scale check for work load [100 key-value pairs, 1024 bytes per key-value, 50 concurrent clients].\n\
         Compacting with revision 102\nCompacted with revision 102\nDefragmenting {0:?}\nDefragmented {0:?}\n\
         PASS: Approximate system memory used : ",
        endpoints[0]
    );
    assert!(
        out.starts_with(&expected) && out.ends_with(" MB.\n"),
        "{out}"
    );
    assert_eq!(
        range_all(&mut cluster.clients().await).await.unwrap().count,
        0
    );
}

#[tokio::test]
async fn interrupted_perf_has_no_verdict_under_our_name() {
    let cluster = Cluster::single().await;
    let check = Running::start(&mut quorate(&cluster.endpoints(), &["check", "perf"]));
    wait_for_writes(&cluster).await;
    check.signal(Signal::INT);
    assert_eq!(check.finish().await, (Vec::new(), Some(5)));
    assert_eq!(
        range_all(&mut cluster.clients().await).await.unwrap().count,
        0
    );
}
