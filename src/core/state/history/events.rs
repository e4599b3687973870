//! The events of the cluster: elections, changes of members and users, alarms, and the like.
//!
//! They are numbered without regard to the log, whose indexes begin again after a restore. Memory has
//! all of them, and [`Table::Event`] has a row for each.
//!
//! Each kind has its own limit, so frequent events do not displace rare ones. Within a kind, one
//! author displaces at most half of the capacity for the others.

use std::collections::BTreeMap;

use prost::Message;
use quorate_proto::history::{ClusterEvent, EventKind, Requester};
use quorate_storage::backend::{BackendError, DurableRead, Generation, Result, Table, table::meta};

/// The events that are kept of each kind.
const PER_KIND_MAX: usize = 256;
/// A longer text is cut.
const TEXT_BYTES_MAX: usize = 384;

/// The command for an event that no other entry shows, such as an election.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Notice {
    #[prost(enumeration = "EventKind", tag = "1")]
    pub kind: i32,
    #[prost(string, tag = "2")]
    pub text: String,
}

/// The events that are kept. Only apply adds to them.
#[derive(Default)]
pub struct Events {
    by_number: BTreeMap<u64, ClusterEvent>,
    /// See [`Self::unannounced_recovery`].
    unannounced_recovery: Option<String>,
}

impl Events {
    /// Reads the events from the disk.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if a row is malformed. Also fails if the state file cannot be read.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let mut by_number = BTreeMap::new();
        for row in disk.scan(Table::Event, &[])? {
            let (key, value) = row?;
            let event = ClusterEvent::decode(value).ok();
            let event = event.filter(|event| event.number.to_be_bytes() == key);
            let event = event.ok_or_else(|| BackendError::damaged(Table::Event, key))?;
            by_number.insert(event.number, event);
        }
        let recovery = disk.get(Table::Meta, meta::UNANNOUNCED_RECOVERY)?;
        Ok(Self {
            by_number,
            unannounced_recovery: recovery.map(|text| String::from_utf8_lossy(text).into_owned()),
        })
    }

    /// Returns the events with a higher number, the oldest first.
    pub fn after(&self, number: u64) -> impl Iterator<Item = &ClusterEvent> {
        let later = self.by_number.range(number.saturating_add(1)..);
        later.map(|(_, event)| event)
    }

    /// The number of the newest event, which is always kept. It is 0 if there is none.
    pub fn last_number(&self) -> u64 {
        self.by_number.last_key_value().map_or(0, |(last, _)| *last)
    }

    /// The text for a restore or a recovery that has no event yet.
    ///
    /// That work happens outside the log, and on each machine at another time. So it only leaves this
    /// text, which the first leader proposes as a [`Notice`].
    pub fn unannounced_recovery(&self) -> Option<&str> {
        self.unannounced_recovery.as_deref()
    }

    /// Leaves the text for a recovery that this process has just made. It is not stored.
    pub fn note_recovery(&mut self, text: String) {
        self.unannounced_recovery = Some(text);
    }

    /// Adds an event, and removes an older one if its kind has reached the limit.
    pub(crate) fn add(
        &mut self,
        kind: EventKind,
        mut text: String,
        (millis, requester): (u64, &Requester),
        out: &Generation,
    ) {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text.shrink_to_fit();
        let event = ClusterEvent {
            number: self.last_number() + 1,
            millis,
            requester: Some(requester.clone()),
            kind: kind.into(),
            text,
        };
        if let Some(number) = self.displaced_by(&event) {
            self.by_number.remove(&number);
            out.delete_small(Table::Event, &number.to_be_bytes());
        }
        let key = event.number.to_be_bytes();
        out.put_small(Table::Event, &key, &event.encode_to_vec());
        self.by_number.insert(event.number, event);
    }

    /// Adds the event of a notice. A leader proposes its notices again after a timeout, so a
    /// repetition of the last of them is dropped.
    pub(crate) fn add_notice(
        &mut self,
        notice: &Notice,
        origin: (u64, &Requester),
        out: &Generation,
    ) {
        let mut of_leaders = self
            .by_number
            .values()
            .filter(|event| matches!(event.kind(), EventKind::Election | EventKind::Recovery));
        let last = of_leaders.next_back();
        if last.is_none_or(|last| (last.kind, &last.text) != (notice.kind, &notice.text)) {
            self.add(notice.kind(), notice.text.clone(), origin, out);
        }
        if notice.kind() == EventKind::Recovery {
            self.unannounced_recovery = None;
            out.delete_small(Table::Meta, meta::UNANNOUNCED_RECOVERY);
        }
    }

    /// Returns the number of the event that must make way for `new`, if its kind is full.
    fn displaced_by(&self, new: &ClusterEvent) -> Option<u64> {
        let of_kind = self.by_number.values().filter(|it| it.kind == new.kind);
        let of_kind: Vec<_> = of_kind.collect();
        if of_kind.len() < PER_KIND_MAX {
            return None;
        }
        let of_author = of_kind.iter().filter(|it| it.requester == new.requester);
        let of_author: Vec<_> = of_author.collect();
        if of_author.len() >= PER_KIND_MAX / 2 {
            Some(of_author[0].number)
        } else {
            Some(of_kind[0].number)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::requester, *};

    fn add(events: &mut Events, kind: EventKind, user: &str, text: &str) {
        let origin = (1, &requester(user, "", ""));
        events.add(kind, text.into(), origin, &Generation::default());
    }

    fn count(events: &Events, text: &str) -> usize {
        events.after(0).filter(|event| event.text == text).count()
    }

    #[test]
    fn flood_displaces_neither_other_kinds_nor_other_authors() {
        let mut events = Events::default();
        add(&mut events, EventKind::Member, "cron", "rare kind");
        for _ in 0..PER_KIND_MAX {
            add(&mut events, EventKind::Compaction, "", "automatic");
        }
        add(&mut events, EventKind::Compaction, "ann", "rare author");
        for _ in 0..4 * PER_KIND_MAX {
            add(&mut events, EventKind::Compaction, "cron", "flood");
        }
        let half = PER_KIND_MAX / 2;
        let counts =
            ["rare kind", "rare author", "automatic", "flood"].map(|it| count(&events, it));
        assert_eq!(counts, [1, 1, half - 1, half]);
        assert_eq!(events.last_number(), 2 + 5 * PER_KIND_MAX as u64);
    }

    #[test]
    fn many_authors_and_long_texts_stay_within_the_limits() {
        let mut events = Events::default();
        let text = "€".repeat(1000);
        for author in 0..2 * PER_KIND_MAX {
            add(&mut events, EventKind::User, &author.to_string(), &text);
        }
        let oldest = events.after(0).next().unwrap();
        assert_eq!(oldest.number, PER_KIND_MAX as u64 + 1);
        assert!(oldest.text.capacity() <= TEXT_BYTES_MAX);
        assert_eq!(events.after(u64::MAX).count(), 0);
    }
}
