//! Tests of progress requests and periodic progress notifications.

use super::{Rig, on};
use crate::{WatchSpec, testing::put};

/// #15220: a progress notification overtook events that a slow stream had yet to get.
#[test]
fn no_progress_while_a_watcher_is_behind_issue_15220() {
    let mut rig = Rig::new();
    let stream = rig.open(2);
    rig.hub.create(
        stream,
        WatchSpec {
            progress_notify: true,
            ..on("a")
        },
    );
    rig.hub.create(stream, on("b"));
    rig.sent(stream);
    for value in ["2", "3", "4"] {
        rig.commit(&[put("a", value)]);
    }
    assert_eq!(rig.sent(stream), ["0@2 a=2@2", "0@3 a=3@3"]);
    rig.hub.progress_request(stream);
    rig.hub.progress_tick(stream);
    rig.hub.progress_tick(stream);
    assert_eq!(
        rig.sent(stream),
        [""; 0],
        "blocked: revision 4 is yet to be sent"
    );
    rig.hub.on_capacity(stream);
    rig.hub.progress_request(stream);
    assert_eq!(rig.sent(stream), [""; 0], "behind");
    rig.catch_up();
    rig.hub.progress_request(stream);
    assert_eq!(rig.sent(stream), ["0@4 a=4@4", "-1@4 progress"]);
}

#[test]
fn progress_covers_every_revision_readable_at_the_request() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    let second = rig.history.commit(&[put("a", "2")]);
    let third = rig.history.commit(&[put("b", "3")]);
    rig.hub.progress_request(0);
    rig.feed(&[second]);
    assert_eq!(rig.sent(0), ["0@1 created", "0@2 a=2@2"]);
    rig.hub.progress_request(0);
    rig.feed(&[third]);
    assert_eq!(rig.sent(0), ["-1@3 progress", "-1@3 progress"]);
}

#[test]
fn progress_requests_that_wait_are_bounded() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    let second = rig.history.commit(&[put("b", "2")]);
    for _ in 0..1000 {
        rig.hub.progress_request(0);
    }
    rig.feed(&[second]);
    assert_eq!(rig.sent(0).len(), 1 + 128);
}

#[test]
fn progress_needs_a_watcher_but_no_capacity_in_the_outlet() {
    let mut rig = Rig::new();
    let stream = rig.open(1);
    rig.hub.progress_request(stream);
    assert_eq!(rig.sent(stream), [""; 0]);
    rig.hub.create(stream, on("a"));
    rig.hub.progress_request(stream);
    assert_eq!(rig.sent(stream), ["0@1 created", "-1@1 progress"]);
}

#[test]
fn a_tick_reports_progress_to_quiet_watchers() {
    let mut rig = Rig::with_stream();
    rig.hub.create(
        0,
        WatchSpec {
            progress_notify: true,
            ..on("a")
        },
    );
    rig.hub.create(
        0,
        WatchSpec {
            progress_notify: true,
            ..on("b")
        },
    );
    rig.hub.create(0, on("c"));
    rig.commit(&[put("a", "2")]);
    rig.sent(0);
    rig.hub.progress_tick(0);
    assert_eq!(rig.sent(0), ["1@2 progress"]);
    rig.hub.progress_tick(0);
    assert_eq!(rig.sent(0), ["0@2 progress", "1@2 progress"]);
}
