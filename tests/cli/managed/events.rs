//! The events in the life of a cluster. No member's flags change after its first start.

use std::fs;

use rustix::process::Signal;
use tokio::process::Command;

use super::group::Group;
use crate::common::{
    LONG_ELECTION_TIMEOUT,
    backup::Backup,
    command::{etcdctl, output, quorate, stdout},
    migration::text,
    wait_for,
};

const STOP_WAIT: &str = "--stop-wait=10m";

/// Runs `recover in-place` for a process. Returns its error text if it fails.
async fn recover(group: &mut Group, at: usize, flags: &[&str]) -> Result<(), String> {
    let mut command = quorate(&[], &["recover", "in-place"]);
    let done = output(command.arg(&group.at(at).data_dir).args(flags)).await;
    if done.status.success() {
        Ok(())
    } else {
        Err(String::from_utf8(done.stderr).unwrap())
    }
}

#[tokio::test]
async fn cluster_waits_for_all_founders_and_admits_an_unlisted_member() {
    let mut group = Group::new(4, 3, &[]);
    (0..3).for_each(|at| group.join(at, 0..3));
    group.start(0..2);
    group.logs(0, "only when all listed members answer").await;
    assert!(!group.at(0).data_dir.exists());
    group.start(2..3);
    let ids = group.check(3).await;

    (0..3).for_each(|at| group.at(at).kill());
    group.start(0..3);
    assert_eq!(group.check(3).await, ids);

    group.join(3, 2..3);
    group.start(3..4);
    group.check(4).await;
}

#[tokio::test]
async fn member_with_lost_or_damaged_files_returns_under_a_new_id() {
    let mut group = Group::new(3, 3, &[]);
    let wal = format!("--wal-dir={}", group.cluster.dir().join("wal").display());
    group.at(1).add_flags(&[&wal]);
    group.start(0..3);
    let before = group.check(3).await;
    group.wipe(0);
    group.start(0..1);
    group.check(3).await;

    for (at, file) in [(1, "member/snap/db"), (2, "member/identity")] {
        group.at(at).kill();
        fs::write(group.at(at).data_dir.join(file), [7; 16384]).unwrap();
        group.at(at).start();
        group.check(3).await;
        let kept = group.at(at).data_dir.join("set-aside/1");
        assert_eq!(fs::read(kept.join(file)).unwrap(), [7; 16384]);
        assert!(kept.join("member/wal/durable").exists());
    }
    assert!(group.check(3).await.iter().all(|id| !before.contains(id)));
}

/// Regression: it ended at each start, for as long as the leader stayed the same.
#[tokio::test]
async fn member_with_an_older_copy_of_its_directory_serves_again() {
    let mut group = Group::running(3, 3, &[]).await;
    let root = group.at(2).data_dir.clone();
    let copy = group.cluster.dir().join("copy");
    group.at(2).kill();
    stdout(Command::new("cp").arg("-a").args([&root, &copy])).await;
    group.start(2..3);
    group.check(3).await;

    group.wipe(2);
    fs::rename(copy, root).unwrap();
    group.start(2..3);
    group.check(3).await;
}

/// Regression: after a restart, it voted with the log that lacks confirmed writes.
#[tokio::test]
async fn member_with_an_older_copy_is_marked_until_it_is_added_again() {
    let mut group = Group::running(3, 3, &[LONG_ELECTION_TIMEOUT]).await;
    let leader = group.cluster.leader().await;
    let [lagging, copied] = [1, 2].map(|step| (leader + step) % 3);
    let root = group.at(copied).data_dir.clone();
    let copy = group.cluster.dir().join("copy");
    stdout(Command::new("cp").arg("-a").args([&root, &copy])).await;
    group.at(lagging).kill();
    group.write(leader).await;

    group.wipe(copied);
    fs::rename(copy, &root).unwrap();
    group.start(copied..copied + 1);
    group.logs(copied, "this member cannot use its data").await;
    assert!(root.join("member/damaged").exists());
    group.start(lagging..lagging + 1);
    group.check(3).await;
}

