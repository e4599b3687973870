//! Hashes of the history that are computed while the flusher writes and sweeps.

use quorate_state::mvcc::{hash_kv, hash_view};

use super::*;

/// A hash reads this many values of 64 KiB in five steps.
const PUTS: u64 = 300;

fn large_put(index: u64) -> Committed {
    let request = PutRequest {
        key: scattered(index % 100).into(),
        value: vec![index as u8; 64 << 10].into(),
        ..PutRequest::default()
    };
    entry(index, Command::Put(request))
}

/// Applies entries, flushes them, and sweeps for as long as that is allowed.
fn store(world: &World, entries: impl IntoIterator<Item = Committed>) {
    world.apply(entries);
    let (flusher, _) = world.flusher();
    let mut on_disk = flusher.on_disk().unwrap();
    while flusher.flush(&mut on_disk).unwrap() {}
}

/// Runs `each` with the numbers from `next` on, before each new read transaction but its own.
fn before_reads(world: &Arc<World>, next: u64, each: fn(&World, u64)) {
    let weak = Arc::downgrade(world);
    *world.hooked.before_read.lock() = Some(Box::new(move || {
        let world = weak.upgrade().unwrap();
        each(&world, next);
        before_reads(&world, next + 1, each);
    }));
}

/// Checks that a hash with these interruptions has the value of one without them.
fn check_hash(each: fn(&World, u64)) -> Arc<World> {
    let world = Arc::new(World::new());
    store(&world, (1..=PUTS).map(large_put));
    let view = View::new(world.backend.state(), PUTS as i64 + 1);
    let expected = hash_view(&view, -1).unwrap();
    drop(view);
    before_reads(&world, 0, each);
    let hashed = hash_kv(&world.state.store, 0).unwrap().unwrap();
    *world.hooked.before_read.lock() = None;
    assert_eq!(hashed.hash, expected);
    world
}

/// Regression: under 4,000 writes a second, one hash made a file of 8 GB grow by 3 GB.
#[test]
fn hash_keeps_no_transaction_open_beyond_the_next_step() {
    let world = check_hash(|world, step| match step {
        1 => store(world, (PUTS + 1..PUTS + 10).map(large_put)),
        3 => {
            assert_eq!(world.hooked.grown_under_reader(), 0);
            store(world, [large_put(PUTS + 10)]);
        }
        _ => {}
    });
    assert_eq!(records(&world), PUTS + 10, "there was a third step");
}

#[test]
fn hash_has_the_records_that_are_swept_meanwhile() {
    let world = check_hash(|world, step| {
        if step == 1 {
            store(world, [compact(PUTS + 1, PUTS as i64)]);
        }
    });
    assert!(records(&world) < PUTS / 2);
}
