//! Compares the hub with a reference model. Whatever happens in whatever order, each watcher must
//! get exactly the events that a filter over the whole history gives.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, watch_create_request::FilterType},
    mvccpb::{Event, KeyValue, event::EventType},
};
use quorate_state::mvcc::ChangeKind;
use quorate_verify::{history::LedgerRevision, model::Past, watcher::Watcher};

use crate::{
    Delivery, Filters, Interest, Notice, RevisionChanges, WatchHub, WatchSpec,
    testing::{MemoryHistory, MemoryOutlet, Op, decode, delete, put},
};

const SEEDS: u64 = 450;
const STEPS: usize = 400;

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }

    fn key(&mut self) -> String {
        ["a", "b", "c", "d", "dd", "e"][self.below(6) as usize].to_owned()
    }
}

/// A watcher, as its client sees it.
struct Seen {
    request: WatchCreateRequest,
    /// The reference watcher, known once the watcher is created.
    reference: Option<Watcher>,
    /// Events since the last confirmed header revision, and the number of events before.
    events: Vec<Event>,
    confirmed: usize,
    last_revision: i64,
    /// Revision of the last header. It never decreases once the watcher is created.
    header_revision: i64,
    /// Events up to here are known to be complete.
    complete_to: i64,
    ended: bool,
}

struct World {
    history: Arc<MemoryHistory>,
    hub: WatchHub,
    streams: Vec<(Arc<MemoryOutlet>, Vec<Seen>)>,
    /// Everything that was ever committed, without compactions.
    past: Past,
    /// Committed revisions that the hub has yet to get.
    in_flight: Vec<Arc<RevisionChanges>>,
    random: Random,
}

impl World {
    fn new(seed: u64) -> Self {
        let history = Arc::new(MemoryHistory::default());
        let interest = Arc::new(Interest::default());
        // With the low limits, synced watchers must often read a new revision from history.
        let bytes_max = [500, 1500, usize::MAX][seed as usize % 3];
        let mut hub = WatchHub::new(history.clone(), interest, bytes_max);
        let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        // A revision has up to three changes, so none is large in a third of the runs.
        history.limit_changes(1 + random.below(3) as usize);
        let streams: Vec<_> = (0..3)
            .map(|_| (MemoryOutlet::new(1 + random.below(12) as usize), Vec::new()))
            .collect();
        for (id, (outlet, _)) in streams.iter().enumerate() {
            hub.open_stream(id as u64, outlet.clone());
        }
        Self {
            history,
            hub,
            streams,
            past: Past::default(),
            in_flight: Vec::new(),
            random,
        }
    }

    fn current(&self) -> i64 {
        self.past.revision()
    }

    fn step(&mut self) {
        let stream = self.random.below(self.streams.len() as u64);
        match self.random.below(100) {
            0..35 => self.commit(),
            35..55 => self.hand_over(),
            55..57 => {
                self.in_flight.clear();
                self.hub.fall_behind();
            }
            57..58 => self.in_flight.clear(),
            58..66 => self.create(stream),
            66..68 => self.cancel(stream),
            68..74 => self.hub.progress_request(stream),
            74..76 => self.hub.progress_tick(stream),
            76..86 => {
                self.receive(stream as usize);
                self.hub.on_capacity(stream);
            }
            86..87 if self.current() > 3 => {
                let at =
                    self.current() - self.random.below(4).min(self.current() as u64 - 2) as i64;
                if at > crate::History::compact_revision(self.history.as_ref()) {
                    self.history.compact(at);
                }
            }
            _ => (0..=self.random.below(6)).for_each(|_| self.hub.catch_up().unwrap()),
        }
    }

    fn commit(&mut self) {
        let mut ops: Vec<Op> = Vec::new();
        for _ in 0..=self.random.below(3) {
            let key = self.random.key();
            let fresh = !ops
                .iter()
                .any(|op| matches!(op, Op::Put(k, _) | Op::Delete(k) if *k == key));
            if fresh {
                ops.push(if self.random.below(4) == 0 {
                    delete(&key)
                } else {
                    put(&key, &self.current().to_string())
                });
            }
        }
        let changes = self.history.commit(&ops);
        self.past.follow(&ledger(&changes));
        self.in_flight.push(changes);
    }

    fn hand_over(&mut self) {
        let count = self.random.below(self.in_flight.len() as u64 + 1) as usize;
        let batch: Vec<_> = self.in_flight.drain(..count).collect();
        self.hub.on_changes(&batch).unwrap();
    }

    fn create(&mut self, stream: u64) {
        let end = match self.random.below(4) {
            0 => "\0".to_owned(),
            1 => "zz".to_owned(),
            _ => String::new(),
        };
        let start_revision = match self.random.below(3) {
            0 => 0,
            _ => 1 + self.random.below(self.current() as u64 + 3) as i64,
        };
        let seen = &mut self.streams[stream as usize].1;
        let filters = Filters {
            no_put: self.random.below(6) == 0,
            no_delete: self.random.below(6) == 0,
        };
        let spec = WatchSpec {
            key: Bytes::from(self.random.key()),
            range_end: Bytes::from(end),
            start_revision,
            watch_id: seen.len() as i64 + 1,
            filters,
            progress_notify: self.random.below(2) == 0,
            ..WatchSpec::default()
        };
        let named = [
            (filters.no_put, FilterType::Noput),
            (filters.no_delete, FilterType::Nodelete),
        ];
        let request = WatchCreateRequest {
            key: spec.key.clone(),
            range_end: spec.range_end.clone(),
            start_revision,
            filters: named
                .iter()
                .filter(|(is_set, _)| *is_set)
                .map(|(_, filter)| i32::from(*filter))
                .collect(),
            ..WatchCreateRequest::default()
        };
        seen.push(Seen {
            request,
            reference: None,
            events: Vec::new(),
            confirmed: 0,
            last_revision: 0,
            header_revision: 0,
            complete_to: 0,
            ended: false,
        });
        self.hub.create(stream, spec);
    }

