//! A full quota or disk: clients delete half of the keys and can write again, without an operator.

use crate::common::{
    Cluster,
    storage::{alarms, compact_all, delete_op, fill, put_batch, put_op, txn},
    wait_until,
};

#[tokio::test]
async fn alarm_ends_after_every_second_key_is_deleted() {
    let mut cluster =
        Cluster::start(1, &["--quota-backend-bytes=2000000", "--compression=false", "--auto-compaction-retention=1s"]).await;
    let mut clients = cluster.clients().await;
    let batches = fill(&mut clients).await;
    assert_eq!(alarms(&mut clients).await.unwrap().len(), 1);
    wait_until("a warning", async || cluster.members[0].log_text().contains("80 % of its quota")).await;
    for batch in 0..batches {
        txn(&mut clients, (0..100).step_by(2).map(|at| delete_op(format!("{batch:04}/{at:02}")))).await.unwrap();
    }
    wait_until("the alarm ends", async || alarms(&mut clients).await == Some(vec![])).await;
    assert!(put_batch(&mut clients, batches).await);

    let member = &mut cluster.members[0];
    member.terminate().await;
    member.add_flags(&["--quota-backend-bytes=53248"]);
    member.start();
    assert!(member.ready().await.unwrap_err().contains("--quota-backend-bytes=53248 is below the"));
}

/// Regression: the alarm ended only after a compaction, but there was nothing to compact.
#[tokio::test]
async fn alarm_for_one_large_put_ends() {
    let cluster = Cluster::start(1, &["--quota-backend-bytes=53248"]).await;
    let mut clients = cluster.clients().await;
    assert!(!put_batch(&mut clients, 0).await);
    wait_until("the alarm ends", async || alarms(&mut clients).await == Some(vec![])).await;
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
    wait_until("the pages are full", async || clients.status().await.unwrap().db_size_in_use < full + full / 6).await;
}
