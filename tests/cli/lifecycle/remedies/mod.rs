//! Each test provokes an error about a member's files, and follows its remedy until the data is
//! served again.

mod damage;
mod kinds;

use std::{
    fs,
    path::{Path, PathBuf},
};

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, LeaseGrantRequest, alarm_request::AlarmAction,
};
use quorate_storage::{
    backend::{Batch, Durable, Table},
    data_dir::DataDir,
};

use super::data_dir::on_etcds_files;
use crate::common::{
    Clients, Cluster, Member, ServerCommand, auth,
    blocking::make_dir,
    migration::text,
    put, range_all,
    remedies::{advised, falsify, refusal, refused_step, replace, replacement, step},
    storage::{alarms, compact_all, fill, put_batch},
    wait_until, wait_until_writable,
};

const VALUE: &str = "the-right-value";
const WRONG_VALUE: &str = "the-wrong-value";
const DATABASE: &str = "member/snap/db";
/// The revision of the member of [`on_etcds_files`].
const ETCDS_REVISION: i64 = 99;

/// Writes [`VALUE`], and waits until all members have it. Returns their ids.
async fn write_value(cluster: &Cluster) -> Vec<u64> {
    put(&mut cluster.clients().await, "k", VALUE).await;
    let mut ids = Vec::new();
    for member in &cluster.members {
        ids.push(
            range_all(&mut Clients::to(&member.endpoint()).await)
                .await
                .unwrap()
                .header
                .unwrap()
                .member_id,
        );
    }
    ids
}

async fn assert_serves_value(member: &Member) {
    wait_until_writable(&member.endpoint()).await;
    let found = Clients::to(&member.endpoint())
        .await
        .kv
        .range(auth::range("k", ""))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(found.kvs[0].value, VALUE);
}

async fn revision(member: &Member) -> i64 {
    range_all(&mut Clients::to(&member.endpoint()).await)
        .await
        .unwrap()
        .header
        .unwrap()
        .revision
}

async fn damage(member: &mut Member) {
    member.terminate().await;
    // A start would otherwise repair the file from the commit before the last one.
    let dir = DataDir::open(&member.data_dir, None).unwrap();
    let state = dir.open_state().unwrap();
    let mut change_nothing = |batch: &mut dyn Batch| {
        batch.put(Table::Meta, b"test", b"")?;
        batch.delete(Table::Meta, b"test").map(drop)
    };
    state.commit(&mut change_nothing).unwrap();
    drop((state, dir));
    falsify(&member.data_dir.join(DATABASE), VALUE, WRONG_VALUE);
}

/// Starts `size` members in etcd mode, on directories of a new etcd cluster.
async fn in_etcd_mode(size: usize) -> Cluster {
    let source = Cluster::single().await;
    let backup = source.dir().join("backup");
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), size, &[]);
    if size > 1 {
        refused_step(
            &source,
            &cluster.members[0].creation_flags(&["migrate", "export"]),
            "save a snapshot",
        )
        .await;
    }
    step(&source, &["snapshot", "save", text(&backup)]).await;
    for member in &mut cluster.members {
        make_dir(&["migrate", "export", text(&backup)], member);
        member.start();
    }
    cluster.all_ready().await.unwrap();
    cluster
}

/// Regression: the advice was to restore the member from another one, whose directory is refused.
#[tokio::test]
async fn member_that_lacks_a_file_gets_it_back_or_is_replaced() {
    let mut cluster = Cluster::start(3, &[]).await;
    let ids = write_value(&cluster).await;
    let moved = cluster.dir().join("moved");
    let member = &mut cluster.members[2];
    for name in ["member/identity", "member/wal", DATABASE] {
        member.kill();
        fs::rename(member.data_dir.join(name), &moved).unwrap();
        let log = refusal(member).await;
        assert!(
            log.contains("put it back. Otherwise replace this member (`quorate member replace`)"),
            "{log}"
        );
        fs::rename(&moved, member.data_dir.join(name)).unwrap();
        member.restart().await;
    }
    member.kill();
    fs::remove_file(member.data_dir.join(DATABASE)).unwrap();
    let command = replacement(member, ids[2]);
    replace(&mut cluster, 2, &command).await;
    assert_serves_value(&cluster.members[2]).await;
}

