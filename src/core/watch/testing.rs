//! A history in memory and an outlet that stores responses, for tests of the hub and its callers.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use quorate_proto::mvccpb::{Event, KeyValue};
use quorate_state::{
    key_range::KeyRange,
    mvcc::{Change, ChangeKind, RevisionChanges, RevisionPart, Revisions},
};

use super::{Delivery, Full, History, HistoryError, Notice, Outlet, Reservation, WatchFault};

/// A history in memory.
#[derive(Default)]
pub struct MemoryHistory(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    /// Revisions from 2 on. A compaction keeps each key's newest put up to it, and the changes of
    /// its own revision.
    revisions: BTreeMap<i64, Arc<RevisionChanges>>,
    compact_revision: Option<i64>,
    current: Option<i64>,
    fault: Option<String>,
    reads: usize,
    /// A revision with more changes is large. `None` if no revision is.
    changes_max: Option<usize>,
    /// The keys and revisions whose previous values were announced.
    expected: Vec<(Bytes, i64)>,
}

/// A change to commit.
#[derive(Clone, Debug)]
pub enum Op {
    Put(String, String),
    Delete(String),
}

pub fn put(key: &str, value: &str) -> Op {
    Op::Put(key.into(), value.into())
}

pub fn delete(key: &str) -> Op {
    Op::Delete(key.into())
}

impl Inner {
    fn current(&self) -> i64 {
        self.current.unwrap_or(1)
    }

    fn check(&self, from: i64) -> Result<(), HistoryError> {
        if let Some(fault) = &self.fault {
            return Err(HistoryError::Fault(fault.clone()));
        }
        match self.compact_revision.filter(|&at| from < at) {
            Some(compact_revision) => Err(HistoryError::Compacted { compact_revision }),
            None => Ok(()),
        }
    }

    /// Reads whole revisions, including large ones.
    fn read(&self, from: i64, to: i64, bytes_max: usize) -> Result<Revisions, HistoryError> {
        self.check(from)?;
        let mut bytes = 0;
        let mut read = Vec::new();
        for (_, revision) in self.revisions.range(from..=to) {
            let changes = revision.changes.iter();
            bytes += changes.map(|change| change.record.len()).sum::<usize>();
            if !read.is_empty() && bytes > bytes_max {
                break;
            }
            read.push(Arc::clone(revision));
        }
        Ok(read)
    }

    fn count_before_large(&self, revisions: &Revisions) -> usize {
        let changes_max = self.changes_max.unwrap_or(usize::MAX);
        let counts = revisions.iter().map(|one| one.changes.count());
        counts.take_while(|count| *count <= changes_max).count()
    }

    fn latest(&self, key: &[u8], before: i64) -> Option<KeyValue> {
        let change = self
            .revisions
            .range(..before)
            .rev()
            .find_map(|(_, r)| r.changes.iter().filter(|c| c.key == key).last())?;
        (change.kind == ChangeKind::Put).then(|| KeyValue::decode(change.record.clone()).unwrap())
    }
}

fn changes_in<'a>(keys: &KeyRange, changes: impl Iterator<Item = Cow<'a, Change>>) -> Vec<Change> {
    let matching = changes.filter(|change| keys.contains(&change.key));
    matching.map(Cow::into_owned).collect()
}

impl MemoryHistory {
    /// Removes and returns the keys and revisions whose previous values were announced.
    pub fn take_expected(&self) -> Vec<(Bytes, i64)> {
        std::mem::take(&mut self.0.lock().expected)
    }

