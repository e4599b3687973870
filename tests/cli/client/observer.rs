//! `elect -l`: which leaders an observer prints, and what it keeps open on the server.

use std::path::Path;

use crate::common::{
    Cluster, auth,
    command::{Running, etcdctl, stdout},
    http::{get, metric},
    put, wait_until,
};

/// Regression: the observer kept a candidate that the restored store did not have.
#[tokio::test]
async fn observer_follows_a_store_that_has_lost_revisions() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    put(&mut cluster.clients().await, "e/lost", "1").await;
    let mut observer = Running::start(&mut etcdctl(&endpoints, &["elect", "-l", "e"]));
    assert_eq!(observer.lines(2).await, ["e/lost", "1"]);

    cluster.members[0].kill();
    std::fs::remove_dir_all(&cluster.members[0].data_dir).unwrap();
    cluster.members[0].restart().await;
    put(&mut cluster.clients().await, "e/new", "2").await;

    assert_eq!(observer.lines(2).await, ["e/new", "2"]);
}

#[tokio::test]
async fn observer_tells_apart_the_candidates_of_one_revision() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut txn = Running::start(&mut etcdctl(&endpoints, &["txn"]));
    txn.write_line("\nput e/a 1\nput e/b 2\n\n").await;
    assert_eq!(txn.finish().await.1, Some(0));
    let mut observer = Running::start(&mut etcdctl(&endpoints, &["elect", "-l", "e"]));
    assert_eq!(observer.lines(2).await, ["e/a", "1"]);

    stdout(&mut etcdctl(&endpoints, &["del", "e/a"])).await;

    assert_eq!(observer.lines(2).await, ["e/b", "2"]);
}

/// Regression: the watch of each former leader stayed open, until no further stream was allowed.
#[tokio::test]
async fn observer_closes_the_watches_of_former_leaders() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut observer = Running::start(&mut etcdctl(&endpoints, &["elect", "-l", "e"]));
    for key in ["e/a", "e/b", "e/c"] {
        put(&mut cluster.clients().await, key, "v").await;
        assert_eq!(observer.lines(2).await, [key, "v"]);
        stdout(&mut etcdctl(&endpoints, &["del", key])).await;
    }

    wait_until("at most one watch is left", async || {
        metric(&endpoints[0], "etcd_debugging_mvcc_watcher_total").await < 2.0
    })
    .await;
}

/// Regression: each check of the member sent the expired token, which etcd logs twice.
#[tokio::test]
async fn idle_observer_stops_sending_an_expired_token() {
    let keys = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/core/security/users/jwt/testdata");
    let flag = format!(
        "--auth-token=jwt,sign-method=ES256,priv-key={},ttl=3s",
        keys.join("p256.pem").display()
    );
    let cluster = auth::cluster(1, &[&flag], &[]).await;
    // With one endpoint, there is no other member to change to, and so no check.
    let endpoints = vec![cluster.members[0].endpoint(); 2];
    let user = format!("--user=root:{}", auth::PASSWORD);
    let _observer = Running::start(&mut etcdctl(&endpoints, &["elect", "-l", "e", &user]));

    // This is the code for "user name is empty". An expired token gets another one.
    let labels = r#"{grpc_code="InvalidArgument",grpc_method="Status""#;
    wait_until("three checks have no token", async || {
        let (_, page) = get(&endpoints[0], "/metrics").await;
        let mut lines = page.as_str().unwrap().lines();
        let count = lines.find_map(|line| line.split_once(labels)?.1.rsplit(' ').next());
        count.is_some_and(|count| count.parse::<u32>().unwrap() >= 3)
    })
    .await;
}
