//! Commands on ranges: streamed reads, trees, and the warning before a range is deleted.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use crate::common::{
    Cluster,
    command::{etcdctl, output, quorate, stdout},
    http::begun_calls,
    put_all,
};

#[tokio::test]
async fn streamed_get_prints_the_same_output() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    // More keys than the first chunks of a stream contain.
    for i in 0..30 {
        stdout(&mut etcdctl(
            &endpoints,
            &["put", &format!("k/{i:02}"), "v"],
        ))
        .await;
    }
    for more in [
        &["-w", "fields"][..],
        &["-w", "json", "--limit=7"],
        &["--keys-only", "--order=ASCEND"],
    ] {
        let args = [&["get", "k/", "--prefix"], more].concat();
        let plain = stdout(&mut etcdctl(&endpoints, &args)).await;
        assert!(plain.len() > 30, "{plain}");
        assert_eq!(
            stdout(&mut etcdctl(
                &endpoints,
                &[&args[..], &["--stream"]].concat()
            ))
            .await,
            plain
        );
    }
}

#[tokio::test]
async fn range_delete_warns_without_the_range_flag() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    for key in ["a", "b", "c"] {
        stdout(&mut etcdctl(&endpoints, &["put", key, "v"])).await;
    }
    let start = Instant::now();
    let with_warning = output(&mut etcdctl(&endpoints, &["del", "a", "b"])).await;
    assert!(
        start.elapsed() >= Duration::from_secs(2),
        "{:?}",
        start.elapsed()
    );
    assert_eq!(with_warning.stdout, b"1\n");
    assert!(
        String::from_utf8_lossy(&with_warning.stderr).starts_with("Warning: "),
        "{with_warning:?}"
    );

    let with_flag = output(&mut etcdctl(&endpoints, &["del", "b", "d", "--range"])).await;
    assert_eq!(
        (with_flag.stdout, with_flag.stderr),
        (b"2\n".to_vec(), Vec::new())
    );
}

#[tokio::test]
async fn sorted_stream_is_refused() {
    let cluster = Cluster::single().await;
    let refusal = "RangeStream does not support custom sort orders";
    let refused = output(&mut etcdctl(
        &cluster.endpoints(),
        &["get", "k", "--prefix", "--stream", "--sort-by=VALUE"],
    ))
    .await;
    let text = String::from_utf8_lossy(&refused.stderr);
    assert!(
        refused.status.code() == Some(1)
            && text.ends_with(&format!("{refusal}\nLeave out --stream\n")),
        "{text}"
    );
}

/// Regression: each directory took a request. Here some of them end in a later page.
#[tokio::test]
async fn tree_counts_directories_of_all_sizes_with_few_requests() {
    let cluster = Cluster::single().await;
    let mut expected = BTreeMap::new();
    let mut keys = Vec::new();
    for directory in 0..600 {
        let count = if directory % 150 == 100 { 300 } else { 1 };
        expected.insert(format!("/s/{directory:03}/"), count);
        expected.insert(format!("/s/{directory:03}/in/"), count);
        keys.extend((0..count).map(|key| format!("/s/{directory:03}/in/{key}")));
    }
    expected.extend(keys.iter().map(|key| (key.clone(), 1)));
    let pairs = keys.into_iter().map(|key| (key, String::new()));
    put_all(&cluster.clients().await, pairs).await;

    let endpoints = cluster.endpoints();
    let before = begun_calls(&endpoints[0], "KV", "Range").await;
    let printed = stdout(&mut quorate(&endpoints, &["tree", "/s", "-o", "json"])).await;
    let requests = begun_calls(&endpoints[0], "KV", "Range").await - before;
    assert!(requests < 20, "{requests}");
    let rows: Vec<serde_json::Value> = serde_json::from_str(&printed).unwrap();
    let found = rows.iter().map(|row| {
        (
            row["name"].as_str().unwrap().to_owned(),
            row["keys"].as_i64().unwrap(),
        )
    });
    assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
}