    fn cancel(&mut self, stream: u64) {
        let watchers = self.streams[stream as usize].1.len() as u64;
        if watchers > 0 {
            let id = 1 + self.random.below(watchers) as i64;
            self.hub.cancel(stream, id);
        }
    }

    fn receive(&mut self, stream: usize) {
        let taken: Vec<Delivery> = self.streams[stream].0.queue.lock().drain(..).collect();
        for delivery in taken {
            if delivery.watch_id == -1 {
                assert!(matches!(delivery.notice, Notice::Progress));
                for at in 0..self.streams[stream].1.len() {
                    self.bookmark(stream, at, delivery.revision);
                }
                continue;
            }
            self.receive_one(stream, delivery.watch_id as usize - 1, &delivery);
        }
    }

    fn receive_one(&mut self, stream: usize, at: usize, delivery: &Delivery) {
        let seen = &mut self.streams[stream].1[at];
        let confirms = matches!(
            delivery.notice,
            Notice::Canceled {
                compact_revision: 0
            }
        );
        assert!(
            !seen.ended || confirms,
            "nothing after the end but the answer to a cancel"
        );
        match delivery.notice {
            Notice::Created => {
                seen.reference = Some(Watcher::new(&seen.request, delivery.revision));
            }
            Notice::Progress => self.bookmark(stream, at, delivery.revision),
            Notice::Canceled {
                compact_revision: 0,
            } => seen.ended = true,
            Notice::Canceled { compact_revision } => {
                assert!(seen.complete_to < compact_revision);
                seen.ended = true;
            }
            Notice::Events(_) => {
                let events = decode(delivery);
                assert!(!events.is_empty());
                let first = events[0].kv.as_ref().unwrap().mod_revision;
                assert!(
                    first > seen.last_revision,
                    "atomic: a revision is in one response"
                );
                seen.last_revision = events.last().unwrap().kv.as_ref().unwrap().mod_revision;
                assert!(delivery.revision >= seen.last_revision);
                seen.events.extend(events);
                let revision = delivery.revision;
                self.bookmark(stream, at, revision);
            }
            Notice::Rejected(_) | Notice::TooLarge { .. } => panic!("{delivery:?}"),
        }
    }

    /// Checks that everything up to `revision` was received.
    fn bookmark(&mut self, stream: usize, at: usize, revision: i64) {
        let seen = &self.streams[stream].1[at];
        let Some(reference) = seen.reference.as_ref().filter(|_| !seen.ended) else {
            return;
        };
        let from = reference.from().max(seen.complete_to + 1);
        let expected: Vec<Event> = (from..=revision)
            .flat_map(|revision| reference.events(&self.past, revision))
            .collect();
        let seen = &mut self.streams[stream].1[at];
        assert!(
            revision >= seen.header_revision,
            "{revision} after {}",
            seen.header_revision
        );
        seen.header_revision = revision;
        assert_eq!(
            seen.events, expected,
            "watcher {at} of stream {stream} up to {revision}"
        );
        seen.confirmed += seen.events.len();
        seen.events.clear();
        seen.complete_to = revision;
    }

    /// Stops all changes, and checks that every watcher catches up and has received everything.
    fn settle(&mut self) {
        let rest = std::mem::take(&mut self.in_flight);
        self.hub.on_changes(&rest).unwrap();
        self.hub.fall_behind();
        for _ in 0..10_000 {
            for stream in 0..self.streams.len() {
                self.receive(stream);
                self.hub.on_capacity(stream as u64);
            }
            if !self.hub.is_catching_up() {
                break;
            }
            self.hub.catch_up().unwrap();
        }
        assert_eq!(self.hub.facts().slow_watchers, 0);
        for stream in 0..self.streams.len() {
            for at in 0..self.streams[stream].1.len() {
                self.bookmark(stream, at, self.current());
            }
        }
    }
}

/// Converts changes to the form of the reference model.
fn ledger(changes: &RevisionChanges) -> LedgerRevision {
    let event = |kind: ChangeKind, record: &Bytes| {
        let kind = if kind == ChangeKind::Put {
            EventType::Put
        } else {
            EventType::Delete
        };
        let kv = KeyValue {
            mod_revision: changes.revision,
            ..KeyValue::decode(record.clone()).unwrap()
        };
        Event {
            r#type: kind.into(),
            kv: Some(kv),
            prev_kv: None,
        }
    };
    let events = changes
        .changes
        .iter()
        .map(|change| event(change.kind, &change.record))
        .collect();
    LedgerRevision {
        revision: changes.revision,
        events,
    }
}

#[test]
fn watchers_get_every_revision_once_whole_and_in_order() {
    let mut events = 0;
    let mut ended = 0;
    for seed in 1..=SEEDS {
        let outcome = std::panic::catch_unwind(|| {
            let mut world = World::new(seed);
            for _ in 0..STEPS {
                world.step();
            }
            world.settle();
            let seen = || world.streams.iter().flat_map(|(_, seen)| seen);
            (
                seen().map(|seen| seen.confirmed).sum::<usize>(),
                seen().filter(|seen| seen.ended).count(),
            )
        });
        let (event_count, ended_count) = outcome.unwrap_or_else(|_| panic!("seed {seed}"));
        events += event_count;
        ended += ended_count;
    }
    assert!(
        events > 100_000 && ended > 500,
        "the runs are not trivial: {events} events, {ended} ended"
    );
}
