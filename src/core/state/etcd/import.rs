//! Fills our tables from the buckets of etcd's database.
//!
//! Members and the position in the log belong to the old cluster and are left out.

use std::{collections::HashMap, ops::Range};

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    authpb,
    etcdserverpb::{AlarmMember, AlarmType},
    mvccpb::KeyValue,
};
use quorate_storage::{
    backend::{
        self, BackendError, Batch, Compressor, Durable, DurableRead, Table, Version,
        index::{self, IndexTree, KeyVersion, Summary},
        table::{self, meta},
        unpack_record,
    },
    bbolt::{Database, ReadAt},
    revision::Revision,
};

use super::{
    super::{
        alarm::{self, AlarmKind},
        auth::row_key,
        mvcc::key_in,
    },
    buckets::{
        ALARM, AUTH, AUTH_ENABLED, AUTH_REVISION, AUTH_ROLES, AUTH_USERS, FINISHED_COMPACTION, KEY,
        LEASE, LeaseRow, META, SCHEDULED_COMPACTION,
    },
    error::{EtcdFileError, Result, damaged},
};

/// Bytes of records in one commit.
const BYTES_PER_COMMIT: usize = 4 << 20;
/// Bytes of versions that are sorted together. Keys in random order would change every node of the
/// index in each commit.
const INDEX_BYTES_SORTED: usize = 80 << 20;
/// Versions in one commit. Each may change a node, which stays in memory until the commit.
const VERSIONS_PER_COMMIT: usize = 10_000;
/// Entries of other buckets in one commit.
const ROWS_PER_COMMIT: usize = 100_000;

/// A row of a small table: its key and its value.
type Row = (Table, Vec<u8>, Vec<u8>);

/// Fills an empty store from a file. Returns the [`records_hash`] of the file. `progress` is called
/// with the number of bytes of records so far.
///
/// # Errors
/// [`EtcdFileError::NoBucket`] if the file is not etcd's, [`EtcdFileError::Damaged`] for an invalid
/// row, and the errors of the file and the store. The store is incomplete then.
pub fn import(
    file: &Database<impl ReadAt>,
    store: &dyn Durable,
    progress: &mut dyn FnMut(u64),
) -> Result<u32> {
    let compact = compact_revision(file)?;
    let mut keys = KeyImport::default();
    keys.run(file, store, progress)?;
    import_leases(file, store, &keys.attached)?;
    let revision = keys.last.main.max(compact).max(1);
    let rows = [auth_rows(file)?, alarm_rows(file)?].concat();
    store.commit(&mut |batch| {
        for (table, key, value) in &rows {
            batch.put(*table, key, value)?;
        }
        batch.put(Table::Meta, meta::CURRENT_REVISION, &revision.to_le_bytes())?;
        // No swept revision is stored, so the first sweep covers all history below this one.
        if compact >= 0 {
            batch.put(Table::Meta, meta::COMPACT_REVISION, &compact.to_le_bytes())
        } else {
            Ok(())
        }
    })?;
    Ok(keys.hash)
}

/// Reads all records of a store, and returns the CRC-32C over their keys and values in etcd's form.
///
/// # Errors
/// [`BackendError::RowCount`] if the number of index entries differs from the number of records.
/// Also fails if the state file cannot be read or is damaged.
pub fn records_hash(disk: &dyn DurableRead) -> backend::Result<u32> {
    let mut hash = 0;
    let mut records = 0;
    for row in disk.scan(Table::Record, &[])? {
        let (key, stored) = row?;
        hash = add_to_hash(hash, key, &unpack_record(disk, key, stored)?);
        records += 1;
    }
    let counted = Summary::of_tree(disk, IndexTree::Current)?.entries
        + Summary::of_tree(disk, IndexTree::History)?.entries;
    if counted == records {
        Ok(hash)
    } else {
        Err(BackendError::RowCount {
            table: Table::Record.name(),
            counted,
            found: records,
        })
    }
}