    /// Commits the operations as one revision, which is readable at once. The caller may pass it to
    /// the hub or not.
    pub fn commit(&self, ops: &[Op]) -> Arc<RevisionChanges> {
        let mut inner = self.0.lock();
        let revision = inner.current() + 1;
        let changes = ops
            .iter()
            .map(|op| match op {
                Op::Put(key, value) => {
                    let old = inner.latest(key.as_bytes(), revision);
                    let record = KeyValue {
                        key: Bytes::from(key.clone()),
                        value: Bytes::from(value.clone()),
                        create_revision: old.as_ref().map_or(revision, |old| old.create_revision),
                        mod_revision: revision,
                        version: old.as_ref().map_or(1, |old| old.version + 1),
                        lease: 0,
                    };
                    let creates = old.is_none();
                    Change {
                        kind: ChangeKind::Put,
                        key: record.key.clone(),
                        record: record.encode_to_vec().into(),
                        creates,
                    }
                }
                Op::Delete(key) => {
                    let key = Bytes::from(key.clone());
                    let record = KeyValue {
                        key: key.clone(),
                        ..KeyValue::default()
                    };
                    Change {
                        kind: ChangeKind::Delete,
                        key,
                        record: record.encode_to_vec().into(),
                        creates: false,
                    }
                }
            })
            .collect::<Vec<_>>()
            .into();
        let changes = Arc::new(RevisionChanges { revision, changes });
        inner.revisions.insert(revision, Arc::clone(&changes));
        inner.current = Some(revision);
        changes
    }

    /// Removes what a compaction at `at` removes.
    pub fn compact(&self, at: i64) {
        let mut inner = self.0.lock();
        inner.compact_revision = Some(at);
        let mut kept = BTreeSet::<Bytes>::new();
        let mut rest = inner.revisions.split_off(&(at + 1));
        for (revision, changes) in std::mem::take(&mut inner.revisions).into_iter().rev() {
            let mut left = Vec::new();
            for change in changes.changes.iter() {
                let newest = kept.insert(change.key.clone());
                if newest && (change.kind == ChangeKind::Put || revision == at) {
                    left.push(change.into_owned());
                }
            }
            if !left.is_empty() {
                rest.insert(
                    revision,
                    Arc::new(RevisionChanges {
                        revision,
                        changes: left.into(),
                    }),
                );
            }
        }
        inner.revisions = rest;
    }

    /// Treats revisions with more changes as large. They are read in parts of that many changes.
    pub fn limit_changes(&self, changes_max: usize) {
        self.0.lock().changes_max = Some(changes_max);
    }

    /// Makes all further reads fail.
    pub fn fail_reads(&self, why: &str) {
        self.0.lock().fault = Some(why.into());
    }

    /// The number of slices that were read.
    pub fn reads(&self) -> usize {
        self.0.lock().reads
    }
}

impl History for MemoryHistory {
    fn current_revision(&self) -> i64 {
        self.0.lock().current()
    }

    fn compact_revision(&self) -> i64 {
        self.0.lock().compact_revision.unwrap_or(-1)
    }

    fn read(
        &self,
        from: i64,
        to: i64,
        bytes_max: usize,
    ) -> Result<Vec<Arc<RevisionChanges>>, HistoryError> {
        let mut inner = self.0.lock();
        inner.reads += 1;
        let mut read = inner.read(from, to, bytes_max)?;
        read.truncate(inner.count_before_large(&read));
        Ok(read)
    }

    /// Gives up for every third start revision.
    fn search(
        &self,
        keys: &KeyRange,
        from: i64,
        to: i64,
        bytes_max: usize,
    ) -> Result<Option<(Revisions, i64)>, HistoryError> {
        let mut inner = self.0.lock();
        inner.reads += 1;
        let all = inner.read(from, to, bytes_max)?;
        let all = &all[..all.len().min(1000)];
        let of_keys = |one: &Arc<RevisionChanges>| {
            let changes = changes_in(keys, one.changes.iter());
            (!changes.is_empty()).then(|| {
                Arc::new(RevisionChanges {
                    revision: one.revision,
                    changes: changes.into(),
                })
            })
        };
        let mut found: Revisions = all.iter().filter_map(of_keys).collect();
        let covered = match found.split_off(inner.count_before_large(&found)).first() {
            Some(large) => large.revision - 1,
            None => all.last().map_or(to, |last| last.revision),
        };
        Ok((from % 3 != 0 && from <= covered).then_some((found, covered)))
    }

