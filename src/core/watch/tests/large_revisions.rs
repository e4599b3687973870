//! Tests of revisions that are too large to encode in one step.

use super::{Rig, on, range, since};
use crate::{
    WatchSpec,
    testing::{Op, decode, delete, put},
};

const KEYS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

/// Returns a rig whose revision 2 puts all [`KEYS`], and takes three steps.
fn rig_with_large_revision() -> Rig {
    let mut rig = Rig::with_stream();
    rig.history.limit_changes(2);
    rig.commit(&KEYS.map(|key| put(key, "1")));
    rig
}

/// Regression: a watcher of a million deleted keys delayed all other events by seconds.
#[test]
fn other_watchers_get_their_events_between_the_steps() {
    let mut rig = rig_with_large_revision();
    rig.hub.create(0, since(2, range("a", "z")));
    rig.hub.create(0, since(2, on("c")));
    rig.sent(0);
    rig.hub.catch_up().unwrap();
    rig.hub.catch_up().unwrap();
    rig.commit(&[put("c", "2")]);
    assert_eq!(rig.sent(0), ["1@2 c=1@2", "1@3 c=2@3"]);
    assert_eq!(rig.hub.facts().slow_watchers, 1);
    rig.catch_up();
    let whole = "0@2 a=1@2 b=1@2 c=1@2 d=1@2 e=1@2 f=1@2";
    assert_eq!(rig.sent(0), [whole, "0@3 c=2@3"]);
}

#[test]
fn new_revision_with_many_events_leaves_the_limit_to_watchers_of_few() {
    let mut rig = Rig::with_limit(1000);
    rig.open(100);
    rig.hub.create(0, range("a", "z"));
    rig.hub.create(0, on("f"));
    rig.sent(0);
    rig.commit(&KEYS.map(|key| put(key, "1")));
    assert_eq!(rig.sent(0), ["1@2 f=1@2"]);
    rig.catch_up();
    assert_eq!(rig.sent(0).len(), 1);
}

#[test]
fn large_previous_values_are_encoded_in_steps() {
    let mut rig = Rig::with_stream();
    let value = "v".repeat(2 << 20);
    rig.commit(&KEYS.map(|key| put(key, &value)));
    rig.commit(&KEYS.map(delete));
    let spec = WatchSpec {
        prev_kv: true,
        ..since(3, range("a", "z"))
    };
    rig.hub.create(0, spec);
    rig.sent(0);
    for _ in KEYS {
        assert_eq!(rig.outlets[0].queue.lock().len(), 0);
        rig.hub.catch_up().unwrap();
    }
    let events = decode(&rig.outlets[0].queue.lock()[0]);
    let previous = events.iter().map(|it| &it.prev_kv.as_ref().unwrap().value);
    assert!(previous.eq(&KEYS.map(|_| value.clone())));
}

#[test]
fn watcher_of_other_keys_does_not_inherit_the_work_for_a_canceled_one() {
    let mut rig = rig_with_large_revision();
    rig.hub.create(0, since(2, range("a", "z")));
    rig.hub.catch_up().unwrap();
    rig.hub.cancel(0, 0);
    rig.hub.create(0, since(2, range("d", "z")));
    rig.sent(0);
    rig.catch_up();
    assert_eq!(rig.sent(0), ["1@2 d=1@2 e=1@2 f=1@2"]);
}

#[test]
fn compaction_between_the_steps_cancels_the_watcher() {
    let mut rig = rig_with_large_revision();
    rig.hub.create(0, since(2, range("a", "z")));
    rig.hub.catch_up().unwrap();
    rig.commit(&[put("c", "2")]);
    rig.history.compact(3);
    rig.catch_up();
    assert_eq!(rig.sent(0), ["0@2 created", "0@0 compacted at 3"]);
}

#[test]
fn new_watchers_of_an_old_revision_do_not_starve_a_later_one() {
    let mut rig = rig_with_large_revision();
    let later: [Op; 3] = ["x", "y", "z"].map(|key| put(key, "2"));
    rig.commit(&later);
    let other = rig.open(100);
    rig.hub.create(other, since(3, range("x", "zz")));
    for round in 0..15 {
        rig.hub
            .create(0, since(2, range("a", &format!("g{round}"))));
        rig.hub.catch_up().unwrap();
    }
    assert_eq!(rig.sent(other)[1..], ["0@3 x=2@3 y=2@3 z=2@3"]);
}

/// Returns a rig that encodes at most 19 events at once, and has a synced watcher of all keys.
fn rig_with_synced_watcher() -> Rig {
    let mut rig = Rig::with_limit(3900);
    rig.open(100);
    rig.history.limit_changes(5);
    rig.hub.create(0, range("a", "z"));
    rig.sent(0);
    rig
}

fn many_puts(prefix: &str) -> Vec<Op> {
    (0..20)
        .map(|at| put(&format!("{prefix}{at}"), ""))
        .collect()
}

/// Returns the number of events in each response to stream 0.
fn event_counts(rig: &Rig) -> Vec<usize> {
    let mut queue = rig.outlets[0].queue.lock();
    queue.drain(..).map(|it| decode(&it).len()).collect()
}

