//! Compares the state of members with a model, a plain map with history.
//!
//! Random steps apply, flush, sweep, crash, and install snapshots. After each step, reads at random
//! revisions must match the model.

mod draw;
mod large_deletes;
mod member;
mod wire;

use std::sync::Arc;

use bytes::Bytes;
use draw::Draw;
use member::TestMember;
use prost::Message;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseRevokeRequest, PutRequest, RangeRequest, RangeResponse,
};
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Applied, Command, Proposal, Reply, range_options},
    mvcc::{
        CompactionHash, MvccStore, RangeBudget, RangeResult, Revision, RevisionRefusal, View,
        hash_compaction, hash_kv, run_range, run_range_within,
    },
};
use quorate_storage::backend::{Durable, Lmdb};
use quorate_testing::MemoryStore;
use quorate_verify::model::{Model, range};

const STEPS: usize = 160;

/// A hash that a compaction requested and that is computed later. The sweep waits for it.
struct LateHash {
    view: View,
    compact: i64,
    expected: u32,
}

struct World {
    draw: Draw,
    model: Model,
    log: Vec<Committed>,
    members: Vec<TestMember>,
    late_hashes: Vec<LateHash>,
    /// Views that are opened at one step and read at a later one, with their member.
    late_views: Vec<(usize, View)>,
}

impl World {
    fn new(seed: u64, disks: Vec<Arc<dyn Durable>>) -> Self {
        Self {
            draw: Draw::new(seed),
            model: Model::default(),
            log: Vec::new(),
            members: disks.into_iter().map(TestMember::open).collect(),
            late_hashes: Vec::new(),
            late_views: Vec::new(),
        }
    }

    fn commit(&mut self, command: Command) {
        let index = self.log.len() as u64 + 1;
        let data = Proposal::new(index, command.clone()).encode();
        let entry = Committed {
            index,
            term: 1 + index / 50,
            kind: EntryKind::Proposal,
            data,
        };
        self.log.push(entry.clone());
        let previous = self.model.compact_revision();
        let member = &mut self.members[0];
        assert_eq!(
            member.applied() + 1,
            index,
            "the first member is never behind"
        );
        let applied = member.answer(&entry);
        let is_done = applied.outcome.is_ok();
        let events = applied.changes.as_ref().map_or_default(wire::events);
        let before = self.model.revision();
        self.compare(&command, applied);
        let expected = if self.model.revision() > before {
            self.model.past().events(before + 1)
        } else {
            &[]
        };
        assert_eq!(events, expected, "{command:?}");
        if is_done && let Command::Compact(request) = &command {
            let member = &self.members[0];
            let view = View::new(member.backend.state(), request.revision);
            let expected = self.model.past().hash(request.revision, previous);
            self.late_hashes.push(LateHash {
                view,
                compact: previous,
                expected,
            });
        }
    }

    /// Applies the command to the model and compares the outcomes.
    fn compare(&mut self, command: &Command, applied: Applied) {
        if let Command::LeaseCheckpoint(request) = command {
            request.checkpoints.iter().for_each(|checkpoint| {
                self.model
                    .checkpoint(checkpoint.id, checkpoint.remaining_ttl);
            });
            assert_eq!(applied.outcome, Ok(Reply::Done));
            return;
        }
        let call = wire::call(command).unwrap();
        assert_eq!(
            wire::answer(&call, applied.outcome),
            self.model.apply(&call),
            "{command:?}"
        );
    }

    /// Compares a range with the model at a readable revision, even if the model would refuse that
    /// revision by now.
    fn check_range(&self, revision: i64, request: &RangeRequest, found: RangeResult) {
        let expected = RangeResponse {
            header: None,
            ..range(self.model.past().at(revision), request)
        };
        let found = RangeResponse {
            header: None,
            ..wire::range(found, revision)
        };
        assert_eq!(found, expected, "at {revision}, {request:?}");
    }

    fn follow(&mut self, at: usize) {
        let steps = self.draw.below(12) as usize;
        for _ in 0..steps {
            let next = self.members[at].applied() as usize;
            let Some(entry) = self.log.get(next) else {
                return;
            };
            self.members[at].apply(entry);
            self.members[at].allow_sweep();
        }
    }

    /// Does a random step that must not change any result.
    fn disturb(&mut self, at: usize) {
        let rows = 1 + self.draw.below(6) as usize;
        let member = &mut self.members[at];
        match self.draw.below(10) {
            0..=2 => member.close(rows),
            3..=4 => member.commit(),
            5..=6 => member.finish(),
            7 if self.draw.below(3) == 0 => {
                member.reopen();
                // Views do not survive a restart.
                self.late_views.retain(|(of, _)| *of != at);
                if at == 0 {
                    self.late_hashes.clear();
                    for entry in &self.log[self.members[0].applied() as usize..] {
                        self.members[0].apply(entry);
                        self.members[0].allow_sweep();
                    }
                }
            }
            8 if at > 0 => {
                let (first, rest) = self.members.split_at_mut(1);
                rest[at - 1].receive(&first[0]);
            }
            _ => {}
        }
    }

