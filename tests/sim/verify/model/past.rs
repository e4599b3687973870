//! The history of all keys: a list of versions for each key.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_proto::mvccpb::{Event, KeyValue, event::EventType};

use super::super::{
    history::{Ledger, LedgerRevision},
    span::Span,
};

/// All versions of all keys. Compaction removes nothing here.
#[derive(Clone, Debug, Default)]
pub struct Past {
    /// The versions of each key, ordered by revision.
    keys: BTreeMap<Bytes, Vec<Version>>,
    committed: Vec<LedgerRevision>,
    /// Changes of the next revision. Only a view above the current revision includes them.
    pending: Vec<Event>,
}

#[derive(Clone, Debug)]
struct Version {
    main: i64,
    /// `None` for a deletion.
    kv: Option<KeyValue>,
}

/// The keys at one revision.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    past: &'a Past,
    revision: i64,
}

impl Past {
    pub fn of(ledger: &Ledger) -> Self {
        let mut past = Self::default();
        ledger
            .revisions
            .iter()
            .for_each(|revision| past.follow(revision));
        past
    }

    /// Returns the current revision. It is 1 for an empty store.
    pub fn revision(&self) -> i64 {
        self.committed.len() as i64 + 1
    }

    pub fn at(&self, revision: i64) -> View<'_> {
        View {
            past: self,
            revision,
        }
    }

    /// Returns the keys including the pending changes of the next revision.
    pub fn newest(&self) -> View<'_> {
        self.at(self.revision() + 1)
    }

    /// Returns all revisions, beginning with 2.
    pub fn revisions(&self) -> &[LedgerRevision] {
        &self.committed
    }

    /// Returns the changes of a revision. Empty if it does not exist.
    pub fn events(&self, revision: i64) -> &[Event] {
        let at = usize::try_from(revision - 2).ok();
        at.and_then(|at| self.committed.get(at))
            .map_or(&[], |revision| &revision.events)
    }

    /// Whether the next revision has any changes yet.
    pub(crate) fn has_changes(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Puts a key in the next revision.
    pub fn put(&mut self, kv: KeyValue) {
        self.pending.push(Event {
            r#type: EventType::Put.into(),
            kv: Some(kv.clone()),
            prev_kv: None,
        });
        self.add(kv.key.clone(), Some(kv));
    }

    /// Deletes a key in the next revision.
    pub fn delete(&mut self, key: &Bytes) {
        let kv = KeyValue {
            key: key.clone(),
            mod_revision: self.revision() + 1,
            ..KeyValue::default()
        };
        self.pending.push(Event {
            r#type: EventType::Delete.into(),
            kv: Some(kv),
            prev_kv: None,
        });
        self.add(key.clone(), None);
    }

    fn add(&mut self, key: Bytes, kv: Option<KeyValue>) {
        let main = self.revision() + 1;
        self.keys.entry(key).or_default().push(Version { main, kv });
    }

    /// Completes the next revision, if it has any changes.
    pub fn commit(&mut self) {
        if self.has_changes() {
            let events = std::mem::take(&mut self.pending);
            self.committed.push(LedgerRevision {
                revision: self.revision() + 1,
                events,
            });
        }
    }

    /// Appends a revision with the given changes, whatever its number.
    pub fn follow(&mut self, revision: &LedgerRevision) {
        for event in &revision.events {
            let Some(kv) = &event.kv else { continue };
            self.add(
                kv.key.clone(),
                (event.r#type() == EventType::Put).then(|| kv.clone()),
            );
        }
        self.committed.push(revision.clone());
    }

    /// Removes the newest revision.
    pub(crate) fn undo(&mut self) -> Option<LedgerRevision> {
        let undone = self.committed.pop()?;
        for kv in undone.events.iter().filter_map(|event| event.kv.as_ref()) {
            if let Some(versions) = self.keys.get_mut(&kv.key) {
                versions.pop();
                if versions.is_empty() {
                    self.keys.remove(&kv.key);
                }
            }
        }
        Some(undone)
    }
}

impl<'a> View<'a> {
    pub fn get(&self, key: &Bytes) -> Option<&'a KeyValue> {
        self.of(self.past.keys.get(key)?)
    }

    /// Returns the existing keys in a span, in order.
    pub fn keys(self, span: &Span) -> impl Iterator<Item = &'a KeyValue> + use<'a> {
        let bounds = (!span.is_empty()).then(|| span.bounds());
        let found = bounds.map(|bounds| self.past.keys.range(bounds));
        found
            .into_iter()
            .flatten()
            .filter_map(move |(_, versions)| self.of(versions))
    }

    /// Returns the existing keys attached to a lease, in order.
    pub fn attached(self, lease: i64) -> impl Iterator<Item = &'a KeyValue> {
        self.past
            .keys
            .values()
            .filter_map(move |versions| self.of(versions))
            .filter(move |kv| kv.lease == lease)
    }

    fn of(&self, versions: &'a [Version]) -> Option<&'a KeyValue> {
        let newest = match versions.last() {
            Some(last) if last.main <= self.revision => Some(last),
            _ => {
                versions[..versions.partition_point(|version| version.main <= self.revision)].last()
            }
        };
        newest?.kv.as_ref()
    }
}
