//! A small database of etcd, and the checks that both bbolt targets run on a file.

use std::{collections::BTreeMap, io, sync::Arc};

use prost::Message;
use quorate_proto::{
    authpb::{Permission, Role, User},
    etcdserverpb::AlarmMember,
    mvccpb::KeyValue,
};
use quorate_state::{apply::SharedState, etcd, mvcc::hash_kv};
use quorate_storage::{
    backend::{Backend, Durable},
    bbolt::{self, Buckets, Database},
    revision::Revision,
};
use quorate_testing::MemoryStore;

/// The rows of each bucket.
pub(crate) type Contents = BTreeMap<Vec<u8>, BTreeMap<Vec<u8>, Vec<u8>>>;

/// Returns a database with `puts` puts and a delete, a lease, a user, a role and an alarm.
pub(crate) fn sample(puts: i64) -> Contents {
    let mut contents = Contents::new();
    let mut add = |bucket: &str, key: &[u8], value: &[u8]| {
        contents
            .entry(bucket.into())
            .or_default()
            .insert(key.into(), value.into());
    };
    let record_key = |main, tombstone| Revision::new(main, 0).record_key(tombstone);
    for version in 1..=puts {
        let key = "key".into();
        let value = "value".into();
        let mod_revision = version + 1;
        let kv = KeyValue {
            key,
            value,
            create_revision: 2,
            mod_revision,
            version,
            lease: 7,
        };
        add(
            "key",
            record_key(mod_revision, false).as_ref(),
            &kv.encode_to_vec(),
        );
    }
    add(
        "key",
        record_key(puts + 2, true).as_ref(),
        &KeyValue {
            key: "other".into(),
            ..KeyValue::default()
        }
        .encode_to_vec(),
    );
    // Lease 7 with a TTL of 60 s.
    add("lease", &7i64.to_be_bytes(), &[8, 7, 16, 60]);
    add(
        "alarm",
        &AlarmMember {
            member_id: 1,
            alarm: 1,
        }
        .encode_to_vec(),
        b"",
    );
    add("auth", b"authEnabled", &[1]);
    add("auth", b"authRevision", &3u64.to_be_bytes());
    add(
        "authUsers",
        b"user",
        &User {
            name: "user".into(),
            roles: vec!["role".into()],
            ..User::default()
        }
        .encode_to_vec(),
    );
    let permission = Permission {
        perm_type: 2,
        key: "a".into(),
        range_end: "z".into(),
    };
    add(
        "authRoles",
        b"role",
        &Role {
            name: "role".into(),
            key_permission: vec![permission],
        }
        .encode_to_vec(),
    );
    add("meta", b"consistent_index", &9u64.to_be_bytes());
    add("meta", b"finishedCompactRev", record_key(2, false).as_ref());
    add("meta", b"storageVersion", b"3.6.0");
    contents
}

/// Returns the file with these contents. Fails for rows that bbolt does not allow.
pub(crate) fn write(contents: &Contents) -> io::Result<Vec<u8>> {
    written(|file| {
        for (name, rows) in contents {
            file.bucket(name)?;
            rows.iter()
                .try_for_each(|(key, value)| file.row(key, value))?;
        }
        Ok(())
    })
}

/// Reads all rows of a file.
pub(crate) fn read(file: &[u8]) -> bbolt::Result<Contents> {
    let database = Database::open(file)?;
    let mut contents = Contents::new();
    for name in database.buckets()? {
        let mut rows = database.bucket(&name)?.expect("a listed bucket exists");
        let bucket = contents.entry(name).or_default();
        while let Some((key, value)) = rows.next()? {
            assert!(
                bucket
                    .last_key_value()
                    .is_none_or(|(last, _)| **last < *key),
                "keys ascend"
            );
            bucket.insert(key.into(), value.into());
        }
    }
    Ok(contents)
}

/// Inspects and imports a file. Returns whether the import succeeds.
///
/// # Panics
/// If an imported state cannot be loaded, or has other records than the file.
pub(crate) fn import(bytes: &[u8]) -> bool {
    let Ok(file) = Database::open(bytes) else {
        return false;
    };
    // These may refuse the file, but must not panic.
    _ = (
        etcd::check_version(&file),
        etcd::applied_index(&file),
        etcd::status_of_file(&file),
    );
    let file_hash = etcd::hash_kv_of_file(&file, 0);

    let store = Arc::new(MemoryStore::default());
    let Ok(hash) = etcd::import(&file, &*store, &mut |_| {}) else {
        return false;
    };
    let disk = store.read().unwrap();
    let exported =
        written(|file| etcd::export(&*disk, file)).expect("an imported state can be exported");
    assert_eq!(
        records(&Database::open(&*exported).unwrap()),
        records(&file),
        "the export has the imported records"
    );

    let state = SharedState::load(Arc::new(Backend::open(store).unwrap()))
        .expect("an imported state can be loaded");
    assert_eq!(etcd::records_hash(&*disk).unwrap(), hash);
    if let Ok(expected) = file_hash {
        assert_eq!(
            hash_kv(&state.store, 0).unwrap().unwrap().hash,
            expected.hash,
            "the state has the hash of the file"
        );
    }
    true
}

fn written<E: From<io::Error>>(
    fill: impl Fn(&mut dyn Buckets) -> Result<(), E>,
) -> Result<Vec<u8>, E> {
    let mut file = Vec::new();
    bbolt::write(&mut file, bbolt::measure(&fill)?, &fill)?;
    Ok(file)
}

fn records(file: &Database<&[u8]>) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut rows = file
        .bucket(b"key")
        .expect("the import has read these records")
        .expect("the import needs this bucket");
    std::iter::from_fn(|| {
        rows.next()
            .unwrap()
            .map(|(key, value)| (key.into(), value.into()))
    })
    .collect()
}
