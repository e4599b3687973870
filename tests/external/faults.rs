//! Fault runs with full disks, which need a mount namespace, with slow disks, and with Go's client.

use std::{
    fs,
    time::{Duration, Instant},
};

use quorate_proto::etcdserverpb::{DefragmentRequest, DeleteRangeRequest, MemberRemoveRequest};
use tokio::process::{Child, Command};

use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand,
        command::{add_member, output, quorate},
        doctor::examine,
        faults::{
            disk::SmallDisks,
            plan::Class,
            run::{RunConfig, run},
        },
        http::metric,
        put, put_all,
        storage::{self, compact_all, fill, put_batch, put_op, txn},
        wait_until,
    },
    programs,
    prometheus::{Prometheus, immediate_rules},
};

const ALL_FAULTS: &[Class] = &[
    Class::Kill,
    Class::Kill,
    Class::Stop,
    Class::Pause,
    Class::FullDisk,
    Class::Partition,
    Class::Links,
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disks_are_full() {
    run(RunConfig::new(3, &[Class::FullDisk])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_members_survive_all_faults() {
    run_with_go_client(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_members_survive_all_faults() {
    run_with_go_client(5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_with_tls_and_users_survive_all_faults() {
    for size in [3, 5] {
        run(RunConfig {
            is_secured: true,
            ..RunConfig::new(size, ALL_FAULTS)
        })
        .await;
    }
}

async fn run_with_go_client(size: usize) {
    let porcupine = Some(programs::go_program("registers").await);
    run(RunConfig {
        porcupine,
        ..RunConfig::new(size, ALL_FAULTS)
    })
    .await;
}

#[tokio::test]
async fn full_disk_refuses_puts_until_keys_are_deleted() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &["--compression=false"]);
    let disk = SmallDisks::mount(&[cluster.members[0].data_dir.clone()], 96);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    // Regression: the log was cut only after 256 entries, so large ones filled the disk
    // permanently.
    for _ in 0..100 {
        txn(&mut clients, [put_op("large", vec![0; 1 << 20])])
            .await
            .unwrap();
        compact_all(&mut clients).await;
    }
    let batches = fill(&mut clients).await;
    assert!(batches > 300, "only {batches} batches fit");
    assert!(
        storage::run(&cluster, "defrag")
            .await
            .unwrap_err()
            .contains("not enough disk space")
    );
    storage::run(&cluster, &format!("del 0000 {:04}", batches / 2))
        .await
        .unwrap();
    compact_all(&mut clients).await;
    wait_until("there is space", async || {
        put_batch(&mut clients, batches).await
    })
    .await;
}

/// Regression: each refused put added an entry to the log, and the member stopped when that was full.
#[tokio::test]
async fn member_survives_a_disk_that_another_program_has_filled() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &["--compression=false"]);
    let data_dir = cluster.members[0].data_dir.clone();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 512);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    assert!(put_batch(&mut clients, 0).await);
    compact_all(&mut clients).await;
    disk.fill(&data_dir, 0).unwrap();
    wait_until("the member has measured its disk", async || {
        metric(&cluster.members[0].endpoint(), "quorate_disk_usable_bytes").await < 1.0
    })
    .await;

    let before = clients.status().await.unwrap().raft_index;
    for _ in 0..1000 {
        let refusal = txn(&mut clients, [put_op("key", "")]).await.unwrap_err();
        assert_eq!(refusal.message(), storage::NO_SPACE);
    }
    assert!(clients.status().await.unwrap().raft_index < before + 500);
    // These entries change no key, and exceed the zeros that the log writes ahead.
    for _ in 0..30 {
        let key: Vec<u8> = std::iter::repeat_with(rand::random).take(10_000).collect();
        let delete = DeleteRangeRequest {
            key: key.into(),
            ..Default::default()
        };
        clients.kv.delete_range(delete).await.unwrap();
    }

    // The flush of these deletes needs a larger state file.
    storage::run(&cluster, "del --prefix 0").await.unwrap();
    let revision = clients.status().await.unwrap().header.unwrap().revision;
    let compact = format!("compaction --physical {revision}");
    storage::run(&cluster, &compact).await.unwrap();

    disk.free(&data_dir).unwrap();
    wait_until("puts are accepted", async || {
        txn(&mut clients, [put_op("key", "")]).await.is_ok()
    })
    .await;
}

/// Regression: the copy could not use the reserve, so an emptied state file kept its disk full.
#[tokio::test]
async fn small_store_is_defragmented_within_the_reserve() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &["--compression=false"]);
    let data_dir = cluster.members[0].data_dir.clone();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 96);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    assert!(put_batch(&mut clients, 0).await);
    storage::run(&cluster, "del --prefix 0").await.unwrap();
    compact_all(&mut clients).await;

    // The reserve of this disk is 16 MiB.
    disk.fill(&data_dir, 14 << 20).unwrap();
    storage::run(&cluster, "defrag").await.unwrap();
}

