//! etcd cannot keep the TTLs of the HTTP keys API. No command makes such a key permanent there
//! without notice.

use std::fs;

use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::timeout,
};

use super::real_etcd;
use crate::common::{
    Cluster, DEADLINE, ServerCommand,
    backup::Backup,
    command::{Running, output, quorate},
    range_all,
    storage::run,
    wait_until,
};

const EXPORT: &str = r#"{"directory":"/a/"}
{"directory":"/a/session/","expires_millis":9999999999999}
{"key":"/a/lock","value":"1","expires_millis":9999999999999}
{"key":"/a/old","value":"1","expires_millis":1000}
{"key":"/a/plain","value":"1"}
{"key":"/a/session/key","value":"1"}
"#;

async fn keys(cluster: &Cluster) -> Vec<bytes::Bytes> {
    range_all(&mut cluster.clients().await)
        .await
        .unwrap()
        .kvs
        .into_iter()
        .map(|kv| kv.key)
        .collect()
}

fn import(cluster: &Cluster) -> String {
    let path = cluster.dir().join("keys.ndjson");
    fs::write(&path, EXPORT).unwrap();
    format!("import {}", path.display())
}

#[tokio::test]
async fn import_of_ttls_into_etcd_needs_a_choice() {
    let mut cluster = real_etcd().await;
    let import = import(&cluster);
    let error = run(&cluster, &import).await.unwrap_err();
    assert!(
        error.contains("--expiring=skip or --expiring=permanent"),
        "{error}"
    );
    assert!(keys(&cluster).await.is_empty());
    run(&cluster, &format!("{import} --expiring=skip"))
        .await
        .unwrap();
    assert_eq!(keys(&cluster).await, ["/a/plain"]);
    run(&cluster, &format!("{import} --expiring=permanent"))
        .await
        .unwrap();
    for line in ["cas /a/plain 2 --if-value=1", "mv -r /a /b", "export"] {
        run(&cluster, line).await.unwrap();
    }
    assert_eq!(
        keys(&cluster).await,
        ["/b/lock", "/b/plain", "/b/session/key"]
    );

    // Quorate is in etcd mode on that directory.
    cluster.members[0].terminate().await;
    cluster.members[0].set_command(ServerCommand::under_test());
    cluster.members[0].restart().await;
    assert!(
        run(&cluster, &import)
            .await
            .unwrap_err()
            .contains("--expiring=skip")
    );
    for line in ["cas /b/plain 3 --if-value=2", "mv -r /b /c", "export"] {
        run(&cluster, line).await.unwrap();
    }
}

#[tokio::test]
async fn undo_into_etcd_refuses_ttls_and_a_mirror_warns() {
    let (source, etcd) = tokio::join!(Cluster::single(), real_etcd());
    run(&source, &import(&source)).await.unwrap();
    let backup = Backup::local();
    backup
        .follow(&source.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    let undone = output(&mut backup.command(
        &etcd.endpoints(),
        "restore",
        &["--into-cluster", "--prefix=/a/"],
    ))
    .await;
    assert!(
        !undone.status.success() && String::from_utf8_lossy(&undone.stderr).contains("cannot keep"),
        "{undone:?}"
    );
    assert!(keys(&etcd).await.is_empty());

    let mut mirror = Running::start(&mut quorate(
        &source.endpoints(),
        &["make-mirror", &etcd.endpoints()[0]],
    ));
    let mut errors = BufReader::new(mirror.child.stderr.take().unwrap()).lines();
    let warning = timeout(DEADLINE, errors.next_line())
        .await
        .unwrap()
        .unwrap()
        .unwrap();
    assert!(warning.contains("cannot keep the TTL"), "{warning}");
    wait_until("the keys are copied", async || keys(&etcd).await.len() == 3).await;
}
