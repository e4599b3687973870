//! Encodes events as `events` fields of a `WatchResponse`, from stored records and without decoding
//! them.

use std::{borrow::Borrow, collections::BTreeMap};

use bytes::{BufMut, Bytes, BytesMut};
use prost::encoding::{encode_varint, encoded_len_varint};
use quorate_proto::put_payload;
use quorate_state::mvcc::{Change, ChangeKind, RevisionChanges};

use super::{Events, History, WatchFault, delivery::EVENT_TAG, watcher::EventFormat};

// Tags of mvccpb.Event and mvccpb.KeyValue: the field number, then three bits for the wire type.
const EVENT_TYPE: u8 = 1 << 3;
const EVENT_KV: u8 = 2 << 3 | 2;
const EVENT_PREV_KV: u8 = 3 << 3 | 2;
const KV_KEY: u8 = 1 << 3 | 2;
const KV_MOD_REVISION: u8 = 3 << 3;
/// The value of the field `type` in the event of a delete. That of a put is 0, which is omitted.
const TYPE_DELETE: u8 = 1;

/// A new revision is encoded at once up to this many bytes: a few tenths of a second of work.
const AT_ONCE_BYTES: usize = 32 * 1024 * 1024;
/// Each event counts as this many bytes more, for the time and the memory that it takes.
const EVENT_OVERHEAD_BYTES: usize = 200;

/// The events of one revision. Each is encoded at most once without and once with its previous
/// value.
pub(super) struct RevisionEvents<'a> {
    history: &'a dyn History,
    revision: &'a RevisionChanges,
    /// By the position of the change, and by whether the event has a previous value.
    encoded: BTreeMap<(usize, bool), Bytes>,
    /// How many more bytes may be encoded.
    bytes_left: usize,
}

/// The events of a revision for some watchers.
pub(super) enum Selection {
    Nothing,
    /// The events and their number.
    Events(Events, u64),
    /// The limit for all events of the revision is reached.
    OverLimit,
}

impl<'a> RevisionEvents<'a> {
    /// The events take at most about `bytes_max` of memory.
    pub(crate) fn new(
        history: &'a dyn History,
        revision: &'a RevisionChanges,
        bytes_max: usize,
    ) -> Self {
        Self {
            history,
            revision,
            encoded: BTreeMap::new(),
            bytes_left: bytes_max.min(AT_ONCE_BYTES),
        }
    }

    /// Returns the events of these changes that `format` includes.
    pub(crate) fn select(
        &mut self,
        matched: &[usize],
        format: EventFormat,
    ) -> Result<Selection, WatchFault> {
        // The attempt would leave nothing for the watchers of fewer keys.
        let new_events = matched.len().saturating_sub(self.encoded.len());
        if new_events * EVENT_OVERHEAD_BYTES > self.bytes_left {
            return Ok(Selection::OverLimit);
        }
        let mut parts = Vec::with_capacity(matched.len());
        for &at in matched {
            if self.bytes_left == 0 {
                return Ok(Selection::OverLimit);
            }
            let change = self.revision.changes.get(at);
            if format.wants(change.kind) {
                parts.push(self.event(at, &change, format.prev_kv)?);
            }
        }
        Ok(match parts.len() as u64 {
            0 => Selection::Nothing,
            count => Selection::Events(parts.into(), count),
        })
    }

    /// Returns the event of the change at position `at`, from the cache if it was encoded before.
    fn event(&mut self, at: usize, change: &Change, prev_kv: bool) -> Result<Bytes, WatchFault> {
        let slot = (at, prev_kv && !change.creates);
        if let Some(done) = self.encoded.get(&slot) {
            return Ok(done.clone());
        }
        let mut encoded = BytesMut::new();
        let previous = previous(self.history, change, self.revision.revision, prev_kv)?;
        write_event(
            &mut encoded,
            change,
            self.revision.revision,
            previous.as_ref(),
        );
        let cost = encoded.len() + EVENT_OVERHEAD_BYTES;
        self.bytes_left = self.bytes_left.saturating_sub(cost);
        let encoded = encoded.freeze();
        self.encoded.insert(slot, encoded.clone());
        Ok(encoded)
    }
}

/// Appends the event of `change`. With `prev_kv`, it has the previous value if that is still stored.
pub(super) fn append_event(
    out: &mut BytesMut,
    history: &dyn History,
    change: &Change,
    revision: i64,
    prev_kv: bool,
) -> Result<(), WatchFault> {
    let previous = previous(history, change, revision, prev_kv)?;
    write_event(out, change, revision, previous.as_ref());
    Ok(())
}

/// Announces the previous values of these changes, each of which has its revision, up to about
/// `bytes_max`. If the store exceeds the cache, the thread would otherwise wait for the disk at each
/// event.
pub(super) fn expect_previous<C: Borrow<Change>>(
    history: &dyn History,
    changes: impl Iterator<Item = (i64, C)>,
    bytes_max: usize,
) -> Result<(), WatchFault> {
    let mut keys = changes.filter_map(|(revision, change)| {
        let Change { key, creates, .. } = change.borrow();
        (!creates).then(|| (key.clone(), revision))
    });
    history.expect_previous(&mut keys, bytes_max.min(AT_ONCE_BYTES))
}

/// The previous record, if it is requested, exists and is still stored.
fn previous(
    history: &dyn History,
    change: &Change,
    revision: i64,
    prev_kv: bool,
) -> Result<Option<Bytes>, WatchFault> {
    if !prev_kv || change.creates {
        return Ok(None);
    }
    history.previous(&change.key, revision)
}

/// Appends one event as protobuf. Its length comes first, so that is computed in advance.
fn write_event(out: &mut BytesMut, change: &Change, revision: i64, previous: Option<&Bytes>) {
    // The event of a delete has only the key and the revision, whatever the store keeps.
    let revision_len = 1 + encoded_len_varint(revision as u64);
    let tombstone_len = field_len(change.key.len()) + revision_len;
    let delete_field = [EVENT_TYPE, TYPE_DELETE];
    let change_len = match change.kind {
        ChangeKind::Put => field_len(change.record.len()),
        ChangeKind::Delete => delete_field.len() + field_len(tombstone_len),
    };
    let event_len = change_len + previous.map_or(0, |record| field_len(record.len()));

    out.reserve(field_len(event_len));
    out.put_u8(EVENT_TAG);
    encode_varint(event_len as u64, out);
    match change.kind {
        ChangeKind::Put => {
            write_bytes(out, EVENT_KV, &change.record);
        }
        ChangeKind::Delete => {
            out.put_slice(&delete_field);
            out.put_u8(EVENT_KV);
            encode_varint(tombstone_len as u64, out);
            write_bytes(out, KV_KEY, &change.key);
            out.put_u8(KV_MOD_REVISION);
            encode_varint(revision as u64, out);
        }
    }
    if let Some(record) = previous {
        write_bytes(out, EVENT_PREV_KV, record);
    }
}

fn write_bytes(out: &mut BytesMut, tag: u8, bytes: &[u8]) {
    out.put_u8(tag);
    encode_varint(bytes.len() as u64, out);
    put_payload(out, bytes);
}

/// Returns the size of a field with `len` bytes of content: its tag, its length and the content.
fn field_len(len: usize) -> usize {
    1 + encoded_len_varint(len as u64) + len
}
