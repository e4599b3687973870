//! Blocks the watchers of a stream whose outlet is full, and resumes them when it has capacity.

use super::WatchHub;
use crate::{StreamId, watcher::State};

/// One step unblocks at most this many watchers of a stream: about the capacity of its outlet.
const RESUMED_AT_ONCE: usize = 128;

/// Newly blocked watchers are inserted one by one if the stream's set is this many times as large.
/// Otherwise it is faster to merge the two sets.
const MERGED_PART: usize = 16;

impl WatchHub {
    /// Reports that the stream's outlet has capacity. Unblocks up to [`RESUMED_AT_ONCE`] watchers,
    /// furthest behind first. [`Self::catch_up`] unblocks the rest, until the outlet is full again.
    pub fn on_capacity(&mut self, stream: StreamId) {
        for _ in 0..RESUMED_AT_ONCE {
            let next = self
                .streams
                .get_mut(&stream)
                .and_then(|stream| stream.blocked.pop_first());
            let Some((from, index)) = next else {
                self.resuming.remove(&stream);
                return;
            };
            self.blocked -= 1;
            self.enlist(index, from);
        }
        self.resuming.insert(stream);
    }

    /// Unblocks more watchers of the streams whose outlets still have capacity.
    pub(super) fn resume(&mut self) {
        for stream in std::mem::take(&mut self.resuming) {
            self.on_capacity(stream);
        }
    }

    /// Marks a watcher as blocked. It must be in no list.
    pub(super) fn block(&mut self, index: usize, from: i64) {
        let watcher = &mut self.watchers[index];
        watcher.state = State::Blocked { from };
        self.blocked += 1;
        // The stream may be closed.
        if let Some(stream) = self.streams.get_mut(&watcher.stream) {
            stream.blocked.insert((from, index));
        }
        self.resuming.remove(&watcher.stream);
    }

    /// Adds the watchers that were refused `revision` to the blocked ones of their streams. One put
    /// may match a million watchers, so they are added together.
    pub(super) fn block_refused(&mut self, revision: i64) {
        for (id, watchers) in std::mem::take(&mut self.refused) {
            self.blocked += watchers.len();
            self.resuming.remove(&id);
            // The stream may be closed.
            let Some(stream) = self.streams.get_mut(&id) else {
                continue;
            };
            let is_small_part = watchers.len() < stream.blocked.len() / MERGED_PART;
            let added = watchers.into_iter().map(|index| (revision, index));
            if is_small_part {
                stream.blocked.extend(added);
            } else {
                stream.blocked.append(&mut added.collect());
            }
        }
    }
}
