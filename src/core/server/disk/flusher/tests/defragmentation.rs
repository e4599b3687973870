//! Tests of defragmentations beside sweeps, received snapshots and a full disk.

use std::{
    path::{Path, PathBuf},
    pin::pin,
};

use futures_util::FutureExt;
use quorate_runtime::clock;
use quorate_testing::SimulatedClock;

use super::*;
use crate::disk::state_files::BackendFiles;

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

/// A directory in which new files cannot be written, or cannot be synced.
struct FullDirectory {
    dir: Arc<DataDir>,
    takes_writes: bool,
}

impl BackendFiles for FullDirectory {
    fn new_path(&self) -> PathBuf {
        self.dir.new_path()
    }

    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>> {
        let file = Hooked::new(Arc::new(Lmdb::open(path)?));
        file.full.store(!self.takes_writes, Ordering::SeqCst);
        Ok(file)
    }

    fn seal(&self, path: &Path, _: Arc<dyn Durable>) -> Result<Arc<dyn Durable>> {
        Err(BackendError::Io {
            path: path.display().to_string(),
            source: io::ErrorKind::StorageFull.into(),
        })
    }

    fn install(&self, path: &Path) -> std::result::Result<(), String> {
        self.dir.install(path)
    }

    fn remove(&self, path: &Path) {
        self.dir.remove(path);
    }
}

#[test]
fn defragmenting_without_disk_space_changes_nothing() {
    for takes_writes in [false, true] {
        let world = World::new();
        world.apply([put(1, "a")]);
        let (mut flusher, _) = world.flusher();
        flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
        let files = world.files();
        let dir = Arc::clone(&world.dir);
        flusher.files = Arc::new(FullDirectory { dir, takes_writes });
        defragment(&flusher).unwrap_err();
        assert_eq!(world.files(), files);
        world.apply([put(2, "b")]);
        flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
        drop(flusher);
        assert_eq!(world.keys_after_restart(), ["a", "b"]);
    }
}

/// Regression: the copy of ten million objects repeated each delete, and never ended.
#[test]
fn sweep_waits_for_a_defragmentation_and_then_goes_on_in_the_copy() {
    const KEYS: u64 = 1000;
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    let (reply, mut result) = oneshot::channel();
    flusher.begin_defragmenting(reply);
    while flusher.flush(&mut on_disk).unwrap() {}
    assert_eq!(records(&world), 2 * KEYS);

    while flusher.defragment_step(DEFRAGMENT_STEP_BYTES).unwrap() {}
    result.try_recv().unwrap().unwrap();
    while flusher.flush(&mut on_disk).unwrap() {}
    let copy = world.backend.state().durable.read().unwrap();
    assert_eq!(copy.row_count(Table::Record).unwrap(), Some(KEYS));
}

#[test]
fn wait_for_a_sweep_does_not_fail_while_a_defragmentation_advances() {
    const LIMIT: Duration = Duration::from_secs(70);
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, 100);
    flusher.begin_defragmenting(oneshot::channel().0);
    flusher.flush(&mut on_disk).unwrap();
    let time = Arc::new(SimulatedClock::new(clock::now(), 0));
    let clock = Clock::Custom(time.clone());
    let compacted = on_disk.compact_revision;
    let mut waiting = pin!(
        world
            .sweep
            .completed_unless_stalled(compacted, &clock, LIMIT)
    );
    for _ in 0..4 {
        assert!(waiting.as_mut().now_or_never().is_none());
        time.set(time.now() + LIMIT / 2, 0);
        assert!(flusher.defragment_step(1).unwrap());
    }
}

/// Regression: repeating the deletes of a sweep used up each turn, so the copy hardly advanced.
#[test]
fn slow_first_step_does_not_end_the_turn_of_a_defragmentation() {
    let world = World::new();
    let records = 1..=(2 * DEFRAGMENT_STEP_BYTES as u64) >> 20;
    world.apply(records.map(|index| put_value(index, "key", vec![0; 1 << 20])));
    let (mut flusher, _) = world.flusher();
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    let time = Arc::new(SimulatedClock::new(clock::now(), 0));
    flusher.clock = Clock::Custom(time.clone());
    flusher.begin_defragmenting(oneshot::channel().0);
    *world.hooked.before_read.lock() = Some(Box::new(move || {
        time.set(time.now() + Duration::from_secs(60), 0);
    }));
    let has_more = flusher.continue_defragmenting(Duration::from_secs(1), true);
    assert!(!has_more.unwrap());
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
        in_copy.install([put(1, "old"), put(2, "new")]);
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
fn defragmentation_begins_anew_if_it_is_requested_again_after_a_sweep() {
    let world = World::new();
    world.apply([put(1, "a"), put(2, "a"), put(3, "b")]);
    let (mut flusher, _) = world.flusher();
    // Space is short, so the sweep does not wait.
    flusher.space_quota = 0;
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
