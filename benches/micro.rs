//! Micro-benchmarks of apply, the index of keys, and the matching of watches.
//!
//! ```sh
//! cargo run --profile dist -p quorate-benches --bin micro [-- FILTER]
//! ```

#![expect(clippy::unwrap_used, reason = "a benchmark may panic")]

use std::{hint::black_box, sync::Arc};

use bytes::Bytes;
use divan::{Bencher, Divan};
// Linking this crate sets the allocator.
use quorate_allocator as _;
use quorate_core::internals::{End, RangeIndex};
use quorate_proto::etcdserverpb::PutRequest;
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Applier, Command, Proposal, Reads, SharedState},
    key_range::KeyRange,
    mvcc::{Flush, View},
};
use quorate_storage::backend::{Backend, Lmdb};
use tempfile::TempDir;

const KEYS: [u64; 2] = [1_000, 1_000_000];
const FOLDERS: u64 = 100;

fn main() {
    Divan::from_args().run_benches();
}

/// Returns keys of Kubernetes pods in a scattered order, without end. The first `count` are
/// distinct.
fn keys(count: u64) -> impl Iterator<Item = Bytes> {
    // A prime that does not divide `count` reaches every number below it.
    (0..u64::MAX)
        .map(move |step| step * 7919 % count)
        .map(|n| format!("/registry/pods/{}/pod-{n}", n % FOLDERS).into())
}

/// A state machine whose keys are on disk.
struct Store {
    applier: Applier,
    state: SharedState,
    _directory: TempDir,
}

impl Store {
    fn with_keys(count: u64) -> Self {
        let directory = TempDir::new().unwrap();
        let file = Lmdb::open_unsynced(&directory.path().join("db")).unwrap();
        let backend = Arc::new(Backend::open(Arc::new(file)).unwrap());
        let state = SharedState::load(Arc::clone(&backend)).unwrap();
        let mut applier = Applier::open(state.clone()).unwrap();
        for (index, key) in (1..=count).zip(keys(count)) {
            applier.apply(&put(index, key), |_| Reads::NONE).unwrap();
        }
        applier.end_batch();
        let closed = applier.close_generation().unwrap();
        let flush = Flush::new(closed.state, closed.generation, None)
            .expect("the keys of deletes are readable");
        flush.commit().unwrap();
        flush.finish(&backend);
        Self {
            applier,
            state,
            _directory: directory,
        }
    }

    fn view(&self) -> View {
        self.state.store.view_at(0).unwrap().0
    }
}

fn put(index: u64, key: Bytes) -> Committed {
    let command = Command::Put(PutRequest {
        key,
        value: Bytes::from_static(&[7; 256]),
        ..PutRequest::default()
    });
    Committed {
        index,
        term: 1,
        kind: EntryKind::Proposal,
        data: Proposal::new(index, command).encode(),
    }
}

#[divan::bench(args = KEYS, sample_size = 100)]
fn apply_put(bencher: Bencher<'_, '_>, count: u64) {
    let mut store = Store::with_keys(count);
    let mut entries = (count + 1..)
        .zip(keys(count))
        .map(|(index, key)| put(index, key));
    bencher.bench_local(|| {
        store
            .applier
            .apply(&entries.next().unwrap(), |_| Reads::NONE)
            .unwrap()
    });
}

#[divan::bench(args = KEYS, sample_size = 1000)]
fn index_get(bencher: Bencher<'_, '_>, count: u64) {
    let store = Store::with_keys(count);
    let mut keys = keys(count);
    bencher.bench_local(|| store.view().get(&keys.next().unwrap()).unwrap().unwrap());
}

#[divan::bench(args = KEYS)]
fn index_count(bencher: Bencher<'_, '_>, count: u64) {
    let store = Store::with_keys(count);
    let folder = KeyRange::Between("/registry/pods/7/".into(), "/registry/pods/70".into());
    bencher.bench_local(|| {
        let mut budget = usize::MAX;
        store.view().count(&folder, &mut budget).unwrap()
    });
}

/// Finds the watches of a key among `count` watches of prefixes.
#[divan::bench(args = [100, 100_000])]
fn watch_match(bencher: Bencher<'_, '_>, count: u64) {
    let mut index = RangeIndex::default();
    for (watch, prefix) in (0..count).zip(keys(count)) {
        index.insert(
            prefix.clone(),
            End::Before([&prefix[..], &[0xff]].concat().into()),
            watch,
        );
    }
    let mut keys = keys(count);
    bencher.bench_local(|| index.search(&keys.next().unwrap(), |watch| _ = black_box(watch)));
}
