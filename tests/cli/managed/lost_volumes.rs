//! Members that have lost their volumes found no empty cluster, with and without `--join`.

use std::{fs, path::PathBuf};

use super::group::Group;
use crate::common::{
    Cluster, Member, ServerCommand, backup::Backup, blocking::make_dir, migration::text, put,
    range_all, remedies::step, wait_until,
};

/// Makes the members keep their default markers in one folder, and returns that.
fn keep_markers(cluster: &mut Cluster) -> PathBuf {
    let home = cluster.dir().join("home");
    for member in &mut cluster.members {
        member.wrap_command(with_home(text(&home)));
    }
    home
}

fn with_home(home: &str) -> Vec<String> {
    let words = ["env", "-u", "XDG_STATE_HOME", &format!("HOME={home}")];
    words.map(String::from).into()
}

/// Returns the markers in the last line of the log that names any.
fn named_markers(log: &str) -> Vec<&str> {
    let line = log.lines().rfind(|it| it.contains("delete the marker"));
    let words = line.expect(log).split(' ');
    words.filter(|word| word.ends_with(".marker")).collect()
}

async fn start(cluster: &mut Cluster) -> Result<(), String> {
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await
}

async fn count_keys(cluster: &Cluster) -> i64 {
    range_all(&mut cluster.clients().await).await.unwrap().count
}

#[tokio::test]
async fn listed_members_refuse_until_their_markers_are_deleted() {
    for size in [1, 3] {
        let mut cluster = Cluster::prepare(&ServerCommand::under_test(), size, &[]);
        keep_markers(&mut cluster);
        start(&mut cluster).await.unwrap();
        put(&mut cluster.clients().await, "k", "v").await;

        cluster.lose_all_disks();
        cluster.members.iter_mut().for_each(Member::start);
        for member in &mut cluster.members {
            let log = member.ready().await.unwrap_err();
            // Scripts delete the data directory after that level.
            assert!(!log.contains("fatal"), "{log}");
            assert!(!member.data_dir.exists());
            fs::remove_file(named_markers(&log)[0]).unwrap();
        }
        start(&mut cluster).await.unwrap();
        assert_eq!(count_keys(&cluster).await, 0);
    }
}

#[tokio::test]
async fn empty_member_with_a_marker_joins_restored_ones() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    keep_markers(&mut cluster);
    start(&mut cluster).await.unwrap();
    put(&mut cluster.clients().await, "k", "v").await;
    let file = cluster.dir().join("backup.db");
    let endpoint = format!("--endpoints={}", cluster.members[0].endpoint());
    step(&cluster, &["snapshot", "save", text(&file), &endpoint]).await;

    cluster.lose_all_disks();
    for member in &mut cluster.members[1..] {
        make_dir(&["snapshot", "restore", text(&file)], member);
        member.start();
    }
    for member in &mut cluster.members[1..] {
        member.ready().await.unwrap();
    }
    cluster.members[0].restart().await;
    assert_eq!(count_keys(&cluster).await, 1);
}

#[tokio::test]
async fn member_with_a_marker_gives_no_quorum_to_new_machines() {
    for (state, new_machines) in [("existing", 1), ("new", 2)] {
        let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
        let marker = format!("--marker-file={}", text(&cluster.dir().join("marker")));
        cluster.members[0].add_flags(&[&marker]);
        start(&mut cluster).await.unwrap();
        cluster.lose_all_disks();
        for member in &mut cluster.members[1..=new_machines] {
            member.add_flags(&["--marker-file=none"]);
            member.start();
        }
        let first = &cluster.members[1];
        let begun = ["opened data directory", "ready to serve"][new_machines - 1];
        wait_until(begun, async || first.log_of_this_run().contains(begun)).await;

        let member = &mut cluster.members[0];
        member.add_flags(&[&format!("--initial-cluster-state={state}")]);
        member.start();
        let log = member.ready().await.unwrap_err();
        assert!(log.contains("delete the marker"), "{log}");
    }
}

#[tokio::test]
async fn member_without_a_marker_begins_again() {
    let as_etcd = format!("{} etcd", env!("CARGO_BIN_EXE_quorate"));
    let turned_off = ServerCommand::under_test().and(&["--marker-file=none"]);
    for command in [ServerCommand::from_line(&as_etcd), turned_off] {
        let mut cluster = Cluster::prepare(&command, 1, &[]);
        let home = keep_markers(&mut cluster);
        start(&mut cluster).await.unwrap();
        cluster.lose_all_disks();
        start(&mut cluster).await.unwrap();
        assert!(!home.exists());
    }
}

#[tokio::test]
async fn member_with_an_unusable_home_serves_and_warns() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let home = keep_markers(&mut cluster);
    fs::write(home, "no folder").unwrap();
    start(&mut cluster).await.unwrap();
    let log = cluster.members[0].log_text();
    assert!(log.contains("the marker was not created"), "{log}");
}

#[tokio::test]
async fn joining_members_wait_until_all_markers_are_deleted() {
    let mut group = Group::new(3, 3, &[]);
    keep_markers(&mut group.cluster);
    group.start(0..3);
    group.check(3).await;
    group.wipe(1);
    group.start(1..2);
    group.check(3).await;

    (0..3).for_each(|at| group.wipe(at));
    group.start(0..3);
    for at in 0..3 {
        group.logs(at, "delete the markers").await;
    }
    let log = group.at(0).log_of_this_run();
    let markers = named_markers(&log);
    assert_eq!(markers.len(), 3, "{log}");
    markers.iter().try_for_each(fs::remove_file).unwrap();
    group.cluster.all_ready().await.unwrap();
    assert_eq!(count_keys(&group.cluster).await, 0);
}

#[tokio::test]
async fn marker_of_a_witness_is_enough() {
    let mut group = Group::new(3, 3, &[]);
    let flag = format!(
        "--marker-file={}",
        text(&group.cluster.dir().join("w.marker"))
    );
    group.at(2).add_flags(&["--witness", &flag]);
    group.start(0..3);
    group.logs(2, "ready to vote as a witness").await;

    (0..3).for_each(|at| group.wipe(at));
    group.start(0..3);
    group.logs(0, "w.marker").await;
}

#[tokio::test]
async fn own_backup_is_restored_only_after_a_loss() {
    let backup = Backup::local();
    let restore = format!("--initial-restore={}", backup.url);
    let mut group = Group::new(2, 2, &[&restore, "--initial-restore-after-loss"]);
    keep_markers(&mut group.cluster);
    // As a new machine, the first founder has no marker.
    group.at(0).add_flags(&["--marker-file=none"]);
    group.start(0..2);
    group.check(2).await;
    let process = backup.follow(&group.cluster.endpoints(), &[]).await;
    process.stop(&backup).await;

    (0..2).for_each(|at| group.wipe(at));
    group.start(0..2);
    group.check(2).await;
}