    fn check_reads(&mut self, at: usize) {
        let revision = self.draw.revision(&self.model);
        let request = self.draw.range();
        let effort = RangeBudget {
            keys_max: self.draw.below(90) as usize,
            bytes_max: self.draw.below(400) as usize,
            ..RangeBudget::UNLIMITED
        };
        let store = &self.members[at].state.store;
        let present = store.current_revision();
        let read = store
            .read_at(revision, |view| run_range(view, &range_options(&request)))
            .unwrap();
        let compact = store.compact_revision();
        match &read {
            Ok((result, current)) => {
                assert_eq!(*current, present);
                let readable = if revision <= 0 { present } else { revision };
                assert!(readable >= compact && readable <= present);
                Self::check_effort(effort, store, revision, &request, result);
                self.check_range(readable, &request, result.clone());
            }
            Err(RevisionRefusal::Compacted) => assert!(revision > 0 && revision < compact),
            Err(RevisionRefusal::Future) => assert!(revision > store.current_revision()),
        }
        match hash_kv(store, revision).unwrap() {
            Ok(hash) => {
                assert_eq!(
                    (hash.compact_revision, hash.current_revision),
                    (compact, present)
                );
                assert_eq!(
                    hash.hash,
                    self.model.past().hash(hash.revision, compact),
                    "HashKV at {} of {hash:?}",
                    hash.revision
                );
            }
            Err(refusal) => assert_eq!(
                Err(refusal),
                read.as_ref().map(drop).map_err(|refusal| *refusal)
            ),
        }
    }

    /// Checks that a limited range returns nothing only if the result exceeds its limit, and the
    /// full result otherwise.
    fn check_effort(
        effort: RangeBudget,
        store: &MvccStore,
        revision: i64,
        request: &RangeRequest,
        whole: &RangeResult,
    ) {
        let options = range_options(request);
        let run = |effort: RangeBudget| {
            let mut left = effort;
            let (found, _) = store
                .read_at(revision, |view| run_range_within(view, &options, &mut left))
                .unwrap()
                .unwrap();
            (found, left)
        };
        let (within, _) = run(effort);
        match within {
            Some(mut result) => {
                assert!(result.kvs.frames().len() <= effort.bytes_max, "{effort:?}");
                assert_eq!(result.kvs.response_bytes(), whole.kvs.frames().len());
                if let Some(mut located) = result.kvs.located.take() {
                    let view = store.view_at(0).unwrap().0;
                    while located.bytes() > 0 {
                        let bytes_max = located.next_bytes().max(effort.bytes_max);
                        let part = located.read(&view, bytes_max).unwrap();
                        part.iter().for_each(|record| result.kvs.push(record));
                    }
                }
                assert_eq!(&result, whole);
            }
            None => {
                let (_, left) = run(RangeBudget::UNLIMITED);
                let keys = usize::MAX - left.keys_max;
                assert!(keys >= effort.keys_max, "{effort:?} for {request:?}");
            }
        }
    }

    fn check_history(&mut self, at: usize) {
        let store = &self.members[at].state.store;
        let compact = store.compact_revision();
        let current = store.current_revision();
        let from = compact.max(1) + 1 + self.draw.below(8) as i64;
        let bytes = self.draw.below(2000) as usize;
        let mut next = from;
        while next <= current {
            let got = store.history(next, current, bytes).unwrap();
            let Some(last) = got.last() else { break };
            for revision in &got {
                assert_eq!(
                    wire::events(revision),
                    self.model.past().events(revision.revision)
                );
                assert!(revision.revision >= next);
                next = revision.revision;
            }
            next = last.revision + 1;
        }
        assert!(
            from > current || next == current + 1,
            "every revision changes something"
        );
        for key in self.draw.some_keys() {
            let before = from.min(current);
            if before > compact {
                let expected = self
                    .model
                    .past()
                    .at(before - 1)
                    .get(&key)
                    .map(|kv| Bytes::from(kv.encode_to_vec()));
                assert_eq!(
                    store.previous(&key, before).unwrap(),
                    expected,
                    "before {before}"
                );
            }
        }
    }

