//! Tests of previous values that must be read from a slow disk.

use std::time::Duration;

use super::{Rig, on, range, since};
use crate::{
    History, WatchSpec,
    testing::{Op, decode, delete, put, show},
};

const KEYS: usize = 700;
/// The longest time for which one call of the hub may read. It has two parts with one batch each.
const CALL_TIME_MAX: Duration = Duration::from_millis(2 * 128);

fn key(number: usize) -> String {
    format!("k{number:03}")
}

fn deletes() -> Vec<Op> {
    (0..KEYS).map(|number| delete(&key(number))).collect()
}

fn with_previous(spec: WatchSpec) -> WatchSpec {
    WatchSpec {
        prev_kv: true,
        ..spec
    }
}

/// Returns a rig whose revision 2 has put all keys. Each previous value takes a millisecond.
fn slow_rig() -> Rig {
    let mut rig = Rig::new();
    rig.open(10 * KEYS);
    let puts: Vec<_> = (0..KEYS).map(|number| put(&key(number), "old")).collect();
    rig.commit(&puts);
    rig.history.slow_down_previous(Duration::from_millis(1));
    rig
}

fn assert_quick(rig: &mut Rig, call: impl FnOnce(&mut Rig)) {
    let before = rig.history.time_for_previous();
    call(rig);
    let time = rig.history.time_for_previous().saturating_sub(before);
    assert!(time <= CALL_TIME_MAX, "one call has read for {time:?}");
}

/// Catches up in quick calls, and returns the events of each response to stream 0.
fn responses(rig: &mut Rig) -> Vec<Vec<String>> {
    for _ in 0..10 * KEYS {
        assert_quick(rig, |rig| rig.hub.catch_up().unwrap());
    }
    let queue = rig.outlets[0].queue.lock();
    let events = queue.iter().map(decode).filter(|events| !events.is_empty());
    events.map(|all| all.iter().map(show).collect()).collect()
}

/// Returns the events of all deletes, with the revision for each number of a key.
fn expected(revision: impl Fn(usize) -> usize) -> Vec<String> {
    let event = |number| format!("-{}@{} (old)", key(number), revision(number));
    (0..KEYS).map(event).collect()
}

/// Regression: the delete of a cold range delayed the events of all other watchers by seconds.
#[test]
fn large_delete_does_not_delay_other_watchers() {
    let mut rig = slow_rig();
    rig.hub.create(0, with_previous(range("k", "l")));
    let other = rig.open(10);
    rig.hub.create(other, on(&key(KEYS - 1)));
    assert_quick(&mut rig, |rig| rig.commit(&deletes()));
    assert_eq!(rig.sent(other)[1..], ["0@3 -k699@3"]);
    rig.history.take_expected();
    assert_eq!(responses(&mut rig), [expected(|_| 3)]);
    let announced = rig.history.take_expected();
    let all: Vec<_> = (0..KEYS).map(|number| (key(number).into(), 3)).collect();
    assert!(announced.ends_with(&all));
}

#[test]
fn many_new_revisions_are_read_in_several_calls() {
    let mut rig = slow_rig();
    rig.hub.create(0, with_previous(range("k", "l")));
    let commit = |op| rig.history.commit(&[op]);
    let revisions: Vec<_> = deletes().into_iter().map(commit).collect();
    assert_quick(&mut rig, |rig| rig.feed(&revisions));
    assert_eq!(responses(&mut rig).concat(), expected(|number| 3 + number));
}

#[test]
fn replay_ends_its_responses_between_revisions() {
    let mut rig = slow_rig();
    deletes().chunks(50).for_each(|ops| rig.commit(ops));
    rig.hub.create(0, with_previous(since(3, range("k", "l"))));
    let responses = responses(&mut rig);
    assert!(responses.iter().all(|events| events.len() % 50 == 0));
    assert_eq!(responses.concat(), expected(|number| 3 + number / 50));
}

#[test]
fn watchers_of_single_keys_are_served_in_several_calls() {
    let mut rig = slow_rig();
    (0..KEYS).for_each(|number| rig.hub.create(0, with_previous(on(&key(number)))));
    assert_quick(&mut rig, |rig| rig.commit(&deletes()));
    let mut events = responses(&mut rig).concat();
    events.sort();
    assert_eq!(events, expected(|_| 3));
}
