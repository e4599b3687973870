//! Snapshots in etcd's file format: saved from a running member, restored to new clusters.

use std::{io::Read, path::Path};

use flate2::read::GzDecoder;
use quorate_proto::etcdserverpb::{CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest};

use crate::common::{
    Clients, Cluster, Member, ServerCommand,
    blocking::{make_dir, quorate},
    put, range_all,
};

const LEASE: i64 = 4711;

/// Starts a new cluster of this size from a snapshot.
pub async fn restored(snapshot: &Path, size: usize) -> Cluster {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), size, &[]);
    let command = ["etcdutl", "snapshot", "restore", snapshot.to_str().unwrap()];
    cluster.members.iter().for_each(|member| make_dir(&command, member));
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    cluster
}

#[tokio::test]
async fn restored_clusters_have_the_data_of_the_snapshot() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    clients.lease.lease_grant(LeaseGrantRequest { id: LEASE, ttl: 3600 }).await.unwrap();
    let held = PutRequest { key: "held".into(), value: "by a lease".into(), lease: LEASE, ..PutRequest::default() };
    clients.kv.put(held).await.unwrap();
    for number in 0..300 {
        put(&mut clients, format!("k{}", number % 100), vec![b'v'; number * 20]).await;
    }
    put(&mut clients, vec![b'l'; 600], "a long key").await;
    let deleted = DeleteRangeRequest { key: "k1".into(), range_end: "k2".into(), ..DeleteRangeRequest::default() };
    clients.kv.delete_range(deleted).await.unwrap();
    clients.kv.compact(CompactionRequest { revision: 150, physical: false }).await.unwrap();
    // The last write before the snapshot is in it.
    let revision = put(&mut clients, "last", "write").await;

    let path = cluster.dir().join("snapshot.db");
    let saved = quorate(&["etcdctl", "--endpoints", &cluster.endpoints()[0], "snapshot", "save", path.to_str().unwrap()]);
    assert_eq!(saved, format!("Snapshot saved at {}\nServer version 3.7.0\n", path.display()));
    let status: serde_json::Value =
        serde_json::from_str(&quorate(&["etcdutl", "snapshot", "status", path.to_str().unwrap(), "-w", "json"])).unwrap();
    let expected = range_all(&mut clients).await.unwrap();
    assert_eq!((&status["revision"], &status["totalKey"]), (&revision.into(), &expected.count.into()));
    let hash = clients.hash_kv(0).await.unwrap();
    let of_file = quorate(&["etcdutl", "hashkv", path.to_str().unwrap()]);
    assert_eq!(of_file, format!("{}, {revision}, 150\n", hash.hash));

    for size in [1, 3] {
        let restored = restored(&path, size).await;
        for member in &restored.members {
            let mut clients = Clients::to(&member.endpoint()).await;
            let found = range_all(&mut clients).await.unwrap();
            assert_eq!((found.kvs, found.count), (expected.kvs.clone(), expected.count));
            assert_eq!(clients.hash_kv(revision).await.unwrap().hash, hash.hash);
        }
        let mut clients = restored.clients().await;
        let asked = LeaseTimeToLiveRequest { id: LEASE, keys: true };
        assert_eq!(clients.lease.lease_time_to_live(asked).await.unwrap().into_inner().keys, ["held"]);
        assert_eq!(put(&mut clients, "next", "write").await, revision + 1);
    }
}

#[tokio::test]
async fn snapshot_of_etcd_can_be_restored() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("snapshot.db");
    let mut bytes = Vec::new();
    GzDecoder::new(&include_bytes!("data/etcd/plain-snapshot.db.gz")[..]).read_to_end(&mut bytes).unwrap();
    std::fs::write(&path, bytes).unwrap();
    let restored = restored(&path, 1).await;
    let mut clients = restored.clients().await;
    // What etcd answered.
    assert_eq!(clients.hash_kv(68).await.unwrap().hash, 1_748_004_088);
    assert_eq!(range_all(&mut clients).await.unwrap().count, 15);
}
