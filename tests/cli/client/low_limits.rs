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
    let undo = [moment.as_str(), "--prefix=/a/", "--into-cluster"];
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

/// Counts the keys below `/a`, `/b` and `/c`, and checks the sizes of their values.
async fn counts(cluster: &Cluster) -> [usize; 3] {
    let all = range_all(&mut cluster.clients().await).await.unwrap().kvs;
    assert!(all.iter().all(|kv| kv.value.len() == VALUE_BYTES));
    [b"/a/", b"/b/", b"/c/"]
        .map(|prefix| all.iter().filter(|kv| kv.key.starts_with(prefix)).count())
}
