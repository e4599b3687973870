//! Runs the hub beside the apply thread, in every order of their steps on [`Interest`].
//!
//! [`Interest`]: crate::Interest

use std::sync::Arc;

use shuttle::thread;

use super::{Rig, on, since};
use crate::testing::put;

/// The apply thread passes a revision to the hub only while there are watchers.
#[test]
fn first_watcher_misses_no_revision() {
    let test = || {
        let mut rig = Rig::with_stream();
        let history = Arc::clone(&rig.history);
        let interest = Arc::clone(&rig.interest);
        let applying = thread::spawn(move || {
            let mut passed = Vec::new();
            for value in ["1", "2"] {
                let changes = history.commit(&[put("a", value)]);
                if interest.any() {
                    passed.push(changes);
                }
                thread::yield_now();
            }
            passed
        });
        thread::yield_now();
        rig.hub.create(0, since(2, on("a")));

        rig.feed(&applying.join().unwrap());
        rig.catch_up();
        let sent = rig.sent(0).join(" ");
        let events: Vec<_> = sent.split(' ').filter(|word| word.contains('=')).collect();
        assert_eq!(events, ["a=1@2", "a=2@3"]);
    };
    shuttle::check_dfs(test, None);
}
