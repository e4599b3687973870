//! The flusher's steps with a failing disk, and with snapshots installed at the worst moment.
//! Threads are used only where a thread is under test.

mod backups;
mod defragmentation;
mod flushes;
mod hashes;
mod snapshots;
mod sweeps;

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use quorate_proto::etcdserverpb::{CompactionRequest, PutRequest};
use quorate_raft::{Committed, EntryKind};
use quorate_runtime::clock::Clock;
use quorate_state::{
    apply::{Applier, Command, Proposal, Reads, SharedState},
    mvcc::{MvccStore, View},
};
use quorate_storage::{
    backend::{Backend, BackendError, Batch, Durable, DurableRead, Lmdb, Result, Sizes, Table},
    data_dir::DataDir,
};
use tokio::sync::oneshot;

use super::{Flusher, OnDisk};
use crate::{
    consensus::node_handle::NodeHandle,
    disk::{
        defragmentation::DEFRAGMENT_STEP_BYTES, flush_signal::FlushSignal,
        sweep_progress::SweepProgress,
    },
    metrics::Metrics,
};

type Hook = Mutex<Option<Box<dyn FnOnce() + Send>>>;

/// A disk that runs a hook before a read or in the middle of a commit, or at its end.
struct Hooked {
    disk: Arc<Lmdb>,
    full: AtomicBool,
    before_read: Hook,
    in_commit: Hook,
    after_commit: Hook,
    in_pack: Hook,
}

impl Hooked {
    fn new(disk: Arc<Lmdb>) -> Arc<Self> {
        Arc::new(Self {
            disk,
            full: AtomicBool::new(false),
            before_read: Hook::default(),
            in_commit: Hook::default(),
            after_commit: Hook::default(),
            in_pack: Hook::default(),
        })
    }

    fn check_space(&self) -> Result<()> {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        if self.full.load(Ordering::SeqCst) {
            return Err(BackendError::Io {
                path: "the state".into(),
                source: full(),
            });
        }
        Ok(())
    }
}

fn call(hook: &Hook) {
    let hook = hook.lock().take();
    hook.into_iter().for_each(|hook| hook());
}

impl Durable for Hooked {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        call(&self.before_read);
        self.disk.read()
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        self.check_space()?;
        call(&self.in_commit);
        self.disk
            .commit(fill)
            .inspect(|()| call(&self.after_commit))
    }

    fn sizes(&self) -> Result<Sizes> {
        self.disk.sizes()
    }

    fn grown_under_reader(&self) -> u64 {
        self.disk.grown_under_reader()
    }

    fn pack(&self, _bytes: usize) -> Result<bool> {
        call(&self.in_pack);
        Ok(false)
    }
}

struct World {
    root: tempfile::TempDir,
    dir: Arc<DataDir>,
    hooked: Arc<Hooked>,
    backend: Arc<Backend>,
    state: SharedState,
    applier: Arc<Mutex<Applier>>,
    sweep: Arc<SweepProgress>,
}

fn defragment(flusher: &Flusher) -> std::result::Result<(), String> {
    let (reply, mut result) = oneshot::channel();
    flusher.begin_defragmenting(reply);
    while flusher.defragment_step(DEFRAGMENT_STEP_BYTES).unwrap() {}
    result.try_recv().unwrap()
}

fn entry(index: u64, command: Command) -> Committed {
    let data = Proposal::new(index, command).encode();
    Committed {
        index,
        term: 1,
        kind: EntryKind::Proposal,
        data,
    }
}

fn put(index: u64, key: &str) -> Committed {
    put_value(index, key, format!("value {index}").into())
}

fn put_value(index: u64, key: &str, value: Vec<u8>) -> Committed {
    entry(
        index,
        Command::Put(PutRequest {
            key: key.to_owned().into(),
            value: value.into(),
            ..PutRequest::default()
        }),
    )
}

fn compact(index: u64, revision: i64) -> Committed {
    entry(
        index,
        Command::Compact(CompactionRequest {
            revision,
            physical: false,
        }),
    )
}

