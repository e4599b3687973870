//! Describes watchers for an operator.

use std::{cmp::Reverse, collections::BinaryHeap};

use quorate_state::key_range::KeyRange;

use super::WatchHub;
use crate::{StreamId, watcher::State};

/// What a watcher does at the moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatcherFacts {
    pub stream: StreamId,
    pub id: i64,
    pub keys: KeyRange,
    /// The revisions of the store that it has not passed yet. They need not change its keys.
    pub lag: i64,
    pub state: &'static str,
}

impl WatchHub {
    /// Returns the number of watchers in a stream; 0 if the stream is closed.
    pub fn watcher_count(&self, stream: StreamId) -> usize {
        self.streams
            .get(&stream)
            .map_or(0, |stream| stream.watchers.len())
    }

    /// Describes up to `count_max` watchers of these streams, those with the largest lag first.
    pub fn slowest_watchers(&self, streams: &[StreamId], count_max: usize) -> Vec<WatcherFacts> {
        let current = self.history.current_revision();
        let lag_of = |index: usize| match self.watchers[index].state {
            State::Behind { from } | State::Blocked { from } => current - (from - 1),
            State::Synced { .. } | State::Compacted => 0,
        };
        // The top of the heap is the watcher to leave out next.
        let mut kept = BinaryHeap::new();
        for stream in streams.iter().filter_map(|id| self.streams.get(id)) {
            for &index in stream.watchers.values() {
                kept.push((Reverse(lag_of(index)), index));
                if kept.len() > count_max {
                    kept.pop();
                }
            }
        }

        let describe = |(Reverse(lag), index): (Reverse<i64>, usize)| {
            let watcher = &self.watchers[index];
            WatcherFacts {
                stream: watcher.stream,
                id: watcher.id,
                keys: self.groups.get(watcher.group).keys.range(),
                lag,
                state: match watcher.state {
                    State::Synced { .. } => "current",
                    State::Behind { .. } => "catching up",
                    State::Blocked { .. } => "client does not read",
                    State::Compacted => "compacted",
                },
            }
        };
        kept.into_sorted_vec().into_iter().map(describe).collect()
    }
}
