//! Directories and TTLs in continuous backups.

use super::{Client, Nodes, SAMPLE};
use crate::{
    common::{
        Cluster,
        backup::{Backup, objects},
        command::output,
        header_revision, http, put, range_all,
        storage::{compact_all, run},
    },
    snapshots::restored,
};

async fn revision(cluster: &Cluster) -> i64 {
    header_revision(
        &range_all(&mut cluster.clients().await)
            .await
            .unwrap()
            .header,
    )
}

/// Starts a cluster from a moment.
async fn restore(backup: &Backup, args: &[&str]) -> (Cluster, Client) {
    let cluster = restored(&backup.snapshot(args).await.unwrap(), 1).await;
    let client = Client::of(&cluster.members[0]);
    (cluster, client)
}

async fn restored_nodes(backup: &Backup, args: &[&str]) -> Nodes {
    let (_cluster, client) = restore(backup, args).await;
    client.nodes("").await
}

/// Writes a moment back, and returns what the command has reported.
async fn undo(backup: &Backup, cluster: &Cluster, args: &[&str]) -> String {
    let output = output(&mut backup.command(
        &cluster.endpoints(),
        "restore",
        &[&["--into-cluster", "--yes"], args].concat(),
    ))
    .await;
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[tokio::test]
async fn each_moment_has_its_directories_and_ttls() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let client = Client::of(&cluster.members[0]);
    client
        .put_all(&[
            ("/old", "dir=true&ttl=1000"),
            ("/gone", "dir=true"),
            ("/was", "ttl=1000"),
        ])
        .await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    let mut moments = Vec::new();
    client.put_all(&SAMPLE).await;
    moments.push((revision(&cluster).await, client.nodes("").await));
    client.ask("DELETE", "/gone?dir=true", "").await;
    let refreshed = client.put("/old", "dir=true&prevExist=true&ttl=5000").await;
    moments.push((refreshed, client.nodes("").await));
    let time = backup.reaches(refreshed).await;
    process.stop(&backup).await;

    // The next process reads these changes afterwards.
    put(&mut cluster.clients().await, "/was", "permanent").await;
    run(&cluster, "mv -r /app /moved").await.unwrap();
    moments.push((revision(&cluster).await, client.nodes("").await));
    client.put("/last", "dir=true&ttl=6000").await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    let last = client.put("/last", "dir=true&prevExist=true").await;
    process.stop(&backup).await;

    assert_eq!(backup.timelines().await.len(), 1);
    backup.run("verify", &[]).await.unwrap();
    for (revision, nodes) in &moments {
        assert_eq!(
            restored_nodes(&backup, &[&format!("--rev={revision}")]).await,
            *nodes,
            "{revision}"
        );
    }
    assert_eq!(
        restored_nodes(&backup, &["--at", &time]).await,
        moments[1].1
    );
    let (_newest, copy) = restore(&backup, &[]).await;
    assert_eq!(copy.nodes("").await, client.nodes("").await);
    // A client that continues its wait notices the restore.
    assert_eq!(copy.event_from("/", last).await["errorCode"], 401);
}

#[tokio::test]
async fn first_use_after_the_snapshot_is_restored_and_expired_nodes_do_not_stay() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let client = Client::of(&cluster.members[0]);
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    client
        .put_all(&[("/a/empty", "dir=true"), ("/a/dir/key", "")])
        .await;
    client.put("/a/dir", "dir=true&prevExist=true&ttl=2").await;
    let moment = format!("--rev={}", client.put("/a/lock", "ttl=2").await);
    client.expires("/a/lock").await;
    client.expires("/a/dir").await;
    let expected = client.nodes("").await;
    process.stop(&backup).await;
    assert_eq!(objects(&backup.url, "_snapshot_").len(), 1);

    let (_restored, copy) = restore(&backup, &[&moment]).await;
    copy.expires("/a/lock").await;
    copy.expires("/a/dir").await;
    assert_eq!(copy.nodes("").await, expected);

    client.ask("DELETE", "/a?recursive=true", "").await;
    for prefix in ["--prefix=/a/", "--prefix=/a/dir/k"] {
        assert!(
            undo(&backup, &cluster, &[&moment, prefix])
                .await
                .contains("the TTL of that restore point has ended")
        );
        assert_eq!(client.nodes("").await, expected);
    }
}

