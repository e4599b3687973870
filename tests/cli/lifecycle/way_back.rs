//! In etcd mode, the space quota counts the file that etcd gets back.
//! `tests/external/etcd/way_back.rs` starts etcd on it.

use quorate_proto::{
    etcdserverpb::DeleteRangeRequest,
    storage::{NewMember, storage_client::StorageClient},
};

use super::data_dir::on_etcds_files;
use crate::common::{
    Clients, Cluster, LONG_ELECTION_TIMEOUT, connect,
    migration::{text, value_sizes_around_pages},
    remedies::{refused_step, step},
    storage::{NO_SPACE, alarms, compact_all, put_op, txn},
    wait_until,
};

const QUOTA_BYTES: usize = 3_000_000;

async fn start() -> Cluster {
    let mut cluster = on_etcds_files(&[
        &format!("--quota-backend-bytes={QUOTA_BYTES}"),
        LONG_ELECTION_TIMEOUT,
    ]);
    cluster.members[0].restart().await;
    cluster
}

/// Writes values of these sizes in turn, until the space quota is full. A request has about 1 % of
/// it.
async fn fill(clients: &mut Clients, sizes: &[usize]) {
    let per_request = (QUOTA_BYTES / 100 / (sizes[0] + 100)).clamp(1, 128);
    let mut puts = sizes
        .iter()
        .cycle()
        .zip(0..)
        .map(|(size, key)| put_op(format!("k{key:07}"), vec![b'v'; *size]));
    for _ in 0..1000 {
        if let Err(refusal) = txn(clients, puts.by_ref().take(per_request)).await {
            return assert_eq!(refusal.message(), NO_SPACE);
        }
    }
    panic!("no write was refused");
}

/// Returns the size of etcd's database after the way back, in percent of the space quota.
async fn exported_percent(mut cluster: Cluster) -> usize {
    cluster.members[0].terminate().await;
    let data_dir = &cluster.members[0].data_dir;
    step(
        &cluster,
        &["migrate", "export", "--in-place", text(data_dir)],
    )
    .await;
    data_dir.join("member/snap/db").metadata().unwrap().len() as usize * 100 / QUOTA_BYTES
}

/// Regression: values of 2,100 bytes filled twice the space quota in etcd.
#[tokio::test]
async fn full_quota_is_the_size_of_the_exported_database() {
    for sizes in value_sizes_around_pages() {
        let cluster = start().await;
        fill(&mut cluster.clients().await, &sizes).await;
        let percent = exported_percent(cluster).await;
        assert!(
            (94..=100).contains(&percent),
            "{percent} % with values of {sizes:?} bytes"
        );
    }
}

/// Regression: the deletes that a compaction keeps did not count, but etcd got them.
#[tokio::test]
async fn deletes_and_a_compaction_free_what_they_free_in_etcd() {
    let cluster = start().await;
    let mut clients = cluster.clients().await;
    fill(&mut clients, &[50]).await;
    let all = DeleteRangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        prev_kv: false,
    };
    clients.kv.delete_range(all).await.unwrap();
    compact_all(&mut clients).await;
    wait_until("the alarm ends", async || {
        alarms(&mut clients).await == Some(vec![])
    })
    .await;
    fill(&mut clients, &[2100]).await;
    let percent = exported_percent(cluster).await;
    assert!((94..=100).contains(&percent), "{percent} %");
}

#[tokio::test]
async fn members_that_etcd_does_not_know_are_refused() {
    let cluster = start().await;
    let add = ["member", "add", "s", "--standby", "--peer-urls=http://s:1"];
    refused_step(&cluster, &add, "migrate finish").await;
    let request = NewMember {
        peer_urls: vec!["http://w:1".into()],
    };
    let mut storage = StorageClient::new(connect(&cluster.members[0].endpoint()).await);
    let refusal = storage.add_witness(request).await.unwrap_err();
    assert!(refusal.message().contains("migrate finish"), "{refusal}");
}