/// Regression: the advice named `--wal-dir`, which is the log of the new directory in these
/// commands.
#[tokio::test]
async fn import_and_recovery_name_their_flag_for_a_separate_log() {
    let source = on_etcds_files(&[]);
    let mut target = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let mut from = source.members[0].data_dir.clone();
    for (name, command) in [
        ("first", &["migrate", "import"][..]),
        (
            "second",
            &["recover", "apply", "--bump-revision=5", "--from"],
        ),
    ] {
        let log = target.dir().join(format!("{name}-wal"));
        fs::rename(from.join("member/wal"), &log).unwrap();
        let mut args = target.members[0].creation_flags(&[command, &[text(&from)]].concat());
        refused_step(&target, &args, "--from-wal-dir").await;
        args.push(format!("--from-wal-dir={}", log.display()));
        step(&target, &args).await;
        target.members[0].restart().await;
        assert!(revision(&target.members[0]).await >= ETCDS_REVISION);
        target.members[0].kill();
        from = target.dir().join(name);
        fs::rename(&target.members[0].data_dir, &from).unwrap();
    }
}

#[tokio::test]
async fn log_of_etcd_is_named_or_its_database_is_restored() {
    let mut cluster = on_etcds_files(&[]);
    let log = cluster.dir().join("wal");
    let copy = cluster.dir().join("copy");
    let member = &mut cluster.members[0];
    fs::copy(member.data_dir.join(DATABASE), &copy).unwrap();
    fs::rename(member.data_dir.join("member/wal"), &log).unwrap();
    let refused = refusal(member).await;
    assert!(refused.contains("(--wal-dir"), "{refused}");
    member.add_flags(&[&format!("--wal-dir={}", log.display())]);
    member.restart().await;
    assert_eq!(revision(member).await, ETCDS_REVISION);

    let mut restored = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let mut command = advised(&refused, "snapshot restore");
    command.extend(restored.members[0].creation_flags(&[text(&copy)]));
    step(&restored, &command).await;
    restored.members[0].restart().await;
    assert!(
        range_all(&mut restored.clients().await)
            .await
            .unwrap()
            .count
            > 0
    );
}

/// Regression: the advice was to remove the log too, after which the same error came for the Raft
/// snapshot.
#[tokio::test]
async fn member_whose_database_of_etcd_is_lost_is_replaced() {
    let mut cluster = in_etcd_mode(3).await;
    let ids = write_value(&cluster).await;
    let data_dir = cluster.members[2].data_dir.clone();
    let export = ["migrate", "export", "--in-place", text(&data_dir)];
    refused_step(&cluster, &export, "stop it").await;
    cluster.members[2].terminate().await;
    fs::write(
        data_dir.join("member/wal/0000000000000000-0000000000000009.wal"),
        "",
    )
    .unwrap();
    let refused = refused_step(&cluster, &export, "move it and its like away").await;
    fs::remove_file(
        refused
            .split(' ')
            .find(|word| word.ends_with("9.wal"))
            .unwrap(),
    )
    .unwrap();
    step(&cluster, &export).await;

    fs::remove_file(data_dir.join(DATABASE)).unwrap();
    assert!(
        refusal(&mut cluster.members[2])
            .await
            .contains("replace the member (`quorate member replace`)")
    );
    let command = replacement(&cluster.members[2], ids[2]);
    replace(&mut cluster, 2, &command).await;
    assert_serves_value(&cluster.members[2]).await;
}

#[tokio::test]
async fn files_of_both_programs_are_accepted_when_those_of_one_are_moved_away() {
    let mut cluster = Cluster::single().await;
    write_value(&cluster).await;
    let backup = cluster.dir().join("backup");
    let own = cluster.dir().join("own");
    step(&cluster, &["snapshot", "save", text(&backup)]).await;
    let member = &mut cluster.members[0];
    member.kill();
    fs::rename(member.data_dir.join(DATABASE), &own).unwrap();
    fs::copy(&backup, member.data_dir.join(DATABASE)).unwrap();
    assert!(
        refusal(member)
            .await
            .contains("move the files of one of them away")
    );
    fs::rename(&own, member.data_dir.join(DATABASE)).unwrap();
    member.restart().await;
    assert_serves_value(member).await;
}

