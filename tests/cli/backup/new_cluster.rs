//! A restored cluster serves, and its clients notice the restore.

use std::fs;

use quorate_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};

use super::{hash, restore_member, restored};
use crate::common::{
    Cluster, Member,
    backup::Backup,
    command, header_revision,
    migration::text,
    put, range_all,
    storage::{self, alarms, compact_all, delete_op, txn},
};

/// Replaces the data of a member by a snapshot file, and returns the messages of the command.
async fn restore_file(member: &mut Member, args: &[&str]) -> String {
    member.kill();
    fs::remove_dir_all(&member.data_dir).unwrap();
    let flags = member.creation_flags(&[&["snapshot", "restore"], args].concat());
    let output = command::output(command::quorate(&[], &[]).args(flags)).await;
    assert!(output.status.success(), "{output:?}");
    member.restart().await;
    String::from_utf8(output.stderr).unwrap()
}

async fn revision(cluster: &Cluster) -> i64 {
    header_revision(
        &range_all(&mut cluster.clients().await)
            .await
            .unwrap()
            .header,
    )
}

#[tokio::test]
async fn point_lacks_the_history_that_the_cluster_had_compacted() {
    const VALUE_BYTES: usize = 100_000;
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    put(&mut clients, "oldest", "stays").await;
    put(&mut clients, "deleted", "goes").await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    txn(&mut clients, [delete_op("deleted")]).await.unwrap();
    for round in 0..20 {
        put(&mut clients, "k", vec![round; VALUE_BYTES]).await;
    }
    let compacted = txn(
        &mut clients,
        [delete_op("oldest"), storage::put_op("last", "1")],
    )
    .await
    .unwrap();
    backup.reaches(compacted).await;
    compact_all(&mut clients).await;
    put(&mut clients, "k", "newer").await;
    process.stop(&backup).await;

    for (args, revision) in [
        (&[][..], 0),
        (&[&*format!("--rev={}", compacted + 1)], compacted + 1),
    ] {
        assert_eq!(
            restored(&backup, args).await.0,
            hash(&mut clients, revision).await.0
        );
    }
    assert_eq!(restored(&backup, &[]).await, hash(&mut clients, 0).await);
    let bytes = backup.path("moment.db").metadata().unwrap().len() as usize;
    assert!((VALUE_BYTES..2 * VALUE_BYTES).contains(&bytes), "{bytes}");
    backup.run("verify", &[]).await.unwrap();
}

#[tokio::test]
async fn compaction_that_no_process_has_followed_is_applied() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    backup.reaches(put(&mut clients, "k", "old").await).await;
    let compacted = put(&mut clients, "k", "new").await;
    process.stop(&backup).await;
    compact_all(&mut clients).await;
    let point = put(&mut clients, "other", "1").await;
    put(&mut clients, "other", "2").await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    assert_eq!(
        backup
            .hash(&[&format!("--rev={point}")])
            .await
            .unwrap()
            .compact_revision,
        compacted
    );
}

#[tokio::test]
async fn alarms_of_the_old_members_are_removed() {
    let mut cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    put(&mut clients, "k", "1").await;
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: 7,
        alarm: AlarmType::Corrupt.into(),
    };
    clients.maintenance.alarm(alarm).await.unwrap();
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    let saved = backup.path("saved.db");
    command::stdout(&mut command::quorate(
        &cluster.endpoints(),
        &["snapshot", "save", text(&saved)],
    ))
    .await;

    let point = backup.snapshot(&[]).await.unwrap();
    // The restore point lacks the alarm itself, because etcd's tools would keep it.
    for (file, has_alarm) in [(saved, true), (point, false)] {
        let printed = restore_file(&mut cluster.members[0], &[text(&file)]).await;
        assert_eq!(
            printed.contains("member 7 of the old cluster had the alarm CORRUPT"),
            has_alarm,
            "{printed}"
        );
        let mut clients = cluster.clients().await;
        assert_eq!(alarms(&mut clients).await, Some(Vec::new()));
        put(&mut clients, "k", "2").await;
    }
}

