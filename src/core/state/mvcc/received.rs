//! Records that come from another cluster and keep their revisions.
//!
//! They are added above the current revision, where no reader sees them. When a revision is complete,
//! it becomes the current one.

use std::{collections::HashSet, sync::Arc};

use bytes::Bytes;
use quorate_proto::mvccpb::KeyValue;

use super::{
    record::{DeleteEncoder, decode_record, tombstone_of},
    store::MvccStore,
    view::View,
};
use quorate_storage::{
    backend::{OverlayVersion, Result, Table, Version, table::meta},
    revision::Revision,
};

/// A record with its revision.
#[derive(Clone, Debug)]
pub(crate) struct ReceivedRecord {
    pub revision: Revision,
    key: Bytes,
    version: Version,
    record: Bytes,
}

impl ReceivedRecord {
    /// Parses a row of etcd's bucket `key`. `None` if it is malformed.
    pub(crate) fn parse(key: &[u8], record: Bytes) -> Option<Self> {
        let (revision, tombstone) = Revision::from_record_key(key)?;
        // etcd writes an empty record to raise the revision during a restore.
        let is_mark = record.is_empty();
        let KeyValue { key, create_revision: create, mod_revision, version, lease, value } =
            decode_record(record.clone(), revision).ok()?;
        let value_bytes = value.len() as u32;
        let version = if tombstone { Version::TOMBSTONE } else { Version { create, version, lease, tombstone, value_bytes } };
        (tombstone || is_mark || mod_revision == revision.main).then_some(Self { revision, key, version, record })
    }
}

impl MvccStore {
    /// Adds records. Their revisions must ascend, and be above the current one and those that were
    /// added before.
    pub(crate) fn add_received(&self, records: Vec<ReceivedRecord>) -> Result<()> {
        let state = self.backend().state();
        let (generation, view) = (Arc::clone(&state.active), View::new(state, i64::MAX));
        if records.is_empty() {
            return Ok(());
        }
        generation.put_small(Table::Meta, meta::INCOMPLETE, &[1]);
        for ReceivedRecord { revision, key, version, record } in records {
            assert!(revision.main > self.current_revision(), "readers do not see records of incomplete revisions");
            let existed = view.get(&key)?.is_some();
            generation.insert(key, revision, OverlayVersion { version, record, existed });
        }
        Ok(())
    }

    /// Makes all records up to `main` readable, and the history below `compact` unreadable. With
    /// `is_last`, there are no records above `main`.
    pub(crate) fn complete_received(&self, main: i64, compact: i64, is_last: bool) {
        assert!(main >= self.current_revision() && compact >= self.compact_revision() && compact <= main);
        let generation = &self.backend().state().active;
        if compact >= 0 {
            generation.put_small(Table::Meta, meta::COMPACT_REVISION, &compact.to_le_bytes());
        }
        if is_last {
            generation.delete_small(Table::Meta, meta::INCOMPLETE);
        }
        self.publish_compacted(main, compact);
    }

    /// Repeats deletes that the other cluster has compacted away. A key is deleted if its newest
    /// version is in the main revisions `(from, to]`, but not in `kept`. The tombstones get main
    /// revision `at`, and follow `last`, the last record that was added. Returns the new `last`.
    pub fn delete_unkept(&self, (from, to): (i64, i64), kept: &HashSet<Revision>, at: i64, last: Revision) -> Result<Revision> {
        let view = View::new(self.backend().state(), at);
        let mut deleted = Vec::new();
        view.records(Revision::new(from + 1, 0), |revision, tombstone, record| {
            if revision.main > to {
                return Ok(false);
            }
            if !tombstone && !kept.contains(&revision) {
                let key = decode_record(Bytes::copy_from_slice(record), revision)?.key;
                if view.get(&key)?.is_some_and(|newest| newest.revision == revision) {
                    deleted.push(key);
                }
            }
            Ok(true)
        })?;
        let (mut last, mut encoder) = (last, DeleteEncoder::default());
        let tombstones = deleted.into_iter().map(|key| {
            last = if last.main < at { Revision::new(at, 0) } else { Revision::new(at, last.sub + 1) };
            let (key, event) = encoder.encode(&key, at);
            let record = tombstone_of(&event, &key);
            ReceivedRecord { revision: last, key, version: Version::TOMBSTONE, record }
        });
        let tombstones = tombstones.collect();
        self.add_received(tombstones)?;
        Ok(last)
    }
}
