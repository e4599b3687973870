//! Copies random histories between two stores, without a network. The copying is interrupted, and the
//! source compacts meanwhile.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    fs,
    rc::Rc,
    sync::Arc,
};

use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, WatchResponse, request_op::Request,
    },
    migration::{Begin, Open, Records, State, Step, step::Action},
    mvccpb::{Event, KeyValue, event::EventType},
};
use rand::{Rng, SeedableRng, rngs::StdRng};

use super::{
    backup_parts::{BackupPart, BackupReader},
    follower::EventReader,
    target::Chunk,
};
use quorate_core::offline::backup::BackupContents;
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Applier, ClosedGeneration, Command, Proposal, Reads, Reply, SharedState},
    auth::Author,
    etcd::export,
    key_range::KeyRange,
    mvcc::{ChangeKind, Flush, RangeOptions, SweepPlan, decode_record, hash_kv, run_range},
    refusal::Refusal,
};
use quorate_storage::{
    backend::{Backend, Durable},
    bbolt::{measure, write},
    revision::Revision,
};
use quorate_testing::MemoryStore;

const SESSION: u64 = 7;
const SOURCE: u64 = 9;
const BEGIN: Action = Action::Begin(Begin { source: SOURCE, freezes: false, previous: 0 });
const KEYS: u32 = 12;

/// A cluster of one member.
struct World {
    disk: Arc<MemoryStore>,
    state: SharedState,
    applier: Applier,
}

/// Keys and values at one revision.
type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;

impl World {
    fn open(disk: Arc<MemoryStore>) -> Self {
        let backend = Arc::new(Backend::open(Arc::clone(&disk) as Arc<dyn Durable>).unwrap());
        let state = SharedState::load(backend).unwrap();
        let applier = Applier::open(state.clone()).unwrap();
        Self { disk, state, applier }
    }

    fn apply(&mut self, command: Command) -> Result<Reply, Refusal> {
        let (index, term) = (self.applier.applied().index + 1, 1);
        let data = Proposal { id: 1, author: Author::default(), command }.encode();
        let entry = Committed { index, term, kind: EntryKind::Proposal, data };
        self.applier.apply(&entry, |_| Reads::NONE).unwrap().outcome
    }

    fn step(&mut self, action: Action) -> Result<Reply, Refusal> {
        let number = self.state.migration_state().steps + 1;
        self.apply(Command::Migration(Step { session: SESSION, number, action: Some(action) }))
    }

    /// Writes everything to the disk, and deletes compacted history.
    fn flush(&mut self) {
        let (backend, compact) = (self.state.store.backend(), self.state.store.compact_revision());
        for sweep in [None, Some(compact).filter(|_| compact >= 0)] {
            let ClosedGeneration { generation, state, .. } = self.applier.close_generation().unwrap();
            let swept = sweep.map(|to| {
                let disk = state.durable.read().unwrap();
                SweepPlan::new(&*disk, to, usize::MAX).unwrap().next_slice(&*disk, usize::MAX).unwrap()
            });
            let flush = Flush::new(state, generation, swept);
            flush.commit().unwrap();
            flush.finish(backend);
        }
    }

    fn restart(&mut self) {
        self.flush();
        *self = Self::open(Arc::clone(&self.disk));
    }

    fn revision(&self) -> i64 {
        self.state.store.current_revision()
    }

    fn pairs(&self) -> Pairs {
        let all = RangeOptions::all(KeyRange::From("\0".into()));
        let (found, _) = self.state.store.read_at(0, |view| run_range(view, &all)).unwrap().unwrap();
        let decode = |record: &[u8]| decode_record(record.to_vec().into(), Revision::default()).unwrap();
        found.kvs.iter().map(decode).map(|kv| (kv.key.to_vec(), kv.value.to_vec())).collect()
    }

    fn backup(&mut self) -> BackupContents {
        self.flush();
        let disk = self.disk.read().unwrap();
        let bytes = measure(|file| export(disk.as_ref(), file)).unwrap();
        let mut file = Vec::new();
        write(&mut file, bytes, |file| export(disk.as_ref(), file)).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("snapshot.db");
        fs::write(&path, file).unwrap();
        BackupContents::open(&path).unwrap()
    }
}

/// Changes keys at random, or compacts.
fn change(world: &mut World, random: &mut StdRng) {
    let key = |random: &mut StdRng| format!("k{:02}", random.random_range(0..KEYS));
    let put = |random: &mut StdRng, key: String| PutRequest {
        key: key.into(),
        value: random.random::<u32>().to_string().into(),
        ..PutRequest::default()
    };
    let command = match random.random_range(0..20) {
        0 => {
            let revision = random.random_range(world.state.store.compact_revision().max(1)..=world.revision());
            Command::Compact(CompactionRequest { revision, physical: false })
        }
        1..=6 => {
            let (from, to) = (key(random), key(random));
            Command::DeleteRange(DeleteRangeRequest { key: from.into(), range_end: to.into(), ..Default::default() })
        }
        7..=9 => {
            let first = random.random_range(0..KEYS - 5);
            let puts = (first..first + 5).map(|number| Request::RequestPut(put(random, format!("k{number:02}"))));
            let success = puts.map(|request| RequestOp { request: Some(request) }).collect();
            Command::Txn(TxnRequest { success, ..TxnRequest::default() })
        }
        _ => {
            let key = key(random);
            Command::Put(put(random, key))
        }
    };
    // A compaction at the same revision is refused.
    drop(world.apply(command));
}