fn add_to_hash(hash: u32, key: &[u8], record: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(hash, key), record)
}

/// Adds the empty record by which etcd raises the revision of a database. etcd's tools take the
/// revision of a backup from its last record.
///
/// Source: etcd 3.7, `etcdutl/snapshot/v3_snapshot.go`.
///
/// # Errors
/// If the batch cannot be written, or the index is damaged.
pub fn add_empty_record(batch: &mut dyn Batch, revision: i64) -> backend::Result<()> {
    let revision = Revision::new(revision, 0);
    batch.append(Table::Record, revision.record_key(false).as_ref(), &[])?;
    index::add_versions(batch, [(b"", revision, Version::default())])
}

/// Returns the compact revision, or -1.
///
/// # Errors
/// - [`EtcdFileError::NoBucket`]: the file has no bucket `meta`.
/// - [`EtcdFileError::Damaged`]: the row of a compaction does not hold a revision.
/// - [`EtcdFileError::File`]: the file cannot be read, or has a damaged page.
pub fn compact_revision(file: &Database<impl ReadAt>) -> Result<i64> {
    let mut compact = -1;
    let mut rows = file.bucket(META)?.ok_or(EtcdFileError::NoBucket("meta"))?;
    while let Some((key, value)) = rows.next()? {
        if [SCHEDULED_COMPACTION, FINISHED_COMPACTION].contains(&key) {
            let (revision, _) = Revision::from_record_key(value)
                .ok_or_else(|| damaged(META, key, "its value is not a revision"))?;
            compact = compact.max(revision.main);
        }
    }
    Ok(compact)
}

/// Parses a row of the bucket `key`.
pub(super) fn parse_record(key: &[u8], value: Bytes) -> Result<(Revision, bool, KeyValue)> {
    let (revision, tombstone) = Revision::from_record_key(key)
        .ok_or_else(|| damaged(KEY, key, "the key is not a revision"))?;
    let is_empty = value.is_empty();
    let kv = KeyValue::decode(value.clone()).ok();
    // Most readers of a record do not decode it, and take its first field for the key.
    let kv = kv.filter(|kv| key_in(&value) == Some(&kv.key[..]));
    let kv = kv.ok_or_else(|| damaged(KEY, key, "its value is not a key and its value"))?;
    // etcd writes an empty record to raise the revision during a restore.
    let is_put = !tombstone && !is_empty;
    if is_put && kv.mod_revision != revision.main {
        return Err(damaged(
            KEY,
            key,
            &format!("its value is of revision {}", kv.mod_revision),
        ));
    }
    Ok((revision, tombstone, kv))
}

#[derive(Default)]
struct KeyImport {
    last: Revision,
    bytes: u64,
    hash: u32,
    /// Keys whose newest version has a lease.
    attached: HashMap<Bytes, (i64, Revision)>,
    index: Unindexed,
}

/// Versions that are not in the index yet.
#[derive(Default)]
struct Unindexed {
    /// Their keys, one after the other.
    keys: Vec<u8>,
    /// Each with the place of its key.
    versions: Vec<KeyVersion<Range<u32>>>,
}

/// Rows of one commit.
#[derive(Default)]
struct KeyRows {
    records: Vec<(Revision, bool, Bytes)>,
    bytes: usize,
}

impl KeyImport {
    /// Copies the bucket `key`, and builds the index of its records.
    fn run(
        &mut self,
        file: &Database<impl ReadAt>,
        store: &dyn Durable,
        progress: &mut dyn FnMut(u64),
    ) -> Result<()> {
        let mut rows = file.bucket(KEY)?.ok_or(EtcdFileError::NoBucket("key"))?;
        let mut pending = KeyRows::default();
        let mut compressor = Compressor::for_import();
        while let Some((key, value)) = rows.next()? {
            self.add(key, Bytes::copy_from_slice(value), &mut pending)?;
            if pending.bytes >= BYTES_PER_COMMIT {
                std::mem::take(&mut pending).commit(store, &mut compressor)?;
                progress(self.bytes);
            }
            if self.index.bytes() >= INDEX_BYTES_SORTED {
                self.index.write(store)?;
            }
        }
        pending.commit(store, &mut compressor)?;
        std::mem::take(&mut self.index).write(store)?;
        progress(self.bytes);
        Ok(())
    }

