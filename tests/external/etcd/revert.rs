//! `revert` takes back a revision of etcd, which has no times.

use super::real_etcd;
use crate::common::{
    range_all,
    storage::{compact_all, delete_op, put_op, run, txn},
};

#[tokio::test]
async fn revision_of_etcd_is_reverted() {
    let cluster = real_etcd().await;
    let clients = &mut cluster.clients().await;
    let good = [put_op("/a", "1"), put_op("/b", "1")];
    txn(clients, good).await.unwrap();
    let mixed = [put_op("/a", "2"), delete_op("/b"), put_op("/c", "2")];
    let line = format!("revert {} --yes", txn(clients, mixed).await.unwrap());

    run(&cluster, &line).await.unwrap();
    let kvs = range_all(clients).await.unwrap().kvs;
    let pairs: Vec<_> = kvs.iter().map(|kv| [&kv.key, &kv.value]).collect();
    assert_eq!(pairs, [["/a", "1"], ["/b", "1"]]);

    let error = run(&cluster, "revert --all --to=1m").await.unwrap_err();
    assert!(error.contains("Give a revision"), "{error}");
    compact_all(clients).await;
    let error = run(&cluster, &line).await.unwrap_err();
    assert!(error.contains("quorate backup restore"), "{error}");
}
