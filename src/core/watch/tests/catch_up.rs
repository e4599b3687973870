//! Tests of watchers that are blocked or read history.

use super::{Rig, on, range, since};
use crate::{
    Delivery, Notice, StreamId, WatchSpec,
    testing::{decode, delete, put, show},
};

/// #17529: events were lost when a stream's buffer stayed full.
#[test]
fn a_full_stream_loses_no_events_and_delays_no_other_issue_17529() {
    let mut rig = Rig::new();
    let slow = rig.open(3);
    let fast = rig.open(10_000);
    rig.hub.create(slow, range("a", "z"));
    rig.hub.create(fast, range("a", "z"));
    let mut seen = Vec::new();
    for round in 0..500 {
        rig.commit(&[put("a", &round.to_string()), put("b", "x")]);
        if round % 50 == 49 {
            seen.extend(take_events(&rig, slow));
            rig.hub.on_capacity(slow);
            rig.hub.catch_up().unwrap();
        }
        assert!(rig.outlets[slow as usize].queue.lock().len() <= 3);
    }
    for _ in 0..1000 {
        seen.extend(take_events(&rig, slow));
        rig.hub.on_capacity(slow);
        rig.hub.catch_up().unwrap();
    }
    let whole = take_events(&rig, fast);
    assert_eq!(whole.len(), 1000);
    assert_eq!(seen, whole);
}

fn take_events(rig: &Rig, stream: StreamId) -> Vec<String> {
    let taken: Vec<Delivery> = rig.outlets[stream as usize]
        .queue
        .lock()
        .drain(..)
        .collect();
    taken
        .iter()
        .flat_map(decode)
        .map(|event| show(&event))
        .collect()
}

#[test]
fn a_blocked_watcher_learns_of_a_compaction_once_the_outlet_has_capacity() {
    let mut rig = Rig::new();
    let stream = rig.open(1);
    rig.hub.create(stream, on("a"));
    rig.commit(&[put("a", "2")]);
    rig.commit(&[put("a", "3")]);
    rig.history.compact(3);
    rig.hub.on_capacity(stream);
    rig.catch_up();
    assert_eq!(
        rig.sent(stream),
        ["0@1 created"],
        "the outlet is full again"
    );
    rig.hub.on_capacity(stream);
    rig.catch_up();
    assert_eq!(rig.sent(stream), ["0@0 compacted at 3"]);
}

#[test]
fn catching_up_keeps_revisions_whole_and_responses_bounded() {
    let mut rig = Rig::with_stream();
    for _ in 0..2500 {
        rig.history
            .commit(&[put("a", "x"), put("b", "x"), put("c", "x")]);
    }
    rig.hub.create(0, since(1, range("a", "z")));
    rig.catch_up();
    let taken: Vec<Delivery> = rig.outlets[0].queue.lock().drain(..).skip(1).collect();
    assert_eq!(taken.len(), 3);
    let mut next = 2;
    for delivery in &taken {
        let revisions: Vec<i64> = decode(delivery)
            .iter()
            .map(|event| event.kv.as_ref().unwrap().mod_revision)
            .collect();
        assert!(revisions.len().is_multiple_of(3) && revisions.len() <= 3000);
        for three in revisions.chunks(3) {
            assert_eq!(three, [next; 3]);
            next += 1;
        }
        assert_eq!(
            delivery.revision,
            next - 1,
            "a client may continue after the header's revision"
        );
    }
    assert_eq!(next, 2502);
}

#[test]
fn large_history_is_read_in_slices_of_bytes() {
    let mut rig = Rig::with_stream();
    let large = "x".repeat(200 * 1024);
    for _ in 0..10 {
        rig.history.commit(&[put("a", &large)]);
    }
    rig.hub.create(0, since(1, on("a")));
    rig.catch_up();
    let sizes: Vec<usize> = rig.outlets[0]
        .queue
        .lock()
        .iter()
        .skip(1)
        .map(|delivery| decode(delivery).len())
        .collect();
    assert_eq!(sizes, [2, 2, 2, 2, 2]);
}

#[test]
fn many_watchers_of_the_same_keys_share_reads_and_bytes() {
    let mut rig = Rig::with_stream();
    for _ in 0..100 {
        rig.history.commit(&[put("a", "x")]);
    }
    for _ in 0..1000 {
        rig.hub.create(0, since(2, on("a")));
    }
    rig.outlets[0].queue.lock().clear();
    let stream = rig.open(2000);
    for _ in 0..1000 {
        rig.hub.create(stream, since(2, on("a")));
    }
    let before = rig.history.reads();
    rig.catch_up();
    assert!(
        rig.history.reads() - before <= 2,
        "one read serves them all"
    );
    let queue = rig.outlets[1].queue.lock();
    let parts = |at: usize| match &queue[at].notice {
        Notice::Events(events) => events.parts()[0].as_ptr(),
        other => panic!("{other:?}"),
    };
    assert_eq!(parts(1000), parts(1999));
}

