//! Estimates how many bytes of log follow a given index. This limits how much log is kept for a
//! slow follower.

use std::collections::VecDeque;

/// A mark is recorded each time the log has grown by this many bytes.
const MARK_EVERY: u64 = 1024 * 1024;

/// Log size by index. Entries that were applied before the start of this process count as 0 bytes.
#[derive(Default)]
pub(super) struct LogGrowth {
    total: u64,
    /// In ascending order.
    marks: VecDeque<Mark>,
}

/// The bytes that had been appended in total when the log ended at `index`.
struct Mark {
    index: u64,
    total: u64,
}

impl LogGrowth {
    /// Records appended entries of `bytes` in total; the log now ends at `last`. Entries that
    /// replace others count again.
    pub(crate) fn appended(&mut self, last: u64, bytes: u64) {
        self.total += bytes;
        while self.marks.back().is_some_and(|mark| mark.index >= last) {
            self.marks.pop_back();
        }
        let marked = self.marks.back().map_or(0, |mark| mark.total);
        if self.total - marked >= MARK_EVERY {
            self.marks.push_back(Mark {
                index: last,
                total: self.total,
            });
        }
    }

    /// Records that entries up to `index` were removed.
    pub(crate) fn cut(&mut self, index: u64) {
        // The newest mark at or below `index` stays, so that what follows it is still measured.
        while self.marks.get(1).is_some_and(|next| next.index <= index) {
            self.marks.pop_front();
        }
    }

    /// Returns an index that is followed by about `bytes` of log or less. 0 if the whole log is
    /// smaller.
    pub(crate) fn index_within(&self, bytes: u64) -> u64 {
        let Some(limit) = self.total.checked_sub(bytes) else {
            return 0;
        };
        self.marks
            .iter()
            .find(|mark| mark.total >= limit)
            .or(self.marks.back())
            .map_or(0, |mark| mark.index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_measured_from_its_end() {
        let mut growth = LogGrowth::default();
        assert_eq!(growth.index_within(1), 0);
        for index in 1..=10 {
            growth.appended(index, MARK_EVERY);
        }
        assert_eq!(growth.index_within(3 * MARK_EVERY), 7);
        assert_eq!(growth.index_within(100 * MARK_EVERY), 0, "all of it fits");
        growth.cut(8);
        assert_eq!(growth.index_within(3 * MARK_EVERY), 8, "what is left");
        growth.appended(9, 2 * MARK_EVERY);
        assert_eq!(growth.index_within(MARK_EVERY), 9, "the end was replaced");
    }

    #[test]
    fn marks_are_few() {
        let mut growth = LogGrowth::default();
        (0..1_000_000).for_each(|index| growth.appended(index, 300));
        assert!(growth.marks.len() <= 300_000_000 / MARK_EVERY as usize + 1);
    }
}
