//! Remedies for damaged members, and for members whose data differs.

use std::fs;

use super::{DATABASE, VALUE, assert_serves_value, damage, in_etcd_mode, revision, write_value};
use crate::{
    common::{
        Cluster, Member, auth,
        blocking::make_dir,
        migration::text,
        put,
        remedies::{
            advised, attempt, falsify, fault, refusal, refused_step, replace, replacement, step,
        },
        storage::alarms,
        wait_until,
    },
    lifecycle::corruption::corrupt_value,
};

/// Regression: the log advised `migrate finish` and `member repair`, and each waited for the other.
#[tokio::test]
async fn damaged_member_in_etcd_mode_is_replaced_and_the_mode_stays() {
    let mut cluster = in_etcd_mode(3).await;
    write_value(&cluster).await;
    damage(&mut cluster.members[0]).await;
    // An established member does not use this flag, so it may be stale.
    let real_url = format!(
        "--initial-advertise-peer-urls={}",
        cluster.members[0].peer_url()
    );
    cluster.members[0].add_flags(&["--initial-advertise-peer-urls=http://127.0.0.1:1"]);
    let log = refusal(&mut cluster.members[0]).await;
    cluster.members[0].add_flags(&[&real_url]);
    let command = advised(&log, "member replace");
    assert!(
        !log.contains("migrate finish") && !log.contains("member repair"),
        "{log}"
    );
    // A supervisor starts it again.
    assert_eq!(
        advised(&refusal(&mut cluster.members[0]).await, "member replace"),
        command
    );
    assert_eq!(
        advised(
            &attempt(&cluster, &["member", "repair", "m1"]).await.1,
            "member replace"
        ),
        command
    );

    replace(&mut cluster, 0, &command).await;
    assert_serves_value(&cluster.members[0]).await;
    assert!(
        step(&cluster, &["migrate", "status"])
            .await
            .contains("run `quorate migrate finish`")
    );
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
}

#[tokio::test]
async fn finish_succeeds_when_the_lost_member_is_removed_and_allows_repairs() {
    let mut cluster = in_etcd_mode(4).await;
    write_value(&cluster).await;
    cluster.members[3].terminate().await;
    refused_step(
        &cluster,
        &["migrate", "finish", "--timeout=0s"],
        "remove those that are lost",
    )
    .await;
    step(&cluster, &["member", "remove", "m4"]).await;
    step(&cluster, &["migrate", "finish"]).await;
    step(&cluster, &["member", "repair", "m1"]).await;
    assert_serves_value(&cluster.members[0]).await;
}

#[tokio::test]
async fn damaged_member_of_two_returns_after_a_recovery() {
    let follow = async |mut cluster: Cluster| {
        write_value(&cluster).await;
        damage(&mut cluster.members[1]).await;
        cluster.members[1].start();
        let log = fault(&mut cluster.members[1]).await;
        assert!(
            log.contains("too few for a quorum") && log.contains("`quorate recover`"),
            "{log}"
        );

        cluster.members[0].terminate().await;
        let old = cluster.dir().join("old");
        fs::rename(&cluster.members[0].data_dir, &old).unwrap();
        let first = format!("m1={}", cluster.members[0].peer_url());
        let mut recover =
            cluster.members[0].creation_flags(&["recover", "apply", "--from", text(&old)]);
        recover.retain(|flag| !flag.starts_with("--initial-cluster"));
        step(&cluster, &recover).await;
        cluster.members[0].restart().await;
        let second = cluster.members[1].peer_url();
        step(
            &cluster,
            &["etcdctl", "member", "add", "m2", "--peer-urls", &second],
        )
        .await;
        fs::remove_dir_all(&cluster.members[1].data_dir).unwrap();
        cluster.members[1].set_initial_cluster(&format!("{first},m2={second}"), "existing");
        cluster.members[1].restart().await;
        assert_serves_value(&cluster.members[1]).await;
    };
    tokio::join!(
        follow(Cluster::start(2, &[]).await),
        follow(in_etcd_mode(2).await)
    );
}

