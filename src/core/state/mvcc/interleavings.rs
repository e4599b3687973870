//! Runs a reader beside the threads that change the store, in many orders. Readers take no lock, so
//! only the order of a few atomic steps keeps their results correct.

use std::sync::Arc;

use bytes::Bytes;
use quorate_storage::backend::Backend;
use quorate_testing::MemoryStore;
use shuttle::{Config, Runner, scheduler::RandomScheduler, thread};

use super::*;
use crate::key_range::KeyRange;

/// Runs `test` with the same 5,000 random schedules each time.
fn check(test: fn()) {
    let mut config = Config::new();
    config.stack_size = 1 << 20;
    Runner::new(RandomScheduler::new_from_seed(1, 5000), config).run(test);
}

fn empty_store() -> Arc<MvccStore> {
    let backend = Backend::open(Arc::new(MemoryStore::default())).unwrap();
    Arc::new(MvccStore::open(Arc::new(backend)).unwrap())
}

/// Makes one revision that writes both keys.
fn write_both(store: &MvccStore) {
    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(store, &mut disk);
    for key in ["a", "b"].map(Bytes::from) {
        let previous = txn.get(&key).unwrap();
        txn.put(&key, b"value", 0, previous.as_ref());
        thread::yield_now();
    }
    txn.end();
}

/// Moves the changes to the disk, and removes the history below `swept_to` from it.
fn flush(store: &MvccStore, swept_to: Option<i64>) {
    let backend = store.backend();
    let slice = swept_to.map(|to| {
        let state = backend.state();
        let disk = state.durable.read().unwrap();
        let mut plan = SweepPlan::new(&*disk, to, 100).unwrap();
        plan.next_slice(&*disk, 100).unwrap()
    });
    let closed = backend.rotate().unwrap();
    thread::yield_now();
    let flush = Flush::new(backend.state(), closed, slice).unwrap();
    flush.commit().unwrap();
    thread::yield_now();
    flush.finish(backend);
}

/// Reads both keys at `revision`. Unless that is refused, both must be of the revision read.
fn check_read(store: &MvccStore, revision: i64) -> Result<(), RevisionRefusal> {
    let options = RangeOptions::all(KeyRange::From(Bytes::from("a")));
    let read = |view: &View| {
        thread::yield_now();
        let found = run_range(view, &options)?;
        let records = found.kvs.iter().map(Bytes::copy_from_slice);
        let pairs = records.map(|record| decode_record(record, view.upper()).unwrap());
        Ok(pairs.map(|kv| kv.mod_revision).collect::<Vec<_>>())
    };
    let (revisions, current) = store.read_at(revision, read).unwrap()?;
    let expected = if revision == 0 { current } else { revision };
    assert_eq!(revisions, [expected; 2]);
    Ok(())
}

/// Checks reads of the present and of revision 2, while `change` runs in another thread.
fn read_during(store: &Arc<MvccStore>, change: impl FnOnce(&MvccStore) + Send + 'static) {
    let shared = Arc::clone(store);
    let changing = thread::spawn(move || change(&shared));
    for _ in 0..3 {
        assert_eq!(check_read(store, 0), Ok(()));
        assert_ne!(check_read(store, 2), Err(RevisionRefusal::Future));
    }
    changing.join().unwrap();
}

#[test]
fn read_sees_whole_revisions_during_writes_and_flushes() {
    check(|| {
        let store = empty_store();
        write_both(&store);
        read_during(&store, |store| {
            write_both(store);
            flush(store, None);
            write_both(store);
        });
    });
}

#[test]
fn read_that_a_compaction_overtakes_is_repeated_or_refused() {
    check(|| {
        let store = empty_store();
        write_both(&store);
        flush(&store, None);
        read_during(&store, |store| {
            write_both(store);
            flush(store, None);
            store.compact(3).unwrap();
            flush(store, Some(3));
        });
    });
}

#[test]
fn read_sees_the_old_store_or_the_installed_snapshot() {
    check(|| {
        let leader = empty_store();
        (0..3).for_each(|_| write_both(&leader));
        flush(&leader, None);
        leader.compact(4).unwrap();
        flush(&leader, Some(4));
        let snapshot = Arc::clone(&leader.backend().state().durable);

        let store = empty_store();
        write_both(&store);
        read_during(&store, |store| store.replace(snapshot).unwrap());
    });
}
