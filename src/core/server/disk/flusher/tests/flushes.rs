//! Tests of when the flusher writes, and of what it reports.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_proto::etcdserverpb::{DeleteRangeRequest, LeaseGrantRequest};
use quorate_raft::LogFault;
use quorate_runtime::clock::Clock;
use quorate_state::{
    apply::{Command, read_applied},
    key_range::KeyRange,
    mvcc::{StoredRevisions, View, hash_state},
};
use quorate_storage::backend::{Durable, Table};

use super::{World, compact, entry, put};

#[test]
fn entries_applied_before_the_thread_started_are_flushed() {
    let world = World::new();
    world.apply([put(1, "a"), put(2, "b")]);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    assert_eq!(on_disk.applied_index, 0);
    flusher.flush(&mut on_disk).unwrap();
    assert_eq!(on_disk.applied_index, 2);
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

/// Regression: counts stepped over all updates in memory, which made them slow and forced flushes.
#[test]
fn only_counts_over_created_keys_make_a_flush_due() {
    let world = World::new();
    let (flusher, signal) = world.flusher();
    let is_due_after_counts = |keys| {
        let view = View::new(world.backend.state(), i64::MAX);
        let range = KeyRange::new(&"a".into(), &"b".into());
        for _ in 0..4000 {
            assert_eq!(view.count(&range, &mut 1000).unwrap(), keys);
        }
        flusher.unflushed(Clock::System.now(), false).is_due()
    };
    let updates: Vec<_> = (1..=100).map(|index| put(index, "a")).collect();
    signal.count_applied(&updates, Duration::ZERO);
    world.apply(updates);
    assert!(!is_due_after_counts(1));

    world.apply((101..=1100).map(|index| put(index, &format!("a{index}"))));
    assert!(is_due_after_counts(1001));
    flusher.flush(&mut flusher.on_disk().unwrap()).unwrap();
    assert_eq!(signal.replay().entries, 0);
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
    signal.request_flush();
    let error = thread.join().unwrap().unwrap_err().to_string();
    assert!(
        error.contains("the state") && error.contains("no storage space"),
        "{error}"
    );
    assert!(signal.is_stopped(), "the apply thread would wait for ever");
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
fn commit_metric_has_only_the_time_of_the_disk_and_splits_large_flushes() {
    let world = World::new();
    let (mut flusher, _) = world.flusher();
    let clock = Arc::new(quorate_testing::SimulatedClock::new(
        quorate_runtime::clock::now(),
        0,
    ));
    flusher.clock = Clock::Custom(Arc::clone(&clock) as _);
    let takes = |seconds| -> Option<Box<dyn FnOnce() + Send>> {
        let clock = Arc::clone(&clock);
        Some(Box::new(move || {
            clock.set(clock.now() + Duration::from_secs(seconds), 0);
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

#[test]
fn entry_that_a_panic_has_interrupted_is_not_flushed() {
    let world = World::new();
    let (flusher, _signal) = world.flusher();
    let on_disk = flusher.on_disk().unwrap();
    world.apply([put(1, "whole")]);
    let interrupted = std::panic::AssertUnwindSafe(|| {
        let mut applier = world.applier.lock();
        applier.apply(&put(2, "half"), |_| panic!("on purpose"))
    });
    assert!(std::panic::catch_unwind(interrupted).is_err());
    assert!(flusher.begin(&on_disk).unwrap().is_none());
}

/// Regression: the lists of a queue or a lock stepped over the deleted keys of 30 seconds.
#[test]
fn deleted_keys_in_a_list_count_towards_a_flush() {
    let world = World::new();
    let delete = Command::DeleteRange(DeleteRangeRequest {
        key: "a".into(),
        ..DeleteRangeRequest::default()
    });
    world.apply([put(1, "a"), put(2, "b"), entry(3, delete)]);
    let state = world.backend.state();
    let before = state.active.read_steps();
    let view = View::new(world.backend.state(), 4);
    let mut scan = view.scan(&KeyRange::new(&"a".into(), &"c".into())).unwrap();
    assert_eq!(scan.next_key().unwrap().unwrap().0, b"b");
    assert_eq!(state.active.read_steps(), before + 1);
}

#[test]
fn entries_that_a_failing_log_has_not_synced_are_not_flushed() {
    let world = World::new();
    let (mut flusher, _signal) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    world.apply([put(1, "a")]);
    flusher.flush(&mut on_disk).unwrap();

    // The log is behind at the first check, and has failed at the second.
    let was_checked = AtomicBool::new(false);
    flusher.is_logged = Box::new(move |_| {
        if was_checked.swap(true, Ordering::SeqCst) {
            return Err(LogFault::Corrupt {
                place: "of the test".into(),
                detail: "on purpose".into(),
            });
        }
        Ok(false)
    });
    world.apply([put(2, "b")]);
    let error = flusher.flush(&mut on_disk).unwrap_err().to_string();
    assert!(error.contains("the raft log"), "{error}");
    drop(flusher);
    assert_eq!(world.keys_after_restart(), ["a"]);
}

/// Regression: without a closed generation, apply went on while a commit of the sweep hung.
#[test]
fn full_generation_has_room_only_after_a_rotation() {
    let world = World::new();
    world.apply([put(1, "a")]);
    let bytes_max = world.backend.unflushed_bytes() - 1;
    let has_room = || world.backend.wait_for_room(bytes_max, Duration::ZERO);
    assert!(!has_room());
    world.backend.rotate().unwrap();
    assert!(has_room());
}

/// Regression: each of the two generations held a large write, and a small member was killed.
#[test]
fn write_above_the_whole_share_leaves_no_room_until_it_is_flushed() {
    let world = World::new();
    world.apply([put(1, "a")]);
    let has_room = || world.backend.wait_for_room(1, Duration::ZERO);
    let closed = world.backend.rotate().unwrap();
    assert!(!has_room());
    world.backend.discard(&closed);
    assert!(has_room());
}
