//! Encodes the events of a large revision in steps, so that other watchers get theirs in between.
//!
//! A watcher gets all its events of a revision in one response. For a delete of a million keys, that
//! is seconds of work. `catch_up.rs` lets such watchers wait here. One [`Audience`] is served at a
//! time, which limits the memory. Those of new revisions and those that replay old ones take turns,
//! each kind in the order of arrival. So neither kind waits until the other has no more work.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Bytes, BytesMut};
use quorate_state::{key_range::KeyRange, mvcc::Change};

use super::WatchHub;
use crate::{
    Events, Full, History, HistoryError, Notice, WatchFault, encode::append_event,
    held::HeldRevisions, previous::ReadingTime, watcher::Audience,
};

/// A step ends when it has encoded this many bytes.
const STEP_BYTES: usize = 1024 * 1024;

/// The watchers that wait for a large revision, and the work for one audience of them.
#[derive(Default)]
pub(super) struct LargeRevisions {
    waiting: BTreeMap<Audience, Waiting>,
    /// The same audiences, by their turns.
    turns: BTreeMap<Turn, Audience>,
    arrivals: u64,
    /// Whether the last audience that had its turn waited for a new revision.
    is_replay_next: bool,
    /// The number of watchers in all of them.
    watchers: usize,
    /// The work for one of them.
    encoding: Option<Encoding>,
}

/// Of each kind, the lowest turn comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    is_replay: bool,
    arrival: u64,
}

/// The watchers of one audience. There is at least one.
struct Waiting {
    turn: Turn,
    watchers: BTreeSet<usize>,
}

impl LargeRevisions {
    pub(super) fn watchers(&self) -> usize {
        self.watchers
    }

    /// Adds a watcher, which must be in no other list. `is_new` is false if it replays history.
    pub(super) fn add(&mut self, audience: Audience, index: usize, is_new: bool) {
        let waiting = self.waiting.entry(audience).or_insert_with(|| {
            self.arrivals += 1;
            let turn = Turn {
                is_replay: !is_new,
                arrival: self.arrivals,
            };
            self.turns.insert(turn, audience);
            Waiting {
                turn,
                watchers: BTreeSet::new(),
            }
        });
        waiting.watchers.insert(index);
        self.watchers += 1;
    }

    /// Removes a watcher if it waits here. The work ends with the last watcher of its audience,
    /// because other keys may then get the id of that group.
    pub(super) fn remove(&mut self, audience: Audience, index: usize) {
        let Some(Waiting { watchers, .. }) = self.waiting.get_mut(&audience) else {
            return;
        };
        if watchers.remove(&index) {
            self.watchers -= 1;
        }
        if watchers.is_empty() {
            self.take(audience);
        }
    }

    /// Returns the audience whose turn it is, and passes the next turn to the other kind.
    fn next_turn(&mut self) -> Option<Audience> {
        let first_of_kind = Turn {
            is_replay: self.is_replay_next,
            arrival: 0,
        };
        let (turn, audience) = self
            .turns
            .range(first_of_kind..)
            .chain(&self.turns)
            .next()?;
        self.is_replay_next = !turn.is_replay;
        Some(*audience)
    }

    /// Removes an audience that waits, and returns its watchers.
    fn take(&mut self, audience: Audience) -> BTreeSet<usize> {
        self.encoding.take_if(|it| it.audience == audience);
        let waiting = self.waiting.remove(&audience).expect("the audience waits");
        self.turns.remove(&waiting.turn);
        self.watchers -= waiting.watchers.len();
        waiting.watchers
    }
}