    fn read_part(
        &self,
        keys: &KeyRange,
        revision: i64,
        sub: u32,
    ) -> Result<RevisionPart, HistoryError> {
        let inner = self.0.lock();
        let Some(one) = inner.read(revision, revision, 0)?.pop() else {
            return Ok(RevisionPart::default());
        };
        let count = one.changes.count();
        let end = sub as usize + inner.changes_max.unwrap_or(count);
        Ok(RevisionPart {
            changes: changes_in(keys, one.changes.iter().take(end).skip(sub as usize)),
            next_sub: (end < count).then_some(end as u32),
        })
    }

    fn read_keys_of_deletes(&self, _: &RevisionChanges) -> Result<(), WatchFault> {
        Ok(())
    }

    fn previous(&self, key: &[u8], before: i64) -> Result<Option<Bytes>, WatchFault> {
        let inner = self.0.lock();
        match inner.check(before - 1) {
            Ok(()) => {}
            // This history sweeps as soon as it is compacted.
            Err(HistoryError::Compacted { .. }) => return Ok(None),
            Err(HistoryError::Fault(what)) => return Err(WatchFault(what)),
        }
        Ok(inner
            .latest(key, before)
            .map(|record| record.encode_to_vec().into()))
    }

    fn expect_previous(
        &self,
        changes: &mut dyn Iterator<Item = (Bytes, i64)>,
        _bytes_max: usize,
    ) -> Result<(), WatchFault> {
        self.0.lock().expected.extend(changes);
        Ok(())
    }
}

pub const RESERVATIONS_MAX: usize = 20_000;

/// Stores responses until a test takes them. Accepts events while it has fewer than `capacity`
/// responses, and grants [`RESERVATIONS_MAX`] reservations.
pub struct MemoryOutlet {
    pub queue: Mutex<VecDeque<Delivery>>,
    pub capacity: usize,
    /// How often a response was refused.
    pub refusals: Mutex<usize>,
    /// Has one further reference for each reservation.
    reservations: Arc<()>,
}

impl MemoryOutlet {
    pub fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self {
            queue: Mutex::default(),
            capacity,
            refusals: Mutex::default(),
            reservations: Arc::default(),
        })
    }
}

impl Outlet for MemoryOutlet {
    fn try_send(&self, delivery: Delivery) -> Result<(), Full> {
        if !self.accepts(0) {
            return Err(Full);
        }
        self.queue.lock().push_back(delivery);
        Ok(())
    }

    fn accepts(&self, _bytes: usize) -> bool {
        let is_full = self.queue.lock().len() >= self.capacity;
        *self.refusals.lock() += usize::from(is_full);
        !is_full
    }

    fn reply(&self, delivery: Delivery) {
        self.queue.lock().push_back(delivery);
    }

    fn reserve(&self, _bytes: usize) -> Result<Reservation, Full> {
        if Arc::strong_count(&self.reservations) > RESERVATIONS_MAX {
            return Err(Full);
        }
        Ok(Box::new(self.reservations.clone()))
    }
}

/// Decodes the events of a delivery.
pub fn decode(delivery: &Delivery) -> Vec<Event> {
    let Notice::Events(events) = &delivery.notice else {
        return Vec::new();
    };
    let decode = |encoded: Bytes| {
        let mut body = encoded.slice(1..);
        Event::decode_length_delimited(&mut body).unwrap()
    };
    events.split().into_iter().map(decode).collect()
}

/// Formats an event: `a=1@2 (0)` for a put with its previous value, `-a@3` for a delete.
pub fn show(event: &Event) -> String {
    let kv = event.kv.as_ref().unwrap();
    let text = |bytes: &Bytes| String::from_utf8(bytes.to_vec()).unwrap();
    let previous = event
        .prev_kv
        .as_ref()
        .map_or_default(|kv| format!(" ({})", text(&kv.value)));
    match event.r#type {
        0 => format!(
            "{}={}@{}{previous}",
            text(&kv.key),
            text(&kv.value),
            kv.mod_revision
        ),
        _ => format!("-{}@{}{previous}", text(&kv.key), kv.mod_revision),
    }
}
