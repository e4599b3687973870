//! Snapshots in etcd's file format and native ones: saved from a running member, restored to new
//! clusters.

use std::{fs, io::Read, path::Path};

use flate2::read::GzDecoder;
use quorate_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest,
};

use crate::common::{
    Clients, Cluster, Member, ServerCommand,
    auth::{self, PASSWORD},
    blocking::{make_dir, quorate},
    put, range_all,
    storage::run,
};

const LEASE: i64 = 4711;

/// Starts a new cluster of this size from a snapshot.
pub async fn restored(snapshot: &Path, size: usize) -> Cluster {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), size, &[]);
    let command = ["etcdutl", "snapshot", "restore", snapshot.to_str().unwrap()];
    cluster
        .members
        .iter()
        .for_each(|member| make_dir(&command, member));
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    cluster
}

#[tokio::test]
async fn restored_clusters_have_the_data_of_the_snapshot() {
    save_and_restore("--native=false").await;
}

#[tokio::test]
async fn restored_clusters_have_the_data_of_a_native_snapshot() {
    save_and_restore("--native").await;
}

/// Saves a snapshot with this flag, and compares it and clusters of one and three with its source.
async fn save_and_restore(format: &str) {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest {
            id: LEASE,
            ttl: 3600,
        })
        .await
        .unwrap();
    let held = PutRequest {
        key: "held".into(),
        value: "by a lease".into(),
        lease: LEASE,
        ..PutRequest::default()
    };
    clients.kv.put(held).await.unwrap();
    for number in 0..300 {
        put(
            &mut clients,
            format!("k{}", number % 100),
            vec![b'v'; number * 20],
        )
        .await;
    }
    put(&mut clients, vec![b'l'; 600], "a long key").await;
    let deleted = DeleteRangeRequest {
        key: "k1".into(),
        range_end: "k2".into(),
        ..DeleteRangeRequest::default()
    };
    clients.kv.delete_range(deleted).await.unwrap();
    clients
        .kv
        .compact(CompactionRequest {
            revision: 150,
            physical: false,
        })
        .await
        .unwrap();
    // The last write before the snapshot is in it.
    let revision = put(&mut clients, "last", "write").await;

    let path = cluster.dir().join("snapshot.db");
    let saved = quorate(&[
        "etcdctl",
        "--endpoints",
        &cluster.endpoints()[0],
        "snapshot",
        "save",
        format,
        path.to_str().unwrap(),
    ]);
    assert_eq!(
        saved,
        format!(
            "Snapshot saved at {}\nServer version 3.7.0\n",
            path.display()
        )
    );
    let is_native = fs::read(&path).unwrap().starts_with(b"quorate snapshot");
    assert_eq!(is_native, format == "--native");
    let status: serde_json::Value = serde_json::from_str(&quorate(&[
        "etcdutl",
        "snapshot",
        "status",
        path.to_str().unwrap(),
        "-w",
        "json",
    ]))
    .unwrap();
    let expected = range_all(&mut clients).await.unwrap();
    assert_eq!(
        (&status["revision"], &status["totalKey"]),
        (&revision.into(), &expected.count.into())
    );
    let hash = clients.hash_kv(0).await.unwrap();
    let of_file = quorate(&["etcdutl", "hashkv", path.to_str().unwrap()]);
    assert_eq!(of_file, format!("{}, {revision}, 150\n", hash.hash));

    for size in [1, 3] {
        let restored = restored(&path, size).await;
        for member in &restored.members {
            let mut clients = Clients::to(&member.endpoint()).await;
            let found = range_all(&mut clients).await.unwrap();
            assert_eq!(
                (found.kvs, found.count),
                (expected.kvs.clone(), expected.count)
            );
            assert_eq!(clients.hash_kv(revision).await.unwrap().hash, hash.hash);
        }
        let mut clients = restored.clients().await;
        let asked = LeaseTimeToLiveRequest {
            id: LEASE,
            keys: true,
        };
        assert_eq!(
            clients
                .lease
                .lease_time_to_live(asked)
                .await
                .unwrap()
                .into_inner()
                .keys,
            ["held"]
        );
        assert_eq!(put(&mut clients, "next", "write").await, revision + 1);
    }
}

#[tokio::test]
async fn snapshot_of_etcd_can_be_restored() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("snapshot.db");
    let mut bytes = Vec::new();
    GzDecoder::new(&include_bytes!("data/etcd/plain-snapshot.db.gz")[..])
        .read_to_end(&mut bytes)
        .unwrap();
    fs::write(&path, bytes).unwrap();
    let restored = restored(&path, 1).await;
    let mut clients = restored.clients().await;
    // What etcd answered.
    assert_eq!(clients.hash_kv(68).await.unwrap().hash, 1_748_004_088);
    assert_eq!(range_all(&mut clients).await.unwrap().count, 15);
}

#[tokio::test]
async fn native_snapshot_keeps_users_but_not_their_tokens() {
    let cluster = auth::cluster(1, &[], &[]).await;
    let old_token = auth::log_in(&mut cluster.clients().await, "root").await;
    let path = cluster.dir().join("native.db");
    let save = |user| {
        format!(
            "snapshot save --native {} --user={user}:{PASSWORD}",
            path.display()
        )
    };
    let refusal = run(&cluster, &save("alice")).await.unwrap_err();
    assert!(refusal.contains("permission denied"), "{refusal}");
    run(&cluster, &save("root")).await.unwrap();

    let restored = restored(&path, 1).await;
    let mut clients = restored.clients().await;
    let new_token = auth::log_in(&mut clients, "root").await;
    let put_with = |token| auth::with_token(token, auth::put("key"));
    clients.kv.put(put_with(&new_token)).await.unwrap();
    let refusal = auth::refused(clients.kv.put(put_with(&old_token)).await);
    assert!(refusal.contains("invalid auth token"), "{refusal}");
}

