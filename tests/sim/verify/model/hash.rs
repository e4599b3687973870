//! HashKV, and the records that remain after a compaction.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use prost::Message;
use quorate_proto::mvccpb::{KeyValue, event::EventType};

use super::Past;

/// The position of a record: its main revision, and its index among the changes of that revision.
pub(crate) type Position = (i64, i64);

/// A change as etcd stores it.
struct Record<'a> {
    at: Position,
    key: &'a Bytes,
    kv: &'a KeyValue,
    tombstone: bool,
}

impl Past {
    fn records(&self, until: i64) -> impl Iterator<Item = Record<'_>> {
        let revisions = self
            .revisions()
            .iter()
            .take_while(move |revision| revision.revision <= until);
        revisions.flat_map(|revision| {
            let events = revision
                .events
                .iter()
                .filter_map(|event| Some((event.kv.as_ref()?, event.r#type())));
            events.enumerate().map(|(sub, (kv, kind))| Record {
                at: (revision.revision, sub as i64),
                key: &kv.key,
                kv,
                tombstone: kind == EventType::Delete,
            })
        })
    }

    /// Returns the newest record of each key up to a revision, and whether it is a tombstone.
    fn newest_positions(&self, until: i64) -> BTreeMap<&Bytes, (Position, bool)> {
        self.records(until)
            .map(|record| (record.key, (record.at, record.tombstone)))
            .collect()
    }

    /// Computes HashKV at `revision` for a store compacted at `compact` (-1: never compacted).
    ///
    /// This is the CRC-32C of the bucket's name and of each record's key and value. Of the records
    /// up to the compact revision, only the newest one of each existing key is included. Existing
    /// means at the hashed revision or, if no key exists there, at the compact revision.
    ///
    /// Source: etcd 3.7, `server/storage/mvcc/hash.go`.
    pub fn hash(&self, revision: i64, compact: i64) -> u32 {
        let existing = |until| -> HashSet<Position> {
            self.newest_positions(until)
                .into_values()
                .filter(|(_, tombstone)| !tombstone)
                .map(|(at, _)| at)
                .collect()
        };
        let mut keep = HashSet::new();
        if compact > 0 {
            keep = existing(revision);
            if keep.is_empty() {
                keep = existing(compact);
            }
        }
        let mut hash = crc32c::crc32c(b"key");
        let mut bytes = Vec::new();
        for record in self
            .records(revision)
            .filter(|record| record.at.0 > compact || keep.contains(&record.at))
        {
            bytes.clear();
            record.write(&mut bytes);
            hash = crc32c::crc32c_append(hash, &bytes);
        }
        hash
    }

    /// Returns the records that remain after a compaction at `compact`, and whether each
    /// is a tombstone.
    pub fn left_by_compaction(&self, compact: i64) -> Vec<(Position, bool)> {
        let newest = self.newest_positions(compact);
        let stays = |record: &Record<'_>| {
            let is_newest = newest
                .get(record.key)
                .is_some_and(|(at, _)| *at == record.at);
            record.at.0 > compact || (is_newest && (!record.tombstone || record.at.0 == compact))
        };
        self.records(self.revision())
            .filter(stays)
            .map(|record| (record.at, record.tombstone))
            .collect()
    }
}

impl Record<'_> {
    /// Writes the key and the value of the record. The key is the main revision (big-endian), `_`,
    /// the sub-revision (big-endian), and `t` for a tombstone. The value is the encoded message.
    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.at.0.to_be_bytes());
        out.push(b'_');
        out.extend(self.at.1.to_be_bytes());
        let encoded = if self.tombstone {
            out.push(b't');
            KeyValue {
                key: self.key.clone(),
                ..KeyValue::default()
            }
            .encode(out)
        } else {
            self.kv.encode(out)
        };
        encoded.expect("a vector has room for everything");
    }
}
