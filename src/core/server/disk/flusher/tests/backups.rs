//! Backups that are written while the flusher writes, sweeps and defragments.

use std::{io::Write, pin::pin};

use futures_util::FutureExt;
use quorate_state::etcd::{EtcdFileError, NativeBackup, export};
use quorate_storage::bbolt::{self, Database};

use super::*;
use crate::disk::{
    backup::{BackupFile, write_native},
    sweep_progress::HeldRecords,
};

const KEYS: u64 = 10_000;
/// The index of the first entry after [`overwritten`].
const NEXT: u64 = 2 * KEYS + 2;

/// The bucket, key and value of each row of a file.
type Contents = Vec<[Vec<u8>; 3]>;

fn contents(file: &[u8]) -> Contents {
    let database = Database::open(file).unwrap();
    let mut contents = Vec::new();
    for bucket in database.buckets().unwrap() {
        let mut rows = database.bucket(&bucket).unwrap().unwrap();
        while let Some((key, value)) = rows.next().unwrap() {
            contents.push([bucket.clone(), key.to_vec(), value.to_vec()]);
        }
    }
    contents
}

/// Exports the newest commit from one transaction.
fn on_disk_now(world: &World) -> Contents {
    let disk = world.backend.state().durable.read().unwrap();
    let bytes = bbolt::measure(|file| export(&*disk, file)).unwrap();
    let mut out = Vec::new();
    bbolt::write(&mut out, bytes, |file| export(&*disk, file)).unwrap();
    contents(&out)
}

fn hold(world: &World) -> HeldRecords {
    let holding = world
        .sweep
        .hold_records(Arc::clone(&world.backend.state().durable));
    holding.now_or_never().unwrap()
}

/// Lets the sweep of the last compaction count as awaited by a request.
fn await_sweep(world: &World) {
    let compacted = world.state.store.compact_revision();
    assert_eq!(world.sweep.completed(compacted).now_or_never(), None);
}

/// A client that receives a file, and lets something happen after each 64 KiB.
struct Receiver<F> {
    file: Vec<u8>,
    meanwhile: F,
}

impl<F: FnMut()> Write for Receiver<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let parts_before = self.file.len() >> 16;
        self.file.extend_from_slice(bytes);
        if self.file.len() >> 16 != parts_before {
            (self.meanwhile)();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn receive(backup: BackupFile, meanwhile: impl FnMut()) -> Contents {
    let file = Vec::new();
    let mut receiver = Receiver { file, meanwhile };
    let announced = backup.bytes;
    backup.write(&mut receiver).unwrap();
    assert_eq!(receiver.file.len() as u64, announced);
    contents(&receiver.file)
}

/// Regression: under 4,000 writes a second, a backup made a file of 5 GB grow by 5 GB in four minutes.
#[test]
fn writes_during_a_backup_reuse_pages_and_are_not_in_it() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    while flusher.flush(&mut on_disk).unwrap() {}
    let before = world.hooked.sizes().unwrap().allocated;
    let expected = on_disk_now(&world);
    let mut indexes = NEXT..;
    let backup = BackupFile::prepare(hold(&world), false).unwrap();
    let received = receive(backup, || {
        let updates = indexes.by_ref().take(100);
        world.apply(updates.map(|index| put(index, &scattered(index % KEYS))));
        flusher.flush(&mut on_disk).unwrap();
    });
    assert!(received == expected);
    assert!(indexes.start > NEXT + 1000);
    let after = world.hooked.sizes().unwrap().allocated;
    assert!(after < before + before / 4, "from {before} to {after}");
}

#[test]
fn packing_waits_for_a_backup() {
    let world = World::new();
    let (flusher, _) = world.flusher();
    *world.hooked.in_pack.lock() = Some(Box::new(|| {}));
    let has_packed = || {
        flusher.pack().unwrap();
        world.hooked.in_pack.lock().is_none()
    };
    let held = hold(&world);
    assert!(!has_packed());
    drop(held);
    assert!(has_packed());
}

#[test]
fn backup_is_the_last_commit_that_was_measured() {
    let world = Arc::new(World::new());
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    let mut held = hold(&world);
    held.read().unwrap();
    let writer = Arc::clone(&world);
    *world.hooked.before_read.lock() = Some(Box::new(move || {
        writer.apply([put(NEXT, "between two steps")]);
        flusher.flush(&mut on_disk).unwrap();
    }));
    let received = receive(BackupFile::prepare(held, false).unwrap(), || {});
    assert_eq!(records(&world), 2 * KEYS + 1);
    assert!(received == on_disk_now(&world));
}

#[test]
fn estimated_backup_is_the_commit_at_its_beginning() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    while flusher.flush(&mut on_disk).unwrap() {}
    let expected = on_disk_now(&world);
    let mut held = hold(&world);
    let record_bytes = held.read().unwrap().etcd_size().unwrap().unwrap();
    let mut indexes = NEXT..;
    let backup = BackupFile::estimate(held, record_bytes, false).unwrap();
    let received = receive(backup, || {
        let updates = indexes.by_ref().take(100);
        world.apply(updates.map(|index| put(index, &scattered(index % KEYS))));
        flusher.flush(&mut on_disk).unwrap();
    });
    assert!(received == expected);
    assert!(indexes.start > NEXT + 100, "it has several leaves");
}

