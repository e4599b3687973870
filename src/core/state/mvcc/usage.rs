//! Counts keys, bytes and versions by prefix. It reads only the index, which has the size of each value.

use std::{cmp::Reverse, collections::BTreeMap, mem::replace};

use bytes::Bytes;
use quorate_proto::storage::{PrefixUsage, UsageResponse};

use super::{
    record::key_in,
    view::{Found, View},
};
use crate::key_range::parent_path;
use quorate_storage::{
    backend::{BackendError, IndexKey, Result, Table, Version, table},
    revision::Revision,
};

/// The largest paths are reported, up to this number. The total includes all.
const PATHS_MAX: usize = 1000;
/// The number of records that are sampled to find the middle key of a prefix.
const SAMPLES: i64 = 256;

/// The keys, bytes and versions in one part of a prefix, by path and in total.
#[derive(Default)]
pub struct UsageByPath {
    paths: BTreeMap<Bytes, PrefixUsage>,
    total: PrefixUsage,
    /// Small paths were dropped.
    more: bool,
}

/// Returns a key that splits a prefix into two parts of similar size, to count them in parallel.
pub fn middle_key(view: &View, prefix: &Bytes) -> Result<Bytes> {
    let mut keys = Vec::new();
    for sample in 0..SAMPLES {
        let main = i128::from(view.upper().main) * i128::from(sample) / i128::from(SAMPLES);
        view.records(Revision::new(main as i64, 0), |_, _, record| {
            keys.extend(key_in(record).filter(|key| key.starts_with(prefix) && !table::is_long(key)).map(Bytes::copy_from_slice));
            Ok(false)
        })?;
    }
    keys.sort_unstable();
    keys.dedup();
    Ok(keys.get(keys.len() / 2).unwrap_or(prefix).clone())
}

/// Counts the keys on disk below `prefix`, from `start` and before `end`, by their paths up to
/// `depth` levels deeper. `view` must be of the newest revision.
pub fn usage_by_prefix(view: &View, prefix: &[u8], depth: usize, start: &Bytes, end: Option<&[u8]>) -> Result<UsageByPath> {
    let _pin = view.state().long.pin();
    let mut counter = Counter {
        view,
        prefix,
        depth,
        start,
        run: PrefixUsage::default(),
        usage: UsageByPath::default(),
        last_long_key: Bytes::new(),
    };
    let is_inside = |key: &[u8]| end.map_or_else(|| key.starts_with(prefix), |end| key < end);
    let (mut from, mut buffer, mut previous) = (Vec::new(), Vec::new(), &[][..]);
    let long = view.state().long.versions().range(IndexKey::new(start.clone(), view.upper())..);
    let mut long =
        long.map(|entry| (entry.key().clone(), *entry.value())).take_while(|(long, _)| is_inside(&long.key)).peekable();
    table::escape(start, &mut from);
    for row in view.disk()?.scan(Table::Index, &from[..from.len().min(table::BACKEND_KEY_BYTES_MAX)])? {
        let (at, value) = row?;
        let damaged = || BackendError::Damaged { table: Table::Index.name(), key: at.to_vec() };
        let (escaped, revision) = table::split_index_key(at).ok_or_else(damaged)?;
        let version = Version::decode(value).ok_or_else(damaged)?;
        let key = table::unescaped(escaped, &mut buffer);
        if !is_inside(key) {
            break;
        }
        while let Some((long, version)) = long.next_if(|(long, _)| *long.key < *key) {
            counter.count_long(long, version)?;
        }
        // Only the record that raises the revision in a restore has no key.
        if revision <= view.upper() && !key.is_empty() {
            let is_newest = replace(&mut previous, escaped) != escaped;
            counter.count(key, is_newest, revision, version)?;
        }
    }
    long.try_for_each(|(key, version)| counter.count_long(key, version))?;
    counter.end_run(end.unwrap_or_default());
    Ok(counter.usage)
}

impl UsageByPath {
    /// Joins the usage of two parts.
    pub fn join(mut self, other: Self, prefix: Bytes) -> UsageResponse {
        other.paths.values().for_each(|path| self.add_to_path(path));
        add(&mut self.total, &other.total);
        let paths = self.take_largest();
        UsageResponse { paths, total: Some(PrefixUsage { prefix, ..self.total }), more: self.more || other.more }
    }

    fn add_to_path(&mut self, part: &PrefixUsage) {
        self.paths.entry(part.prefix.clone()).and_modify(|sum| add(sum, part)).or_insert_with(|| part.clone());
    }

    fn take_largest(&mut self) -> Vec<PrefixUsage> {
        let mut paths: Vec<_> = std::mem::take(&mut self.paths).into_values().collect();
        paths.sort_by_key(|path| Reverse(path.version_bytes));
        self.more |= paths.len() > PATHS_MAX;
        paths.truncate(PATHS_MAX);
        paths
    }
}

struct Counter<'a> {
    view: &'a View,
    prefix: &'a [u8],
    depth: usize,
    /// The usage of the last consecutive keys with the same path.
    run: PrefixUsage,
    start: &'a [u8],
    usage: UsageByPath,
    last_long_key: Bytes,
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

    fn count_long(&mut self, IndexKey { key, revision }: IndexKey, version: Version) -> Result<()> {
        if revision > self.view.upper() {
            return Ok(());
        }
        let is_newest = replace(&mut self.last_long_key, key.clone()) != key;
        self.count(&key, is_newest, revision, version)
    }

    fn end_run(&mut self, next_key: &[u8]) {
        let run = std::mem::take(&mut self.run);
        if run.versions == 0 {
            return;
        }
        let usage = &mut self.usage;
        usage.add_to_path(&run);
        add(&mut usage.total, &run);
        if usage.paths.len() > 4 * PATHS_MAX {
            // These paths may get more keys, here or in the other part. So they stay.
            let open: Vec<_> =
                usage.paths.extract_if(.., |path, _| next_key.starts_with(path) || self.start.starts_with(path)).collect();
            usage.paths = usage.take_largest().into_iter().map(|path| (path.prefix.clone(), path)).chain(open).collect();
        }
    }
}

fn add(sum: &mut PrefixUsage, part: &PrefixUsage) {
    sum.keys += part.keys;
    sum.bytes += part.bytes;
    sum.versions += part.versions;
    sum.version_bytes += part.version_bytes;
}
