//! Cancels watchers whose next revision was compacted. `catch_up.rs` notices that when it is about
//! to read their history.
//!
//! The client gets one response with the compact revision. As in etcd, the watcher stays registered
//! until the client cancels it, but gets nothing more.

use super::WatchHub;
use crate::{Notice, watcher::State};

/// One step cancels at most this many watchers. The others follow in later steps.
const CANCELED_AT_ONCE: usize = 4096;

impl WatchHub {
    /// Cancels up to [`CANCELED_AT_ONCE`] watchers that need history below `compacted`, unless that
    /// is held. A watcher whose outlet is full is blocked, and is canceled when it tries to read
    /// again.
    pub(super) fn cancel_compacted(&mut self, compacted: i64) {
        let readable = compacted.min(self.held.first().unwrap_or(compacted));
        let lost: Vec<(i64, usize)> = self
            .behind
            .range(..(readable, 0))
            .take(CANCELED_AT_ONCE)
            .copied()
            .collect();
        for (from, index) in lost {
            self.behind.remove(&(from, index));
            let notice = Notice::Canceled {
                compact_revision: compacted,
            };
            self.cancel_lost(index, from, notice);
        }
    }

    /// Tells a watcher that it cannot go on at revision `from`, or blocks it if its outlet is full.
    /// It must be in no list.
    pub(super) fn cancel_lost(&mut self, index: usize, from: i64, notice: Notice) {
        let watcher = &mut self.watchers[index];
        if watcher.outlet.try_send(watcher.delivery(0, notice)).is_ok() {
            watcher.state = State::Compacted;
        } else {
            self.block(index, from);
        }
    }
}
