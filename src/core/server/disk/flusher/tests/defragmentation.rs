//! Tests of defragmentations beside sweeps, received snapshots and a full disk.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
};

use quorate_storage::{
    backend::{Durable, Lmdb, Result},
    data_dir::DataDir,
};
use tokio::sync::oneshot;

use super::{Hooked, World, compact, defragment, put};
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