#[test]
fn native_backup_is_the_commit_at_its_beginning_and_lets_writes_reuse_pages() {
    let all_rows = |store: &dyn Durable| {
        let disk = store.read().unwrap();
        Table::ALL.map(|table| {
            let rows = disk.scan(table, &[]).unwrap().map(Result::unwrap);
            rows.map(|(key, value)| (key.to_vec(), value.to_vec()))
                .collect::<Vec<_>>()
        })
    };
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    while flusher.flush(&mut on_disk).unwrap() {}
    let before = world.hooked.sizes().unwrap().allocated;
    let expected = all_rows(&*world.hooked);
    let mut indexes = NEXT..;
    let mut out = Receiver {
        file: Vec::new(),
        meanwhile: || {
            let updates = indexes.by_ref().take(100);
            world.apply(updates.map(|index| put(index, &scattered(index % KEYS))));
            flusher.flush(&mut on_disk).unwrap();
        },
    };
    let checksum = write_native(hold(&world), &mut out).unwrap();
    let file = io::Cursor::new([&out.file[..], &checksum].concat());
    assert!(indexes.start > NEXT + 1000);
    let after = world.hooked.sizes().unwrap().allocated;
    assert!(after < before + before / 2, "from {before} to {after}");

    let mut backup = NativeBackup::open(file).unwrap().unwrap();
    assert_eq!(backup.status.keys as u64, KEYS);
    let folder = tempfile::tempdir().unwrap();
    let copy = Lmdb::open_unsynced(&folder.path().join("db")).unwrap();
    backup.copy_to(&copy, &mut |_| {}).unwrap();
    assert!(all_rows(&copy) == expected);
}

/// Regression: after a sweep had deleted a record with a damaged length, all large backups failed.
#[test]
fn sum_that_is_too_low_serves_no_further_backup() {
    let world = World::new();
    let _flushing = overwritten(&world, KEYS);
    let sum = || hold(&world).read().unwrap().etcd_size().unwrap();
    let backup = BackupFile::estimate(hold(&world), sum().unwrap() / 2, false).unwrap();
    let error = backup.write(&mut io::sink()).unwrap_err();
    assert!(matches!(error, EtcdFileError::WrongSum), "{error}");
    assert_eq!(sum(), None);
}

#[test]
fn sweep_waits_for_one_backup_but_not_for_the_next() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    let first = hold(&world);
    while flusher.flush(&mut on_disk).unwrap() {}
    assert_eq!(records(&world), 2 * KEYS);

    let expected = on_disk_now(&world);
    let second = hold(&world);
    drop(first);
    flusher.flush(&mut on_disk).unwrap();
    assert!(records(&world) < 2 * KEYS);
    assert!(receive(BackupFile::prepare(second, false).unwrap(), || {}) == expected);
}

/// Regression: a paused backup kept a deleted half of the store, until writes were refused.
#[test]
fn sweep_waits_for_a_backup_only_below_half_of_the_quota() {
    let world = World::new();
    let (mut flusher, mut on_disk) = overwritten(&world, KEYS);
    let _held = hold(&world);
    flusher.flush(&mut on_disk).unwrap();
    let charged = world.hooked.sizes().unwrap().charged;
    for (space_quota, waits) in [(3 * charged, true), (2 * charged, false)] {
        flusher.space_quota = space_quota;
        assert_eq!(flusher.slice(&on_disk).is_none(), waits);
    }
}

#[test]
fn sweep_waits_for_no_reader_when_a_write_needs_its_space() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    let _transaction = world.hooked.read().unwrap();
    while flusher.flush(&mut on_disk).unwrap() {}
    assert!(flusher.is_growing() && records(&world) > KEYS);
    let _held = hold(&world);
    world.sweep.need_space_of(on_disk.compact_revision);
    while flusher.flush(&mut on_disk).unwrap() {}
    assert_eq!(records(&world), KEYS);
}

#[test]
fn awaited_sweep_and_defragmentation_take_nothing_from_a_backup() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    flusher.flush(&mut on_disk).unwrap();
    let expected = on_disk_now(&world);
    let mut parts = 0;
    let received = receive(BackupFile::prepare(hold(&world), false).unwrap(), || {
        parts += 1;
        match parts {
            1 => {
                assert_eq!(flusher.slice(&on_disk), None);
                await_sweep(&world);
                assert!(flusher.slice(&on_disk).is_some());
            }
            2 => {
                // The sweep overtakes the backup.
                world.sweep.need_space_of(on_disk.compact_revision);
                while flusher.flush(&mut on_disk).unwrap() {}
            }
            5 => defragment(&flusher).unwrap(),
            _ => {}
        }
    });
    assert!(parts > 5 && records(&world) == KEYS);
    assert!(received == expected);
}

#[test]
fn backup_begins_after_a_slice_that_is_being_deleted() {
    let world = World::new();
    let (flusher, mut on_disk) = overwritten(&world, KEYS);
    flusher.flush(&mut on_disk).unwrap();
    let flushing = flusher.begin(&on_disk).unwrap().unwrap();
    let mut holding = pin!(world.sweep.hold_records(world.hooked.clone()));
    assert!(holding.as_mut().now_or_never().is_none());
    flusher.commit(&flushing).unwrap();
    flusher.finish(flushing, &mut on_disk).unwrap();

    // The next slice begins before the backup's task runs again.
    await_sweep(&world);
    let expected = on_disk_now(&world);
    let flushing = flusher.begin(&on_disk).unwrap().unwrap();
    let held = holding.now_or_never().unwrap();
    flusher.commit(&flushing).unwrap();
    assert!(receive(BackupFile::prepare(held, false).unwrap(), || {}) == expected);
}
