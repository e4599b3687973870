//! `make-mirror`.

use quorate_proto::etcdserverpb::{RequestOp, TxnRequest, request_op::Request};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::timeout,
};

use crate::common::{
    Cluster, DEADLINE, auth,
    command::{Running, etcdctl, output, stdout},
    http::metric,
    put, range_all, wait_for, wait_until,
};

#[tokio::test]
async fn keys_and_changes_are_copied_across_a_restart_of_the_source() {
    let (mut source, destination) = tokio::join!(
        Cluster::start(1, &["--max-txn-ops=2000"]),
        Cluster::single()
    );
    let mut from = source.clients().await;
    let mut to = destination.clients().await;
    // More than one page of the first copy, and more than one transaction at the destination.
    let success = (0..1100)
        .map(|n| RequestOp {
            request: Some(Request::RequestPut(auth::put(&format!("a/{n}")))),
        })
        .collect();
    from.kv
        .txn(TxnRequest {
            success,
            ..Default::default()
        })
        .await
        .unwrap();
    put(&mut from, "other", "v").await;
    let args = [
        "make-mirror",
        &destination.endpoints()[0],
        "--prefix=a/",
        "--dest-prefix=b/",
    ];
    let _mirror = Running::start(&mut etcdctl(&source.endpoints(), &args));
    let mut copied = async |count| {
        wait_for("the keys arrive", async || {
            Some(range_all(&mut to).await.unwrap().kvs).filter(|all| all.len() == count)
        })
        .await
    };
    copied(1100).await;
    source.members[0].kill();
    source.members[0].restart().await;
    stdout(&mut etcdctl(
        &source.endpoints(),
        &["del", "a/", "--prefix"],
    ))
    .await;
    put(&mut source.clients().await, "a/new", "value").await;
    let pair = copied(1).await.remove(0);
    assert_eq!([pair.key, pair.value], ["b/new", "value"]);
}

#[tokio::test]
async fn failures_end_the_mirror_with_their_reason() {
    let (source, destination) = tokio::join!(Cluster::single(), auth::cluster(1, &[], &[]));
    for _ in 0..3 {
        put(&mut source.clients().await, "k", "v").await;
    }
    stdout(&mut etcdctl(&source.endpoints(), &["compaction", "3"])).await;
    let args = [
        "make-mirror",
        &destination.endpoints()[0],
        "--dest-user=bob",
        "--dest-password",
        auth::PASSWORD,
    ];
    for (flag, error) in [
        ("--rev=2", "mvcc: required revision has been compacted"),
        ("--rev=4", "permission denied\nContinue with --rev=4"),
    ] {
        let output = output(etcdctl(&source.endpoints(), &args).arg(flag)).await;
        assert_eq!(
            (
                output.status.code(),
                String::from_utf8(output.stderr).unwrap()
            ),
            (Some(1), format!("Error: etcdserver: {error}\n"))
        );
    }
}

/// Regression: the mirror ended when its destination was down for longer than the timeout.
/// Only the first login is limited by the dial timeout, even if no request has followed it.
#[tokio::test]
async fn mirror_with_a_login_waits_for_its_destination_before_the_first_key() {
    let (source, mut destination) = tokio::join!(Cluster::single(), Cluster::single());
    let endpoint = destination.members[0].endpoint();
    let args = [
        "make-mirror",
        &endpoint,
        "--dest-user=a:b",
        "--dial-timeout=5s",
        "--command-timeout=8s",
    ];
    let mut mirror = Running::start(&mut etcdctl(&source.endpoints(), &args));
    wait_until("the mirror watches", async || {
        metric(&source.endpoints()[0], "etcd_debugging_mvcc_watcher_total").await > 0.0
    })
    .await;
    destination.members[0].terminate().await;
    put(&mut source.clients().await, "k", "v").await;
    assert_reports_waiting(&mut mirror).await;
}

async fn assert_reports_waiting(mirror: &mut Running) {
    let mut errors = BufReader::new(mirror.child.stderr.as_mut().unwrap()).lines();
    let line = timeout(DEADLINE, errors.next_line()).await.unwrap();
    let note = line.unwrap().unwrap();
    assert!(note.starts_with("Waiting for the destination"), "{note}");
}

#[tokio::test]
async fn mirror_waits_for_its_destination() {
    let (source, mut destination) = tokio::join!(Cluster::single(), Cluster::single());
    put(&mut source.clients().await, "k", "v").await;
    let args = [
        "make-mirror",
        &destination.endpoints()[0],
        "--command-timeout=5s",
    ];
    let mut mirror = Running::start(&mut etcdctl(&source.endpoints(), &args));
    let has_keys = async |cluster: &Cluster, count| {
        range_all(&mut cluster.clients().await).await.unwrap().count == count
    };
    wait_until("the first key arrives", async || {
        has_keys(&destination, 1).await
    })
    .await;
    destination.members[0].terminate().await;
    put(&mut source.clients().await, "next", "v").await;
    assert_reports_waiting(&mut mirror).await;
    destination.members[0].restart().await;
    wait_until("the next key arrives", async || {
        has_keys(&destination, 2).await
    })
    .await;
}
