//! The keys with which calls have won a lock or an election at this member.

use std::collections::VecDeque;

use parking_lot::Mutex;

/// The number of [`SettledKeys`]. Beyond it, the oldest is forgotten.
const SETTLED_MAX: usize = 1024;

/// The create revisions of keys with which a call has won at this member. No clean-up deletes them.
///
/// A holder that calls again need not write such a key. So it causes no revision, as in etcd.
#[derive(Default)]
pub(super) struct SettledKeys(Mutex<VecDeque<i64>>);

impl SettledKeys {
    pub(super) fn contains(&self, created: i64) -> bool {
        self.0.lock().contains(&created)
    }

    pub(super) fn add(&self, created: i64) {
        let mut settled = self.0.lock();
        if settled.len() == SETTLED_MAX {
            settled.pop_front();
        }
        settled.push_back(created);
    }
}