#[tokio::test]
async fn changed_native_snapshot_is_refused_by_all_commands() {
    let cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "key", "value").await;
    let [path, to] = ["native.db", "restored"].map(|name| cluster.dir().join(name));
    run(
        &cluster,
        &format!("snapshot save --native {}", path.display()),
    )
    .await
    .unwrap();
    let saved = fs::read(&path).unwrap();
    let mut changed = saved.clone();
    changed[saved.len() - 40] ^= 1;

    let data_dir = format!("--data-dir={}", to.display());
    for contents in [&changed, &saved[..saved.len() - 1], &saved[..20]] {
        fs::write(&path, contents).unwrap();
        for command in [
            "snapshot status",
            "snapshot hashkv",
            "diff --from-snapshot",
            &format!("snapshot restore {data_dir} --skip-hash-check"),
            &format!("migrate export {data_dir}-etcd"),
        ] {
            let line = format!("{command} {}", path.display());
            let refusal = run(&cluster, &line).await.unwrap_err();
            assert!(refusal.contains("does not match its checksum"), "{refusal}");
        }
    }
    assert!(!to.exists());
}

#[tokio::test]
async fn backup_keeps_prefix_quotas_and_a_raised_revision() {
    keep_prefix_quotas_and_a_raised_revision("snapshot save").await;
}

#[tokio::test]
async fn native_backup_keeps_prefix_quotas_and_a_raised_revision() {
    keep_prefix_quotas_and_a_raised_revision("snapshot save --native").await;
}

async fn keep_prefix_quotas_and_a_raised_revision(save: &str) {
    let first = Cluster::single().await;
    let revision = put(&mut first.clients().await, "/a/1", "v").await;
    run(&first, "quota set /a/ --keys=2").await.unwrap();
    run(&first, "quota set --name=ann --rate=7").await.unwrap();
    let path = first.dir().join("first.db");
    run(&first, &format!("{save} {}", path.display()))
        .await
        .unwrap();

    let mut second = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    make_dir(
        &[
            "snapshot",
            "restore",
            path.to_str().unwrap(),
            "--bump-revision=1000",
            "--mark-compacted",
        ],
        &second.members[0],
    );
    second.members[0].restart().await;
    let path = first.dir().join("second.db");
    run(&second, &format!("{save} {}", path.display()))
        .await
        .unwrap();
    let status: serde_json::Value = serde_json::from_str(&quorate(&[
        "etcdutl",
        "snapshot",
        "status",
        path.to_str().unwrap(),
        "-w",
        "json",
    ]))
    .unwrap();
    assert_eq!(status["revision"], revision + 1000);

    let third = restored(&path, 1).await;
    assert_eq!(
        third.clients().await.hash_kv(0).await.unwrap().hash,
        second.clients().await.hash_kv(0).await.unwrap().hash
    );
    assert_eq!(
        range_all(&mut third.clients().await).await.unwrap().count,
        1
    );
    assert!(
        run(&third, "du -o csv")
            .await
            .unwrap()
            .contains("(total),1,")
    );
    run(&third, "put /a/2 v").await.unwrap();
    assert!(
        run(&third, "put /a/3 v")
            .await
            .unwrap_err()
            .contains("prefix quota exceeded")
    );
    let quotas = run(&second, "quota list -o csv").await.unwrap();
    assert!(quotas.ends_with(",ann,7\n"), "{quotas}");
}

/// Regression test: the first state file reserved nearly all of the address space.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs `ulimit -v`")]
async fn restore_and_defragmentation_work_in_a_limited_address_space() {
    let limit = |gibibytes: u64| {
        vec![
            "bash".into(),
            "-c".into(),
            format!("ulimit -v {}; exec \"$@\"", gibibytes << 20),
            "-".into(),
        ]
    };
    let cluster = Cluster::start_with(&ServerCommand::under_test().behind(limit(20)), 1, &[]).await;
    put(&mut cluster.clients().await, "k", "v").await;
    run(&cluster, "defrag").await.unwrap();
    let [backup, to] =
        ["backup.db", "restored"].map(|name| cluster.dir().join(name).display().to_string());
    run(&cluster, &format!("snapshot save {backup}"))
        .await
        .unwrap();
    let restore = ServerCommand::from_line(env!("CARGO_BIN_EXE_quorate")).behind(limit(3));
    let output = restore
        .with(&[
            "snapshot".into(),
            "restore".into(),
            backup,
            format!("--data-dir={to}"),
        ])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn save_chooses_a_member_that_answers_unless_a_flag_names_one() {
    let mut cluster = Cluster::stable(3, &[]).await;
    put(&mut cluster.clients().await, "key", "value").await;
    // The variable names this member first.
    cluster.members[0].kill();
    let file = cluster.dir().join("chosen.db");
    let save = format!("snapshot save {}", file.display());
    run(&cluster, &save).await.unwrap();
    let copy = restored(&file, 1).await;
    let found = range_all(&mut copy.clients().await).await.unwrap();
    assert_eq!(found.kvs.len(), 1);

    let named = format!("{save} --endpoints={}", cluster.members[1].endpoint());
    run(&cluster, &named).await.unwrap();
    let refusal = run(&cluster, &format!("etcdctl {save}")).await.unwrap_err();
    assert!(refusal.contains("one selected node"), "{refusal}");
}
