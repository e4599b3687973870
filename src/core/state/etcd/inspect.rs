//! Summarizes and hashes a database file, without a server.
//!
//! The functions fail with [`EtcdFileError::NoBucket`] if the file is not etcd's, and with
//! [`EtcdFileError::Damaged`] or [`EtcdFileError::File`] if it is damaged.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use quorate_storage::{
    bbolt::{Cursor, Database, ReadAt},
    revision::Revision,
};

use super::{
    super::mvcc::key_in,
    buckets::{AUTH_ROLES, AUTH_USERS, KEY, LEASE, META},
    error::{EtcdFileError, Result, damaged},
    import::{compact_revision, parse_record},
};
use crate::membership::{CLUSTER_VERSION, compare_versions};

/// The summary that `snapshot status` prints. Source: etcd 3.7, `etcdutl/snapshot/v3_snapshot.go`.
/// Its JSON is that of etcdutl, which prints zero values too.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct FileStatus {
    /// CRC-32C over the names of all buckets, their keys and values.
    pub hash: u32,
    pub revision: i64,
    /// Number of keys that are not deleted.
    #[serde(rename = "totalKey")]
    pub keys: usize,
    #[serde(rename = "totalSize")]
    pub bytes: u64,
    /// Version of the layout; empty before etcd 3.6.
    pub version: String,
}

/// Reads the whole file and summarizes it. Memory holds the names of all keys.
///
/// # Errors
/// - [`EtcdFileError::NoBucket`]: the file has no bucket `meta`.
/// - [`EtcdFileError::Damaged`]: a record or the compact revision is malformed.
/// - [`EtcdFileError::File`]: the file cannot be read, or has a damaged page.
pub fn status_of_file(file: &Database<impl ReadAt>) -> Result<FileStatus> {
    // This refuses a file without a valid bucket `meta`.
    compact_revision(file)?;
    let mut status = FileStatus {
        bytes: file.bytes(),
        ..FileStatus::default()
    };
    let mut alive = HashSet::new();
    for bucket in file.buckets()? {
        let mut rows = file.bucket(&bucket)?.expect("the file has this bucket");
        status.hash = crc32c::crc32c_append(status.hash, &bucket);
        while let Some((key, value)) = rows.next()? {
            status.hash = crc32c::crc32c_append(crc32c::crc32c_append(status.hash, key), value);
            if bucket == KEY {
                let (revision, tombstone, kv) = parse_record(key, Bytes::copy_from_slice(value))?;
                status.revision = revision.main;
                if tombstone {
                    alive.remove(&kv.key[..]);
                } else if !alive.contains(&kv.key[..]) {
                    alive.insert(kv.key.to_vec());
                }
            } else if bucket == META && key == b"storageVersion" {
                status.version = String::from_utf8_lossy(value).into_owned();
            }
        }
    }
    status.keys = alive.len();
    Ok(status)
}

/// Returns the index of the last log entry that a database contains, or 0.
///
/// # Errors
/// [`EtcdFileError::Damaged`] if the row `consistent_index` is not a number.
/// [`EtcdFileError::File`] if the file cannot be read or has a damaged page.
pub fn applied_index(file: &Database<impl ReadAt>) -> Result<u64> {
    let Some((key, value)) = rows_of(file, META)?
        .into_iter()
        .find(|(key, _)| key == b"consistent_index")
    else {
        return Ok(0);
    };
    Ok(u64::from_be_bytes(value.try_into().map_err(|_| {
        damaged(META, &key, "its value is not a number")
    })?))
}

/// Whether etcd has only created the database, and never put data into it.
///
/// # Errors
/// [`EtcdFileError::File`] if the file cannot be read or has a damaged page.
/// [`EtcdFileError::Damaged`] if the applied index is malformed.
pub fn is_unused(file: &Database<impl ReadAt>) -> Result<bool> {
    for bucket in [KEY, LEASE, AUTH_USERS, AUTH_ROLES] {
        if let Some(mut rows) = file.bucket(bucket)?
            && rows.next()?.is_some()
        {
            return Ok(false);
        }
    }
    Ok(applied_index(file)? == 0)
}

/// Checks that the file is not from a newer etcd, whose buckets may have another meaning.
///
/// # Errors
/// - [`EtcdFileError::Newer`]: the storage version is newer, or cannot be parsed.
/// - [`EtcdFileError::NoBucket`]: the file has data, but no bucket `meta`.
/// - [`EtcdFileError::File`]: the file cannot be read, or has a damaged page.
pub fn check_version(file: &Database<impl ReadAt>) -> Result<()> {
    // A member that was killed during its first start may lack all buckets.
    let Some(mut rows) = file.bucket(META)? else {
        return if is_unused(file)? {
            Ok(())
        } else {
            Err(EtcdFileError::NoBucket("meta"))
        };
    };
    while let Some((key, value)) = rows.next()? {
        let version = String::from_utf8_lossy(value);
        if key == b"storageVersion"
            && compare_versions(&version, CLUSTER_VERSION).is_none_or(|order| order.is_gt())
        {
            return Err(EtcdFileError::Newer(version.into_owned()));
        }
    }
    Ok(())
}

