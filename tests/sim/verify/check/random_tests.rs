//! Random runs with many concurrent clients. Correct runs have no findings, and every kind of
//! mistake is found.

use std::collections::BTreeMap;

use quorate_proto::{
    etcdserverpb::{
        Compare, LeaseTimeToLiveRequest, RangeRequest, RequestOp, ResponseHeader, TxnRequest,
        WatchCreateRequest, WatchResponse,
        compare::{CompareResult, CompareTarget, TargetUnion},
        request_op::Request,
    },
    mvccpb::Event,
};

use super::{
    super::{
        history::{
            Answer, Call, History, Ledger, Moment, ObservedHash, Operation, Outcome, WatchStream,
        },
        model::{Model, Past},
        watcher::Watcher,
    },
    testing::*,
    *,
};

const CLIENTS: u64 = 8;
const KEYS: u64 = 12;
const SECOND: Moment = 1000 * MS;

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }
}

/// A correct store with many concurrent clients.
struct SimulatedStore {
    random: Random,
    model: Model,
    operations: Vec<Operation>,
    /// Future tasks by time. The second number is a random tie-breaker.
    tasks: BTreeMap<(Moment, u64), Task>,
    /// The earliest time at which each lease may end.
    leases: BTreeMap<i64, Moment>,
    /// The time of each revision, from revision 2 on.
    made: Vec<Moment>,
    values: u64,
    remaining: usize,
}

#[derive(Clone, Copy)]
enum Task {
    /// A client sends a request.
    Request(u64),
    /// An operation takes effect.
    Effect(usize),
    /// Expired leases are ended.
    ExpireLeases,
}

