//! Members of two clusters behind one list. Only one of the clusters may serve clients.

use std::fs;

use tokio::process::Command;

use super::group::Group;
use crate::common::command::{etcdctl, output, put_with_retries, stdout};

const GIVES_WAY: &str = "This member serves no clients";

/// Lets the first of three members lose its data, found a cluster alone, and write a key there.
/// The other two are stopped.
async fn with_second_cluster() -> Group {
    let mut group = Group::running(3, 3, &[]).await;
    (1..3).for_each(|at| group.at(at).kill());
    group.wipe(0);
    group.list(1);
    group.at(0).restart().await;
    put_with_retries(&[group.at(0).endpoint()], "new", "1").await;
    group
}

async fn assert_gives_way(group: &mut Group, at: usize) {
    group.logs(at, GIVES_WAY).await;
    let put = ["put", "lost", "1", "--command-timeout=500ms"];
    let done = output(&mut etcdctl(&[group.at(at).endpoint()], &put)).await;
    assert!(!done.status.success());
}

#[tokio::test]
async fn wiped_member_that_founded_a_cluster_gives_way_and_keeps_its_data() {
    let mut group = with_second_cluster().await;
    group.list(3);
    group.start(1..3);
    assert_gives_way(&mut group, 0).await;
    group.logs(0, "has more of the listed members").await;
    group.logs(1, "This cluster has precedence").await;
    group.write(1).await;

    // Without `--join`, its data can be read.
    group.at(0).kill();
    let flags = group.at(0).flags().to_vec();
    group
        .at(0)
        .add_flags(&["--join-file=", "--join-secret-file="]);
    group.at(0).restart().await;
    let keys = ["get", "", "--prefix", "--keys-only"];
    let keys = stdout(&mut etcdctl(&[group.at(0).endpoint()], &keys)).await;
    assert_eq!(keys.trim(), "new");

    group.wipe(0);
    let flags: Vec<_> = flags.iter().map(String::as_str).collect();
    group.at(0).add_flags(&flags);
    group.start(0..1);
    group.check(3).await;
}

#[tokio::test]
async fn member_that_lists_only_itself_gives_way_to_its_callers() {
    let mut group = with_second_cluster().await;
    (1..3).for_each(|at| group.join(at, 0..3));
    group.start(1..3);
    assert_gives_way(&mut group, 0).await;
    group.write(1).await;
}

/// Regression: it elected itself under the id of the cluster, and both sides confirmed writes.
#[tokio::test]
async fn copy_from_the_time_as_the_only_member_is_set_aside() {
    let mut group = Group::running(3, 1, &[]).await;
    let root = group.at(0).data_dir.clone();
    let copy = group.cluster.dir().join("copy");
    group.at(0).kill();
    stdout(Command::new("cp").arg("-a").args([&root, &copy])).await;
    group.list(3);
    group.start(0..3);
    group.check(3).await;

    group.wipe(0);
    fs::rename(copy, root).unwrap();
    group.write(1).await;
    group.start(0..1);
    group.logs(0, "its data is an old copy").await;
    group.check(3).await;
    assert!(group.has_set_aside(0, 1));
}

/// It still believes that it leads, and does not know the new member.
#[tokio::test]
async fn leader_that_was_frozen_while_the_cluster_grew_keeps_running() {
    let mut group = Group::running(4, 3, &[]).await;
    let leader = group.cluster.leader().await;
    group.at(leader).pause();
    group.list(4);
    group.start(3..4);
    group.at(3).ready().await.unwrap();
    group.at(leader).resume();
    group.check(4).await;
    assert!(!group.at(leader).log_text().contains(r#""msg":"stopping""#));
}

#[tokio::test]
async fn equal_clusters_wait_until_the_list_is_corrected() {
    let mut group = Group::running(2, 1, &[]).await;
    let own_url = group.at(1).peer_url();
    let other_list = group.file("other-list", &own_url);
    let flag = format!("--join-file={}", other_list.display());
    group.at(1).add_flags(&[&flag]);
    group.at(1).restart().await;
    put_with_retries(&[group.at(1).endpoint()], "other", "1").await;

    let both = fs::read_to_string(group.list(2)).unwrap();
    group.file("other-list", &both);
    for at in 0..2 {
        assert_gives_way(&mut group, at).await;
    }
    group.list(1);
    group.file("other-list", &own_url);
    group.check(1).await;
    put_with_retries(&[group.at(1).endpoint()], "other", "2").await;
}

#[tokio::test]
async fn cluster_with_another_secret_stops_no_member() {
    let mut group = Group::running(3, 1, &[]).await;
    let secret = group.file("other", "the secret of another cluster");
    let flag = format!("--join-secret-file={}", secret.display());
    for at in 1..3 {
        group.join(at, 1..3);
        group.at(at).add_flags(&[&flag]);
    }
    group.start(1..3);
    put_with_retries(&[group.at(1).endpoint()], "other", "1").await;

    group.list(3);
    group
        .logs(1, "refused a caller that has another secret")
        .await;
    group.check(1).await;
    assert!(!group.at(0).log_text().contains("two clusters"));
}

#[tokio::test]
async fn file_forbids_to_found_a_cluster_but_not_to_join_one() {
    let mut group = Group::new(3, 1, &[]);
    let ban = group.file("ban", "the data is elsewhere");
    let flag = format!("--no-founding-file={}", ban.display());
    (0..3).for_each(|at| group.at(at).add_flags(&[&flag]));
    group.start(0..1);
    group.logs(0, "exists: the data is elsewhere").await;

    // The list grows and the ban ends at one moment, as in a mounted volume.
    group.at(0).pause();
    group.list(2);
    fs::remove_file(ban).unwrap();
    group.at(0).resume();
    group.logs(0, "only when all listed members answer").await;
    assert!(!group.at(0).data_dir.exists());
    group.start(1..2);
    group.check(2).await;
    group.list(3);
    group.file("ban", "");
    group.start(2..3);
    group.check(3).await;
}