impl World {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let dir = Arc::new(DataDir::open(root.path(), None).unwrap());
        let hooked = Hooked::new(dir.open_state().unwrap());
        let backend = Arc::new(Backend::open(Arc::clone(&hooked) as Arc<dyn Durable>).unwrap());
        let state = SharedState::load(Arc::clone(&backend)).unwrap();
        let applier = Arc::new(Mutex::new(Applier::open(state.clone()).unwrap()));
        let sweep = Arc::new(SweepProgress::new(-1, -1));
        Self {
            root,
            dir,
            hooked,
            backend,
            state,
            applier,
            sweep,
        }
    }

    fn flusher(&self) -> (Flusher, FlushSignal) {
        let (signal, woken) = FlushSignal::new(Duration::from_secs(1));
        let flusher = Flusher {
            records_per_plan: super::records_per_plan(0),
            space_quota: u64::MAX,
            applier: Arc::clone(&self.applier),
            backend: Arc::clone(&self.backend),
            node: NodeHandle::disconnected(),
            is_logged: Box::new(|_| Ok(true)),
            signal: signal.clone(),
            woken,
            sweep: Arc::clone(&self.sweep),
            files: Arc::clone(&self.dir) as _,
            clock: Clock::System,
            compressor: None,
            defragmenting: Mutex::default(),
            log_syncs: Mutex::default(),
            metrics: Arc::new(Metrics::new(&[], false)),
        };
        (flusher, signal)
    }

    fn apply(&self, entries: impl IntoIterator<Item = Committed>) {
        let mut applier = self.applier.lock();
        for entry in entries {
            applier
                .apply(&entry, |_| Reads::ALL)
                .unwrap()
                .outcome
                .unwrap();
            applier.end_batch();
        }
        self.sweep.compacted(self.state.store.compact_revision());
    }

    /// Installs a snapshot that contains `entries`, as the apply thread does.
    fn install(&self, entries: impl IntoIterator<Item = Committed>) {
        let path = self.dir.new_state_path();
        let other = Self::new();
        other.apply(entries);
        let (flusher, _) = other.flusher();
        flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
        other.hooked.disk.copy_compacted(&path).unwrap();
        let mut applier = self.applier.lock();
        let received = Arc::new(Lmdb::open(&path).unwrap());
        self.dir.install_state(&path).unwrap();
        applier.install(received).unwrap();
        self.sweep.reset(self.state.store.compact_revision(), -1);
    }

    fn keys(&self) -> Vec<String> {
        keys(&self.backend)
    }

    /// The keys on disk after a restart, without a replay of the log.
    fn keys_after_restart(self) -> Vec<String> {
        let Self {
            root,
            dir,
            hooked,
            backend,
            state,
            applier,
            ..
        } = self;
        drop((dir, hooked, backend, state, applier));
        let dir = DataDir::open(root.path(), None).unwrap();
        keys(&Arc::new(Backend::open(dir.open_state().unwrap()).unwrap()))
    }

    fn files(&self) -> usize {
        std::fs::read_dir(self.root.path().join("member/snap"))
            .unwrap()
            .count()
    }
}

fn keys(backend: &Arc<Backend>) -> Vec<String> {
    let store = MvccStore::open(Arc::clone(backend)).unwrap();
    let options = quorate_state::mvcc::RangeOptions::all(quorate_state::key_range::KeyRange::From(
        bytes::Bytes::new(),
    ));
    let mut found = Vec::new();
    let (view, _) = store.view_at(0).unwrap();
    // This store only knows the revision on disk. The overlay has higher ones.
    let view = View::new(backend.state(), view.upper().main.max(1000));
    let mut scan = view.scan(&options.range).unwrap();
    while let Some((key, _)) = scan.next_key().unwrap() {
        found.push(String::from_utf8(key.to_vec()).unwrap());
    }
    found
}

/// Returns a key that is far from those of the next numbers.
fn scattered(number: u64) -> String {
    let mixed = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    format!("a key of some length {mixed:016x}")
}

/// Writes two versions of each key and compacts the first ones. Returns the flusher and what is on
/// disk.
fn overwritten(world: &World, keys: u64) -> (Flusher, OnDisk) {
    world.apply((1..=2 * keys).map(|index| put(index, &scattered(index % keys))));
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    flusher.flush(&mut on_disk).unwrap();
    world.apply([compact(2 * keys + 1, 2 * keys as i64 + 1)]);
    (flusher, on_disk)
}

fn records(world: &World) -> u64 {
    world
        .hooked
        .disk
        .read()
        .unwrap()
        .scan(Table::Record, &[])
        .unwrap()
        .count() as u64
}