impl SimulatedStore {
    fn run(seed: u64, operations: usize) -> History {
        let mut store = Self {
            random: Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1),
            model: Model::default(),
            operations: Vec::new(),
            tasks: BTreeMap::new(),
            leases: BTreeMap::new(),
            made: Vec::new(),
            values: 0,
            remaining: operations,
        };
        (0..CLIENTS).for_each(|client| store.schedule(client, Task::Request(client)));
        store.schedule(0, Task::ExpireLeases);
        while let Some(((now, _), task)) = store.tasks.pop_first() {
            match task {
                Task::Request(client) => store.request(now, client),
                Task::Effect(index) => store.effect(now, index),
                Task::ExpireLeases => store.expire_leases(now),
            }
            while store.made.len() < store.model.past().revisions().len() {
                store.made.push(now);
            }
        }
        store.history()
    }

    fn schedule(&mut self, at: Moment, task: Task) {
        let tie = self.random.below(u64::MAX);
        self.tasks.insert((at, tie), task);
    }

    fn request(&mut self, now: Moment, client: u64) {
        if self.remaining == 0 {
            return;
        }
        self.remaining -= 1;
        let call = self.call();
        let effect = now + 1 + self.random.below(5 * MS);
        let ended = now + 6 * MS + self.random.below(5 * MS);
        let index = self.operations.len();
        let outcome = Outcome::Unknown(String::new());
        self.operations.push(Operation {
            client: client as u32,
            member: client % 3,
            call,
            begun: now,
            ended,
            outcome,
        });
        match self.random.below(20) {
            // The operation never takes effect. In the next case it may do so much later.
            0 => {}
            1 => {
                let late = effect + self.random.below(SECOND);
                self.schedule(late, Task::Effect(index));
            }
            _ => self.schedule(effect, Task::Effect(index)),
        }
        let next = ended + 1 + self.random.below(3 * MS);
        self.schedule(next, Task::Request(client));
    }

    fn key(&mut self) -> String {
        format!("k{}", self.random.below(KEYS))
    }

    fn value(&mut self) -> String {
        self.values += 1;
        format!("v{}", self.values)
    }

    fn call(&mut self) -> Call {
        let key = self.key();
        let value = self.value();
        let lease = 1 + self.random.below(1 + self.values / 50) as i64;
        match self.random.below(100) {
            0..30 => put(&key, &value),
            30..40 => leased(&key, &value, lease),
            40..60 => get(&key, ""),
            60..63 => get("k", "l"),
            63..68 => serializable(&key),
            68..72 => get_at(
                &key,
                "",
                1 + self.random.below(self.model.revision() as u64 + 2) as i64,
            ),
            72..77 => delete(&key, ""),
            77..78 => delete("k1", "k2"),
            78..86 => self.txn(&key, &value),
            86..88 => put_all(&[("k1", &format!("{value}a")), ("k2", &format!("{value}b"))]),
            88..92 => grant(
                1 + (self.values / 50) as i64,
                1 + self.random.below(2) as i64,
            ),
            92..94 => revoke(lease),
            94..97 => keep_alive(lease),
            97..98 => Call::LeaseTimeToLive(LeaseTimeToLiveRequest {
                id: lease,
                keys: true,
            }),
            _ => compact(self.model.revision() - self.random.below(20) as i64),
        }
    }

    fn txn(&mut self, key: &str, value: &str) -> Call {
        if self.random.below(2) == 0 {
            let is = self
                .model
                .past()
                .newest()
                .get(&bytes(key))
                .map_or("none".into(), |kv| kv.value.clone());
            return swap(key, std::str::from_utf8(&is).unwrap(), value);
        }
        let union = TargetUnion::CreateRevision(0);
        let target = CompareTarget::Create.into();
        let result = CompareResult::Equal.into();
        let compare = Compare {
            result,
            target,
            key: bytes(key),
            target_union: Some(union),
            ..Compare::default()
        };
        let op = |request| {
            vec![RequestOp {
                request: Some(request),
            }]
        };
        let Call::Put(put) = put(key, value) else {
            panic!()
        };
        let Call::DeleteRange(delete) = delete(key, "") else {
            panic!()
        };
        let nested = TxnRequest {
            success: op(Request::RequestDeleteRange(delete)),
            ..TxnRequest::default()
        };
        let range = Request::RequestRange(RangeRequest {
            key: bytes(key),
            ..RangeRequest::default()
        });
        let failure = [op(range), op(Request::RequestTxn(nested))].concat();
        Call::Txn(TxnRequest {
            compare: vec![compare],
            success: op(Request::RequestPut(put)),
            failure,
        })
    }

    fn effect(&mut self, now: Moment, index: usize) {
        let Operation {
            begun, call, ended, ..
        } = self.operations[index].clone();
        let is_old =
            matches!(&call, Call::Range(range) if range.serializable) && self.model.revision() > 3;
        let outcome = if is_old {
            self.old_read(&call)
        } else {
            self.model.apply(&call)
        };
        if let Ok(answer) = &outcome {
            self.renew(begun, now, answer);
        }
        if now < ended {
            self.operations[index].outcome = match outcome {
                Ok(answer) => Outcome::Answered(answer),
                Err(refusal) => Outcome::Refused(refusal.to_owned()),
            };
        }
    }

    /// Reads from a member that is behind.
    fn old_read(&mut self, call: &Call) -> Result<Answer, &'static str> {
        let mut behind = Model::default();
        let upto = self.model.past().revisions().len() - self.random.below(3) as usize;
        self.model.past().revisions()[..upto]
            .iter()
            .for_each(|revision| behind.follow(revision));
        behind.apply(call)
    }

    fn renew(&mut self, _begun: Moment, now: Moment, answer: &Answer) {
        match answer {
            Answer::LeaseGrant(granted) => {
                _ = self
                    .leases
                    .insert(granted.id, now + granted.ttl as u64 * SECOND);
            }
            Answer::LeaseKeepAlive(renewed) if renewed.ttl > 0 => {
                self.leases
                    .insert(renewed.id, now + renewed.ttl as u64 * SECOND);
            }
            _ => {}
        }
    }

    fn expire_leases(&mut self, now: Moment) {
        let over: Vec<i64> = self
            .leases
            .iter()
            .filter(|(_, until)| **until <= now)
            .map(|(id, _)| *id)
            .collect();
        for id in over {
            self.leases.remove(&id);
            // It may have been revoked.
            if self.model.leases().contains_key(&id) {
                self.model.apply(&revoke(id)).unwrap();
            }
        }
        if self.remaining > 0 || !self.leases.is_empty() {
            self.schedule(now + 50 * MS, Task::ExpireLeases);
        }
    }

    fn history(mut self) -> History {
        let past = self.model.past().clone();
        let ledger = Ledger {
            revisions: past.revisions().to_vec(),
        };
        let streams = (0..6).map(|_| self.stream(&past)).collect();
        let hash = |revision, compact_revision| ObservedHash {
            member: 1,
            revision,
            compact_revision,
            hash: past.hash(revision, compact_revision),
        };
        let last = past.revision();
        let hashes = vec![
            hash(last, -1),
            hash(last / 2, last / 4),
            hash(last, last / 2),
        ];
        History {
            operations: self.operations,
            streams,
            ledger,
            hashes,
            ..History::default()
        }
    }

    /// A watch stream that receives each revision with a delay, sometimes several at once.
    fn stream(&mut self, past: &Past) -> WatchStream {
        let wide = self.random.below(2) == 0;
        let key = bytes(if wide { "k" } else { "k1" });
        let range_end = bytes(if wide { "l" } else { "" });
        let current = 1 + self.random.below(past.revision() as u64) as i64;
        let start_revision = self.random.below(2) as i64 * current / 2;
        let request = WatchCreateRequest {
            key,
            range_end,
            start_revision,
            prev_kv: wide,
            ..WatchCreateRequest::default()
        };
        let watcher = Watcher::new(&request, current);
        let header = |revision| {
            Some(ResponseHeader {
                revision,
                ..ResponseHeader::default()
            })
        };
        let at = |revision: i64| self.made[revision as usize - 2] + 10 * MS;
        let created = at(current.max(2));
        let response = WatchResponse {
            header: header(current),
            created: true,
            ..WatchResponse::default()
        };
        let mut responses = vec![(created, response)];
        let mut waiting: Vec<Event> = Vec::new();
        for revision in watcher.from()..=past.revision() {
            waiting.extend(watcher.events(past, revision));
            if !waiting.is_empty() && (self.random.below(3) > 0 || revision == past.revision()) {
                let events = std::mem::take(&mut waiting);
                let response = WatchResponse {
                    header: header(revision),
                    events,
                    ..WatchResponse::default()
                };
                responses.push((at(revision).max(created), response));
            }
        }
        WatchStream {
            begun: created - MS,
            creates: vec![(created - MS, request)],
            responses,
            ..WatchStream::default()
        }
    }
}

