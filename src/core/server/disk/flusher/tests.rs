//! The flusher's steps with a failing disk, and with snapshots installed at the worst moment.
//! Threads are used only where a thread is under test.

use std::{
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use quorate_proto::etcdserverpb::{CompactionRequest, LeaseGrantRequest, PutRequest};
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Command, Proposal, Reads, SharedState},
    mvcc::{MvccStore, View, hash_state},
};
use quorate_storage::{
    backend::{BackendError, Batch, Durable, DurableRead, Lmdb, Table},
    data_dir::DataDir,
};

use super::*;
use crate::{
    server::{corruption::compact_hashes::CompactHashes, watch::history::StoreHistory},
    watch::History,
};

type Hook = Mutex<Option<Box<dyn FnOnce() + Send>>>;

/// A disk that runs a hook before a read or in the middle of a commit, or at its end.
struct Hooked {
    disk: Arc<Lmdb>,
    full: AtomicBool,
    before_read: Hook,
    in_commit: Hook,
    after_commit: Hook,
}

impl Hooked {
    fn new(disk: Arc<Lmdb>) -> Arc<Self> {
        let (before_read, in_commit, after_commit) = Default::default();
        Arc::new(Self {
            disk,
            full: AtomicBool::new(false),
            before_read,
            in_commit,
            after_commit,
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
    let data = Proposal {
        id: index,
        author: Default::default(),
        command,
    }
    .encode();
    Committed {
        index,
        term: 1,
        kind: EntryKind::Proposal,
        data,
    }
}

fn put(index: u64, key: &str) -> Committed {
    let value = format!("value {index}").into();
    entry(
        index,
        Command::Put(PutRequest {
            key: key.to_owned().into(),
            value,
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
            applier: Arc::clone(&self.applier),
            backend: Arc::clone(&self.backend),
            node: NodeHandle::disconnected(),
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

#[test]
fn entries_applied_before_the_thread_started_are_flushed() {
    let world = World::new();
    world.apply([put(1, "a"), put(2, "b")]);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    assert_eq!((on_disk.applied_index, on_disk.main_revision), (0, 1));
    flusher.flush(&mut on_disk).unwrap();
    assert_eq!((on_disk.applied_index, on_disk.main_revision), (2, 3));
    drop(flusher);
    assert_eq!(world.keys_after_restart(), ["a", "b"]);
}

#[test]
fn full_generation_requests_one_flush() {
    let world = World::new();
    let (flusher, signal) = world.flusher();
    for index in 1..3 {
        world.apply([put(index, "a")]);
        (2040..2060).for_each(|changes| signal.request_if_full(0, changes));
        assert_eq!(flusher.woken.try_iter().count(), 1);
        flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    }
}

/// Regression: any read during a commit let the next generation of a small store grow to 50 MB.
#[test]
fn short_read_does_not_postpone_the_next_flush() {
    let world = World::new();
    let (flusher, signal) = world.flusher();
    let _reader = world.hooked.read().unwrap();
    world.apply([put(1, "a")]);
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    assert!(world.hooked.grown_under_reader() > 0);
    signal.request_if_full(0, 2048);
    assert!(!flusher.woken.is_empty());
}

#[test]
fn full_disk_stops_the_flusher_and_releases_waiting_threads() {
    let world = World::new();
    world.apply([put(1, "a")]);
    let (flusher, signal) = world.flusher();
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    world.apply([put(2, "b")]);
    world.hooked.full.store(true, Ordering::SeqCst);
    let thread = std::thread::spawn(move || flusher.run());
    signal.now();
    let error = thread.join().unwrap().unwrap_err().to_string();
    assert!(
        error.contains("the state") && error.contains("no storage space"),
        "{error}"
    );
    // The apply thread would wait here, because the generation stays closed.
    assert!(world.backend.state().closed.is_some() && signal.is_stopped());
    world.backend.wait_flushed(|| signal.is_stopped());
    assert_eq!(
        world.keys(),
        ["a", "b"],
        "reads work until the member has stopped"
    );
    let applied = read_applied(world.hooked.read().unwrap().as_ref()).unwrap();
    assert_eq!(applied.index, 1, "the log is replayed from here");
    assert_eq!(world.keys_after_restart(), ["a"]);
}

#[test]
fn defragmenting_keeps_all_keys() {
    let world = World::new();
    world.apply((1..200).map(|index| put(index, &format!("{index:03}"))));
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    flusher.flush(&mut on_disk).unwrap();
    world.apply([put(200, "200")]);
    defragment(&flusher).unwrap();
    world.apply([put(201, "201")]);
    flusher.flush(&mut on_disk).unwrap();
    assert_eq!(world.keys().len(), 201);
    drop(flusher);
    assert_eq!(world.keys_after_restart().len(), 201);
}

/// A directory in which new files cannot be written.
struct FullDirectory(Arc<DataDir>);

impl BackendFiles for FullDirectory {
    fn new_path(&self) -> PathBuf {
        self.0.new_path()
    }

    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>> {
        let file = Hooked::new(Arc::new(Lmdb::open(path)?));
        file.full.store(true, Ordering::SeqCst);
        Ok(file)
    }

    fn install(&self, path: &Path) -> std::result::Result<(), String> {
        self.0.install(path)
    }

    fn remove(&self, path: &Path) {
        self.0.remove(path);
    }
}

#[test]
fn defragmenting_without_disk_space_changes_nothing() {
    let world = World::new();
    world.apply([put(1, "a")]);
    let (mut flusher, _) = world.flusher();
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    let files = world.files();
    flusher.files = Arc::new(FullDirectory(Arc::clone(&world.dir)));
    defragment(&flusher).unwrap_err();
    assert_eq!(world.files(), files);
    world.apply([put(2, "b")]);
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    drop(flusher);
    assert_eq!(world.keys_after_restart(), ["a", "b"]);
}

/// Regression: the copy of the old state replaced the received snapshot, and an empty file replaced
/// it on disk.
#[test]
fn snapshot_installed_during_defragmentation_is_kept() {
    let world = Arc::new(World::new());
    world.apply([put(1, "old")]);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    flusher.flush(&mut on_disk).unwrap();
    let in_copy = Arc::clone(&world);
    *world.hooked.before_read.lock() = Some(Box::new(move || {
        in_copy.install([put(1, "old"), put(2, "new")])
    }));
    defragment(&flusher).unwrap();
    assert_eq!(world.keys(), ["new", "old"]);
    world.apply([put(3, "newer")]);
    flusher.flush(&mut on_disk).unwrap();
    defragment(&flusher).unwrap();
    drop(flusher);
    let world = Arc::into_inner(world).unwrap();
    assert_eq!(world.keys_after_restart(), ["new", "newer", "old"]);
}

#[test]
fn snapshot_installed_during_a_flush_is_not_overwritten_or_counted_as_swept() {
    let world = Arc::new(World::new());
    let history = || (1..20).map(|index| put(index, "k"));
    world.apply(history());
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    flusher.flush(&mut on_disk).unwrap();
    world.apply([compact(20, 15)]);
    let in_commit = Arc::clone(&world);
    let received = move || history().chain([compact(20, 15), put(21, "new"), compact(22, 18)]);
    *world.hooked.in_commit.lock() = Some(Box::new(move || in_commit.install(received())));
    flusher.flush(&mut on_disk).unwrap();
    assert_eq!(world.keys(), ["k", "new"]);
    while flusher.flush(&mut on_disk).unwrap() {}
    let state = world.backend.state();
    let disk = state.durable.read().unwrap();
    let revisions = StoredRevisions::read(disk.as_ref()).unwrap();
    assert_eq!(
        revisions,
        StoredRevisions {
            current: 21,
            compact: 18,
            swept: 18
        }
    );
    assert_eq!(
        disk.scan(Table::Record, &[]).unwrap().count(),
        4,
        "revisions 18, 19, 20 and 21 are left"
    );
}

/// Regression: a view opens the disk at its first use. After a compaction and a sweep in between,
/// an existing key was reported as missing.
#[test]
fn current_read_overtaken_by_a_sweep_is_repeated() {
    let world = World::new();
    world.apply([put(1, "k"), put(2, "k")]);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    flusher.flush(&mut on_disk).unwrap();
    let store = &world.state.store;
    let mut attempts = 0;
    let overtake = |view: &View| {
        attempts += 1;
        if attempts == 1 {
            world.apply([put(3, "k"), compact(4, 4)]);
            while flusher.flush(&mut on_disk).unwrap() {}
        }
        Ok(view.get(&"k".into())?.map(|found| found.revision.main))
    };
    assert_eq!(store.read_at(0, overtake).unwrap(), Ok((Some(4), 4)));
    assert_eq!(attempts, 2);
}

#[test]
fn read_at_a_revision_compacted_meanwhile_is_refused() {
    let world = World::new();
    world.apply([put(1, "k"), put(2, "k"), put(3, "k")]);
    let store = &world.state.store;
    let read = store.read_at(2, |view| {
        world.apply([compact(4, 3)]);
        view.get(&"k".into())
    });
    assert_eq!(
        read.unwrap().unwrap_err(),
        quorate_state::mvcc::RevisionRefusal::Compacted
    );
}

#[test]
fn errors_of_an_overtaken_read_are_ignored() {
    let world = World::new();
    let long = "l".repeat(600);
    world.apply([put(1, &long)]);
    let read = world.state.store.read_at(0, |view| {
        if view.upper().main == 2 {
            world.apply([put(2, &long), compact(3, 3)]);
            return Err(BackendError::Missing(quorate_state::mvcc::Revision::new(
                2, 0,
            )));
        }
        view.get(&long.clone().into())
    });
    assert_eq!(read.unwrap().unwrap().0.unwrap().revision.main, 3);
}

/// The hash of a compaction is computed while later compactions are swept.
#[test]
fn open_view_keeps_swept_versions() {
    let world = World::new();
    let long = "l".repeat(600);
    world.apply([put(1, &long), put(2, "x"), compact(3, 2)]);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    while flusher.flush(&mut on_disk).unwrap() {}
    let view = View::new(world.backend.state(), 3);
    view.disk().unwrap();
    let hash = quorate_state::mvcc::hash_view(&view, 2).unwrap();
    world.apply([put(4, &long), compact(5, 4)]);
    while flusher.flush(&mut on_disk).unwrap() {}
    assert_eq!(quorate_state::mvcc::hash_view(&view, 2).unwrap(), hash);
}

/// Writes two versions of each key and compacts the first ones. Returns the flusher and what is on
/// disk.
fn overwritten(world: &World, keys: u64) -> (Flusher, OnDisk) {
    let scattered = |index: u64| {
        format!(
            "a key of some length {:016x}",
            (index % keys).wrapping_mul(0x9e37_79b9_7f4a_7c15)
        )
    };
    world.apply((1..=2 * keys).map(|index| put(index, &scattered(index))));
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

/// Regression: each slice deleted rows from the whole index and rewrote most of it.
#[test]
fn sweep_writes_each_page_about_once() {
    const KEYS: u64 = 10_000;
    const ROWS: usize = 500;
    let world = World::new();
    let (flusher, on_disk) = overwritten(&world, KEYS);
    let disk = &world.hooked.disk;
    let before = world.hooked.sizes().unwrap().allocated;
    // While this is open no page is reused, so the file grows by everything that is written.
    let _read_transaction = disk.read().unwrap();
    let mut slices = 0;
    while let Some(slice) = world.sweep.slice(on_disk.main_revision) {
        let generation = world.backend.rotate().unwrap();
        let state = world.backend.state();
        let rows = world.sweep.rows(slice, &state, usize::MAX, ROWS).unwrap();
        let flush = Flush::new(state, generation, Some(rows));
        flush.commit().unwrap();
        world
            .sweep
            .advance(slice, flush.finish(&world.backend).unwrap().end);
        slices += 1;
    }
    drop(flusher);
    assert!(slices > KEYS as usize / ROWS && records(&world) == KEYS);
    // Each commit also writes about a dozen other pages: branches, the list of free pages,
    // table roots.
    let grown = disk.grown_under_reader();
    let own = slices as u64 * 16 * 4096;
    assert!(
        grown < before + own,
        "the file had {before} bytes, and {grown} were written"
    );
}

/// Regression: a compaction during a slow transfer to a new member made the file grow tenfold,
/// until writes were refused.
#[test]
fn sweep_pauses_when_a_read_transaction_makes_the_file_grow() {
    const KEYS: u64 = 30_000;
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    let disk = &world.hooked.disk;
    let before = world.hooked.sizes().unwrap().allocated;
    let snapshot = disk.read().unwrap();
    while flusher.flush(&mut on_disk).unwrap() {}
    assert!(
        world.sweep.slice(on_disk.main_revision).is_some(),
        "the sweep waits"
    );
    let grown = disk.grown_under_reader();
    // One slice goes beyond the limit.
    assert!(
        grown > before / GROWTH_PART && grown < before / GROWTH_PART * 2,
        "by {grown} from {before}"
    );
    // Entries applied meanwhile are flushed.
    let next = read_applied(disk.read().unwrap().as_ref()).unwrap().index + 1;
    world.apply([put(next, "meanwhile")]);
    assert!(!flusher.flush(&mut on_disk).unwrap());
    assert_eq!(
        read_applied(disk.read().unwrap().as_ref()).unwrap().index,
        next
    );
    drop(snapshot);
    while flusher.flush(&mut on_disk).unwrap() {}
    assert_eq!(
        world.sweep.slice(on_disk.main_revision),
        None,
        "the sweep continues by itself"
    );
    assert_eq!(records(&world), KEYS + 1);
    let after = disk.sizes().unwrap();
    assert!(
        after.allocated < before + before / 2,
        "{after:?}, before {before}"
    );
}

/// Regression: the hash of a compaction holds a read transaction, and the sweep meanwhile made the
/// file grow to several times its size.
#[test]
fn sweep_waits_for_the_hash_of_its_compaction() {
    let world = World::new();
    world.apply([put(1, "k"), put(2, "k")]);
    let (flusher, signal) = world.flusher();
    let (hashes, jobs) = CompactHashes::new(Arc::clone(&world.sweep), signal);
    hashes.add(&world.backend, 3, -1, false);
    assert_eq!(world.sweep.slice(3), None);
    assert!(flusher.woken.is_empty());
    assert!(jobs.step().unwrap());
    assert!(world.sweep.slice(3).is_some());
    assert!(!flusher.woken.is_empty(), "it begins at once");
    // Without a hash thread, the sweep does not wait.
    drop(jobs);
    hashes.add(&world.backend, 4, 3, false);
    assert_eq!(world.sweep.slice(4).unwrap().compact, 4);
}

/// Regression: a watcher that requests previous values stopped the member, because a long key's
/// record was swept between two reads.
#[test]
fn previous_value_swept_during_the_read_is_none() {
    let world = Arc::new(World::new());
    let long = "l".repeat(600);
    world.apply([put(1, &long), put(2, &long), put(3, "k")]);
    let (flusher, _) = world.flusher();
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    let history = StoreHistory(Arc::clone(&world.state.store));
    assert!(history.previous(long.as_bytes(), 3).unwrap().is_some());
    let meanwhile = Arc::clone(&world);
    *world.hooked.before_read.lock() = Some(Box::new(move || {
        meanwhile.apply([compact(4, 4)]);
        let (flusher, _) = meanwhile.flusher();
        flusher
            .commit(&flusher.begin(&flusher.on_disk().unwrap()).unwrap().unwrap())
            .unwrap();
    }));
    assert_eq!(history.previous(long.as_bytes(), 3).unwrap(), None);
}

/// Regression: the hash covered the rows on disk, so each flush changed it.
#[test]
fn state_hash_does_not_change_with_a_flush() {
    let world = World::new();
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    let hash = || hash_state(&world.state.store).unwrap().unwrap();
    let grant = |index, id| {
        entry(
            index,
            Command::LeaseGrant(LeaseGrantRequest { id, ttl: 60 }),
        )
    };
    let mut seen = vec![hash()];
    for entries in [
        vec![put(1, "k"), put(2, "k")],
        vec![grant(3, 7)],
        vec![compact(4, 3)],
        vec![grant(5, 8), put(6, "l")],
    ] {
        world.apply(entries);
        seen.push(hash());
        while flusher.flush(&mut on_disk).unwrap() {
            assert_eq!(seen.last(), Some(&hash()));
        }
        assert_eq!(seen.last(), Some(&hash()));
    }
    seen.sort_unstable();
    seen.dedup();
    assert_eq!(seen.len(), 5);
}

#[test]
fn sweep_reduces_the_size_in_use() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, 500);
    let before = flusher.signal.disk_sizes();
    while flusher.flush(&mut on_disk).unwrap() {}
    let after = flusher.signal.disk_sizes();
    assert!(
        after.in_use < before.in_use && after.in_use < after.allocated,
        "{before:?}, then {after:?}"
    );
}

#[test]
fn defragmentation_begins_anew_if_it_is_requested_again_after_a_sweep() {
    let world = World::new();
    world.apply([put(1, "a"), put(2, "a"), put(3, "b")]);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    flusher.flush(&mut on_disk).unwrap();
    let (reply, mut first) = oneshot::channel();
    flusher.begin_defragmenting(reply);
    assert!(
        flusher.defragment_step(1).unwrap(),
        "only the first record is copied"
    );
    world.apply([compact(4, 4)]);
    while flusher.flush(&mut on_disk).unwrap() {}
    defragment(&flusher).unwrap();
    first.try_recv().unwrap().unwrap();
    // The replaced file may vanish meanwhile.
    let files = std::fs::read_dir(world.root.path().join("member/snap"))
        .unwrap()
        .filter_map(|file| std::fs::read(file.unwrap().path()).ok());
    let has = |bytes: &[u8], value: &[u8]| bytes.windows(value.len()).any(|window| window == value);
    let with_data: Vec<_> = files.filter(|bytes| has(bytes, b"value 3")).collect();
    assert!(matches!(&with_data[..], [file] if !has(file, b"value 1")));
}

#[test]
fn commit_metric_has_only_the_time_of_the_disk_and_splits_large_flushes() {
    let world = World::new();
    let (mut flusher, _) = world.flusher();
    let clock = Arc::new(quorate_testing::SimulatedClock::new(
        crate::runtime::clock::now(),
        0,
    ));
    flusher.clock = Clock::Custom(Arc::clone(&clock) as _);
    let takes = |seconds| -> Option<Box<dyn FnOnce() + Send>> {
        let clock = Arc::clone(&clock);
        Some(Box::new(move || {
            clock.set(clock.now() + Duration::from_secs(seconds), 0)
        }))
    };
    let mut on_disk = flusher.on_disk().unwrap();
    for (indexes, commits, seconds) in [(1..=10, 1, 2), (11..=2100, 3, 4)] {
        world.apply(indexes.map(|index| put(index, "key")));
        *world.hooked.in_commit.lock() = takes(100);
        *world.hooked.after_commit.lock() = takes(2);
        flusher.flush(&mut on_disk).unwrap();
        let metric = &flusher.metrics.backend_commit_duration;
        assert_eq!(
            (metric.get_sample_count(), metric.get_sample_sum() as u64),
            (commits, seconds)
        );
    }
}
