//! Commands on ranges: streamed reads, and the warning before a range is deleted.

use std::time::{Duration, Instant};

use crate::common::{
    Cluster,
    command::{etcdctl, output, stdout},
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
