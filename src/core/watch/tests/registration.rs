//! Tests of creating and canceling watchers, and of their limits.

use super::{Rig, on, range, since};
use crate::{
    WatchSpec,
    testing::{RESERVATIONS_MAX, put},
};

#[test]
fn each_watcher_after_the_first_holds_memory_until_it_is_canceled() {
    let mut rig = Rig::with_stream();
    (0..=RESERVATIONS_MAX).for_each(|_| rig.hub.create(0, on("a")));
    assert!(rig.sent(0).iter().all(|line| line.ends_with("created")));
    rig.hub.create(0, on("a"));
    rig.hub.cancel(0, 1);
    rig.hub.create(0, on("a"));
    assert_eq!(
        rig.sent(0),
        [
            "-1@1 rejected: quorate: too many watchers",
            "1@1 canceled",
            "20001@1 created",
        ]
    );
}

#[test]
fn ids_are_chosen_from_zero_and_not_reused() {
    let mut rig = Rig::with_stream();
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 1,
            ..on("a")
        },
    );
    rig.hub.create(0, on("a"));
    rig.hub.create(0, on("a"));
    rig.hub.cancel(0, 0);
    rig.hub.create(0, on("a"));
    rig.hub.cancel(0, 1);
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 1,
            ..on("a")
        },
    );
    let sent = rig.sent(0);
    assert_eq!(
        sent,
        [
            "1@1 created",
            "0@1 created",
            "2@1 created",
            "0@1 canceled",
            "3@1 created",
            "1@1 canceled",
            "1@1 created"
        ]
    );
}

#[test]
fn a_rejection_is_one_message_and_the_stream_stays_open() {
    let mut rig = Rig::with_stream();
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 3,
            ..on("a")
        },
    );
    rig.hub.create(
        0,
        WatchSpec {
            watch_id: 3,
            ..on("b")
        },
    );
    rig.hub.create(0, range("b", "a"));
    rig.hub.create(0, range("b", "b"));
    rig.hub.create(0, since(-1, range("b", "b")));
    rig.hub.create(0, on("c"));
    assert_eq!(
        rig.sent(0)[1..],
        [
            "-1@1 rejected: mvcc: duplicate watch ID provided on the WatchStream",
            "-1@1 rejected: mvcc: watcher range is empty",
            "-1@1 rejected: mvcc: watcher range is empty",
            "-1@1 rejected: etcdserver: mvcc: required revision has been compacted",
            "0@1 created",
        ]
    );
}

#[test]
fn a_cancel_is_confirmed_once_and_an_unknown_id_is_ignored() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    rig.commit(&[put("a", "1")]);
    rig.hub.cancel(0, 0);
    rig.hub.cancel(0, 0);
    rig.hub.cancel(0, 77);
    rig.commit(&[put("a", "2")]);
    assert_eq!(rig.sent(0), ["0@1 created", "0@2 a=1@2", "0@2 canceled"]);
}

#[test]
fn interest_is_raised_by_the_first_watcher_and_dropped_with_the_last() {
    let mut rig = Rig::with_stream();
    assert!(!rig.interest.any());
    rig.hub.create(0, on("a"));
    rig.hub.create(0, on("b"));
    rig.hub.cancel(0, 0);
    assert!(rig.interest.any());
    rig.close(0);
    assert!(!rig.interest.any());
    assert_eq!(rig.hub.facts().watchers, 0);
}

#[test]
fn a_new_watcher_after_a_time_without_any_starts_synced() {
    let mut rig = Rig::with_stream();
    rig.hub.create(0, on("a"));
    rig.hub.cancel(0, 0);
    let stale = rig.history.commit(&[put("a", "unwatched")]);
    rig.hub.create(0, on("a"));
    rig.feed(&[stale]);
    assert!(!rig.hub.is_catching_up());
    rig.commit(&[put("a", "watched")]);
    assert_eq!(rig.sent(0)[2..], ["1@2 created", "1@3 a=watched@3"]);
}

#[test]
fn closing_a_stream_removes_its_watchers_in_every_state() {
    let mut rig = Rig::with_stream();
    let other = rig.open(2);
    for value in ["2", "3", "4"] {
        rig.history.commit(&[put("a", value)]);
    }
    rig.hub.create(other, on("a"));
    rig.hub.create(other, since(2, on("a")));
    rig.hub.create(0, on("a"));
    rig.commit(&[put("a", "5")]);
    rig.hub.progress_request(other);
    assert_eq!(rig.hub.facts().slow_watchers, 2, "one blocked, one behind");
    rig.close(other);
    assert_eq!(rig.hub.facts().slow_watchers, 0);
    rig.commit(&[put("a", "6")]);
    assert_eq!(rig.sent(0), ["0@4 created", "0@5 a=5@5", "0@6 a=6@6"]);
}

#[test]
fn listing_has_the_watchers_with_the_largest_lag() {
    let mut rig = Rig::with_stream();
    let other = rig.open(1000);
    for value in ["1", "2", "3"] {
        rig.history.commit(&[put("a", value)]);
    }
    rig.hub.create(0, on("a"));
    rig.hub.create(0, since(4, on("a")));
    rig.hub.create(0, since(3, on("a")));
    rig.hub.create(other, since(2, on("a")));
    let listed = |rig: &Rig, count_max| {
        let watchers = rig.hub.slowest_watchers(&[0], count_max).into_iter();
        watchers
            .map(|it| (it.id, it.lag, it.state))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        listed(&rig, 2),
        [(2, 2, "catching up"), (1, 1, "catching up")]
    );
    assert_eq!(rig.hub.watcher_count(0), 3);
    rig.catch_up();
    assert_eq!(listed(&rig, 1), [(0, 0, "current")]);
}
