//! Backups of a real etcd 3.7.1, and what it answered when they were taken.

use std::{io::Read, sync::Arc};

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use flate2::read::GzDecoder;
use quorate_proto::storage::Quota;
use quorate_storage::{
    backend::{Backend, Durable, DurableRead, Table, table::lease_key},
    bbolt::{Buckets, Database, measure, write},
    revision::Revision,
};
use quorate_testing::MemoryStore;
use serde_json::{Value, json};

use super::{
    EtcdFileError, Extensions, FileHash, FileStatus, export, hash_kv_of_file, import,
    status_of_file,
};
use crate::{
    lease::Lessor,
    mvcc::{MvccStore, hash_kv},
    prefix_quota::PrefixQuotas,
};

const PLAIN: &[u8] = include_bytes!("../../../../tests/cli/data/etcd/plain-snapshot.db.gz");
const USERS: &[u8] = include_bytes!("../../../../tests/cli/data/etcd/users-snapshot.db.gz");
const PLAIN_ANSWERS: &[u8] = include_bytes!("../../../../tests/cli/data/etcd/plain-expect.json.gz");
const USERS_ANSWERS: &[u8] = include_bytes!("../../../../tests/cli/data/etcd/users-expect.json.gz");

fn unpacked(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    GzDecoder::new(bytes).read_to_end(&mut out).unwrap();
    out
}

fn answers(bytes: &[u8]) -> Value {
    serde_json::from_slice::<Value>(&unpacked(bytes)).unwrap()["snapshot"].take()
}

fn imported(file: &[u8]) -> Arc<dyn Durable> {
    let store = Arc::new(MemoryStore::default());
    import(&Database::open(file).unwrap(), store.as_ref(), &mut |_| {}).unwrap();
    store
}

fn exported(store: &dyn Durable) -> Vec<u8> {
    let disk = store.read().unwrap();
    let bytes = measure(|file| export(disk.as_ref(), file)).unwrap();
    let mut file = Vec::new();
    write(&mut file, bytes, |file| export(disk.as_ref(), file)).unwrap();
    file
}

#[test]
fn backups_of_etcd_hash_as_etcd_said() {
    for (file, answers) in [
        (PLAIN, answers(PLAIN_ANSWERS)),
        (USERS, answers(USERS_ANSWERS)),
    ] {
        let file = unpacked(file);
        let file = Database::open(file.as_slice()).unwrap();
        let expected = &answers["hashkv"];
        let FileHash {
            hash,
            revision,
            compact_revision,
        } = hash_kv_of_file(&file, 0).unwrap();
        assert_eq!(expected["hash"], hash);
        assert_eq!(
            (&expected["hash_revision"], &expected["compact_revision"]),
            (&revision.into(), &compact_revision.into())
        );
        let FileStatus {
            hash,
            revision,
            keys,
            bytes,
            version,
        } = status_of_file(&file).unwrap();
        let status = json!({ "hash": hash, "revision": revision, "totalKey": keys, "totalSize": bytes, "version": version });
        assert_eq!(answers["status"], status);
        assert!(matches!(
            hash_kv_of_file(&file, 39),
            Err(EtcdFileError::Compacted { .. })
        ));
        assert!(matches!(
            hash_kv_of_file(&file, 69),
            Err(EtcdFileError::FutureRevision { .. })
        ));
    }
}

#[test]
fn records_that_etcd_cannot_have_written_are_refused() {
    let is_refused = |records: &[(i64, u32, bool, &[u8])]| {
        let fill = |file: &mut dyn Buckets| {
            file.bucket(b"key")?;
            for (main, sub, tombstone, value) in records {
                file.row(
                    Revision::new(*main, *sub).record_key(*tombstone).as_ref(),
                    value,
                )?;
            }
            file.bucket(b"meta")
        };
        let mut file = Vec::new();
        write(&mut file, measure(fill).unwrap(), fill).unwrap();
        let result = import(
            &Database::open(file.as_slice()).unwrap(),
            &MemoryStore::default(),
            &mut |_| {},
        );
        matches!(result, Err(EtcdFileError::Damaged { .. }))
    };
    // The field with the key `a`, and the field with revision 2.
    let key = &b"\x0a\x01a"[..];
    let revision = &b"\x18\x02"[..];
    let put = [key, revision].concat();
    assert!(!is_refused(&[(2, 0, false, &put), (3, 0, true, key)]));
    assert!(
        is_refused(&[(2, 0, false, &put), (-3, 0, true, key)]),
        "a negative revision"
    );
    assert!(
        is_refused(&[(2, 0, false, &put), (2, 0, true, key)]),
        "one revision twice"
    );
    assert!(
        is_refused(&[(2, u32::MAX, false, &put)]),
        "the highest sub revision"
    );
    assert!(
        is_refused(&[(2, 0, false, &[revision, key].concat())]),
        "the key is not the first field"
    );
}

