//! A full quota or disk: clients delete half of the keys and can write again, without an operator.

use std::fs;

use crate::common::{
    Cluster,
    http::metric,
    installers::wait_for_log,
    put,
    storage::{alarms, compact_all, delete_op, fill, put_batch, put_op, run, txn},
    wait_until,
};

#[tokio::test]
async fn alarm_ends_after_every_second_key_is_deleted() {
    let cluster = Cluster::start(
        1,
        &[
            "--quota-backend-bytes=2000000",
            "--compression=false",
            "--auto-compaction-retention=1s",
        ],
    )
    .await;
    let mut clients = cluster.clients().await;
    let batches = fill(&mut clients).await;
    assert_eq!(alarms(&mut clients).await.unwrap().len(), 1);
    wait_until("a warning", async || {
        cluster.members[0].log_text().contains("80 % of its quota")
    })
    .await;
    let log = cluster.members[0].log_text();
    let warning = log.lines().find(|line| line.contains("80 % of its quota"));
    let warning: serde_json::Value = serde_json::from_str(warning.unwrap()).unwrap();
    assert!(
        warning["charged"].as_u64().unwrap() >= 1_600_000,
        "{warning}"
    );
    for batch in 0..batches {
        txn(
            &mut clients,
            (0..100)
                .step_by(2)
                .map(|at| delete_op(format!("{batch:04}/{at:02}"))),
        )
        .await
        .unwrap();
    }
    wait_until("the alarm ends", async || {
        alarms(&mut clients).await == Some(vec![])
    })
    .await;
    assert!(put_batch(&mut clients, batches).await);
}

/// Regression: the alarm ended only after a compaction, but there was nothing to compact.
#[tokio::test]
async fn alarm_for_one_large_put_ends() {
    let cluster = Cluster::start(1, &["--quota-backend-bytes=53248"]).await;
    let mut clients = cluster.clients().await;
    assert!(!put_batch(&mut clients, 0).await);
    wait_until("the alarm ends", async || {
        alarms(&mut clients).await == Some(vec![])
    })
    .await;
    txn(&mut clients, [put_op("small", "")]).await.unwrap();
}

/// Regression: compactions left pages three quarters empty, and new records could not use the gaps.
#[tokio::test]
async fn gaps_of_compacted_records_are_reused() {
    let cluster = Cluster::start(1, &["--compression=false"]).await;
    let mut clients = cluster.clients().await;
    for batch in 0..40 {
        assert!(put_batch(&mut clients, batch).await);
    }
    compact_all(&mut clients).await;
    let full = clients.status().await.unwrap().db_size_in_use;
    for batch in 0..40 {
        txn(
            &mut clients,
            (0..100)
                .step_by(2)
                .map(|at| put_op(format!("{batch:04}/{at:02}"), [1; 700])),
        )
        .await
        .unwrap();
    }
    compact_all(&mut clients).await;
    wait_until("the pages are full", async || {
        clients.status().await.unwrap().db_size_in_use < full + full / 6
    })
    .await;
}

/// Regression: the index counted for the space quota, so that small keys filled it much earlier
/// than in etcd.
#[tokio::test]
async fn quota_holds_as_many_small_keys_as_in_etcd() {
    // etcd 3.7.5 needs 188 bytes for each of these keys.
    let quota = 2_000_000;
    let in_etcd = 2_000_000 / 188;
    let cluster = Cluster::start(
        1,
        &[
            &format!("--quota-backend-bytes={quota}"),
            "--compression=false",
        ],
    )
    .await;
    let mut clients = cluster.clients().await;
    let mut keys = 0;
    let pair = |number: u32| put_op(format!("/{:08x}{:062}", number.reverse_bits(), 0), [1; 50]);
    while keys < 2 * in_etcd && txn(&mut clients, (keys..keys + 50).map(pair)).await.is_ok() {
        keys += 50;
    }
    assert_eq!(alarms(&mut clients).await.unwrap().len(), 1);
    assert!(
        (in_etcd - 100..in_etcd + in_etcd / 10).contains(&keys),
        "{keys} keys, {in_etcd} in etcd"
    );
    assert!(clients.status().await.unwrap().db_size_in_use > quota);
}

/// Regression: the deletes that a compaction keeps filled the metric, and `doctor` called that
/// critical.
#[tokio::test]
async fn quota_is_unused_after_all_keys_are_deleted() {
    let cluster = Cluster::start(1, &["--quota-backend-bytes=1000000"]).await;
    let mut clients = cluster.clients().await;
    for batch in 0..30 {
        txn(
            &mut clients,
            (0..100).map(|at| put_op(format!("{batch:04}/{at:0100}"), "")),
        )
        .await
        .unwrap();
    }
    run(&cluster, "del 0 --prefix").await.unwrap();
    compact_all(&mut clients).await;
    wait_until("the metric shows it", async || {
        let endpoint = cluster.members[0].endpoint();
        metric(&endpoint, "quorate_quota_used_percent").await < 10.0
    })
    .await;
}

/// Regression: the unused pages of the removed file counted as space, and each put was confirmed.
#[tokio::test]
async fn member_whose_directory_was_removed_refuses_puts_and_can_be_saved() {
    let cluster = Cluster::start(1, &["--compression=false"]).await;
    let member = &cluster.members[0];
    let mut clients = cluster.clients().await;
    for _ in 0..8 {
        put(&mut clients, "k", vec![b'v'; 1_000_000]).await;
    }
    put(&mut clients, "k", "last").await;
    compact_all(&mut clients).await;

    fs::remove_dir_all(&member.data_dir).unwrap();

    wait_until("the member has no space", async || {
        metric(&member.endpoint(), "quorate_disk_usable_bytes").await == 0.0
    })
    .await;
    let refused = txn(&mut clients, [put_op("k", "lost")]).await.unwrap_err();
    assert!(refused.message().contains("space exceeded"), "{refused}");
    wait_for_log(member, "was removed or moved").await;
    let backup = cluster.dir().join("rescued.db");
    let save = format!("snapshot save {}", backup.display());
    run(&cluster, &save).await.unwrap();
    let saved = fs::read(backup).unwrap();
    assert!(saved.windows(4).any(|bytes| bytes == b"last"));
}
