//! The keys of a backup in the order of their names.
//!
//! A backup is ordered by revision. So the names are sorted in memory, and the values wait in a
//! temporary file.

use std::{collections::BTreeMap, fs::File, os::unix::fs::FileExt, path::Path};

use bytes::Bytes;
use prost::Message;
use quorate_core::offline::etcd_files;
use quorate_proto::mvccpb::KeyValue;

use crate::cmd::support::{
    backup::failure,
    error::{CliError, Kind},
};

pub(crate) struct BackupKeys {
    index: BTreeMap<Bytes, Entry>,
    values: File,
    length: u64,
}

#[derive(Clone, Copy)]
struct Entry {
    /// The place of the value in the temporary file.
    offset: u64,
    length: usize,
    lease: i64,
    create_revision: i64,
}

impl BackupKeys {
    /// Checks a backup, and reads the keys with a prefix as of its last revision.
    pub(crate) fn read(path: &Path, prefix: &[u8]) -> Result<Self, CliError> {
        Self::read_matching(path, &|key| key.starts_with(prefix))
    }

    /// Like [`BackupKeys::read`], for the keys that `is_wanted` accepts.
    pub(crate) fn read_matching(
        path: &Path,
        is_wanted: &dyn Fn(&[u8]) -> bool,
    ) -> Result<Self, CliError> {
        etcd_files::status(path).map_err(failure)?;
        let mut keys = Self {
            index: BTreeMap::new(),
            values: tempfile::tempfile().map_err(CliError::of_file(&std::env::temp_dir()))?,
            length: 0,
        };
        let mut added = Ok(());
        let read = etcd_files::records(path, |record| {
            added = keys.add(record, is_wanted);
            added.is_ok()
        });
        added.and(read.map_err(failure)).map(|()| keys)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &Bytes> {
        self.index.keys()
    }

    /// Returns a key with its value, lease and create revision.
    pub(crate) fn get(&self, key: &Bytes) -> Result<Option<KeyValue>, CliError> {
        let Some(&Entry {
            offset,
            length,
            lease,
            create_revision,
        }) = self.index.get(key)
        else {
            return Ok(None);
        };
        let mut value = vec![0; length];
        self.values.read_exact_at(&mut value, offset)?;
        Ok(Some(KeyValue {
            key: key.clone(),
            value: value.into(),
            lease,
            create_revision,
            ..Default::default()
        }))
    }

    /// Removes and returns the first key.
    pub(crate) fn pop(&mut self) -> Result<Option<KeyValue>, CliError> {
        let first = self.names().next().map_or(Ok(None), |key| self.get(key));
        self.index.pop_first();
        first
    }

    fn add(&mut self, record: &[u8], is_wanted: &dyn Fn(&[u8]) -> bool) -> Result<(), CliError> {
        let kv =
            KeyValue::decode(record).map_err(|error| CliError::caused(Kind::General, error))?;
        // The record of a deletion has only the key.
        if kv.version == 0 {
            self.index.remove(&kv.key);
        } else if !kv.key.is_empty() && is_wanted(&kv.key) {
            self.values.write_all_at(&kv.value, self.length)?;
            let entry = Entry {
                offset: self.length,
                length: kv.value.len(),
                lease: kv.lease,
                create_revision: kv.create_revision,
            };
            self.index.insert(kv.key, entry);
            self.length += kv.value.len() as u64;
        }
        Ok(())
    }
}