/// Regression: the old file was freed and measured up to 2 s later, and puts were refused meanwhile.
#[tokio::test]
async fn puts_are_accepted_as_soon_as_a_defragmentation_has_made_space() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &["--compression=false"]);
    let data_dir = cluster.members[0].data_dir.clone();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 192);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    for batch in 0..400 {
        assert!(put_batch(&mut clients, batch).await);
    }
    storage::run(&cluster, "del --prefix 0").await.unwrap();
    // Only a compaction at a later revision deletes the tombstones.
    put(&mut clients, "key", "").await;
    compact_all(&mut clients).await;

    // The reserve of this disk is 32 MiB.
    disk.fill(&data_dir, 28 << 20).unwrap();
    clients
        .maintenance
        .defragment(DefragmentRequest {})
        .await
        .unwrap();
    assert!(put_batch(&mut clients, 0).await);
}

/// Regression: the member refused the writes of its clients, although the cluster did not need it.
#[tokio::test]
async fn member_with_a_full_disk_accepts_writes_while_the_others_are_a_quorum() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let data_dir = cluster.members[0].data_dir.clone();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 96);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    let mut clients = cluster.clients().await;

    disk.fill(&data_dir, 8 << 20).unwrap();
    wait_until("status names the full disk", async || {
        let status = output(&mut quorate(&cluster.endpoints(), &["status"])).await;
        String::from_utf8_lossy(&status.stdout).contains("its disk is full")
    })
    .await;
    wait_until("the member knows the space of the others", async || {
        put_batch(&mut clients, 0).await
    })
    .await;

    cluster.members[1].kill();
    wait_until("the member protects the quorum", async || {
        let written = txn(&mut clients, [put_op("small", "")]).await;
        written.is_err_and(|status| status.message() == storage::NO_SPACE)
    })
    .await;
}

/// Adds a member with `kind`, which is `--witness` or `--standby`, and returns it without starting it.
async fn add_remote(cluster: &Cluster, kind: &str) -> Member {
    let mut remote = cluster.extra_member("far");
    let addition = format!("member add far {kind} --peer-urls={}", remote.peer_url());
    wait_until("the member is added", async || {
        storage::run(cluster, &addition).await.is_ok()
    })
    .await;
    let named = |member: &Member| format!("{}={}", member.name, member.peer_url());
    let all: Vec<_> = cluster.members.iter().chain([&remote]).map(named).collect();
    remote.set_initial_cluster(&all.join(","), "existing");
    remote.add_flags(&[kind]);
    remote
}

/// Regression: the witness counted as a disk with space, and the smaller member filled up and stopped.
#[tokio::test]
async fn witness_does_not_stand_in_for_a_full_disk() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 2, &["--compression=false"]);
    let disk = SmallDisks::mount(&[cluster.members[0].data_dir.clone()], 64);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    let mut witness = add_remote(&cluster, "--witness").await;
    witness.restart().await;

    disk.fill(&cluster.members[0].data_dir, 8 << 20).unwrap();
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    let mut refusing_since = None;
    // Reports of a member that has just joined are ignored for five seconds.
    wait_until("the other member refuses puts for long", async || {
        let written = txn(&mut clients, [put_op("small", "")]).await;
        if written.is_err_and(|status| status.message() == storage::NO_SPACE) {
            refusing_since.get_or_insert_with(Instant::now).elapsed() > Duration::from_secs(8)
        } else {
            refusing_since = None;
            false
        }
    })
    .await;
    assert!(cluster.members[0].exited().is_none());
}

