//! `quorate backup undo` writes an earlier state of a prefix back into the running cluster.

use std::{collections::BTreeMap, process::Stdio};

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
};
use tokio::io::AsyncReadExt;

use super::hash;
use crate::common::{
    Cluster, auth, backup::Backup, command, put, put_all, range_all, storage::compact_all,
};

#[tokio::test]
async fn undo_writes_a_prefix_back_and_spares_keys_that_change_meanwhile() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    put_all(
        &clients,
        (100..400).map(|i| (format!("app/{i}"), "v".repeat(1000))),
    )
    .await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest { id: 5, ttl: 900 })
        .await
        .unwrap();
    clients
        .kv
        .put(PutRequest {
            lease: 5,
            ..auth::put("app/held")
        })
        .await
        .unwrap();
    let point = format!("--rev={}", put(&mut clients, "other", "old").await);
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    clients
        .kv
        .delete_range(DeleteRangeRequest {
            key: "app/".into(),
            range_end: "app0".into(),
            prev_kv: false,
        })
        .await
        .unwrap();
    clients
        .lease
        .lease_revoke(LeaseRevokeRequest { id: 5 })
        .await
        .unwrap();
    put_all(
        &clients,
        ["other", "app/new", "app/101"].map(|key| (key.into(), "new".into())),
    )
    .await;
    compact_all(&mut clients).await;
    let undo = |more: &[&str]| {
        backup.command(
            &cluster.endpoints(),
            "restore",
            &[
                &[&point, "--prefix=app/", "--into-cluster", "--show-values"],
                more,
            ]
            .concat(),
        )
    };

    let before = hash(&mut clients, 0).await;
    let shown = command::stdout(&mut undo(&["--dry-run"])).await;
    assert!(
        shown.contains("added app/100\n")
            && shown.contains("changed app/101\n-new\n")
            && !shown.contains("app/new"),
        "{shown}"
    );
    let unconfirmed = command::output(&mut undo(&[])).await;
    assert!(
        unconfirmed.status.code() == Some(7)
            && String::from_utf8_lossy(&unconfirmed.stderr).contains("confirm that with --yes"),
        "{unconfirmed:?}"
    );
    assert_eq!(hash(&mut clients, 0).await, before);

    // The differences do not fit into the pipe. So the command has compared, but not written, until
    // they are read.
    let mut child = undo(&["--yes"])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdout.as_mut().unwrap().read_u8().await.unwrap();
    put_all(
        &clients,
        ["app/100", "app/101"].map(|key| (key.into(), "meanwhile".into())),
    )
    .await;
    let output = child.wait_with_output().await.unwrap();
    assert!(
        output.status.code() == Some(7)
            && String::from_utf8_lossy(&output.stderr).contains("299 of 301 keys written"),
        "{output:?}"
    );
    let all: BTreeMap<_, _> = range_all(&mut clients)
        .await
        .unwrap()
        .kvs
        .into_iter()
        .map(|kv| (kv.key.to_vec(), kv))
        .collect();
    let values = ["app/100", "app/101", "app/102", "app/new", "other"]
        .map(|key| all[key.as_bytes()].value.clone());
    assert_eq!(
        values,
        ["meanwhile", "meanwhile", &"v".repeat(1000), "new", "new"].map(|value| value.to_owned())
    );
    let history = ["log", "app/102", "--output=json"];
    let history = command::stdout(&mut command::quorate(&cluster.endpoints(), &history)).await;
    assert!(history.contains("\"undo\""), "{history}");
    let lease = format!("{:x}", all[&b"app/held"[..]].lease);
    assert!(
        command::stdout(&mut command::etcdctl(
            &cluster.endpoints(),
            &["lease", "timetolive", &lease]
        ))
        .await
        .contains("TTL(900s)")
    );

    // The value is the same, but the key would expire.
    clients
        .kv
        .put(PutRequest {
            value: all[&b"app/102"[..]].value.clone(),
            lease: all[&b"app/held"[..]].lease,
            ..auth::put("app/102")
        })
        .await
        .unwrap();
    assert!(
        command::stdout(&mut undo(&["--delete-added", "--yes"]))
            .await
            .contains("changed app/102")
    );
    assert_eq!(
        (
            command::stdout(&mut undo(&["--delete-added"])).await,
            range_all(&mut clients).await.unwrap().count
        ),
        (String::new(), 302)
    );
}

#[tokio::test]
async fn undo_into_a_quota_is_refused_before_its_first_write() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    put(&mut clients, "app/a", "").await;
    let point = format!("--rev={}", put(&mut clients, "app/b", "").await);
    backup.follow(&endpoints, &[]).await.stop(&backup).await;
    for args in [
        &["del", "--prefix", "app/"][..],
        &["quota", "set", "app/", "--keys=1"],
    ] {
        command::stdout(&mut command::quorate(&endpoints, args)).await;
    }
    let args = [&point, "--all", "--into-cluster", "--yes"];
    let mut undo = backup.command(&endpoints, "restore", &args);
    let refused = undo.stdin(Stdio::null()).output().await.unwrap();
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(
        error.contains("its quota allows 1; nothing was changed"),
        "{error}"
    );
}
