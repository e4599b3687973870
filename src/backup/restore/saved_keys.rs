//! The keys of a snapshot in the order of their names.
//!
//! A snapshot is ordered by revision. So the names are sorted in memory, and the values wait in a
//! temporary file.

use std::{collections::BTreeMap, fs::File, os::unix::fs::FileExt};

use bytes::Bytes;
use prost::Message;
use quorate_proto::mvccpb::KeyValue;

use crate::{
    error::{Error, Result},
    store::scratch_file,
};

/// The newest version of each key of a snapshot.
pub(crate) struct SavedKeys {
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

impl SavedKeys {
    /// Creates an empty set, with a temporary file.
    ///
    /// # Errors
    /// [`Error::Scratch`] if the temporary file cannot be created.
    pub(crate) fn new() -> Result<Self> {
        Ok(Self {
            index: BTreeMap::new(),
            values: scratch_file()?,
            length: 0,
        })
    }

    /// Returns the first name that is not below `start`.
    pub(crate) fn first_from(&self, start: &Bytes) -> Option<&Bytes> {
        let (name, _) = self.index.range(start.clone()..).next()?;
        Some(name)
    }

    /// All names, in ascending order.
    pub(crate) fn names(&self) -> impl Iterator<Item = &Bytes> {
        self.index.keys()
    }

    /// Returns a key with its value, lease and create revision.
    ///
    /// # Errors
    /// [`Error::Scratch`] if the value cannot be read from the temporary file.
    pub(crate) fn get(&self, key: &Bytes) -> Result<Option<KeyValue>> {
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

    /// Applies the next record of the snapshot. Keys that `is_wanted` refuses are left out.
    ///
    /// # Errors
    /// [`Error::Record`] if the record is malformed, or [`Error::Scratch`] if the value cannot be
    /// written to the temporary file.
    pub(crate) fn add(&mut self, record: &[u8], is_wanted: &dyn Fn(&[u8]) -> bool) -> Result<()> {
        let kv = KeyValue::decode(record).map_err(Error::Record)?;
        // The record of a deletion has only the key.
        if kv.version == 0 {
            self.index.remove(&kv.key);
        } else if !kv.key.is_empty() && is_wanted(&kv.key) {
            self.insert(kv.key.clone(), &kv)?;
        }
        Ok(())
    }

    /// Stores a version under the name `key`.
    ///
    /// # Errors
    /// [`Error::Scratch`] if the value cannot be written to the temporary file.
    pub(crate) fn insert(&mut self, key: Bytes, kv: &KeyValue) -> Result<()> {
        self.values.write_all_at(&kv.value, self.length)?;
        let entry = Entry {
            offset: self.length,
            length: kv.value.len(),
            lease: kv.lease,
            create_revision: kv.create_revision,
        };
        self.index.insert(key, entry);
        self.length += kv.value.len() as u64;
        Ok(())
    }
}