    fn check_late_views(&mut self) {
        let at = self.draw.below(self.members.len() as u64) as usize;
        let member = &self.members[at];
        if self.draw.below(3) == 0 {
            let (view, _) = member.state.store.view_at(0).unwrap();
            if self.draw.below(3) == 0 {
                view.disk().unwrap();
            }
            self.late_views.push((at, view));
        }
        if self.draw.below(4) == 0 && !self.late_views.is_empty() {
            let drawn = self.draw.below(self.late_views.len() as u64) as usize;
            let (at, view) = self.late_views.swap_remove(drawn);
            let request = self.draw.range();
            let read = run_range(&view, &range_options(&request));
            // A view that a compaction has overtaken is not readable, whatever it returns.
            if self.members[at].state.store.is_readable(&view) {
                self.check_range(view.upper().main, &request, read.unwrap());
            }
        }
        if self.draw.below(8) == 0 && !self.late_hashes.is_empty() {
            let LateHash {
                view,
                compact,
                expected,
            } = self.late_hashes.remove(0);
            let revision = view.upper().main;
            let hash = hash_compaction(&view, compact, CompactionHash::History, || true).unwrap();
            assert_eq!(hash, Some(expected), "at {revision} compacted at {compact}");
            self.members[0].sweep.compacted(revision);
        }
    }

    fn run(mut self) {
        for _ in 0..STEPS {
            let command = self.draw.command(&self.model);
            self.commit(command);
            for at in 0..self.members.len() {
                if at > 0 {
                    self.follow(at);
                }
                self.disturb(at);
                self.check_reads(at);
                self.check_history(at);
            }
            self.check_late_views();
        }
        for member in &mut self.members {
            for entry in &self.log[member.applied() as usize..] {
                member.apply(entry);
            }
            member.allow_sweep();
            member.flush_all();
            member.check_leases(&self.model);
        }
        let dumps: Vec<_> = self.members.iter().map(TestMember::dump).collect();
        let left = self
            .model
            .past()
            .left_by_compaction(self.model.compact_revision());
        let left: Vec<_> = left
            .into_iter()
            .map(|((main, sub), tombstone)| (Revision::new(main, sub as u32), tombstone))
            .collect();
        assert_eq!(dumps[0].records, left, "what is left after sweeping");
        for (at, dump) in dumps.iter().enumerate() {
            assert_eq!(
                dump.index_rows,
                dump.records.len(),
                "every record is in an index once, and nothing else"
            );
            assert_eq!(dump.hash, dumps[0].hash, "member {at} has other bytes");
        }
    }
}

fn memory(count: usize) -> Vec<Arc<dyn Durable>> {
    (0..count)
        .map(|_| Arc::new(MemoryStore::default()) as Arc<dyn Durable>)
        .collect()
}

/// The seeds to run. `QUORATE_SEEDS=first..last` selects more.
fn seeds(few: std::ops::Range<u64>) -> std::ops::Range<u64> {
    let Ok(text) = std::env::var("QUORATE_SEEDS") else {
        return few;
    };
    let (first, last) = text.split_once("..").expect("first..last");
    first.parse().unwrap()..last.parse().unwrap()
}

#[test]
fn reads_match_the_model_through_flushes_sweeps_crashes_and_installs() {
    for seed in seeds(1..40) {
        println!("seed {seed}");
        World::new(seed, memory(2)).run();
    }
}

#[test]
fn disk_store_matches_the_model() {
    for seed in seeds(1..4) {
        println!("seed {seed}");
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(Lmdb::open(&dir.path().join("state.mdb")).unwrap());
        World::new(seed, vec![disk]).run();
    }
}

/// The keys of a large lease are deleted as one layer, which must not hide the keys between them.
#[test]
fn end_of_a_large_lease_leaves_the_keys_between_its_own() {
    let mut world = World::new(1, memory(1));
    let key = |n: i64| Bytes::from(format!("k{n:04}"));
    let put = |n, lease| {
        Command::Put(PutRequest {
            key: key(n),
            lease,
            ..PutRequest::default()
        })
    };
    world.commit(Command::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 }));
    for n in 0..1600 {
        world.commit(put(n, if n % 4 == 0 { 0 } else { 7 }));
        if n == 800 {
            world.members[0].flush_all();
        }
    }
    let before = world.model.revision();
    world.commit(Command::LeaseRevoke(LeaseRevokeRequest { id: 7 }));
    world.commit(put(5, 0));

    let ranges = [(0, 9999), (3, 10), (790, 810)].map(|(start, end)| (key(start), key(end)));
    let single_keys = [4, 5, 6, 1200, 1201].map(|n| (key(n), Bytes::new()));
    let steps: [fn(&mut TestMember); 4] = [
        |_| {},
        |member| member.close(1),
        TestMember::commit,
        TestMember::finish,
    ];
    for step in steps {
        step(&mut world.members[0]);
        for (key, range_end) in ranges.iter().chain(&single_keys) {
            for (revision, limit) in (before..=before + 2).flat_map(|at| [(at, 0), (at, 2)]) {
                let request = RangeRequest {
                    key: key.clone(),
                    range_end: range_end.clone(),
                    limit,
                    ..RangeRequest::default()
                };
                let read = |view: &View| run_range(view, &range_options(&request));
                let store = &world.members[0].state.store;
                let (found, _) = store.read_at(revision, read).unwrap().unwrap();
                world.check_range(revision, &request, found);
            }
        }
    }
    world.members[0].reopen();
    world.members[0].check_leases(&world.model);
}
