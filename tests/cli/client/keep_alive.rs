//! `lease keep-alive` during a restart of the member, and when the lease is revoked.

use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    time::timeout,
};

use crate::common::{
    Cluster, DEADLINE,
    command::{Running, etcdctl, put_with_retries, stdout},
};

#[tokio::test]
async fn keep_alive_continues_after_a_restart_and_ends_on_revoke() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let granted = stdout(&mut etcdctl(&endpoints, &["lease", "grant", "15"])).await;
    let id = granted
        .split(' ')
        .nth(1)
        .expect("the lease's id")
        .to_owned();
    let mut renewing = Running::start(&mut etcdctl(&endpoints, &["lease", "keep-alive", &id]));
    let renewed = format!("lease {id} keepalived with TTL(15)");
    assert_eq!(renewing.lines(1).await, std::slice::from_ref(&renewed));

    cluster.members[0].kill();
    cluster.members[0].restart().await;
    put_with_retries(&endpoints, "k", "v").await;
    assert_eq!(renewing.lines(1).await, std::slice::from_ref(&renewed));

    stdout(&mut etcdctl(&endpoints, &["lease", "revoke", &id])).await;
    let (lines, code) = renewing.finish().await;
    assert_eq!(
        lines.last(),
        Some(&format!("lease {id} expired or revoked."))
    );
    assert!(
        lines[..lines.len() - 1].iter().all(|line| *line == renewed),
        "{lines:?}"
    );
    assert_eq!(code, Some(0));
}

/// Regression: a slow stream was dropped before its answer arrived, although no other member
/// answered.
#[tokio::test]
async fn slow_stream_is_kept_while_other_endpoints_are_tried() {
    let mut cluster = Cluster::single().await;
    let granted = stdout(&mut etcdctl(
        &cluster.endpoints(),
        &["lease", "grant", "15"],
    ))
    .await;
    // It forwards only the first connection.
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoints = [
        relay.local_addr().unwrap().to_string(),
        "127.0.0.1:1".to_owned(),
    ];
    let mut renewals = Running::start(&mut etcdctl(
        &endpoints,
        &["lease", "keep-alive", granted.split(' ').nth(1).unwrap()],
    ));
    let mut client = timeout(DEADLINE, relay.accept()).await.unwrap().unwrap().0;
    let mut server = TcpStream::connect(cluster.endpoints()[0].trim_start_matches("http://"))
        .await
        .unwrap();
    tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
    let renewed = renewals.lines(1).await;
    cluster.members[0].pause();
    let _second = timeout(DEADLINE, relay.accept()).await.unwrap();
    cluster.members[0].resume();
    assert_eq!(renewals.lines(1).await, renewed);
}
