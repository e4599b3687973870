//! Data that fits the space quota of one program fits the same quota of the other.

use quorate_proto::etcdserverpb::DefragmentRequest;

use super::runbooks::start;
use crate::{
    common::{
        Cluster, ServerCommand,
        blocking::make_dir,
        http,
        migration::{text, value_sizes_around_pages},
        put, range_all,
        remedies::{refused_step, step},
        storage::{NO_SPACE, put_op, txn},
    },
    programs::{self, ETCD_RELEASES},
};

const QUOTA_BYTES: usize = 6_000_000;

async fn etcd(release: &str) -> ServerCommand {
    ServerCommand::from_line(text(&programs::etcd_release(release).await.join("etcd")))
}

/// Defragments the member. Returns what it then counts for its space quota, in percent.
async fn used_percent(cluster: &Cluster) -> usize {
    cluster
        .clients()
        .await
        .maintenance
        .defragment(DefragmentRequest {})
        .await
        .unwrap();
    let (_, page) = http::get(&cluster.members[0].endpoint(), "/metrics").await;
    let bytes = page
        .as_str()
        .unwrap()
        .lines()
        .find_map(|line| line.strip_prefix("etcd_mvcc_db_total_size_in_use_in_bytes "));
    bytes.unwrap().parse::<f64>().unwrap() as usize * 100 / QUOTA_BYTES
}

/// Writes values of these sizes in turn, until about nine tenths of the space quota are used.
async fn fill(cluster: &Cluster, sizes: &[usize]) {
    let mut clients = cluster.clients().await;
    let mut puts = sizes
        .iter()
        .cycle()
        .zip(0..)
        .map(|(size, key)| put_op(format!("k{key:07}"), vec![b'v'; *size]));
    let per_percent = (QUOTA_BYTES / 100 * sizes.len()
        / sizes.iter().map(|size| size + 60).sum::<usize>())
    .max(1);
    // A value takes at most three times its size.
    while let left @ 7.. = 95 - used_percent(cluster).await {
        let count = per_percent * left / 3;
        for first in (0..count).step_by(100) {
            txn(&mut clients, puts.by_ref().take((count - first).min(100)))
                .await
                .unwrap();
        }
    }
}

/// Regression: values of 2,100 bytes at 82 % of the quota were at 160 % in etcd.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_programs_count_the_same_size_for_values_around_each_page_boundary() {
    for (sizes, release) in value_sizes_around_pages()
        .into_iter()
        .zip(ETCD_RELEASES.into_iter().cycle())
    {
        let etcd = etcd(release).await;
        let mut cluster = Cluster::prepare(
            &etcd,
            1,
            &[
                &format!("--quota-backend-bytes={QUOTA_BYTES}"),
                "--heartbeat-interval=20",
                "--election-timeout=200",
            ],
        );
        start(&mut cluster.members, &etcd).await;
        fill(&cluster, &sizes).await;
        let mut percents = vec![used_percent(&cluster).await];
        // To Quorate, and back.
        for _ in 0..2 {
            cluster.members[0].terminate().await;
            cluster.members[0].swap(&etcd, &ServerCommand::under_test());
            cluster.members[0].restart().await;
            put(&mut cluster.clients().await, "written", "v").await;
            percents.push(used_percent(&cluster).await);
        }
        println!("etcd {release}, values of {sizes:?} bytes: {percents:?} %");
        assert!(
            percents
                .iter()
                .all(|percent| percent.abs_diff(percents[0]) <= 3)
        );
    }
}

/// After `migrate finish`, the space quota counts compressed values.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_to_a_new_cluster_names_the_quota_that_etcd_needs() {
    let etcd = etcd(ETCD_RELEASES[2]).await;
    let quota = format!("--quota-backend-bytes={QUOTA_BYTES}");
    let mut cluster = Cluster::start_with(&etcd, 1, &[&quota]).await;
    cluster.members[0].terminate().await;
    start(&mut cluster.members, &ServerCommand::under_test()).await;
    step(&cluster, &["migrate", "finish"]).await;
    let mut clients = cluster.clients().await;
    for key in 0..100 {
        put(&mut clients, key.to_string(), vec![b'v'; 100_000]).await;
    }
    let before = range_all(&mut clients).await.unwrap().kvs;
    cluster.members[0].kill();
    let from = text(&cluster.members[0].data_dir);
    refused_step(
        &cluster,
        &["migrate", "export", "--in-place", from],
        "without --in-place",
    )
    .await;

    let mut back = Cluster::prepare(&etcd, 1, &[&quota]);
    let printed = step(
        &back,
        &back.members[0].creation_flags(&["migrate", "export", from]),
    )
    .await;
    let bytes: usize = printed
        .split_once("its database has ")
        .unwrap()
        .1
        .split(' ')
        .next()
        .unwrap()
        .parse()
        .unwrap();
    back.members[0].restart().await;
    assert_eq!(
        txn(&mut back.clients().await, [put_op("k", "v")])
            .await
            .unwrap_err()
            .message(),
        NO_SPACE
    );
    back.members[0].kill();
    std::fs::remove_dir_all(&back.members[0].data_dir).unwrap();
    make_dir(&["migrate", "export", from], &back.members[0]);
    back.members[0].add_flags(&[&format!("--quota-backend-bytes={}", bytes + bytes / 10)]);
    back.members[0].restart().await;
    let mut clients = back.clients().await;
    assert!(range_all(&mut clients).await.unwrap().kvs == before);
    put(&mut clients, "k", "v").await;
}