#[tokio::test]
async fn only_member_in_etcd_mode_is_salvaged_and_clients_notice_the_loss() {
    let mut cluster = in_etcd_mode(1).await;
    put(&mut cluster.clients().await, "lost", "a-right-value").await;
    write_value(&cluster).await;
    let member = &mut cluster.members[0];
    let data_dir = member.data_dir.clone();
    let before = revision(member).await;
    member.terminate().await;
    falsify(&data_dir.join(DATABASE), "a-right-value", "a-wrong-value");
    refused_step(
        &cluster,
        &["migrate", "export", "--in-place", text(&data_dir)],
        "`quorate recover salvage`",
    )
    .await;
    let member = &mut cluster.members[0];
    // A check in the background finds the damage, before or after the member is ready.
    member.start();
    assert!(fault(member).await.contains("`quorate recover salvage`"));

    let file = cluster.dir().join("salvaged");
    let salvage = [
        "recover",
        "salvage",
        "--data-dir",
        text(&data_dir),
        text(&file),
    ];
    refused_step(
        &cluster,
        &salvage,
        "restore it with `quorate snapshot restore`",
    )
    .await;
    fs::remove_dir_all(&data_dir).unwrap();
    make_dir(&["snapshot", "restore", text(&file)], &cluster.members[0]);
    cluster.members[0].restart().await;
    assert_serves_value(&cluster.members[0]).await;
    refused_step(
        &cluster,
        &["get", "k", "--rev", &before.to_string()],
        "compacted",
    )
    .await;
}

#[tokio::test]
async fn damaged_member_is_repaired_when_the_others_run_again() {
    let mut cluster = Cluster::start(3, &["--auto-repair"]).await;
    write_value(&cluster).await;
    cluster.members[1..].iter_mut().for_each(Member::kill);
    damage(&mut cluster.members[0]).await;
    assert!(
        refusal(&mut cluster.members[0])
            .await
            .contains("start it again when they run")
    );
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    assert_serves_value(&cluster.members[0]).await;
}

#[tokio::test]
async fn member_that_waits_for_its_repair_can_be_replaced_instead() {
    let mut cluster = Cluster::start(3, &["--compact-hash-check-time=400ms"]).await;
    let ids = write_value(&cluster).await;
    damage(&mut cluster.members[2]).await;
    cluster.members[2].start();
    let mut clients = cluster.clients().await;
    wait_until("its alarm is raised", async || {
        alarms(&mut clients)
            .await
            .is_some_and(|raised| !raised.is_empty())
    })
    .await;
    assert!(
        cluster.members[2]
            .log_text()
            .contains("replace this member (`quorate member replace`)")
    );
    cluster.members[2].kill();
    let command = replacement(&cluster.members[2], ids[2]);
    replace(&mut cluster, 2, &command).await;
    assert_serves_value(&cluster.members[2]).await;
    step(&cluster, &["endpoint", "health"]).await;
}

/// Regression: a learner accepts no login, so the command waited for its status until the timeout.
#[tokio::test]
async fn member_is_replaced_in_a_cluster_with_users() {
    let mut cluster = Cluster::start(3, &["--bcrypt-cost=4"]).await;
    let ids = write_value(&cluster).await;
    auth::enable(&mut cluster.clients().await, &[]).await;
    cluster.members[2].terminate().await;
    let user = format!("--user=root:{}", auth::PASSWORD);
    let mut command = replacement(&cluster.members[2], ids[2]);
    command.push(user.clone());
    replace(&mut cluster, 2, &command).await;
    // The new member is needed for the quorum.
    cluster.members[0].terminate().await;
    let read = ["get", "k", "--print-value-only", &user];
    wait_until("it serves", async || {
        attempt(&cluster, &read).await == (0, format!("{VALUE}\n"))
    })
    .await;
}

#[tokio::test]
async fn alarm_without_a_majority_ends_when_the_differing_member_is_replaced() {
    let mut cluster = Cluster::start(2, &["--corrupt-check-time=400ms"]).await;
    let ids = write_value(&cluster).await;
    cluster.members[1].terminate().await;
    corrupt_value(&cluster.members[1].data_dir, VALUE.as_bytes());
    cluster.members[1].restart().await;
    let mut clients = cluster.clients().await;
    wait_until("the alarm is raised", async || {
        alarms(&mut clients)
            .await
            .is_some_and(|raised| !raised.is_empty())
    })
    .await;
    refused_step(
        &cluster,
        &["doctor"],
        "Otherwise replace the member that differs",
    )
    .await;

    // Of two members, the old one must run until it is removed.
    step(&cluster, &["member", "remove", "m2"]).await;
    wait_until("the removed member stops", async || {
        cluster.members[1].exited().is_some()
    })
    .await;
    // The member may have stopped before it applied its removal. Then the other member reports the
    // removal again, and the advice has other words.
    refusal(&mut cluster.members[1]).await;
    let log = cluster.members[1].log_of_this_run();
    let advice = if log.contains("it stops when most other members have confirmed") {
        "must be added as a new member with an empty data directory"
    } else {
        "to add it again, move its data directory away"
    };
    assert!(log.contains(advice), "{log}");
    let command = replacement(&cluster.members[1], ids[1]);
    replace(&mut cluster, 1, &command).await;
    step(&cluster, &["alarm", "disarm"]).await;
    assert_serves_value(&cluster.members[1]).await;
}