#[tokio::test]
async fn restored_state_is_accepted_with_its_whole_folder() {
    let mut cluster = Cluster::single().await;
    write_value(&cluster).await;
    let backup = cluster.dir().join("backup");
    step(&cluster, &["snapshot", "save", text(&backup)]).await;
    let member = &mut cluster.members[0];
    member.kill();
    let identity = member.data_dir.join("member/identity");
    let old_identity = fs::read(&identity).unwrap();
    let restore = |member: &Member| {
        fs::remove_dir_all(member.data_dir.join("member")).unwrap();
        make_dir(
            &[
                "snapshot",
                "restore",
                text(&backup),
                "--initial-cluster-token=other",
            ],
            member,
        );
    };
    restore(member);
    fs::write(&identity, old_identity).unwrap();
    assert!(
        refusal(member)
            .await
            .contains("replace the whole folder `member`")
    );
    restore(member);
    member.restart().await;
    assert_serves_value(member).await;
}

#[tokio::test]
async fn member_starts_when_the_second_log_is_moved_away() {
    let (mut cluster, mut other) = tokio::join!(Cluster::single(), Cluster::single());
    write_value(&cluster).await;
    other.members[0].kill();
    let log = other.members[0].data_dir.join("member/wal");
    let member = &mut cluster.members[0];
    member.kill();
    member.add_flags(&[&format!("--wal-dir={}", log.display())]);
    assert!(
        refusal(member)
            .await
            .contains("move away the one that does not belong to this member's data")
    );
    fs::remove_dir_all(log).unwrap();
    member.restart().await;
    assert_serves_value(member).await;
}

#[tokio::test]
async fn members_meet_again_when_all_have_deleted_the_ids_of_their_directories() {
    let mut cluster = in_etcd_mode(3).await;
    write_value(&cluster).await;
    cluster.members[0].terminate().await;
    step(
        &cluster,
        &[
            "migrate",
            "export",
            "--in-place",
            text(&cluster.members[0].data_dir),
        ],
    )
    .await;
    for member in &mut cluster.members {
        member.kill();
        fs::remove_file(member.data_dir.join("member/directories")).unwrap();
    }
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    assert_serves_value(&cluster.members[0]).await;
}

#[tokio::test]
async fn larger_quota_ends_the_alarm_and_a_smaller_one_works_after_deletes() {
    let mut cluster =
        Cluster::start(1, &["--quota-backend-bytes=1000000", "--compression=false"]).await;
    let batches = fill(&mut cluster.clients().await).await;
    cluster.members[0].terminate().await;
    cluster.members[0].add_flags(&["--quota-backend-bytes=2000000"]);
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    wait_until("the alarm ends", async || {
        alarms(&mut clients).await == Some(vec![])
    })
    .await;
    assert!(put_batch(&mut clients, batches).await);

    step(&cluster, &["del", "0", "--prefix"]).await;
    compact_all(&mut clients).await;
    cluster.members[0].terminate().await;
    cluster.members[0].add_flags(&["--quota-backend-bytes=500000"]);
    cluster.members[0].restart().await;
    assert!(put_batch(&mut cluster.clients().await, 0).await);
}

/// Prepares a member on a new directory of etcd, with the data of a backup or a directory.
fn exported_from(source: &Path) -> Cluster {
    let cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    make_dir(&["migrate", "export", text(source)], &cluster.members[0]);
    cluster
}

/// Regression: the new cluster refused writes, for the alarm of a member that it never had.
#[tokio::test]
async fn export_for_a_new_cluster_leaves_the_alarms_out() {
    let mut source = Cluster::single().await;
    write_value(&source).await;
    let mut clients = source.clients().await;
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: 7,
        alarm: AlarmType::Nospace.into(),
    };
    clients.maintenance.alarm(alarm).await.unwrap();
    let backup = source.dir().join("backup");
    step(&source, &["snapshot", "save", text(&backup)]).await;
    assert_eq!(
        alarms(&mut clients).await,
        Some(vec![(AlarmType::Nospace, 7)])
    );
    source.members[0].kill();

    for from in [&backup, &source.members[0].data_dir] {
        // A conversion keeps the alarms that etcd's database has.
        let mut cluster = exported_from(from);
        cluster.members[0].restart().await;
        assert_eq!(alarms(&mut cluster.clients().await).await, Some(vec![]));
        assert_serves_value(&cluster.members[0]).await;
    }
}

