//! A cache without locks for the series of metrics that every request or message updates.

use std::sync::OnceLock;

use prometheus::{Histogram, IntCounter};

/// Series that are cached for one metric. Further ones are looked up by their labels each time.
const SERIES_MAX: usize = 32;

/// The series that each request updates.
#[derive(Default)]
pub(super) struct RequestSeries {
    /// By success, and by the kind of request. The read of a range has no kind.
    pub durations: KnownSeries<(bool, Option<&'static str>), Histogram>,
    /// By success, and by operation.
    pub applies: KnownSeries<(bool, &'static str), Histogram>,
    /// By whether the call is unary, and by the length and last byte of the client's version.
    pub clients: KnownSeries<(bool, usize, Option<u8>), IntCounter>,
    /// By direction, and by the id of the other member.
    pub peer_bytes: KnownSeries<(Direction, u64), IntCounter>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Direction {
    Sent,
    Received,
}

/// The first 32 series of a metric that were used, by a key that stands for their labels. A lookup
/// by labels would hash them and take a lock that all threads share.
pub(super) struct KnownSeries<K, M>([OnceLock<(K, M)>; SERIES_MAX]);

impl<K, M> Default for KnownSeries<K, M> {
    fn default() -> Self {
        Self([const { OnceLock::new() }; SERIES_MAX])
    }
}

impl<K: Copy + PartialEq, M> KnownSeries<K, M> {
    /// Passes the series of `key` to `update`. `find` looks it up by its labels if it is not known.
    pub(super) fn update(&self, key: K, find: impl Fn() -> M, update: impl FnOnce(&M)) {
        for slot in &self.0 {
            // A new key takes the first free slot.
            let (known_key, series) = slot.get_or_init(|| (key, find()));
            if *known_key == key {
                update(series);
                return;
            }
        }
        update(&find());
    }
}
