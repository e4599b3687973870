//! A full quota or disk: clients delete half of the keys and can write again, without an operator.

use std::env;

use super::{NO_SPACE, WITHIN, alarms, compact_all, delete_op, put_op, run, txn};
use crate::{
    common::{Clients, Cluster, ServerCommand, wait_until},
    faults::disk::SmallDisks,
};

async fn put_batch(clients: &mut Clients, batch: usize) -> bool {
    let written = txn(clients, (0..100).map(|at| put_op(format!("{batch:04}/{at:02}"), [0; 700]))).await;
    written.inspect_err(|status| assert_eq!(status.message(), NO_SPACE)).is_ok()
}

/// Returns the number of batches that fit.
async fn fill(clients: &mut Clients) -> usize {
    for batch in 0..2000 {
        if !put_batch(clients, batch).await {
            return batch;
        }
    }
    panic!("no write was refused");
}

#[tokio::test]
async fn alarm_ends_after_every_second_key_is_deleted() {
    let mut cluster =
        Cluster::start(1, &["--quota-backend-bytes=2000000", "--compression=false", "--auto-compaction-retention=1s"]).await;
    let mut clients = cluster.clients().await;
    let batches = fill(&mut clients).await;
    assert_eq!(alarms(&mut clients).await.unwrap().len(), 1);
    wait_until(WITHIN, "a warning", async || cluster.members[0].log_text().contains("80 % of its quota")).await;
    for batch in 0..batches {
        txn(&mut clients, (0..100).step_by(2).map(|at| delete_op(format!("{batch:04}/{at:02}")))).await.unwrap();
    }
    wait_until(WITHIN, "the alarm ends", async || alarms(&mut clients).await == Some(vec![])).await;
    assert!(put_batch(&mut clients, batches).await);

    let member = &mut cluster.members[0];
    member.terminate(WITHIN).await;
    member.add_flags(&["--quota-backend-bytes=53248"]);
    member.start();
    assert!(member.ready().await.unwrap_err().contains("--quota-backend-bytes=53248 is below the"));
}

#[tokio::test]
async fn full_disk_refuses_puts_until_keys_are_deleted() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &["--compression=false"]);
    let disk = match SmallDisks::mount(&[cluster.members[0].data_dir.clone()], 96) {
        Err(error) if env::var("CI").as_deref() != Ok("true") => {
            return eprintln!("note: no small disk on this machine: {error}");
        }
        mounted => mounted.unwrap(),
    };
    cluster.members[0].wrap_command(disk.command_prefix());
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    // Regression: the log was cut only after 256 entries, so large ones filled the disk permanently.
    for _ in 0..100 {
        txn(&mut clients, [put_op("large", vec![0; 1 << 20])]).await.unwrap();
        compact_all(&mut clients).await;
    }
    let batches = fill(&mut clients).await;
    assert!(batches > 300, "only {batches} batches fit");
    assert!(run(&cluster, "defrag").await.unwrap_err().contains("not enough disk space"));
    run(&cluster, &format!("del 0000 {:04}", batches / 2)).await.unwrap();
    compact_all(&mut clients).await;
    wait_until(WITHIN, "there is space", async || put_batch(&mut clients, batches).await).await;
}

/// Regression: the alarm ended only after a compaction, but there was nothing to compact.
#[tokio::test]
async fn alarm_for_one_large_put_ends() {
    let cluster = Cluster::start(1, &["--quota-backend-bytes=53248"]).await;
    let mut clients = cluster.clients().await;
    assert!(!put_batch(&mut clients, 0).await);
    wait_until(WITHIN, "the alarm ends", async || alarms(&mut clients).await == Some(vec![])).await;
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
        txn(&mut clients, (0..100).step_by(2).map(|at| put_op(format!("{batch:04}/{at:02}"), [1; 700]))).await.unwrap();
    }
    compact_all(&mut clients).await;
    wait_until(WITHIN, "the pages are full", async || clients.status().await.unwrap().db_size_in_use < full + full / 6).await;
}