#[test]
fn exceeded_prefix_quota_is_counted_again_and_refuses_only_growth() {
    let disk = imported(&unpacked(PLAIN));
    let open = || MvccStore::open(Arc::new(Backend::open(Arc::clone(&disk)).unwrap())).unwrap();
    let key = Bytes::from(
        STANDARD
            .decode(answers(PLAIN_ANSWERS)["keys"][1]["key"].as_str().unwrap())
            .unwrap(),
    );
    let quotas = vec![Quota {
        prefix: key.clone(),
        bytes_max: 1,
        ..Quota::default()
    }];
    Extensions {
        quotas,
        ..Extensions::default()
    }
    .add_to(&disk)
    .unwrap();
    let quotas = PrefixQuotas::load(&*disk.read().unwrap()).unwrap();
    assert!(quotas.iter().all(|quota| quota.bytes > quota.bytes_max));
    let allows = |size| {
        quotas
            .check(&open(), || [(key.clone(), size)].into(), &[])
            .unwrap()
            .is_ok()
    };
    assert_eq!(
        [None, Some(0), Some(10_000_000)].map(allows),
        [true, true, false]
    );
}

/// Regression: etcd took the checkpoint from the backup, and renewed the lease only for that time.
#[test]
fn backup_has_no_checkpoints_of_leases() {
    let store = imported(&unpacked(PLAIN));
    let times = [700_i64.to_le_bytes(), 400_i64.to_le_bytes()].concat();
    store
        .commit(&mut |batch| batch.put(Table::Lease, &lease_key(7), &times))
        .unwrap();
    let restored = imported(&exported(store.as_ref()));
    assert_eq!(
        Lessor::load(restored.read().unwrap().as_ref())
            .unwrap()
            .get(7)
            .unwrap()
            .seconds_left(),
        700
    );
}

/// etcd → our tables → etcd's format → our tables.
#[test]
fn import_and_export_keep_everything() {
    for (file, answers) in [
        (PLAIN, answers(PLAIN_ANSWERS)),
        (USERS, answers(USERS_ANSWERS)),
    ] {
        let first = imported(&unpacked(file));
        let second = imported(&exported(first.as_ref()));
        for table in Table::ALL {
            let first = first.read().unwrap();
            let second = second.read().unwrap();
            let rows = |disk: &dyn DurableRead| -> Vec<_> {
                disk.scan(table, &[])
                    .unwrap()
                    .map(|row| {
                        row.map(|(key, value)| (key.to_vec(), value.to_vec()))
                            .unwrap()
                    })
                    .collect()
            };
            assert_eq!(
                rows(first.as_ref()),
                rows(second.as_ref()),
                "{}",
                table.name()
            );
        }
        let lessor = Lessor::load(second.read().unwrap().as_ref()).unwrap();
        assert_eq!(answers["leases"].as_object().unwrap().len(), lessor.len());
        for expected in answers["keys"].as_array().unwrap() {
            let key = STANDARD.decode(expected["key"].as_str().unwrap()).unwrap();
            let lease = lessor
                .iter()
                .find(|(_, lease)| lease.keys().contains(&key.clone().into()));
            assert_eq!(
                expected["lease"].as_i64().unwrap_or(0),
                lease.map_or(0, |(id, _)| id)
            );
        }
        let store = MvccStore::open(Arc::new(Backend::open(second).unwrap())).unwrap();
        assert_eq!(
            answers["hashkv"]["hash"],
            hash_kv(&store, 0).unwrap().unwrap().hash
        );
        assert_eq!(answers["revision"], store.current_revision());
    }
}