    /// Checks a record, and queues it for the next commit and for the index.
    fn add(&mut self, key: &[u8], record: Bytes, rows: &mut KeyRows) -> Result<()> {
        let (revision, tombstone, kv) = parse_record(key, record.clone())?;
        if revision <= self.last {
            return Err(damaged(
                KEY,
                key,
                &format!("its revision is not above {}", self.last),
            ));
        }
        // Readers of the history continue at the next sub revision.
        if revision.sub == u32::MAX {
            return Err(damaged(
                KEY,
                key,
                "its sub revision is higher than any transaction reaches",
            ));
        }
        let version = if tombstone {
            Version::TOMBSTONE
        } else {
            let value_bytes = kv.value.len() as u32;
            Version {
                create: kv.create_revision,
                version: kv.version,
                lease: kv.lease,
                tombstone,
                value_bytes,
            }
        };
        if version.lease != 0 {
            self.attached
                .insert(Bytes::copy_from_slice(&kv.key), (version.lease, revision));
        } else if !self.attached.is_empty() {
            self.attached.remove(&kv.key);
        }
        self.index.add(&kv.key, revision, version);
        self.last = revision;
        self.hash = add_to_hash(self.hash, key, &record);
        self.bytes += record.len() as u64;
        rows.bytes += key.len() + record.len();
        rows.records.push((revision, tombstone, record));
        Ok(())
    }
}

impl Unindexed {
    fn add(&mut self, key: &[u8], revision: Revision, version: Version) {
        // Growing in steps would need the old and the new memory at once. Untouched pages cost
        // nothing.
        if self.versions.is_empty() {
            self.keys.reserve(INDEX_BYTES_SORTED);
            self.versions
                .reserve(INDEX_BYTES_SORTED / size_of::<KeyVersion<Range<u32>>>() + 1);
        }
        let start = self.keys.len() as u32;
        self.keys.extend_from_slice(key);
        self.versions
            .push((start..self.keys.len() as u32, revision, version));
    }

    fn bytes(&self) -> usize {
        self.keys.len() + size_of_val(&self.versions[..])
    }

    fn write(&mut self, store: &dyn Durable) -> Result<()> {
        let key = |place: &Range<u32>| &self.keys[place.start as usize..place.end as usize];
        self.versions
            .sort_unstable_by_key(|(place, revision, _)| (key(place), *revision));
        for versions in self.versions.chunks(VERSIONS_PER_COMMIT) {
            let versions = versions
                .iter()
                .map(|(place, revision, version)| (key(place), *revision, *version));
            store.commit(&mut |batch| index::add_versions(batch, versions.clone()))?;
        }
        self.keys.clear();
        self.versions.clear();
        Ok(())
    }
}

impl KeyRows {
    fn commit(self, store: &dyn Durable, compressor: &mut Compressor) -> Result<()> {
        store.commit(&mut |batch| {
            let mut batch = compressor.wrap(batch);
            self.records.iter().try_for_each(|(at, tombstone, record)| {
                batch.append(Table::Record, at.record_key(*tombstone).as_ref(), record)
            })
        })?;
        Ok(())
    }
}

