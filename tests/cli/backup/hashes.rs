//! When a continuous backup asks the cluster for a hash.

use crate::common::{Cluster, backup::Backup, http, put, wait_until};

/// Regression: an idle member hashed its store again and again, with 1 % of a core.
#[tokio::test]
async fn unchanged_store_is_hashed_once() {
    /// The polls come once a second. The hashes of a small store would come every two seconds.
    const POLLS: u64 = 6;
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let hashes = async || http::begun_calls(&endpoint, "Maintenance", "HashKV").await;
    let polls = async || http::begun_calls(&endpoint, "Auth", "AuthStatus").await;
    let backup = Backup::local();
    let recorder = backup.follow(&cluster.endpoints(), &[]).await;

    wait_until("the store is hashed", async || hashes().await > 0).await;
    let before = polls().await;
    wait_until("time has passed", async || polls().await >= before + POLLS).await;
    assert_eq!(hashes().await, 1);

    put(&mut cluster.clients().await, "a", "1").await;
    wait_until("the change is hashed", async || hashes().await > 1).await;
    recorder.stop(&backup).await;
}

/// A prune may remove the hash from before a snapshot.
#[tokio::test]
async fn unchanged_store_is_hashed_again_after_a_snapshot() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let backup = Backup::local();
    let flags = ["--snapshot-every=1s"];
    let recorder = backup.follow(&cluster.endpoints(), &flags).await;
    wait_until("the store is hashed twice", async || {
        http::begun_calls(&endpoint, "Maintenance", "HashKV").await > 1
    })
    .await;
    recorder.stop(&backup).await;
}
