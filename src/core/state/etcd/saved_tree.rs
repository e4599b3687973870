//! The directories and TTLs of the tree in a database file, and their later changes.

use std::collections::HashMap;

use bytes::Bytes;
use prost::{DecodeError, Message};
use quorate_proto::{
    mvccpb::KeyValue,
    storage::{ReadTreeRequest, TreeEntry, TreeRevision},
};
use quorate_storage::{
    backend::BackendError,
    bbolt::{Database, ReadAt},
};

use super::{
    buckets::{CLUSTER, TREE},
    error::{Result, damaged},
    export::Rows,
    inspect::{for_each_record, revision_of_file, rows_of},
};
use crate::{
    mvcc::key_in,
    tree::{Records, entries::directory_path, records::Record},
};

/// The bucket with the records of the tree, if there is one. It keeps as much history as a server.
#[derive(Clone, Debug, Default)]
pub struct SavedTree(Option<Records>);

impl SavedTree {
    /// Reads and checks the bucket.
    pub(super) fn read(file: &Database<impl ReadAt>) -> Result<Self> {
        let rows = rows_of(file, TREE)?;
        if rows.is_empty() {
            return Ok(Self(None));
        }
        match Records::from_rows(
            rows.iter().map(|(key, value)| Ok((&key[..], &value[..]))),
            revision_of_file(file)?,
        ) {
            Err(BackendError::Damaged { key, .. }) => {
                Err(damaged(TREE, &key, "it is not a record of this backup"))
            }
            records => Ok(Self(Some(records?))),
        }
    }

    /// Adds the records of a later revision.
    ///
    /// # Errors
    /// If a record cannot be decoded. The records before it stay added.
    pub fn add(&mut self, changed: &TreeRevision) -> std::result::Result<(), DecodeError> {
        let records = self.0.get_or_insert_default();
        for row in &changed.records {
            records.add_in_memory(changed.revision, Record::decode(&row[..])?);
        }
        Ok(())
    }

    pub(super) fn has_bucket(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn rows(&self) -> Rows {
        self.0.iter().flat_map(Records::rows).collect()
    }
}

/// Returns the entries that a server would return for a prefix, after a restore of the file.
///
/// # Errors
/// - `EtcdFileError::NoBucket`: the file has a tree, but no bucket `key` or `meta`.
/// - `EtcdFileError::Damaged`: a record of the tree or a revision is malformed.
/// - `EtcdFileError::File`: the file cannot be read, or has a damaged page.
pub fn tree_of_file(file: &Database<impl ReadAt>, prefix: &Bytes) -> Result<Vec<TreeEntry>> {
    let is_from_etcd = !rows_of(file, CLUSTER)?.is_empty();
    let SavedTree(Some(records)) = SavedTree::read(file)? else {
        return Ok(Vec::new());
    };
    let mut request = ReadTreeRequest {
        prefix: prefix.clone(),
        revision: i64::MAX,
        ..ReadTreeRequest::default()
    };
    let mut entries = Vec::new();
    loop {
        let page = records
            .read(&request)
            .expect("the newest revision is never forgotten");
        entries.extend(page.entries);
        if page.next_page.is_empty() {
            break;
        }
        request.page = page.next_page;
    }
    // The TTL of a file counts only while the key has its revision.
    let mut modified: HashMap<_, _> = entries.iter().map(|entry| (entry.key.clone(), 0)).collect();
    if !modified.is_empty() {
        for_each_record(file, |record| {
            if let Some(revision) = key_in(record).and_then(|key| modified.get_mut(key)) {
                *revision = KeyValue::decode(record).map_or(0, |kv| kv.mod_revision);
            }
            true
        })?;
    }
    let is_directory = |entry: &TreeEntry| directory_path(&entry.key).is_some();
    if is_from_etcd {
        // etcd has ignored the TTLs.
        entries.retain(is_directory);
        for directory in &mut entries {
            directory.expires_millis = None;
        }
    } else {
        entries.retain(|entry| is_directory(entry) || modified[&entry.key] == entry.revision);
    }
    Ok(entries)
}
