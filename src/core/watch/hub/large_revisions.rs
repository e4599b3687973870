//! Encodes the events of a large revision in steps, so that other watchers get theirs in between.
//!
//! A watcher gets all its events of a revision in one response. For a delete of a million keys, that
//! is seconds of work. `catch_up.rs` lets such watchers wait here. One [`Audience`] is served at a
//! time, which limits the memory, in the order of their arrival. Those of a new revision go
//! before those that replay an old one, but only [`NEW_TURNS_MAX`] in a row.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::{Bytes, BytesMut};
use quorate_state::{key_range::KeyRange, mvcc::Change};

use super::WatchHub;
use crate::{
    Events, Full, History, HistoryError, Notice, WatchFault,
    encode::{append_event, expect_previous},
    held::HeldRevisions,
    watcher::Audience,
};

/// A step ends when it has encoded this many bytes.
const STEP_BYTES: usize = 1024 * 1024;
/// Of each part that is read, previous values of up to this size are announced.
const EXPECTED_BYTES: usize = 4 << 20;
/// After this many turns for new revisions, a waiting replay gets one. Otherwise it could wait for
/// ever.
const NEW_TURNS_MAX: usize = 8;

/// The watchers that wait for a large revision, and the work for one audience of them.
#[derive(Default)]
pub(super) struct LargeRevisions {
    waiting: BTreeMap<Audience, Waiting>,
    /// The same audiences, by their turns.
    turns: BTreeMap<Turn, Audience>,
    arrivals: u64,
    /// The turns for new revisions that began while a replay was waiting, since the last replay.
    new_turns: usize,
    /// The number of watchers in all of them.
    watchers: usize,
    /// The work for one of them.
    encoding: Option<Encoding>,
}

/// The lowest turn comes first.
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

    /// Returns the audience whose turn it is, and counts that turn.
    fn next_turn(&mut self) -> Option<Audience> {
        let first_replay = Turn {
            is_replay: true,
            arrival: 0,
        };
        let replay = self.turns.range(first_replay..).next();
        let overdue = replay.filter(|_| self.new_turns >= NEW_TURNS_MAX);
        let (turn, audience) = overdue.or(self.turns.first_key_value())?;
        let passes_replay = replay.is_some() && !turn.is_replay;
        self.new_turns = if passes_replay { self.new_turns + 1 } else { 0 };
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
            read: VecDeque::new(),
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
    /// The changes that were read, and are not encoded yet.
    read: VecDeque<Change>,
    parts: Vec<Bytes>,
    /// The bytes and the events in all parts.
    bytes: usize,
    count: u64,
}

impl Encoding {
    fn is_complete(&self) -> bool {
        self.unread_from.is_none() && self.read.is_empty()
    }

    fn step(&mut self, history: &dyn History, held: &HeldRevisions) -> Result<(), HistoryError> {
        let Audience { from, format, .. } = self.audience;
        if self.read.is_empty()
            && let Some(sub) = self.unread_from
        {
            let part = match history.read_part(&self.keys, from, sub) {
                Err(compacted @ HistoryError::Compacted { .. }) => {
                    held.read_part(&self.keys, from, sub).ok_or(compacted)?
                }
                read => read?,
            };
            self.read = part.changes.into();
            self.unread_from = part.next_sub;
            let changes = self.read.iter();
            let wanted = changes.filter(|change| format.wants_previous(change.kind));
            expect_previous(history, wanted.map(|change| (from, change)), EXPECTED_BYTES)
                .map_err(|fault| HistoryError::Fault(fault.0))?;
        }

        let prev_kv = self.audience.gets_previous(from);
        let mut encoded = BytesMut::new();
        while encoded.len() < STEP_BYTES
            && let Some(change) = self.read.pop_front()
        {
            if format.wants(change.kind) {
                append_event(&mut encoded, history, &change, from, prev_kv)
                    .map_err(|fault| HistoryError::Fault(fault.0))?;
                self.count += 1;
            }
        }
        if !encoded.is_empty() {
            self.bytes += encoded.len();
            // The copy drops the spare capacity, which may be as large as the content.
            self.parts.push(Bytes::copy_from_slice(&encoded));
        }
        Ok(())
    }
}