#[tokio::test]
async fn conversion_over_the_quota_succeeds_with_a_higher_one() {
    let mut source = Cluster::single().await;
    write_value(&source).await;
    // The quota counts each lease with its largest size. These are smaller in etcd's file.
    let mut clients = source.clients().await;
    for id in 1..=500 {
        clients
            .lease
            .lease_grant(LeaseGrantRequest { id, ttl: 3600 })
            .await
            .unwrap();
    }
    source.members[0].kill();

    let mut cluster = exported_from(&source.members[0].data_dir);
    let member = &mut cluster.members[0];
    let database = fs::read(member.data_dir.join(DATABASE)).unwrap();
    member.add_flags(&[&format!("--quota-backend-bytes={}", database.len() + 1)]);
    let log = refusal(member).await;
    assert!(log.contains("Give a higher --quota-backend-bytes"), "{log}");
    assert!(
        fs::read(member.data_dir.join(DATABASE)).unwrap() == database,
        "the directory is still etcd's"
    );

    member.add_flags(&["--quota-backend-bytes=10000000"]);
    member.restart().await;
    assert_serves_value(member).await;
}

#[tokio::test]
async fn interrupted_move_of_the_log_is_completed_with_the_same_flag() {
    let mut cluster = Cluster::single().await;
    write_value(&cluster).await;
    let target = cluster.dir().join("wal");
    let member = &mut cluster.members[0];
    member.kill();
    // The copies were created, but nothing was written to them.
    fs::create_dir(&target).unwrap();
    for file in fs::read_dir(member.data_dir.join("member/wal")).unwrap() {
        fs::write(target.join(file.unwrap().file_name()), "").unwrap();
    }
    fs::write(member.data_dir.join("member/moving-log"), "").unwrap();

    let log = refusal(member).await;
    assert!(
        log.contains("start the member with that flag again"),
        "{log}"
    );
    member.add_flags(&[&format!("--wal-dir={}", target.display())]);
    member.restart().await;
    assert_serves_value(member).await;
}

/// Stops a member, and makes its directory one of etcd. Returns that directory.
async fn give_back_to_etcd(cluster: &mut Cluster, at: usize) -> PathBuf {
    cluster.members[at].terminate().await;
    let data_dir = cluster.members[at].data_dir.clone();
    step(
        cluster,
        &["migrate", "export", "--in-place", text(&data_dir)],
    )
    .await;
    data_dir
}

/// Regression: these errors named no remedy.
#[tokio::test]
async fn member_with_a_damaged_log_of_etcd_is_replaced_or_another_one_is_imported() {
    const ADVICE: &str = "replace this member, or import another one";
    /// A byte of the member's id, in the second record of the log.
    const DAMAGED_BYTE: usize = 38;
    let mut cluster = in_etcd_mode(3).await;
    let ids = write_value(&cluster).await;
    let damaged = give_back_to_etcd(&mut cluster, 2).await;

    let first = damaged.join("member/wal/0000000000000000-0000000000000000.wal");
    let third = damaged.join("member/wal/0000000000000002-0000000000000009.wal");
    fs::copy(&first, &third).unwrap();
    let log = refusal(&mut cluster.members[2]).await;
    assert!(
        log.contains("lacks the file") && log.contains(ADVICE),
        "{log}"
    );
    fs::remove_file(third).unwrap();

    let mut bytes = fs::read(&first).unwrap();
    bytes[DAMAGED_BYTE] ^= 1;
    fs::write(&first, bytes).unwrap();
    let log = refusal(&mut cluster.members[2]).await;
    assert!(
        log.contains("damaged at byte") && log.contains(ADVICE),
        "{log}"
    );
    let mut imported = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let import = imported.members[0].creation_flags(&["migrate", "import", text(&damaged)]);
    refused_step(&imported, &import, ADVICE).await;

    let command = replacement(&cluster.members[2], ids[2]);
    replace(&mut cluster, 2, &command).await;
    assert_serves_value(&cluster.members[2]).await;

    let intact = give_back_to_etcd(&mut cluster, 0).await;
    make_dir(&["migrate", "import", text(&intact)], &imported.members[0]);
    imported.members[0].restart().await;
    assert_serves_value(&imported.members[0]).await;
}

/// Regression: a sound directory was called damaged or too old, with advice to replace the member.
#[tokio::test]
async fn wrong_path_is_not_reported_as_damage() {
    let mut cluster = Cluster::single().await;
    cluster.members[0].kill();
    let data_dir = &cluster.members[0].data_dir;
    let target = format!("--data-dir={}", cluster.dir().join("new").display());
    for wrong in [cluster.dir(), &data_dir.join("member")] {
        let wrong = wrong.to_str().unwrap();
        for verb in ["export", "import"] {
            let command = ["migrate", verb, wrong, &target];
            refused_step(&cluster, &command, "contains the folder `member`").await;
        }
        let command = ["snapshot", "restore", wrong, &target];
        refused_step(&cluster, &command, "name the file of a snapshot").await;
    }
}
