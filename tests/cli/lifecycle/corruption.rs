//! `InitialCorruptCheck`: a member whose data differs from the other members does not serve.

use std::path::Path;

use quorate_storage::{
    backend::{Durable, Table},
    data_dir::DataDir,
};

use super::flags::try_get;
use crate::common::{Cluster, free_ports, put, wait_for};

const CHECK: &str = "--feature-gates=InitialCorruptCheck=true";

/// Changes one byte of a stored value, with a valid checksum.
pub fn corrupt_value(data_dir: &Path, value: &[u8]) {
    let dir = DataDir::open(data_dir, None).unwrap();
    let state = dir.open_state().unwrap();
    let (key, mut record) = {
        let snapshot = state.read().unwrap();
        let mut rows = snapshot
            .scan(Table::Record, &[])
            .unwrap()
            .map(|row| row.unwrap());
        let found = rows
            .find(|(_, record)| record.ends_with(value))
            .expect("the value is on the disk");
        (found.0.to_vec(), found.1.to_vec())
    };
    *record.last_mut().unwrap() ^= 1;
    state
        .commit(&mut |batch| batch.put(Table::Record, &key, &record))
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_with_different_data_does_not_serve() {
    let mut cluster = Cluster::start(3, &[CHECK]).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", "the value").await;
    let status = cluster.members[2].terminate().await;
    assert!(status.success(), "{status}");
    cluster.members[2].restart().await;
    cluster.members[2].terminate().await;

    corrupt_value(&cluster.members[2].data_dir, b"the value");
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    cluster.members[2].add_flags(&[&format!("--listen-metrics-urls=http://{metrics}")]);
    cluster.members[2].start();
    let status = wait_for("the member exits", async || {
        // The member must not report that it is ready before it exits.
        let answer = try_get(&metrics, "/readyz").unwrap_or_default();
        assert!(!answer.starts_with("HTTP/1.1 200"), "{answer}");
        cluster.members[2].exited()
    })
    .await;
    let log = cluster.members[2].log_text();
    assert_eq!(status.code(), Some(1), "{log}");
    let last = log.lines().last().unwrap();
    assert!(
        last.contains("found data inconsistency with peers: at revision 2 the hash is"),
        "{last}"
    );
    // The other members still serve.
    put(&mut clients, "key", "another").await;
}
