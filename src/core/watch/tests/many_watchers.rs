//! Tests of how much work the hub does for many watchers, counted in steps.

use crate::{
    WatchSpec,
    testing::put,
    tests::{Rig, on, range, since},
};

/// Closing a stream with many watchers delayed the events of all others until the last one was
/// removed.
#[test]
fn watchers_of_a_closed_stream_are_removed_in_steps() {
    const COUNT: usize = 10_000;
    let mut rig = Rig::with_stream();
    let other = rig.open(COUNT);
    for at in 0..COUNT {
        rig.hub.create(other, range(&format!("a{at:05}"), "b"));
    }
    rig.hub.create(0, on("a00007"));
    rig.hub.close_stream(other);
    assert_eq!(
        rig.hub.facts().watchers,
        COUNT + 1,
        "closing alone does no work"
    );
    let mut parts = 0;
    while rig.hub.has_work() {
        rig.hub.remove_closed_watchers();
        parts += 1;
        rig.commit(&[put("a00007", "event")]);
        assert_eq!(rig.sent(0).len(), if parts == 1 { 2 } else { 1 });
    }
    assert_eq!((parts, rig.hub.facts().watchers), (3, 1));
}

/// One put may match a million watchers. Each tried to send, although the outlet of its stream was
/// full, and the events of others waited.
#[test]
fn a_full_outlet_refuses_an_event_once_for_all_watchers() {
    const COUNT: usize = 10_000;
    let mut rig = Rig::new();
    let stream = rig.open(100);
    let other = rig.open(100);
    (0..COUNT).for_each(|at| rig.hub.create(stream, range(&format!("a{at:05}"), "c")));
    rig.hub.create(other, on("b"));
    rig.sent(stream);
    rig.sent(other);
    rig.commit(&[put("b", "event")]);
    assert_eq!(*rig.outlets[stream as usize].refusals.lock(), 1);
    assert_eq!(
        (rig.sent(other).len(), rig.hub.facts().blocked_watchers),
        (1, COUNT - 100)
    );
    let mut events = 0;
    while events < COUNT {
        let sent = rig.sent(stream).len();
        assert!(sent > 0, "{events} events have come");
        events += sent;
        rig.hub.on_capacity(stream);
        rig.catch_up();
    }
    assert_eq!(events, COUNT);
}

/// At each tick the outlet had capacity for the same first watchers only.
#[test]
fn progress_reaches_all_watchers_in_turn_when_the_outlet_is_small() {
    let mut rig = Rig::new();
    let stream = rig.open(4);
    for _ in 0..10 {
        rig.hub.create(
            stream,
            WatchSpec {
                progress_notify: true,
                ..on("a")
            },
        );
    }
    rig.sent(stream);
    let mut notified: Vec<_> = (0..5)
        .flat_map(|_| {
            rig.hub.progress_tick(stream);
            rig.sent(stream)
        })
        .collect();
    assert_eq!(notified.len(), 20);
    notified.sort();
    notified.dedup();
    assert_eq!(notified.len(), 10, "each was notified: {notified:?}");
}

/// The watcher that was furthest behind was always served first. The others waited until it had
/// read its whole history.
#[test]
fn short_histories_do_not_wait_for_long_ones() {
    const SLICE: usize = 1000;
    let mut rig = Rig::new();
    (0..20 * SLICE).for_each(|_| drop(rig.history.commit(&[put("a", "x")])));
    let streams = [2, 5, 10].map(|slice| (rig.open(1000), (slice * SLICE) as i64));
    for (stream, from) in streams {
        rig.hub.create(stream, since(from, on("a")));
    }
    (0..6).for_each(|_| rig.hub.catch_up().unwrap());
    for (stream, _) in streams {
        assert!(rig.sent(stream).len() >= 2, "each has had a turn");
    }
    let short = rig.open(1000);
    rig.hub.create(short, since(20 * SLICE as i64, on("a")));
    (0..8).for_each(|_| rig.hub.catch_up().unwrap());
    assert_eq!(
        rig.sent(short).len(),
        2,
        "it has its events while the others read on"
    );
    assert_eq!(rig.hub.facts().slow_watchers, 3);
    rig.catch_up();
    assert!(
        rig.history.reads() <= 40,
        "together they read little more than the longest history: {}",
        rig.history.reads()
    );
}

/// All blocked watchers tried to send whenever the client had read a few responses.
#[test]
fn only_as_many_blocked_watchers_try_as_may_fit() {
    const COUNT: usize = 5000;
    let mut rig = Rig::new();
    let stream = rig.open(100);
    (0..COUNT).for_each(|at| rig.hub.create(stream, on(&at.to_string())));
    rig.sent(stream);
    (0..COUNT).for_each(|at| rig.commit(&[put(&at.to_string(), "event")]));
    let mut events = 0;
    while events < COUNT {
        let sent = rig.sent(stream).len();
        assert!(sent > 0, "{events} events have come");
        events += sent;
        rig.hub.on_capacity(stream);
        rig.catch_up();
    }
    let refusals = *rig.outlets[stream as usize].refusals.lock();
    assert!(
        refusals < 4 * COUNT,
        "{refusals} attempts for {COUNT} events"
    );
}

#[test]
fn wide_revision_reaches_overlapping_ranges_in_slices() {
    const COUNT: usize = 800;
    let mut rig = Rig::new();
    let stream = rig.open(2 * COUNT);
    let other = rig.open(100);
    (0..COUNT).for_each(|at| rig.hub.create(stream, range(&format!("a{at:05}"), "c")));
    rig.hub.create(other, on("b799"));
    rig.sent(stream);
    rig.sent(other);
    let keys: Vec<_> = (0..COUNT).map(|at| format!("b{at}")).collect();
    rig.commit(&keys.iter().map(|key| put(key, "")).collect::<Vec<_>>());
    assert_eq!(rig.sent(other).len(), 1);
    assert!(rig.hub.facts().events_total <= 500_000);
    rig.catch_up();
    assert_eq!(rig.hub.facts().events_total as usize, 1 + COUNT * COUNT);
}