#[test]
fn correct_runs_are_clean() {
    let mut unacknowledged = 0;
    let mut ends = 0;
    for seed in 1..=8 {
        let report = check_all(&SimulatedStore::run(seed, 1500), &Options::default());
        assert!(report.is_clean(), "seed {seed}\n{report}");
        assert!(report.judged.watch_events > 100, "{report}");
        unacknowledged += report.judged.unacknowledged;
        ends += report.judged.lease_ends;
    }
    assert!(
        unacknowledged > 200 && ends > 25,
        "the runs are not trivial: {unacknowledged} unheard, {ends} ends of leases"
    );
}

/// Returns the operations with this kind of response.
fn answered(history: &History, wanted: fn(&Call, &Answer) -> bool) -> Vec<usize> {
    let fits = |index: &usize| {
        let operation = &history.operations[*index];
        operation
            .answer()
            .is_some_and(|answer| wanted(&operation.call, answer))
    };
    (0..history.operations.len()).filter(fits).collect()
}

/// Introduces a mistake at a random place. Returns `false` if there was no suitable place.
type Mistake = fn(&mut History, &mut Random) -> bool;

const MISTAKES: [(&str, Mistake); 8] = [
    ("a read of one key is stale", |history, random| {
        let reads = answered(
            history,
            |call, _| matches!(call, Call::Range(range) if !range.serializable && range.revision == 0),
        );
        let index = reads[random.below(reads.len() as u64) as usize];
        let call = history.operations[index].call.clone();
        let mut behind = Model::default();
        let known = ObservedRevisions::of(history).floor(history.operations[index].begun);
        for revision in history
            .ledger
            .revisions
            .iter()
            .take_while(|revision| revision.revision < known)
        {
            behind.follow(revision);
        }
        *history.answer_mut(index) = behind.apply(&call).unwrap();
        known > 1
    }),
    ("a write is lost", |history, random| {
        let puts = answered(history, |call, _| matches!(call, Call::Put(_)));
        let index = puts[random.below(puts.len() as u64) as usize];
        let at = history.operations[index].header_revision().unwrap();
        history.events_mut(at)[0].kv.as_mut().unwrap().value = bytes("another");
        true
    }),
    ("a write takes effect again", |history, random| {
        let index = random.below(history.ledger.revisions.len() as u64) as usize;
        let mut again = history.ledger.revisions[index].clone();
        again.revision = history.ledger.revisions.len() as i64 + 2;
        history.ledger.revisions.push(again);
        true
    }),
    ("a watch event is left out", |history, random| {
        let stream = random.below(history.streams.len() as u64) as usize;
        let responses = &mut history.streams[stream].responses;
        responses.len() > 1 && {
            let at = 1 + random.below(responses.len() as u64 - 1) as usize;
            responses.remove(at);
            true
        }
    }),
    ("watch responses are out of order", |history, random| {
        let stream = random.below(history.streams.len() as u64) as usize;
        let responses = &mut history.streams[stream].responses;
        responses.len() > 2 && {
            let at = 1 + random.below(responses.len() as u64 - 2) as usize;
            let (first, second) = responses.split_at_mut(at + 1);
            std::mem::swap(&mut first[at].1, &mut second[0].1);
            true
        }
    }),
    ("a key is kept from a reader", |history, random| {
        let reads = answered(
            history,
            |_, answer| matches!(answer, Answer::Range(range) if !range.kvs.is_empty()),
        );
        let index = reads[random.below(reads.len() as u64) as usize];
        history.kvs_mut(index).pop();
        true
    }),
    ("two answers are mixed up", |history, random| {
        let puts = answered(history, |call, _| matches!(call, Call::Put(_)));
        let first = puts[random.below(puts.len() as u64) as usize];
        let second = puts[random.below(puts.len() as u64) as usize];
        let one = history.answer_mut(first).clone();
        let other = history.answer_mut(second).clone();
        *history.answer_mut(first) = other;
        *history.answer_mut(second) = one;
        first != second
    }),
    ("an acknowledged write was refused", |history, random| {
        let puts = answered(history, |call, _| matches!(call, Call::Put(_)));
        let index = puts[random.below(puts.len() as u64) as usize];
        history.operations[index].outcome = Outcome::Refused("no".to_owned());
        true
    }),
];

#[test]
fn every_kind_of_mistake_is_found() {
    let right = SimulatedStore::run(11, 600);
    let mut random = Random(12345);
    for (name, make_mistake) in MISTAKES {
        let mut made = 0;
        while made < 6 {
            let mut history = right.clone();
            if make_mistake(&mut history, &mut random) {
                made += 1;
                assert!(
                    !check_all(&history, &Options::default()).findings.is_empty(),
                    "{name}"
                );
            }
        }
    }
}
