//! Tests of watchers that start in the past, in the future or in compacted history.

use super::{Rig, on, since};
use crate::{
    WatchSpec,
    testing::{delete, put},
};

#[test]
fn a_start_in_the_past_replays_without_gap_or_repetition() {
    let mut rig = Rig::with_stream();
    for value in ["1", "2", "3"] {
        rig.history.commit(&[put("a", value)]);
    }
    rig.hub.create(0, since(3, on("a")));
    rig.commit(&[put("a", "4")]);
    assert_eq!(rig.sent(0), ["0@4 created"]);
    rig.catch_up();
    rig.commit(&[put("a", "5")]);
    assert_eq!(rig.sent(0), ["0@5 a=2@3 a=3@4 a=4@5", "0@6 a=5@6"]);
}

#[test]
fn a_start_at_one_on_a_store_never_compacted_replays_everything() {
    let mut rig = Rig::with_stream();
    rig.history.commit(&[put("a", "1")]);
    rig.hub.create(0, since(1, on("a")));
    rig.catch_up();
    assert_eq!(rig.sent(0), ["0@2 created", "0@2 a=1@2"]);
}

#[test]
fn a_start_now_gets_no_earlier_revision() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("x"));
    let earlier = rig.history.commit(&[put("a", "earlier")]);
    rig.hub.create(0, on("a"));
    rig.feed(&[earlier]);
    rig.commit(&[put("a", "later")]);
    assert_eq!(rig.sent(0), ["0@1 created", "1@2 created", "1@3 a=later@3"]);
}

/// #20221: a watch that starts in the future got events from before it, and progress below it.
#[test]
fn a_start_in_the_future_gets_neither_earlier_events_nor_progress_issue_20221() {
    let mut rig = Rig::with_stream();
    rig.hub.create(
        0,
        WatchSpec {
            progress_notify: true,
            ..since(4, on("a"))
        },
    );
    rig.commit(&[put("a", "2")]);
    rig.commit(&[put("a", "3")]);
    rig.hub.progress_request(0);
    rig.hub.progress_tick(0);
    rig.hub.progress_tick(0);
    assert_eq!(rig.sent(0), ["0@1 created"]);
    rig.commit(&[put("a", "4")]);
    rig.hub.progress_request(0);
    assert_eq!(rig.sent(0), ["0@4 a=4@4", "-1@4 progress"]);
}

/// #15271: a watch resumed on a member that lagged after a partition went back in time.
#[test]
fn a_watch_resumed_on_a_lagging_member_does_not_go_back_in_time_issue_15271() {
    let mut rig = Rig::with_stream();
    rig.commit(&[put("a", "2")]);
    rig.hub.create(0, since(5, on("a")));
    rig.commit(&[put("a", "3")]);
    rig.history.commit(&[put("a", "4")]);
    rig.history.commit(&[put("a", "5")]);
    rig.history.commit(&[put("a", "6")]);
    rig.hub.fall_behind();
    rig.catch_up();
    rig.commit(&[put("a", "7")]);
    assert_eq!(rig.sent(0), ["0@2 created", "0@6 a=5@5 a=6@6", "0@7 a=7@7"]);
}

#[test]
fn a_start_at_the_next_revision_gets_no_progress_before_it() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, since(2, on("a")));
    rig.hub.progress_request(0);
    assert_eq!(rig.sent(0), ["0@1 created"]);
    rig.commit(&[put("b", "")]);
    rig.hub.progress_request(0);
    assert_eq!(rig.sent(0), ["-1@2 progress"]);
}

#[test]
fn a_start_below_the_compact_revision_is_created_then_ended_with_that_revision() {
    let mut rig = Rig::with_stream();
    for value in ["1", "2", "3"] {
        rig.history.commit(&[put("a", value)]);
    }
    rig.history.compact(3);
    rig.hub.create(0, since(2, on("a")));
    rig.hub.create(0, since(3, on("a")));
    rig.catch_up();
    let sent = rig.sent(0);
    assert_eq!(
        sent,
        [
            "0@4 created",
            "1@4 created",
            "0@0 compacted at 3",
            "1@4 a=2@3 a=3@4"
        ]
    );
}

/// #18089 and #19179: the delete at the very revision of a compaction was missing.
#[test]
fn a_delete_at_the_compact_revision_is_delivered_issues_18089_19179() {
    let mut rig = Rig::with_stream();
    rig.history.commit(&[put("a", "1")]);
    rig.history.commit(&[delete("a")]);
    rig.history.compact(3);
    rig.hub.create(0, since(3, on("a")));
    rig.catch_up();
    assert_eq!(rig.sent(0), ["0@3 created", "0@3 -a@3"]);
}

#[test]
fn a_compacted_watcher_stays_registered_until_cancelled_and_holds_back_progress() {
    let mut rig = Rig::with_stream();
    rig.history.commit(&[put("a", "1")]);
    rig.history.commit(&[put("a", "2")]);
    rig.history.compact(3);
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 5,
            ..since(1, on("a"))
        },
    );
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 6,
            ..on("a")
        },
    );
    rig.catch_up();
    rig.hub.progress_request(0);
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 5,
            ..on("b")
        },
    );
    assert_eq!(
        rig.sent(0)[2..],
        [
            "5@0 compacted at 3",
            "-1@3 rejected: mvcc: duplicate watch ID provided on the WatchStream"
        ]
    );
    rig.hub.cancel(0, 5);
    rig.hub.progress_request(0);
    assert_eq!(rig.sent(0), ["5@3 canceled", "-1@3 progress"]);
}