#[tokio::test]
async fn size_follows_the_list_and_old_directories_are_set_aside() {
    let mut group = Group::running(5, 1, &[STOP_WAIT]).await;
    for (from, to) in [(1, 3), (3, 5), (5, 3), (3, 5), (5, 1)] {
        for at in to..from {
            group.at(at).signal(Signal::TERM);
        }
        group.list(to);
        group.start(from..to.max(from));
        group.check(to).await;
        for at in to..from {
            assert!(
                wait_for("the exit", async || group.at(at).exited())
                    .await
                    .success()
            );
        }
    }
    assert!(group.has_set_aside(3, 1) && group.has_set_aside(4, 1));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn stop_waits_for_a_disk_that_has_stalled_since_the_last_write() {
    use crate::common::frozen_thread::FrozenThread;

    let mut group = Group::running(3, 3, &[STOP_WAIT]).await;
    group.cluster.move_leader(0).await;
    group.check(3).await;
    let disk = FrozenThread::named(group.at(2), "wal").await;
    group.at(1).signal(Signal::TERM);
    group.logs(1, "delays its stop").await;
    group.write(0).await;
    drop(disk);
    wait_for("the exit", async || group.at(1).exited()).await;
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn stop_ends_when_stalled_disks_have_cost_the_quorum_already() {
    use crate::common::frozen_thread::FrozenThread;

    let flags = [
        STOP_WAIT,
        "--heartbeat-interval=50",
        "--election-timeout=500",
    ];
    let mut group = Group::running(3, 3, &flags).await;
    let _first = FrozenThread::named(group.at(0), "wal").await;
    let _second = FrozenThread::named(group.at(1), "wal").await;
    assert!(group.at(2).terminate().await.success());
}

/// Regression: systemd killed a member after 90 s. `--stop-wait` has no maximum, and ends the wait
/// itself, as the next test shows.
#[test]
fn systemd_unit_outlasts_any_stop_wait() {
    let unit = include_str!("../../../deploy/quorate.service");
    // The last of these settings counts.
    let limits = ["TimeoutSec=", "TimeoutStopSec="];
    let mut settings = unit.lines().rev();
    let limit = settings.find_map(|line| limits.iter().find_map(|name| line.strip_prefix(name)));
    assert_eq!(limit, Some("infinity"));
}

#[tokio::test]
async fn stop_waits_while_it_would_cost_the_quorum() {
    let mut group = Group::new(3, 3, &[STOP_WAIT]);
    group.at(2).add_flags(&["--stop-wait=1s"]);
    group.start(0..3);
    group.check(3).await;
    assert!(group.at(0).terminate().await.success());
    group.at(1).signal(Signal::TERM);
    group.logs(1, "delays its stop").await;
    group.write(1).await;
    group.start(0..1);
    wait_for("the exit", async || group.at(1).exited()).await;

    assert!(group.at(2).terminate().await.success());
    group.logs(2, "--stop-wait has passed").await;

    // If all members are told to stop, none waits for the others.
    group.start(1..2);
    group.write(1).await;
    (0..2).for_each(|at| group.at(at).signal(Signal::TERM));
    for at in 0..2 {
        wait_for("the exit", async || group.at(at).exited()).await;
    }
}

#[tokio::test]
async fn lost_quorum_waits_for_one_command() {
    let mut group = Group::running(3, 3, &[]).await;
    let refusal = recover(&mut group, 2, &[]).await.unwrap_err();
    assert!(refusal.contains("no running member offers"), "{refusal}");
    group.at(2).kill();
    (0..2).for_each(|at| group.wipe(at));
    group.start(0..3);
    group
        .logs(2, "To continue, run `quorate recover in-place")
        .await;
    assert!((0..3).all(|at| !group.at(at).is_ready()));

    recover(&mut group, 2, &[]).await.unwrap();
    group.check(3).await;
    assert!(group.write(0).await > 1_000_000_000);
    assert!(group.has_set_aside(2, 1));
}

#[tokio::test]
async fn silent_member_needs_consent_and_later_joins_the_recovered_cluster() {
    let mut group = Group::running(2, 2, &[]).await;
    group.at(0).kill();
    group.logs(1, "--without-silent`").await;
    let refusal = recover(&mut group, 1, &[]).await.unwrap_err();
    assert!(refusal.contains("there is no answer from"), "{refusal}");
    recover(&mut group, 1, &["--without-silent"]).await.unwrap();
    group.start(0..1);
    group.check(2).await;
    assert!(group.has_set_aside(0, 1));
}

#[tokio::test]
async fn failed_lookup_is_no_reason_to_advise_a_recovery() {
    let mut group = Group::running(2, 2, &[]).await;
    (0..2).for_each(|at| group.at(at).kill());
    let list = format!("{} http://lost.invalid:1", group.at(1).peer_url());
    group.file("list", &list);
    group.start(1..2);
    let log = wait_for("the diagnosis", async || {
        let log = group.at(1).log_of_this_run();
        (log.contains("name server") || log.contains("no quorum:")).then_some(log)
    })
    .await;
    assert!(!log.contains("--without-silent"), "{log}");
    assert!(
        log.contains("cannot look up http://lost.invalid:1"),
        "{log}"
    );

    // The name may have been deleted with its machine.
    recover(&mut group, 1, &["--without-silent"]).await.unwrap();
}

#[tokio::test]
async fn new_cluster_begins_with_the_backup_or_not_at_all() {
    let mut group = Group::running(3, 1, &[]).await;
    let backup = Backup::local();
    backup
        .follow(&[group.at(0).endpoint()], &[])
        .await
        .kill()
        .await;
    group.wipe(0);
    group
        .at(0)
        .add_flags(&[&format!("--initial-restore={}-typo", backup.url)]);
    group.start(0..1);
    let log = group.at(0).ready().await.unwrap_err();
    assert!(log.contains("no cluster was founded"), "{log}");

    group.list(3);
    for at in 0..3 {
        group
            .at(at)
            .add_flags(&[&format!("--initial-restore={}", backup.url)]);
    }
    group.start(0..3);
    group.check(3).await;
}

#[tokio::test]
async fn new_cluster_begins_with_a_whole_snapshot_or_not_at_all() {
    let mut group = Group::running(2, 1, &[]).await;
    let keys = Backup::local().encrypted();
    let [sealed, cut, key] = ["sealed", "cut", "key.txt"].map(|name| keys.path(name));
    let recipient = format!("--recipient={}", keys.recipient.as_ref().unwrap());
    let endpoints = [group.at(0).endpoint()];
    for args in [&[text(&sealed), &recipient][..], &[text(&cut)]] {
        stdout(quorate(&endpoints, &["snapshot", "save"]).args(args)).await;
    }
    let whole = fs::read(&cut).unwrap();
    fs::write(&cut, &whole[..whole.len() - 32]).unwrap();

    group.wipe(0);
    let restore = format!("--initial-restore={}", text(&cut));
    group.at(0).add_flags(&[&restore]);
    group.start(0..1);
    let log = group.at(0).ready().await.unwrap_err();
    assert!(log.contains("has no SHA-256"), "{log}");

    group.list(2);
    let restore = format!("--initial-restore={}", text(&sealed));
    let identity = format!("--initial-restore-identity={}", text(&key));
    (0..2).for_each(|at| group.at(at).add_flags(&[&restore, &identity]));
    group.start(0..2);
    group.check(2).await;
}

#[tokio::test]
async fn initial_users_exist_before_the_first_request() {
    let mut group = Group::new(2, 2, &["--bcrypt-cost=4", "--election-timeout=2000"]);
    let users = "root: {password: a}\napp: {password: b, write: [/app/], read: [/shared/]}";
    let flag = format!(
        "--initial-users-file={}",
        group.file("users", users).display()
    );
    (0..2).for_each(|at| group.at(at).add_flags(&[&flag]));
    group.start(0..2);
    group.cluster.all_ready().await.unwrap();

    let command = |line: &str| {
        etcdctl(
            &group.cluster.endpoints(),
            &line.split(' ').collect::<Vec<_>>(),
        )
    };
    for (line, error) in [
        ("get a", "user name is empty"),
        ("--user=app:b put /shared/a 1", "permission denied"),
    ] {
        let stderr = String::from_utf8(output(&mut command(line)).await.stderr).unwrap();
        assert!(stderr.contains(error), "{stderr}");
    }
    for line in [
        "--user=app:b put /app/a 1",
        "--user=app:b get /shared/a",
        "--user=root:a user list",
    ] {
        stdout(&mut command(line)).await;
    }
}

#[tokio::test]
async fn member_that_joins_is_in_the_audit_log_of_the_leader() {
    let mut group = Group::running(2, 1, &["--audit-log=stderr"]).await;
    group.list(2);
    group.start(1..2);
    group.logs(0, r#""operation":"member add""#).await;
    group.logs(0, r#""operation":"member promote""#).await;
}
