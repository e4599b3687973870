//! Mistakes of operators. Each gets a log line, and changes neither members nor data.

use std::{fs, path::Path};

use super::group::Group;
use crate::common::{Cluster, LONG_ELECTION_TIMEOUT};

#[tokio::test]
async fn wrong_secret_and_taken_name_are_refused() {
    let mut group = Group::running(4, 2, &[]).await;
    let ids = group.check(2).await;
    let secret = group.file("other", "the secret of another cluster");
    group
        .at(2)
        .add_flags(&[&format!("--join-secret-file={}", secret.display())]);
    let name = format!("--name={}", group.at(1).name);
    group.at(3).add_flags(&[&name]);
    group.start(2..4);
    group.logs(2, "it has another secret").await;
    group
        .logs(0, "refused a caller that has another secret")
        .await;
    group
        .logs(3, "still answers; stop it, or choose another name")
        .await;
    assert_eq!(group.check(2).await, ids);
}

#[tokio::test]
async fn cluster_without_the_flag_admits_no_member() {
    let plain = Cluster::single().await;
    let mut group = Group::new(1, 1, &[]);
    group.file("list", &plain.members[0].peer_url());
    group.start(0..1);
    group.logs(0, "no peer port of a member with --join").await;
}

#[tokio::test]
async fn client_url_in_the_list_is_pointed_out() {
    let mut group = Group::new(1, 1, &[]);
    let url = format!("http://{}", group.at(0).endpoint());
    group.file("list", &url);
    group.start(0..1);
    group.logs(0, "check that this is a peer URL").await;
}

#[tokio::test]
async fn urls_of_two_clusters_join_neither() {
    let mut group = Group::new(3, 3, &[]);
    group.join(0, 0..1);
    group.join(1, 1..2);
    group.start(0..2);
    group.at(1).ready().await.unwrap();
    group.check(1).await;
    group.start(2..3);
    group.logs(2, "the URLs lead to two clusters").await;

    // After a loss of its data, a member that lists only itself would ask no other.
    group.at(1).kill();
    group.logs(2, "would list too few of the members").await;
    group.check(1).await;
}

#[tokio::test]
async fn wiped_member_with_an_outdated_list_notices_the_calls_of_its_cluster() {
    let mut group = Group::running(2, 2, &[]).await;
    group.wipe(0);
    group.join(0, 0..1);
    group.at(0).add_flags(&[LONG_ELECTION_TIMEOUT]);
    group.start(0..1);
    group
        .logs(0, "a member of an earlier cluster has called")
        .await;
}

#[tokio::test]
async fn limit_of_old_directories_stops_the_member_and_deletes_nothing() {
    let mut group = Group::running(1, 1, &[]).await;
    group.at(0).kill();
    let root = group.at(0).data_dir.clone();
    fs::remove_file(root.join("member/identity")).unwrap();
    group.start(0..1);
    group.logs(0, "has data of an earlier cluster").await;
    group.at(0).kill();

    for number in 1..=3 {
        fs::create_dir_all(root.join(format!("set-aside/{number}/member/snap/db"))).unwrap();
    }
    group.start(0..1);
    let log = group.at(0).ready().await.unwrap_err();
    assert!(log.contains("holds 3 earlier directories"), "{log}");
    assert!((1..=3).all(|number| group.has_set_aside(0, number)));
    assert!(root.join("member/snap/db").exists());
}

/// Regression: the log was set aside, and its owner could not start.
#[tokio::test]
async fn empty_member_sets_only_its_own_log_aside() {
    let mut other = Cluster::single().await;
    other.members[0].kill();
    let foreign = other.members[0].data_dir.join("member/wal");
    let mut group = Group::running(3, 3, &[]).await;
    group.at(2).kill();
    let own = group.cluster.dir().join("own-log");
    fs::rename(group.at(2).data_dir.join("member/wal"), &own).unwrap();
    group.wipe(2);

    let with_log = |log: &Path| format!("--wal-dir={}", log.display());
    group.at(2).add_flags(&[&with_log(&foreign)]);
    group.start(2..3);
    let log = group.at(2).ready().await.unwrap_err();
    assert!(
        log.contains("is no part of this member's raft log"),
        "{log}"
    );
    other.members[0].restart().await;

    group.at(2).add_flags(&[&with_log(&own)]);
    group.start(2..3);
    group.check(3).await;
}

#[tokio::test]
async fn unsafe_and_contradictory_flags_are_refused() {
    for (flag, error) in [
        ("--join-secret-file=", "any process could join"),
        ("--join-secret-file=/dev/null", "at least 16 characters"),
        ("--join-file=/dev/null", "it has no URL"),
        ("--join-file=", "it needs --join"),
        ("--join=http://127.0.0.1:1", "--join-file lists the members"),
        ("--force-new-cluster", "form their cluster themselves"),
        (
            "--initial-restore-timeline=newest",
            "it needs --initial-restore",
        ),
        ("--initial-users-file=/dev/null", "the file is empty"),
    ] {
        let mut group = Group::new(1, 1, &[]);
        group.at(0).add_flags(&[flag]);
        group.start(0..1);
        let log = group.at(0).ready().await.unwrap_err();
        assert!(log.contains(error), "{flag}: {log}");
    }
}

#[tokio::test]
async fn empty_item_in_the_initial_users_is_refused() {
    for user in ["{write: [/app/, '']}", "\n  read:\n    - /app/\n    - "] {
        let mut group = Group::new(1, 1, &[]);
        let file = group.file("users", &format!("root: {{password: a}}\napp: {user}"));
        let flag = format!("--initial-users-file={}", file.display());
        group.at(0).add_flags(&[&flag]);
        group.start(0..1);
        let log = group.at(0).ready().await.unwrap_err();
        assert!(log.contains("has an empty item"), "{user}: {log}");
    }
}
