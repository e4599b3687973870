//! `status`.

use rustix::process::Signal;
use serde_json::Value;
use tokio::time::timeout;

use crate::common::{
    Cluster, DEADLINE,
    command::{Running, output, quorate, stdout},
};

#[tokio::test]
async fn page_follows_the_cluster_after_its_endpoint_is_lost() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let leader = cluster.leader().await;
    let rows: Vec<Value> = serde_json::from_str(
        &stdout(&mut quorate(
            &cluster.endpoints(),
            &["status", "-w", "json"],
        ))
        .await,
    )
    .unwrap();
    assert_eq!(
        (
            rows.len(),
            rows.iter().filter(|row| row["role"] == "leader").count()
        ),
        (3, 1)
    );

    let follower = &mut cluster.members[(leader + 1) % 3];
    let mut page = Running::start(&mut quorate(
        &[follower.endpoint()],
        &[
            "status",
            "--watch",
            "--interval=100ms",
            "--command-timeout=10s",
        ],
    ));
    let mut wait_for_line = async |start| {
        timeout(DEADLINE, async {
            while !page.lines(1).await[0].starts_with(start) {}
        })
        .await
        .expect(start);
    };
    wait_for_line("Healthy: voters 3, quorum 2, healthy 3; revision 1").await;
    follower.kill();
    wait_for_line("Degraded: voters 3, quorum 2, healthy 2; revision 1, 0 writes/s").await;
    page.signal(Signal::INT);
    assert_eq!(page.finish().await.1, Some(0));

    cluster.members[leader].kill();
    assert_eq!(
        output(&mut quorate(
            &cluster.endpoints(),
            &["status", "--command-timeout=500ms"]
        ))
        .await
        .status
        .code(),
        Some(1)
    );
}

/// Regression: behind a tunnel, a healthy cluster seemed to have lost its quorum.
#[tokio::test]
async fn member_is_asked_at_the_given_endpoint() {
    let cluster = Cluster::start(1, &["--advertise-client-urls=http://127.0.0.1:1"]).await;
    assert!(
        stdout(&mut quorate(&cluster.endpoints(), &["status"]))
            .await
            .starts_with("Healthy")
    );
}
