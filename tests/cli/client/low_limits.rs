//! Commands that write in batches work with a server whose limits are below the defaults.

use crate::common::{
    Cluster,
    backup::Backup,
    command::{Running, quorate, stdout},
    put_all, range_all, wait_until,
};

const KEYS: usize = 20;
const VALUE_BYTES: usize = 4000;

#[tokio::test]
async fn batches_are_split_until_the_server_accepts_them() {
    let cluster = Cluster::start(1, &["--max-txn-ops=8", "--max-request-bytes=10000"]).await;
    let endpoints = cluster.endpoints();
    let pairs = (0..KEYS).map(|number| (format!("/a/{number}"), "v".repeat(VALUE_BYTES)));
    let revision = put_all(&cluster.clients().await, pairs).await;
    let backup = Backup::local();
    backup.follow(&endpoints, &[]).await.stop(&backup).await;
    let file = cluster.dir().join("export");
    let export = stdout(&mut quorate(&endpoints, &["export", "/a/"])).await;
    std::fs::write(&file, export).unwrap();

    for (args, expected) in [
        (&["cp", "-r", "/a", "/b"][..], [KEYS, KEYS, 0]),
        (&["mv", "-r", "/a", "/c"][..], [0, KEYS, KEYS]),
        (&["import", file.to_str().unwrap()][..], [KEYS; 3]),
        (&["del", "--prefix", "/"][..], [0; 3]),
    ] {
        stdout(&mut quorate(&endpoints, args)).await;
        assert_eq!(counts(&cluster).await, expected, "{args:?}");
    }

    let moment = format!("--rev={revision}");
    let undo = [moment.as_str(), "--prefix=/a/", "--into-cluster", "--yes"];
    stdout(&mut backup.command(&endpoints, "restore", &undo)).await;
    assert_eq!(counts(&cluster).await, [KEYS, 0, 0]);

    let args = [
        "make-mirror",
        &endpoints[0],
        "--prefix=/a/",
        "--dest-prefix=/b/",
    ];
    let _mirror = Running::start(&mut quorate(&endpoints, &args));
    wait_until("the mirror has copied all keys", async || {
        counts(&cluster).await == [KEYS, KEYS, 0]
    })
    .await;
}

#[tokio::test]
async fn batches_are_split_below_the_limit_of_the_client() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let long_key = |number| format!("/a/{number}{}", "k".repeat(40_000));
    let pairs = (0..70).map(|number| (long_key(number), "v".repeat(VALUE_BYTES)));
    put_all(&cluster.clients().await, pairs).await;
    stdout(&mut quorate(&endpoints, &["cp", "-r", "/a", "/b"])).await;
    let limited = ["mv", "-r", "/b", "/c", "--max-request-bytes=200000"];
    stdout(&mut quorate(&endpoints, &limited)).await;
    let count = ["get", "/c/", "--prefix", "--count-only", "-w", "fields"];
    let counted = stdout(&mut quorate(&endpoints, &count)).await;
    assert!(counted.contains("\"Count\" : 70"), "{counted}");
}

/// Regression: with high limits, one transaction of the first copy had too many TTLs.
#[tokio::test]
async fn mirror_copies_many_short_keys_with_ttls() {
    const COUNT: usize = 30_000;
    let source = Cluster::single().await;
    let destination = Cluster::start(1, &["--max-txn-ops=10000"]).await;
    let line =
        |number| format!(r#"{{"key":"/{number:x}","value":"","expires_millis":9000000000000}}"#);
    let lines: Vec<_> = (0..COUNT).map(line).collect();
    let file = source.dir().join("export");
    std::fs::write(&file, lines.join("\n")).unwrap();
    stdout(&mut quorate(
        &source.endpoints(),
        &["import", file.to_str().unwrap()],
    ))
    .await;

    let args = [
        "make-mirror",
        "--max-txn-ops=10000",
        &destination.endpoints()[0],
    ];
    let _mirror = Running::start(&mut quorate(&source.endpoints(), &args));
    let mut clients = destination.clients().await;
    wait_until("the mirror has copied all keys", async || {
        range_all(&mut clients).await.unwrap().kvs.len() == COUNT
    })
    .await;
}

/// Counts the keys below `/a`, `/b` and `/c`, and checks the sizes of their values.
async fn counts(cluster: &Cluster) -> [usize; 3] {
    let all = range_all(&mut cluster.clients().await).await.unwrap().kvs;
    assert!(all.iter().all(|kv| kv.value.len() == VALUE_BYTES));
    [b"/a/", b"/b/", b"/c/"]
        .map(|prefix| all.iter().filter(|kv| kv.key.starts_with(prefix)).count())
}