#[test]
fn thousands_of_different_watchers_share_reads() {
    let mut rig = Rig::with_stream();
    for at in 0..3000 {
        rig.history
            .commit(&[put(&format!("{at:04}"), "x"), put("all", "x")]);
    }
    let stream = rig.open(10_000);
    for at in 0..3000 {
        rig.hub.create(stream, since(1, on(&format!("{at:04}"))));
    }
    rig.outlets[1].queue.lock().clear();
    rig.catch_up();
    assert!(rig.history.reads() <= 8, "{} reads", rig.history.reads());
    let mut got: Vec<String> = take_events(&rig, stream);
    got.sort();
    assert_eq!(
        got,
        (0..3000)
            .map(|at| format!("{at:04}=x@{}", at + 2))
            .collect::<Vec<_>>()
    );
}

#[test]
fn a_store_fault_stops_the_hub() {
    let mut rig = Rig::with_stream();
    rig.history.commit(&[put("a", "2")]);
    rig.hub.create(
        0,
        since(
            1,
            WatchSpec {
                prev_kv: true,
                ..on("a")
            },
        ),
    );
    rig.history.fail_reads("page 7 is torn");
    let fault = rig.hub.catch_up().unwrap_err();
    assert_eq!(
        fault.to_string(),
        "watch history is unreadable: page 7 is torn"
    );
}

/// A rig whose responses hold two previous values, with three such keys at revision 2.
fn rig_with_large_values() -> Rig {
    let mut rig = Rig::with_limit(2500);
    rig.open(1000);
    let value = "v".repeat(1000);
    rig.commit(&["a", "b", "c"].map(|key| put(key, &value)));
    rig
}

fn with_previous(spec: WatchSpec) -> WatchSpec {
    WatchSpec {
        prev_kv: true,
        ..spec
    }
}

/// Returns the watch id and the header's revision of each response.
fn heads(rig: &Rig) -> Vec<String> {
    let lines = rig.sent(0).into_iter();
    lines.map(|line| line[..3].to_owned()).collect()
}

/// Regression: the previous values of a large delete took more memory than the member had.
#[test]
fn revision_above_the_limit_cancels_only_the_watchers_for_which_it_is_too_large() {
    let mut rig = rig_with_large_values();
    rig.hub.create(0, range("a", "z"));
    rig.hub.create(0, with_previous(range("a", "z")));
    rig.hub.create(0, with_previous(range("b", "z")));
    rig.commit(&[put("d", "")]);
    rig.sent(0);
    let mut deletes = ["a", "b", "c"].map(delete).to_vec();
    deletes.push(delete("d"));
    rig.commit(&deletes);
    rig.catch_up();
    rig.commit(&[put("e", "")]);
    let mut sent = heads(&rig);
    sent.sort();
    assert_eq!(sent, ["0@4", "0@5", "1@0", "2@4", "2@5"]);

    rig.hub.create(0, since(3, with_previous(range("a", "z"))));
    rig.catch_up();
    let sent = rig.sent(0);
    assert!(sent[1].starts_with("3@3 "), "{sent:?}");
    assert_eq!(sent[2..], ["3@0 too large at 4"]);
}

#[test]
fn previous_values_of_many_revisions_are_sent_in_several_responses() {
    let mut rig = rig_with_large_values();
    for key in ["a", "b", "c"] {
        rig.commit(&[delete(key)]);
    }
    rig.hub.create(0, since(3, with_previous(range("a", "z"))));
    rig.sent(0);
    rig.catch_up();
    assert_eq!(heads(&rig), ["0@4", "0@5"]);
}

/// Regression: responses of up to 8 MiB for a few stalled clients exhausted a small member.
#[test]
fn responses_with_previous_values_are_smaller_on_a_small_member() {
    let heads_with_limit = |mebibytes: usize| {
        let mut rig = Rig::with_limit(mebibytes << 20);
        rig.open(1000);
        let value = "v".repeat(600_000);
        let keys = ["a", "b", "c", "d", "e", "f", "g"];
        rig.commit(&keys.map(|key| put(key, &value)));
        for key in keys {
            rig.commit(&[delete(key)]);
        }
        rig.hub.create(0, since(3, with_previous(range("a", "z"))));
        rig.sent(0);
        rig.catch_up();
        heads(&rig)
    };
    assert_eq!(heads_with_limit(6), ["0@5", "0@8", "0@9"]);
    assert_eq!(heads_with_limit(24), ["0@8", "0@9"]);
    assert_eq!(heads_with_limit(48), ["0@9"]);
}

/// Regression: one step encoded the revision for all such watchers, and new events waited for it.
#[test]
fn one_step_cancels_the_watchers_of_only_one_range_for_a_large_revision() {
    let mut rig = Rig::with_limit(9 << 20);
    rig.open(1000);
    let value = "v".repeat(5 << 20);
    rig.commit(&["a", "b"].map(|key| put(key, &value)));
    rig.commit(&["a", "b"].map(delete));
    for end in ["x", "y", "z"] {
        rig.hub.create(0, since(3, with_previous(range("a", end))));
    }
    rig.sent(0);
    // Each step encodes one of the two values.
    (0..2).for_each(|_| rig.hub.catch_up().unwrap());
    assert_eq!(rig.sent(0), ["0@0 too large at 3"]);
}