struct Copying {
    source: World,
    target: World,
    /// The source's contents at each revision.
    contents: BTreeMap<i64, Pairs>,
    /// An earlier backup, as of a member that is behind.
    old: Option<Rc<BackupContents>>,
    random: StdRng,
}

impl Copying {
    fn new(seed: u64) -> Self {
        let (source, mut target) = (World::open(Arc::default()), World::open(Arc::default()));
        target.step(BEGIN).unwrap();
        let contents = BTreeMap::from([(1, Pairs::new())]);
        Self { source, target, contents, old: None, random: StdRng::seed_from_u64(seed) }
    }

    fn change_source(&mut self, times: usize) {
        for _ in 0..times {
            change(&mut self.source, &mut self.random);
            self.contents.insert(self.source.revision(), self.source.pairs());
        }
    }

    /// Copies up to `steps` parts, and checks the target after each.
    fn copy(&mut self, steps: usize) {
        let state = self.target.state.migration_state();
        let (received, current, gaps_until) = (state.received.unwrap(), state.revision, state.gaps_until);
        let parts = RefCell::new(Vec::new());
        if self.source.state.store.compact_revision() > current {
            let taken = Cell::new(0);
            let send = |part| {
                parts.borrow_mut().push(part);
                taken.set(taken.get() + 1);
                taken.get() < steps
            };
            let new = Rc::new(self.source.backup());
            let old = self.old.take().filter(|_| self.random.random_ratio(2, 3)).unwrap_or_else(|| Rc::clone(&new));
            let backup = if self.random.random_ratio(1, 3) { Rc::clone(&old) } else { new };
            self.old = Some(old);
            let chunk_bytes = self.random.random_range(1..400);
            BackupReader { backup: &backup, received, current, gaps_until, chunk_bytes, send: &send }.run().unwrap();
        } else {
            let mut reader = EventReader::new(received, current);
            for reply in self.events(current + 1).into_iter().take(steps) {
                let mut chunk = Chunk::default();
                reader.read(reply, &mut chunk).unwrap();
                parts.borrow_mut().push(BackupPart::Records(chunk));
            }
        }
        for part in parts.into_inner() {
            self.give(part);
            let revision = self.target.revision();
            assert_eq!(self.contents[&revision], self.target.pairs(), "at revision {revision}");
            if self.random.random_ratio(1, 10) {
                self.target.restart();
                assert_eq!((revision, &self.contents[&revision]), (self.target.revision(), &self.target.pairs()));
            }
        }
    }

    /// The source's history as a watch sends it, in fragments of random size.
    fn events(&mut self, from: i64) -> Vec<WatchResponse> {
        let history = self.source.state.store.history(from, self.source.revision(), usize::MAX).unwrap();
        let mut replies = vec![WatchResponse::default()];
        for change in history.iter().flat_map(|revision| &revision.changes) {
            let kv: KeyValue = decode_record(change.record.clone(), Revision::default()).unwrap();
            let kind = if change.kind == ChangeKind::Put { EventType::Put } else { EventType::Delete };
            replies.last_mut().unwrap().events.push(Event { r#type: kind.into(), kv: Some(kv), prev_kv: None });
            if self.random.random_ratio(1, 3) {
                replies.last_mut().unwrap().fragment = true;
                replies.push(WatchResponse::default());
            }
        }
        replies
    }

    fn give(&mut self, part: BackupPart) {
        let State { received: after, steps, .. } = self.target.state.migration_state();
        let action = match part {
            BackupPart::Records(Chunk { records, complete, gaps_until }) => {
                Action::Records(Records { after, records, complete, compact: 0, gaps_until })
            }
            BackupPart::Kept(kept) => Action::Kept(kept),
            BackupPart::Compacted(revision) => {
                Action::Records(Records { after, complete: revision, compact: revision, ..Records::default() })
            }
        };
        let step = Step { session: SESSION, number: steps + 1, action: Some(action) };
        let times = if self.random.random_ratio(1, 4) { 2 } else { 1 };
        for _ in 0..times {
            self.target.apply(Command::Migration(step.clone())).unwrap();
        }
    }
}

#[test]
fn copies_are_equal_at_every_revision() {
    let (mut compacted, mut kept) = (0, 0);
    for seed in 0..100 {
        let mut copying = Copying::new(seed);
        for _ in 0..8 {
            let changes = copying.random.random_range(0..30);
            copying.change_source(changes);
            let steps = copying.random.random_range(0..12);
            let before = copying.target.state.store.compact_revision();
            copying.copy(steps);
            let is_compacted = copying.target.state.store.compact_revision() > before;
            compacted += usize::from(is_compacted);
            kept += usize::from(is_compacted && before > 1);
        }
        while copying.target.revision() < copying.source.revision() {
            copying.copy(usize::MAX);
        }
        let (source, mut target) = (&copying.source.state.store, copying.target);
        let (revision, compact) = (source.current_revision(), source.compact_revision());
        if compact > target.state.store.compact_revision() {
            let after = target.state.migration_state().received;
            target.step(Action::Records(Records { after, complete: revision, compact, ..Records::default() })).unwrap();
        }
        let expected = hash_kv(source, 0).unwrap().unwrap();
        assert_eq!(expected, hash_kv(&target.state.store, 0).unwrap().unwrap(), "seed {seed}");
        target.step(Action::Open(Open { revision })).unwrap();
        target.restart();
        assert_eq!(expected, hash_kv(&target.state.store, 0).unwrap().unwrap(), "seed {seed}");
        change(&mut target, &mut copying.random);
    }
    assert!(compacted > 30 && kept > 15, "{compacted} {kept}");
}
