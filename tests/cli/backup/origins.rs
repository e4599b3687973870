//! A backup keeps the time, author and cause of each revision.

use std::fs;

use quorate_proto::authpb::permission::Type;
use rustix::process::Signal;
use serde_json::Value;

use super::restore_member;
use crate::common::{
    Cluster,
    auth::{self, PASSWORD},
    backup::{Backup, objects},
    migration::text,
    put,
    storage::{compact_all, run},
};

fn has_text(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|it| it == text.as_bytes())
}

/// Returns the rows of `log` for all keys.
async fn log(cluster: &Cluster, flags: &str) -> Vec<Value> {
    let printed = run(cluster, &format!("log -o json {flags}")).await;
    serde_json::from_str(&printed.unwrap()).unwrap()
}

#[tokio::test]
async fn origins_are_kept_with_snapshots_of_etcd() {
    keep_origins("--native=false").await;
}

#[tokio::test]
async fn origins_are_kept_with_native_snapshots() {
    keep_origins("--native").await;
}

async fn keep_origins(format: &str) {
    let grants = [(Type::Readwrite, "a", "z")];
    let mut cluster = auth::cluster(1, &[], &grants).await;
    let [root, alice] = ["root", "alice"].map(|name| format!("--user={name}:{PASSWORD}"));
    let as_alice = async |line| run(&cluster, &format!("{line} {alice}")).await.unwrap();
    let backup = Backup::local().encrypted();
    as_alice("put key before-the-backup").await;
    let process = backup.follow(&cluster.endpoints(), &[&root, format]).await;
    as_alice("del key").await;
    as_alice("revert 3 --prefix=key --yes").await;
    process.stop(&backup).await;
    // The next process reads this change afterwards, and saves a second snapshot.
    as_alice("put key between").await;
    let process = backup.follow(&cluster.endpoints(), &[&root, format]).await;
    as_alice("put key last").await;
    process.stop(&backup).await;

    let recorded = log(&cluster, &root).await;
    assert_eq!(recorded.len(), 5);
    assert!(recorded.iter().all(|row| row["user"] == "alice"));
    assert_eq!(recorded[2]["cause"], "undo");
    backup.run("verify", &[]).await.unwrap();
    let key = backup.path("key.txt");
    let source = format!("--source={} --identity={}", backup.url, text(&key));
    assert_eq!(log(&cluster, &source).await, recorded);
    let since = recorded[3]["time"].as_str().unwrap();
    let recent = log(&cluster, &format!("{source} --since={since}")).await;
    assert_eq!(recent, recorded[3..]);
    for object in objects(&backup.url, "backup1_") {
        assert!(!has_text(&fs::read(object).unwrap(), "alice"));
    }

    restore_member(&backup, &mut cluster.members[0], &["--keep-revision"]).await;
    assert_eq!(log(&cluster, &root).await, recorded);
}

#[tokio::test]
async fn compaction_before_the_request_for_an_origin_leaves_it_unknown() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let backup = Backup::local();
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    backup.reaches(put(clients, "key", "1").await).await;

    // The events wait in the socket of the paused process.
    process.signal(Signal::STOP);
    put(clients, "key", "2").await;
    put(clients, "key", "3").await;
    compact_all(clients).await;
    process.signal(Signal::CONT);
    put(clients, "key", "4").await;
    let printed = process.stop(&backup).await;

    backup.run("verify", &[]).await.unwrap();
    let rows = log(&cluster, &format!("--source={}", backup.url)).await;
    let is_known: Vec<_> = rows.iter().map(|row| row["time"].is_string()).collect();
    assert_eq!(is_known, [true, false, true, true], "{printed}");
}

#[tokio::test]
async fn only_the_files_of_a_backup_have_origins() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    put(&mut cluster.clients().await, "key", "1").await;
    let saved = backup.path("saved.db");
    let save = format!("snapshot save {}", text(&saved));
    run(&cluster, &save).await.unwrap();
    backup.follow(&cluster.endpoints(), &[]).await.kill().await;

    let has_history = |path| has_text(&fs::read(path).unwrap(), "quorate_who_and_when");
    assert!(!has_history(saved));
    assert!(has_history(objects(&backup.url, "_snapshot_").remove(0)));
}