/// Imports the leases and their keys.
///
/// A key whose lease does not exist stays without expiry, as in etcd.
fn import_leases(
    file: &Database<impl ReadAt>,
    store: &dyn Durable,
    attached: &HashMap<Bytes, (i64, Revision)>,
) -> Result<()> {
    let mut keys: HashMap<i64, Vec<(Revision, &Bytes)>> = HashMap::new();
    for (key, (lease, revision)) in attached {
        keys.entry(*lease).or_default().push((*revision, key));
    }
    let Some(mut rows) = file.bucket(LEASE)? else {
        return Ok(());
    };
    let mut pending = Vec::new();
    let write = |rows: &mut Vec<Row>| {
        let written = store.commit(&mut |batch| {
            rows.iter()
                .try_for_each(|(table, key, value)| batch.put(*table, key, value))
        });
        rows.clear();
        written
    };
    while let Some((key, value)) = rows.next()? {
        let lease =
            LeaseRow::decode(value).map_err(|_| damaged(LEASE, key, "its value is not a lease"))?;
        if *key != lease.id.to_be_bytes() {
            return Err(damaged(
                LEASE,
                key,
                &format!("its value is lease {:x}", lease.id),
            ));
        }
        let times = [
            lease.granted_secs.to_le_bytes(),
            lease.remaining_secs.to_le_bytes(),
        ]
        .concat();
        pending.push((Table::Lease, table::lease_key(lease.id).to_vec(), times));
        for (revision, key) in keys.remove(&lease.id).unwrap_or_default() {
            pending.push((
                Table::Attach,
                table::attach_key(lease.id, revision).to_vec(),
                key.to_vec(),
            ));
        }
        if pending.len() >= ROWS_PER_COMMIT {
            write(&mut pending)?;
        }
    }
    write(&mut pending)?;
    Ok(())
}

/// Returns the rows of users and roles.
fn auth_rows(file: &Database<impl ReadAt>) -> Result<Vec<Row>> {
    let mut found = Vec::new();
    if let Some(mut rows) = file.bucket(AUTH)? {
        while let Some((key, value)) = rows.next()? {
            match key {
                AUTH_ENABLED if value == [1] => {
                    found.push((Table::Meta, meta::AUTH_ENABLED.to_vec(), vec![1]));
                }
                AUTH_REVISION => {
                    let revision = value
                        .try_into()
                        .map_err(|_| damaged(AUTH, key, "its value is not a number"))?;
                    let revision = u64::from_be_bytes(revision).to_le_bytes().to_vec();
                    found.push((Table::Meta, meta::AUTH_REVISION.to_vec(), revision));
                }
                _ => {}
            }
        }
    }
    let mut add = |bucket: &[u8], table: Table, name: fn(&[u8]) -> Option<Bytes>| -> Result<()> {
        let Some(mut rows) = file.bucket(bucket)? else {
            return Ok(());
        };
        while let Some((key, value)) = rows.next()? {
            let name = name(value)
                .filter(|name| *name == key)
                .and_then(|name| String::from_utf8(name.into()).ok());
            let name = name.ok_or_else(|| damaged(bucket, key, "its value has another name"))?;
            found.push((table, row_key(&name), value.to_vec()));
        }
        Ok(())
    };
    add(AUTH_USERS, Table::User, |value| {
        Some(authpb::User::decode(value).ok()?.name)
    })?;
    add(AUTH_ROLES, Table::Role, |value| {
        Some(authpb::Role::decode(value).ok()?.name)
    })?;
    Ok(found)
}

fn alarm_rows(file: &Database<impl ReadAt>) -> Result<Vec<Row>> {
    let mut found = Vec::new();
    let Some(mut rows) = file.bucket(ALARM)? else {
        return Ok(found);
    };
    while let Some((key, _)) = rows.next()? {
        let alarm =
            AlarmMember::decode(key).map_err(|_| damaged(ALARM, key, "the key is not an alarm"))?;
        let kind = match alarm.alarm() {
            AlarmType::Nospace => AlarmKind::NoSpace,
            AlarmType::Corrupt => AlarmKind::Corrupt,
            // Such an alarm has no effect in etcd.
            AlarmType::None => continue,
        };
        found.push((
            Table::Alarm,
            alarm::row_key(kind, alarm.member_id).to_vec(),
            Vec::new(),
        ));
    }
    Ok(found)
}