#[tokio::test]
async fn prefix_quotas_are_those_of_the_point() {
    let mut cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    for key in ["raised/0", "removed/0", "added/0"] {
        put(&mut clients, key, "1").await;
    }
    for line in ["quota set raised/ --keys 1", "quota set removed/ --keys 1"] {
        storage::run(&cluster, line).await.unwrap();
    }
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    for line in [
        "quota set raised/ --keys 5",
        "quota remove removed/",
        "quota set added/ --keys 2",
        "quota set --name ann --rate 7",
    ] {
        storage::run(&cluster, line).await.unwrap();
    }
    for key in ["raised/1", "raised/2", "added/1"] {
        put(&mut clients, key, "1").await;
    }
    let expected = storage::run(&cluster, "quota list").await;
    process.stop(&backup).await;
    restore_member(&backup, &mut cluster.members[0], &[]).await;
    assert_eq!(storage::run(&cluster, "quota list").await, expected);
}

#[tokio::test]
async fn revision_is_raised_above_all_that_clients_have_seen() {
    let mut cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let point = put(&mut clients, "k", "restored").await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    put(&mut clients, "k", "later").await;
    let seen = put(&mut clients, "k", "latest").await;
    process.stop(&backup).await;
    let rev = format!("--rev={point}");

    restore_member(&backup, &mut cluster.members[0], &[&rev]).await;
    assert!(revision(&cluster).await > seen);
    assert_eq!(
        range_all(&mut cluster.clients().await).await.unwrap().kvs[0].value,
        "restored"
    );
    let resumed = command::output(&mut command::etcdctl(
        &cluster.endpoints(),
        &["watch", "k", &format!("--rev={}", seen + 1)],
    ))
    .await;
    assert!(
        String::from_utf8_lossy(&resumed.stderr).contains("has been compacted"),
        "{resumed:?}"
    );

    // A cluster of several members is restored from a file.
    let separately = backup
        .run(
            "restore",
            &["--initial-cluster=default=http://localhost:2380,b=http://b:2380"],
        )
        .await;
    assert!(
        separately
            .unwrap_err()
            .contains("Make one file with --snapshot-file")
    );
    // The backup does not know the revisions of the first restore.
    let unsaved = put(&mut cluster.clients().await, "k", "unsaved").await;
    let printed = backup
        .run("restore", &[&rev, "--snapshot-file=first.db"])
        .await
        .unwrap();
    let bump: i64 = printed
        .split(' ')
        .skip_while(|word| *word != "--bump-revision")
        .nth(1)
        .unwrap()
        .parse()
        .unwrap();
    assert!(
        point + bump > unsaved && (point + bump).to_string().len() <= 14,
        "{printed}"
    );
    let file = backup.path("first.db");
    for (flags, expected, message) in [
        (&["--keep-revision"][..], point, "wrote revision"),
        (
            &["--bump-revision=1", "--mark-compacted"],
            point + 1,
            "which --bump-revision does not pass",
        ),
    ] {
        let printed =
            restore_file(&mut cluster.members[0], &[&[text(&file)], flags].concat()).await;
        assert_eq!(revision(&cluster).await, expected);
        assert!(printed.contains(message), "{printed}");
    }

    let printed = restore_file(&mut cluster.members[0], &[text(&file)]).await;
    assert!(revision(&cluster).await > point + bump);
    assert!(printed.contains("raised revision"), "{printed}");

    // The backup of the restored cluster works too.
    let first = backup.timelines().await.remove(0);
    let seen = put(&mut cluster.clients().await, "k", "second").await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    assert_eq!(
        restored(&backup, &["--timeline=newest"]).await,
        hash(&mut cluster.clients().await, 0).await
    );
    restore_member(&backup, &mut cluster.members[0], &["--timeline", &first]).await;
    assert!(revision(&cluster).await > seen);
}