impl WatchHub {
    /// Does one step for the audience whose turn it is, and sends its events if they are complete.
    pub(super) fn continue_large_revision(&mut self) -> Result<(), WatchFault> {
        let Some(mut encoding) = self.large.encoding.take().or_else(|| self.begin_encoding())
        else {
            return Ok(());
        };
        let audience = encoding.audience;
        let revision = audience.from;
        match encoding.step(self.history.as_ref(), &self.held) {
            Ok(()) => {}
            Err(HistoryError::Compacted { .. }) => {
                // The next slices cancel them.
                for index in self.large.take(audience) {
                    self.enlist(index, revision);
                }
                return Ok(());
            }
            Err(HistoryError::Fault(what)) => return Err(WatchFault(what)),
        }

        // A single event always fits, because the flags have allowed its value.
        if encoding.count > 1 && encoding.bytes > self.response_bytes_max {
            for index in self.large.take(audience) {
                self.cancel_lost(index, revision, Notice::TooLarge { revision });
            }
        } else if encoding.is_complete() {
            self.send_encoding(encoding);
        } else {
            self.large.encoding = Some(encoding);
        }
        Ok(())
    }

    fn begin_encoding(&mut self) -> Option<Encoding> {
        let audience = self.large.next_turn()?;
        // Work for clients that do not read would only delay the others.
        let has_capacity = |&index: &usize| self.watchers[index].outlet.accepts(STEP_BYTES);
        if !self.large.waiting[&audience]
            .watchers
            .iter()
            .any(has_capacity)
        {
            for index in self.large.take(audience) {
                self.block(index, audience.from);
            }
            return None;
        }
        Some(Encoding {
            audience,
            keys: self.groups.get(audience.group).keys.range(),
            unread_from: Some(0),
            read: Vec::new(),
            next: 0,
            parts: Vec::new(),
            bytes: 0,
            count: 0,
        })
    }

    fn send_encoding(&mut self, encoding: Encoding) {
        let revision = encoding.audience.from;
        let events = (encoding.count > 0).then(|| Events::from(encoding.parts));
        for index in self.large.take(encoding.audience) {
            let sent = match &events {
                Some(events) => self.watchers[index].send_events(revision, events.clone()),
                None => Ok(()),
            };
            match sent {
                Ok(()) => {
                    self.events_total += encoding.count;
                    self.enlist(index, revision + 1);
                }
                Err(Full) => self.block(index, revision),
            }
        }
    }
}

/// The events of one revision for one audience, as far as they are encoded.
struct Encoding {
    audience: Audience,
    keys: KeyRange,
    /// The sub-revision at which the next read starts. `None` after the last read.
    unread_from: Option<u32>,
    /// The changes of the last read that the audience gets, and the position of the next to encode.
    read: Vec<Change>,
    next: usize,
    parts: Vec<Bytes>,
    /// The bytes and the events in all parts.
    bytes: usize,
    count: u64,
}

impl Encoding {
    fn is_complete(&self) -> bool {
        self.unread_from.is_none() && self.next == self.read.len()
    }

    fn step(&mut self, history: &dyn History, held: &HeldRevisions) -> Result<(), HistoryError> {
        let Audience { from, format, .. } = self.audience;
        if self.next == self.read.len()
            && let Some(sub) = self.unread_from
        {
            let part = match history.read_part(&self.keys, from, sub) {
                Err(compacted @ HistoryError::Compacted { .. }) => {
                    held.read_part(&self.keys, from, sub).ok_or(compacted)?
                }
                read => read?,
            };
            self.read = part.changes;
            self.read.retain(|change| format.wants(change.kind));
            self.next = 0;
            self.unread_from = part.next_sub;
        }

        let reading = ReadingTime::begin(history);
        let mut encoded = BytesMut::new();
        while encoded.len() < STEP_BYTES
            && let Some(change) = self.read.get(self.next)
        {
            let rest = self.read[self.next..].iter().map(|change| (from, change));
            if format.prev_kv && !reading.prepare(self.next, rest)? {
                break;
            }
            append_event(&mut encoded, history, change, from, format)?;
            self.next += 1;
            self.count += 1;
        }
        if !encoded.is_empty() {
            self.bytes += encoded.len();
            // The copy drops the spare capacity, which may be as large as the content.
            self.parts.push(Bytes::copy_from_slice(&encoded));
        }
        Ok(())
    }
}