/// Operators delete a range, and compact at once to free its space.
#[test]
fn compaction_does_not_cancel_a_watcher_that_was_synced() {
    for steps_before in 0..3 {
        let mut rig = rig_with_synced_watcher();
        rig.commit(&many_puts("a"));
        assert_eq!(rig.hub.facts().slow_watchers, 1);
        (0..steps_before).for_each(|_| rig.hub.catch_up().unwrap());
        (0..2).for_each(|_| rig.commit(&[put("a0", "later")]));
        rig.history.compact(4);
        rig.catch_up();
        assert_eq!(event_counts(&rig).iter().sum::<usize>(), 22);

        rig.hub.create(0, since(3, on("a0")));
        rig.catch_up();
        assert_eq!(rig.sent(0), ["1@4 created", "1@0 compacted at 4"]);
    }
}

#[test]
fn progress_request_is_answered_after_the_new_revision() {
    let mut rig = rig_with_synced_watcher();
    rig.commit(&many_puts("a"));
    rig.hub.progress_request(0);
    rig.catch_up();
    assert_eq!(rig.sent(0)[1..], ["-1@2 progress"]);
}

#[test]
fn held_revisions_are_limited() {
    let mut rig = rig_with_synced_watcher();
    rig.commit(&many_puts("a"));
    (0..4).for_each(|_| rig.commit(&[put("a0", "later")]));
    rig.history.compact(6);
    rig.catch_up();
    assert_eq!(rig.sent(0), ["0@0 compacted at 6"]);
}

#[test]
fn new_revision_goes_before_replays() {
    let mut rig = rig_with_synced_watcher();
    rig.commit(&many_puts("a"));
    rig.catch_up();
    rig.sent(0);
    let replays = rig.open(100);
    for end in 0..20 {
        rig.hub
            .create(replays, since(2, range("a", &format!("b{end}"))));
        rig.hub.catch_up().unwrap();
    }
    rig.commit(&many_puts("c"));
    (0..12).for_each(|_| rig.hub.catch_up().unwrap());
    assert_eq!(event_counts(&rig), [20]);
    assert!(rig.hub.facts().slow_watchers > 10);
}

/// Regression: a replay waited for as long as new large revisions arrived.
#[test]
fn new_revisions_do_not_starve_a_replay() {
    let mut rig = rig_with_synced_watcher();
    rig.commit(&many_puts("a"));
    rig.catch_up();
    rig.sent(0);
    for end in 0..20 {
        rig.hub.create(0, range("c", &format!("d{end}")));
    }
    rig.commit(&many_puts("c"));
    (0..3).for_each(|_| rig.hub.catch_up().unwrap());
    rig.sent(0);
    let replay = rig.open(100);
    rig.hub.create(replay, since(2, range("a", "b")));
    rig.sent(replay);
    while rig.sent(replay).is_empty() {
        assert!(rig.hub.is_catching_up());
        rig.hub.catch_up().unwrap();
    }
    let earlier = event_counts(&rig).len();
    assert!((8..=10).contains(&earlier), "{earlier} went first");
}

#[test]
fn one_search_passes_many_large_revisions() {
    let mut rig = rig_with_large_revision();
    (0..20).for_each(|_| rig.commit(&KEYS.map(|key| put(key, "1"))));
    (0..10).for_each(|at| rig.hub.create(0, since(2, on(&format!("x{at}")))));
    rig.catch_up();
    assert!(rig.history.reads() <= 20, "{}", rig.history.reads());
}

#[test]
fn new_watcher_does_not_get_a_compacted_revision_that_is_held_for_others() {
    let mut rig = rig_with_synced_watcher();
    rig.commit(&many_puts("a"));
    (0..2).for_each(|_| rig.commit(&[put("zz", "secret")]));
    rig.history.compact(4);
    let late = rig.open(100);
    rig.hub.create(late, since(3, on("zz")));
    rig.catch_up();
    assert_eq!(rig.sent(late), ["0@4 created", "0@0 compacted at 4"]);
}

#[test]
fn revisions_stay_held_for_a_watcher_that_a_large_response_has_blocked() {
    let mut rig = rig_with_synced_watcher();
    let shared = rig.open(1);
    (0..2).for_each(|_| rig.hub.create(shared, range("a", "b")));
    rig.sent(shared);
    rig.commit(&many_puts("a"));
    rig.commit(&[put("zz", "")]);
    rig.catch_up();
    rig.history.compact(3);
    assert!(rig.sent(shared)[0].starts_with("0@2 a0="));
    rig.hub.on_capacity(shared);
    rig.catch_up();
    assert!(rig.sent(shared)[0].starts_with("1@"));
    assert_eq!(rig.hub.facts().events_total, 3 * 20);
}

#[test]
fn nothing_is_encoded_for_a_full_outlet() {
    let mut rig = rig_with_large_revision();
    let stalled = rig.open(1);
    rig.hub.create(stalled, since(2, range("a", "z")));
    rig.hub.catch_up().unwrap();
    assert_eq!(rig.hub.facts().blocked_watchers, 1);
}
