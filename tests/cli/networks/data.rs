//! Members that start without their data, or with the data of an earlier cluster.
//!
//! `QUORATE_TEST_NETWORK_ROUNDS` sets how many times a member loses its data.

use std::fs;

use rand::{RngExt, seq::SliceRandom};

use crate::common::{
    Clients, Cluster, Member, ServerCommand, env_number,
    faults::{
        context::RunContext,
        nemesis::EventLog,
        run::{RunClients, assert_no_findings, progress},
    },
    put, wait_for, wait_until_writable,
};

/// Waits until a member has exited, and returns its log since `before`.
async fn expect_exit(member: &mut Member, before: usize) -> String {
    let status = wait_for(&format!("{} stops", member.name), async || member.exited()).await;
    let log = member.log_text();
    assert_eq!(status.code(), Some(1), "{log}");
    log[before..].to_owned()
}

/// Member and cluster ids derive from the flags, so a new cluster can have the ids of an earlier
/// one.
///
/// Regression: all three members looked healthy, but the third lacked the new cluster's writes and
/// served old data.
#[tokio::test]
async fn member_with_data_of_an_earlier_cluster_stops() {
    let mut cluster = Cluster::start(3, &[]).await;
    let mut clients = cluster.clients().await;
    for i in 0..30 {
        put(&mut clients, format!("old{i}"), "value").await;
    }
    cluster.members.iter_mut().for_each(Member::kill);
    for member in &mut cluster.members[..2] {
        fs::remove_dir_all(&member.data_dir).unwrap();
        member.start();
    }
    for member in &mut cluster.members[..2] {
        member.ready().await.unwrap_or_else(|text| panic!("{text}"));
    }
    let mut clients = cluster.clients().await;
    for i in 0..30 {
        put(&mut clients, format!("new{i}"), "value").await;
    }

    let old = &mut cluster.members[2];
    let before = old.log_text().len();
    old.start();
    let log = expect_exit(old, before).await;
    assert!(
        log.contains("this data directory belongs to an earlier cluster"),
        "{log}"
    );
    assert!(!log.contains("ready to serve"), "{log}");

    // Follow the advice in the log.
    fs::rename(&old.data_dir, old.data_dir.with_extension("earlier")).unwrap();
    old.start();
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    wait_for("all members have the same history", async || {
        let mut hashes = Vec::new();
        for member in &cluster.members {
            let answer = Clients::to(&member.endpoint())
                .await
                .hash_kv(0)
                .await
                .ok()?;
            hashes.push((answer.hash, answer.hash_revision));
        }
        hashes
            .windows(2)
            .all(|pair| pair[0] == pair[1])
            .then_some(())
    })
    .await;
}

/// Regression: two members that had never been connected accepted each other, though their data was
/// of two different clusters with equal ids. They diverged without an error.
#[tokio::test]
async fn members_of_two_clusters_with_equal_flags_never_join() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let [first, second, third] = &mut cluster.members[..] else {
        unreachable!("there are three")
    };
    for member in [&mut *first, &mut *second] {
        member.start();
    }
    first.ready().await.unwrap_or_else(|text| panic!("{text}"));
    second.ready().await.unwrap_or_else(|text| panic!("{text}"));
    put(&mut Clients::to(&second.endpoint()).await, "old", "value").await;
    first.kill();
    second.kill();

    fs::remove_dir_all(&first.data_dir).unwrap();
    for member in [&mut *first, &mut *third] {
        member.start();
    }
    first.ready().await.unwrap_or_else(|text| panic!("{text}"));
    third.ready().await.unwrap_or_else(|text| panic!("{text}"));
    put(&mut Clients::to(&third.endpoint()).await, "new", "value").await;
    first.kill();

    // Now the two running members have never been connected.
    let before = third.log_text().len();
    second.start();
    wait_for("the third member connects to the second", async || {
        third.log_text()[before..]
            .contains("another cluster that was created with the same flags")
            .then_some(())
    })
    .await;
    first.restart().await;
    let log = expect_exit(second, 0).await;
    assert!(
        log.contains("this data directory belongs to an earlier cluster"),
        "{log}"
    );
}

/// A new cluster may use the URLs of an old cluster that still runs.
#[tokio::test]
async fn cluster_with_new_token_replaces_old_cluster() {
    let mut cluster = Cluster::start(3, &[]).await;
    wait_until_writable(&cluster.members[0].endpoint()).await;
    for member in &mut cluster.members {
        member.kill();
        fs::remove_dir_all(&member.data_dir).unwrap();
        member.add_flags(&["--initial-cluster-token=another"]);
        member.start();
    }
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    wait_until_writable(&cluster.members[2].endpoint()).await;
}

/// A member loses its data and starts before the members that know it, so at first it counts as a
/// new member.
///
/// Writes that it had acknowledged could then be lost or replaced. The checkers verify the whole
/// run.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_without_its_data_is_refused_by_later_members() {
    if ServerCommand::is_reference_server() {
        return;
    }
    let rounds = env_number("QUORATE_TEST_NETWORK_ROUNDS").unwrap_or(1);
    let seed = env_number("QUORATE_TEST_FAULT_SEED").unwrap_or_else(|| rand::rng().random());
    let mut cluster = Cluster::start(3, &[]).await;
    let mut ids = Vec::new();
    for endpoint in cluster.endpoints() {
        ids.push(
            Clients::to(&endpoint)
                .await
                .status()
                .await
                .unwrap()
                .header
                .unwrap()
                .member_id,
        );
    }
    let context = RunContext::new(cluster.endpoints(), cluster.endpoints(), ids, seed);
    let event_log = EventLog::new(context.clone());
    let run_clients = RunClients::start(&context);
    let mut findings = Vec::new();
    let mut random = context.random(1004);
    let mut orders = [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ];
    orders.shuffle(&mut random);
    for (_, order) in (0..rounds).zip(orders.into_iter().cycle()) {
        progress(&context, &order, &mut cluster, &event_log, &mut findings).await;
        event_log.note(&format!(
            "m{} loses its data and starts before the others",
            order[0] + 1
        ));
        cluster.members.iter_mut().for_each(Member::kill);
        let lost = &mut cluster.members[order[0]];
        let aside = lost.data_dir.with_extension("aside");
        fs::rename(&lost.data_dir, &aside).unwrap();
        let before = lost.log_text().len();
        lost.start();
        wait_for("the member opens its data directory", async || {
            lost.log_text()[before..]
                .contains("opened data directory")
                .then_some(())
        })
        .await;
        cluster.members[order[1]].start();
        cluster.members[order[2]].start();
        let lost = &mut cluster.members[order[0]];
        let log = expect_exit(lost, before).await;
        assert!(
            log.contains("other members know this member")
                && log.contains("quorate member replace"),
            "{log}"
        );
        progress(
            &context,
            &order[1..],
            &mut cluster,
            &event_log,
            &mut findings,
        )
        .await;

        let lost = &mut cluster.members[order[0]];
        fs::remove_dir_all(&lost.data_dir).unwrap();
        fs::rename(&aside, &lost.data_dir).unwrap();
        lost.restart().await;
    }
    progress(
        &context,
        &[0, 1, 2],
        &mut cluster,
        &event_log,
        &mut findings,
    )
    .await;
    let history = run_clients
        .finish_run(
            &context,
            &[0, 1, 2],
            &mut cluster,
            &event_log,
            None,
            &mut findings,
        )
        .await;
    assert_no_findings(&mut cluster, &event_log, &history, &findings, seed);
}
