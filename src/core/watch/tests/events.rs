//! Tests of the events that synced watchers get.

use super::{Rig, on, range, since};
use crate::{
    Filters, Notice, WatchSpec,
    testing::{delete, put},
};

#[test]
fn each_revision_is_one_response_with_its_events_in_order() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, range("a", "z"));
    rig.commit(&[put("b", "1"), put("zz", "no"), delete("a"), put("c", "2")]);
    rig.commit(&[put("b", "3")]);
    assert_eq!(
        rig.sent(0),
        ["0@1 created", "0@2 b=1@2 -a@2 c=2@2", "0@3 b=3@3"]
    );
}

#[test]
fn revisions_without_a_matching_key_are_not_sent() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    rig.commit(&[put("b", "1")]);
    rig.commit(&[put("a", "2")]);
    assert_eq!(rig.sent(0), ["0@1 created", "0@3 a=2@3"]);
}

#[test]
fn revisions_handed_over_twice_are_sent_once() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    let changes = rig.history.commit(&[put("a", "1")]);
    rig.feed(&[changes.clone(), changes.clone()]);
    rig.feed(&[changes]);
    assert_eq!(rig.sent(0), ["0@1 created", "0@2 a=1@2"]);
}

#[test]
fn lost_revisions_are_read_from_history() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    rig.history.commit(&[put("a", "lost")]);
    rig.history.commit(&[put("a", "lost too")]);
    rig.commit(&[put("a", "handed over")]);
    rig.catch_up();
    rig.commit(&[put("a", "after")]);
    assert_eq!(
        rig.sent(0)[1..],
        ["0@4 a=lost@2 a=lost too@3 a=handed over@4", "0@5 a=after@5"]
    );
}

#[test]
fn a_replaced_store_makes_synced_watchers_read_history() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    rig.hub.create(0, since(4, on("a")));
    for value in ["1", "2", "3"] {
        rig.history.commit(&[put("a", value)]);
    }
    rig.hub.fall_behind();
    rig.catch_up();
    rig.commit(&[put("a", "4")]);
    let mut sent = rig.sent(0);
    sent.sort();
    assert_eq!(
        sent,
        [
            "0@1 created",
            "0@4 a=1@2 a=2@3 a=3@4",
            "0@5 a=4@5",
            "1@1 created",
            "1@4 a=3@4",
            "1@5 a=4@5"
        ]
    );
}

#[test]
fn filters_drop_events_and_responses_left_empty() {
    let mut rig = Rig::with_stream();
    let filters = |no_put, no_delete| WatchSpec {
        filters: Filters { no_put, no_delete },
        ..on("a")
    };
    rig.hub.create(0, filters(true, false));
    rig.hub.create(0, filters(false, true));
    rig.hub.create(0, filters(true, true));
    rig.hub.create(0, since(1, filters(true, false)));
    rig.commit(&[put("a", "1")]);
    rig.commit(&[delete("a")]);
    rig.catch_up();
    let mut sent = rig.sent(0).split_off(4);
    sent.sort();
    assert_eq!(sent, ["0@3 -a@3", "1@2 a=1@2", "3@3 -a@3"]);
}

#[test]
fn previous_values_come_with_deletes_and_overwriting_puts() {
    let mut rig = Rig::with_stream();
    rig.hub.create(
        0,
        WatchSpec {
            prev_kv: true,
            ..on("a")
        },
    );
    rig.hub.create(0, on("a"));
    rig.commit(&[put("a", "1")]);
    rig.commit(&[put("a", "2")]);
    rig.commit(&[delete("a")]);
    rig.commit(&[put("a", "3")]);
    rig.hub.create(
        0,
        WatchSpec {
            prev_kv: true,
            ..since(2, on("a"))
        },
    );
    rig.catch_up();
    let sent = rig.sent(0);
    let of = |id: &str| {
        sent.iter()
            .filter(|line| line.starts_with(id))
            .skip(1)
            .cloned()
            .collect::<Vec<_>>()
    };
    assert_eq!(
        of("0@"),
        ["0@2 a=1@2", "0@3 a=2@3 (1)", "0@4 -a@4 (2)", "0@5 a=3@5"]
    );
    assert_eq!(
        of("1@"),
        ["1@2 a=1@2", "1@3 a=2@3", "1@4 -a@4", "1@5 a=3@5"]
    );
    assert_eq!(of("2@"), ["2@5 a=1@2 a=2@3 (1) -a@4 (2) a=3@5"]);
}

#[test]
fn a_compacted_previous_value_is_silently_missing() {
    let mut rig = Rig::with_stream();
    for value in ["1", "2", "3"] {
        rig.history.commit(&[put("a", value)]);
    }
    rig.history.compact(3);
    rig.hub.create(
        0,
        WatchSpec {
            prev_kv: true,
            ..since(3, on("a"))
        },
    );
    rig.catch_up();
    assert_eq!(rig.sent(0)[1..], ["0@4 a=2@3 a=3@4 (2)"]);
}

#[test]
fn synced_watchers_share_encoded_events() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    rig.hub.create(0, range("a", "b"));
    rig.commit(&[put("a", "x")]);
    let queue = rig.outlets[0].queue.lock();
    let parts: Vec<_> = queue
        .iter()
        .filter_map(|delivery| match &delivery.notice {
            Notice::Events(events) => Some(events.parts()[0].as_ptr()),
            _ => None,
        })
        .collect();
    assert_eq!(parts.len(), 2);
    assert_eq!(parts[0], parts[1]);
}

#[test]
fn only_previous_values_that_watchers_get_are_announced() {
    let with_previous = |spec| WatchSpec {
        prev_kv: true,
        ..spec
    };
    let mut rig = Rig::with_stream();
    rig.hub.create(0, with_previous(on("a")));
    rig.hub.create(0, on("b"));
    let commit = |_| rig.history.commit(&[put("a", "1"), put("b", "1")]);
    let revisions: Vec<_> = (0..20).map(commit).collect();
    rig.feed(&revisions);
    // Revision 2 has created the keys.
    let expected: Vec<_> = (3..22).map(|revision| ("a".into(), revision)).collect();
    assert_eq!(rig.history.take_expected(), expected);

    rig.hub.create(0, with_previous(since(10, on("a"))));
    rig.hub.create(0, since(2, on("b")));
    rig.catch_up();
    assert_eq!(rig.history.take_expected(), expected[7..]);
}