/// The result of `HashKV` for a file. Its JSON is that of etcdutl.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FileHash {
    pub hash: u32,
    #[serde(rename = "hashRevision")]
    pub revision: i64,
    /// -1 if nothing was ever compacted.
    pub compact_revision: i64,
}

/// Returns the hash that a server with this database gives for `revision`. 0 means the last one.
/// Memory holds the names of all keys.
///
/// # Errors
/// [`EtcdFileError::FutureRevision`] or [`EtcdFileError::Compacted`] if it lacks the revision.
pub fn hash_kv_of_file(file: &Database<impl ReadAt>, revision: i64) -> Result<FileHash> {
    let compact_revision = compact_revision(file)?;
    let current = revision_of_file(file)?;
    if revision > current {
        return Err(EtcdFileError::FutureRevision {
            asked: revision,
            current,
        });
    }
    if revision > 0 && revision < compact_revision {
        return Err(EtcdFileError::Compacted {
            asked: revision,
            compact: compact_revision,
        });
    }
    let revision = if revision <= 0 { current } else { revision };
    hash_of_file(file, revision, compact_revision).map(|hash| FileHash {
        hash,
        revision,
        compact_revision,
    })
}

/// Returns the hash at `revision` as if the history were compacted at `compact_revision`. The file
/// must have both.
///
/// # Errors
/// - [`EtcdFileError::NoBucket`]: the file has no bucket `key`.
/// - [`EtcdFileError::Damaged`]: a record or its revision is malformed.
/// - [`EtcdFileError::File`]: the file cannot be read, or has a damaged page.
pub fn hash_of_file(
    file: &Database<impl ReadAt>,
    revision: i64,
    compact_revision: i64,
) -> Result<u32> {
    // The rules are those of `mvcc::hash_kv`.
    let mut newest = newest_versions(file, revision)?;
    if newest.is_empty() {
        newest = newest_versions(file, compact_revision)?;
    }
    let mut hash = crc32c::crc32c(KEY);
    let mut rows = records(file)?;
    while let Some((key, value)) = rows.next()? {
        let (at, tombstone) = revision_of(key)?;
        if at.main > revision {
            break;
        }
        let is_newest = || key_in(value).is_some_and(|name| newest.get(name) == Some(&at));
        if at.main > compact_revision || (!tombstone && is_newest()) {
            hash = crc32c::crc32c_append(crc32c::crc32c_append(hash, key), value);
        }
    }
    Ok(hash)
}

/// Calls `each` with all encoded records in order, until it returns `false`.
///
/// # Errors
/// [`EtcdFileError::NoBucket`] if the file has no bucket `key`. [`EtcdFileError::File`] if the file
/// cannot be read or has a damaged page.
pub fn for_each_record(
    file: &Database<impl ReadAt>,
    mut each: impl FnMut(&[u8]) -> bool,
) -> Result<()> {
    let mut rows = records(file)?;
    while let Some((_, value)) = rows.next()? {
        if !each(value) {
            break;
        }
    }
    Ok(())
}

/// Returns all rows of a small bucket, which need not exist.
pub(super) fn rows_of(
    file: &Database<impl ReadAt>,
    bucket: &[u8],
) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let Some(mut rows) = file.bucket(bucket)? else {
        return Ok(Vec::new());
    };
    let mut all = Vec::new();
    while let Some((key, value)) = rows.next()? {
        all.push((key.to_vec(), value.to_vec()));
    }
    Ok(all)
}

pub(super) fn records<F: ReadAt>(file: &Database<F>) -> Result<Cursor<'_, F>> {
    file.bucket(KEY)?.ok_or(EtcdFileError::NoBucket("key"))
}

pub(super) fn revision_of(key: &[u8]) -> Result<(Revision, bool)> {
    Revision::from_record_key(key).ok_or_else(|| damaged(KEY, key, "the key is not a revision"))
}

/// Returns the revision of a server that starts on this database.
///
/// # Errors
/// - [`EtcdFileError::NoBucket`]: the file has no bucket `key` or `meta`.
/// - [`EtcdFileError::Damaged`]: the revision of a record or the compact revision is malformed.
/// - [`EtcdFileError::File`]: the file cannot be read, or has a damaged page.
pub fn revision_of_file(file: &Database<impl ReadAt>) -> Result<i64> {
    let mut rows = records(file)?;
    let mut last = 0;
    while let Some((key, _)) = rows.next()? {
        last = revision_of(key)?.0.main;
    }
    Ok(last.max(compact_revision(file)?).max(1))
}

/// Returns the keys that exist at a revision, each with the revision of its newest version.
fn newest_versions(
    file: &Database<impl ReadAt>,
    until: i64,
) -> Result<HashMap<Box<[u8]>, Revision>> {
    let mut rows = records(file)?;
    let mut newest = HashMap::new();
    while let Some((key, value)) = rows.next()? {
        let (at, tombstone) = revision_of(key)?;
        if at.main > until {
            break;
        }
        let name = key_in(value).ok_or_else(|| damaged(KEY, key, "its value has no key"))?;
        if tombstone {
            newest.remove(name);
        } else if let Some(known) = newest.get_mut(name) {
            *known = at;
        } else {
            newest.insert(name.into(), at);
        }
    }
    Ok(newest)
}
