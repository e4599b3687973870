//! Counts keys, bytes and versions by prefix. It reads only the index, which has the size of each value.

use std::{cmp::Reverse, collections::BTreeMap, mem::replace};

use bytes::Bytes;
use quorate_proto::storage::{PrefixUsage, UsageResponse};

use super::view::{Found, View};
use crate::core::{
    key_range::parent_path,
    revision::Revision,
    storage::backend::{BackendError, IndexKey, Result, Table, Version, table},
};

/// The largest paths are reported, up to this number. The total includes all.
const PATHS_MAX: usize = 1000;

/// Returns the usage of the keys on disk below `prefix`, by their paths up to `depth` levels deeper.
/// `view` must be of the newest revision.
///
/// # Errors
/// If the disk cannot be read.
pub fn usage_by_prefix(view: &View, prefix: &Bytes, depth: usize) -> Result<UsageResponse> {
    let _pin = view.state().long.pin();
    let mut counter = Counter {
        view,
        prefix,
        depth,
        run: PrefixUsage::default(),
        paths: BTreeMap::new(),
        total: PrefixUsage::default(),
        more: false,
    };
    let (mut from, mut buffer, mut previous) = (Vec::new(), Vec::new(), &[][..]);
    table::escape(prefix, &mut from);
    for row in view.disk()?.scan(Table::Index, &from[..from.len().min(table::BACKEND_KEY_BYTES_MAX)])? {
        let (at, value) = row?;
        if !at.starts_with(&from) {
            break;
        }
        let damaged = || BackendError::Damaged { table: Table::Index.name(), key: at.to_vec() };
        let (escaped, revision) = table::split_index_key(at).ok_or_else(damaged)?;
        let version = Version::decode(value).ok_or_else(damaged)?;
        if revision <= view.upper() {
            let is_newest = replace(&mut previous, escaped) != escaped;
            counter.count(table::unescaped(escaped, &mut buffer), is_newest, revision, version)?;
        }
    }
    let long = view.state().long.versions().range(IndexKey::new(prefix.clone(), view.upper())..);
    let mut previous = Bytes::new();
    for entry in long.take_while(|entry| entry.key().key.starts_with(prefix)) {
        let IndexKey { key, revision } = entry.key();
        if *revision <= view.upper() {
            counter.count(key, replace(&mut previous, key.clone()) != *key, *revision, *entry.value())?;
        }
    }
    counter.end_run(&[]);
    let paths = counter.take_largest();
    Ok(UsageResponse { paths, total: Some(PrefixUsage { prefix: prefix.clone(), ..counter.total }), more: counter.more })
}

struct Counter<'a> {
    view: &'a View,
    prefix: &'a [u8],
    depth: usize,
    /// The usage of the last consecutive keys with the same path.
    run: PrefixUsage,
    paths: BTreeMap<Bytes, PrefixUsage>,
    total: PrefixUsage,
    more: bool,
}

impl Counter<'_> {
    /// Counts a version. They must come by key, the newest one first.
    #[inline]
    fn count(&mut self, key: &[u8], is_newest: bool, revision: Revision, version: Version) -> Result<()> {
        if is_newest {
            let path = parent_path(key, self.prefix.len(), self.depth);
            if path != self.run.prefix {
                self.end_run(key);
                self.run.prefix = Bytes::copy_from_slice(path);
            }
        }
        let value_bytes = match self.view.value_bytes(&Found { revision, version, record: None }) {
            // A sweep deletes the records of compacted versions before their rows in the index.
            Err(BackendError::Missing(_)) if !is_newest => return Ok(()),
            bytes => bytes?,
        };
        let bytes = (key.len() + value_bytes) as u64;
        self.run.versions += 1;
        self.run.version_bytes += bytes;
        if is_newest && !version.tombstone {
            self.run.keys += 1;
            self.run.bytes += bytes;
        }
        Ok(())
    }

    fn end_run(&mut self, next_key: &[u8]) {
        let run = std::mem::take(&mut self.run);
        if run.versions == 0 {
            return;
        }
        let path =
            self.paths.entry(run.prefix.clone()).or_insert_with(|| PrefixUsage { prefix: run.prefix, ..Default::default() });
        for sum in [path, &mut self.total] {
            sum.keys += run.keys;
            sum.bytes += run.bytes;
            sum.versions += run.versions;
            sum.version_bytes += run.version_bytes;
        }
        if self.paths.len() > 4 * PATHS_MAX {
            // Paths of the next key may get more keys, so they stay.
            let open: Vec<_> = self.paths.extract_if(.., |path, _| next_key.starts_with(path)).collect();
            self.paths = self.take_largest().into_iter().map(|path| (path.prefix.clone(), path)).chain(open).collect();
        }
    }

    fn take_largest(&mut self) -> Vec<PrefixUsage> {
        let mut paths: Vec<_> = std::mem::take(&mut self.paths).into_values().collect();
        paths.sort_by_key(|path| Reverse(path.version_bytes));
        self.more |= paths.len() > PATHS_MAX;
        paths.truncate(PATHS_MAX);
        paths
    }
}