#[tokio::test]
async fn undo_brings_directories_and_ttls_back() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let client = Client::of(&cluster.members[0]);
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    client.put_all(&SAMPLE).await;
    process.stop(&backup).await;
    let expected = client.nodes("").await;

    client.ask("DELETE", "/app?recursive=true", "").await;
    undo(&backup, &cluster, &["--prefix=/app/", "--dry-run"]).await;
    assert!(client.nodes("").await.is_empty());
    undo(&backup, &cluster, &["--prefix=/app/"]).await;
    assert_eq!(client.nodes("").await, expected);

    // No value changes.
    client
        .put_all(&[
            ("/app/lock", "value=2"),
            ("/app/plain", "value=1&ttl=1000"),
            ("/app/added", "dir=true"),
        ])
        .await;
    client
        .put_all(&[
            ("/app/session", "dir=true&prevExist=true"),
            ("/app/empty", "dir=true&prevExist=true&ttl=1000"),
        ])
        .await;
    undo(&backup, &cluster, &["--prefix=/app/", "--delete-added"]).await;
    assert_eq!(client.nodes("").await, expected);

    client
        .put_all(&[
            ("/app/lock", "refresh=true&ttl=9000"),
            ("/app/session", "dir=true&prevExist=true&ttl=9000"),
        ])
        .await;
    assert!(
        undo(&backup, &cluster, &["--prefix=/app/"])
            .await
            .contains("nothing was changed")
    );
}

#[tokio::test]
async fn changes_that_the_cluster_has_forgotten_begin_a_new_history() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let client = Client::of(&cluster.members[0]);
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    client.put_all(&SAMPLE).await;
    compact_all(&mut cluster.clients().await).await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    let last = client.put("/later", "ttl=1000").await;
    process.stop(&backup).await;
    assert_eq!(
        restored_nodes(&backup, &[&format!("--rev={last}")]).await,
        client.nodes("").await
    );
}

/// Regression test: the restore took the key for a TTL, and deleted a key of another user.
#[tokio::test]
async fn later_key_with_the_name_of_a_record_stays_a_key() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut v3 = cluster.clients().await;
    assert_eq!(put(&mut v3, "/secret", "kept").await, 2);
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    put(&mut v3, "!v2/ttl/secret", "\x08\x01\x10\x02").await;
    process.stop(&backup).await;
    let (restored, copy) = restore(&backup, &[]).await;
    assert_eq!(
        copy.nodes("").await,
        Client::of(&cluster.members[0]).nodes("").await
    );
    assert_eq!(
        range_all(&mut restored.clients().await)
            .await
            .unwrap()
            .count,
        2
    );
}

#[tokio::test]
async fn undo_gives_no_ttl_to_a_directory_with_keys_that_it_keeps() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let client = Client::of(&cluster.members[0]);
    client
        .put_all(&[
            ("/d", "dir=true&ttl=1000"),
            ("/d/inner", "dir=true"),
            ("/d/old", "value=1"),
        ])
        .await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    client.ask("DELETE", "/d?recursive=true", "").await;
    put(&mut cluster.clients().await, "/d/inner/added", "1").await;
    let has_ttl = async |path: &str| {
        http::get(&cluster.endpoints()[0], &format!("/v2/keys{path}"))
            .await
            .1["node"]["ttl"]
            .is_number()
    };

    undo(&backup, &cluster, &["--prefix=/d/"]).await;
    assert!(!has_ttl("/d").await && !has_ttl("/d/inner").await && has_ttl("/d/old").await);
    undo(&backup, &cluster, &["--prefix=/d/", "--delete-added"]).await;
    assert!(has_ttl("/d").await);
}