#[tokio::test]
async fn doctor_and_an_alert_name_a_standby_without_space_for_its_recovery() {
    let cluster = Cluster::single().await;
    let mut standby = add_remote(&cluster, "--standby").await;
    let disk = SmallDisks::mount(&[standby.data_dir.clone()], 128);
    standby.wrap_command(disk.command_prefix());
    standby.restart().await;
    let targets = [standby.endpoint()];
    let prometheus =
        Prometheus::scrape(cluster.dir(), "quorate", &targets, &immediate_rules()).await;
    let finds = async |text: &str| examine(&cluster, &[]).await.contains(text);
    wait_until("there is space", async || finds("ok recovery").await).await;

    disk.fill(&standby.data_dir, 60 << 20).unwrap();
    wait_until("the doctor warns", async || finds("warning recovery").await).await;
    prometheus.wait_for_alert("StandbyLacksSpace", true).await;
}

#[tokio::test]
async fn snapshot_that_fills_the_disk_is_reported_and_arrives_when_there_is_space() {
    let cluster = Cluster::start(1, &["--snapshot-catchup-entries=1"]).await;
    let mut clients = cluster.clients().await;
    for number in 0..40 {
        let mut value = vec![0; 1 << 20];
        rand::fill(&mut value[..]);
        put(&mut clients, format!("{number}"), value).await;
    }
    // A physical compaction waits for a flush. The log is then cut, if it has enough entries.
    put_all(&clients, (0..600).map(|_| ("small".into(), String::new()))).await;
    compact_all(&mut clients).await;
    let mut learner = add_member(&cluster, "m2", true).await;
    let data_dir = learner.data_dir.clone();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 128);
    disk.fill(&data_dir, 24 << 20).unwrap();
    learner.wrap_command(disk.command_prefix());
    learner.start();

    wait_until("the leader warns of the full disk", async || {
        let log = cluster.members[0].log_text();
        let mut warnings = log.lines().filter(|line| line.contains("\"warn\""));
        warnings.any(|line| line.contains("the receiver's disk is full"))
    })
    .await;
    disk.free(&data_dir).unwrap();
    learner.ready().await.unwrap();
}

/// Regression: a restore demanded space for uncompressed values, which the member had never needed.
#[tokio::test]
async fn backup_is_restored_on_the_disk_that_its_member_ran_on() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let data_dir = cluster.members[0].data_dir.clone();
    let backup = cluster.dir().join("backup.db").display().to_string();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 96);
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    for key in 0..80 {
        txn(&mut clients, [put_op(key.to_string(), vec![0; 1 << 20])])
            .await
            .unwrap();
        compact_all(&mut clients).await;
    }
    storage::run(&cluster, &format!("snapshot save {backup}"))
        .await
        .unwrap();
    cluster.members[0].kill();

    let empty = SmallDisks::mount(&[data_dir], 96);
    let restore =
        ServerCommand::from_line(env!("CARGO_BIN_EXE_quorate")).behind(empty.command_prefix());
    let output = restore
        .with(&cluster.members[0].creation_flags(&["snapshot", "restore", &backup]))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Regression: the leader's test of the voters gave up before their disks had synced its entry.
#[tokio::test]
async fn member_is_removed_beside_a_slow_disk() {
    let mut cluster = Cluster::start(3, &[]).await;
    cluster.move_leader(0).await;
    let mut at_dead = Clients::to(&cluster.members[1].endpoint()).await;
    let id = at_dead.status().await.unwrap().header.unwrap().member_id;
    cluster.members[1].kill();
    let _strace = delay_syncs(&cluster.members[2], "2200ms").await;

    let mut clients = cluster.clients().await;
    let removal = clients.cluster.member_remove(MemberRemoveRequest { id });
    assert_eq!(removal.await.unwrap().into_inner().members.len(), 2);
}

/// Delays each sync of a member by a time such as `600s`, until the result is dropped.
pub async fn delay_syncs(member: &Member, delay: &str) -> Child {
    programs::require("strace");
    let strace = Command::new("strace")
        .args(["-f", "-qq", "-o", "/dev/null", "--trace=fsync,fdatasync"])
        .arg(format!("--inject=fsync,fdatasync:delay_enter={delay}"))
        .arg(format!("--attach={}", member.pid()))
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    wait_until("all threads are traced", async || {
        let threads = fs::read_dir(format!("/proc/{}/task", member.pid())).unwrap();
        // A thread may have ended meanwhile.
        let status = |thread: fs::DirEntry| fs::read_to_string(thread.path().join("status")).ok();
        let mut statuses = threads.flatten().filter_map(status);
        statuses.all(|text| !text.contains("TracerPid:\t0\n"))
    })
    .await;
    strace
}
