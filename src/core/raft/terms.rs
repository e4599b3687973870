//! The terms of log entries, so that finding one reads no entry. An entry may have many megabytes.

use std::collections::VecDeque;

use crate::log_store::LogPoint;

/// The first known position of each term, ascending. Of the entries from before the start of this
/// process, only the last is known.
pub(super) struct Terms(VecDeque<LogPoint>);

impl Terms {
    /// Begins with a log that ends at `last`.
    pub(super) fn new(last: LogPoint) -> Self {
        Self([last].into())
    }

    /// Records a new last entry. It replaces all from its index on.
    pub(super) fn append(&mut self, point: LogPoint) {
        while self.0.back().is_some_and(|last| last.index >= point.index) {
            self.0.pop_back();
        }
        if self.0.back().is_none_or(|last| last.term != point.term) {
            self.0.push_back(point);
        }
    }

    /// Records the term of an older entry that had to be read. Terms never fall, so it is also
    /// that of all entries up to the first known one, if they agree.
    pub(super) fn learn(&mut self, point: LogPoint) {
        if let Some(first) = self.0.front_mut()
            && first.term == point.term
        {
            first.index = first.index.min(point.index);
        }
    }

    /// Forgets the terms that end before `index`.
    pub(super) fn cut(&mut self, index: u64) {
        while self.0.get(1).is_some_and(|next| next.index <= index) {
            self.0.pop_front();
        }
    }

    /// Returns the term of an entry that the log has, if it is known.
    pub(super) fn get(&self, index: u64) -> Option<u64> {
        let after = self.0.partition_point(|first| first.index <= index);
        Some(self.0[after.checked_sub(1)?].term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_follow_appended_replaced_and_removed_entries() {
        let point = |index, term| LogPoint { index, term };
        let all = |terms: &Terms| [1, 2, 3, 4, 5, 6].map(|index| terms.get(index).unwrap_or(0));
        let mut terms = Terms::new(point(3, 2));
        for (index, term) in [(4, 2), (5, 3), (6, 4)] {
            terms.append(point(index, term));
        }
        assert_eq!(all(&terms), [0, 0, 2, 2, 3, 4]);
        terms.learn(point(1, 1));
        terms.learn(point(2, 2));
        assert_eq!(all(&terms), [0, 2, 2, 2, 3, 4]);
        for (index, term) in [(4, 5), (5, 5), (6, 6)] {
            terms.append(point(index, term));
        }
        assert_eq!(all(&terms), [0, 2, 2, 5, 5, 6]);
        terms.cut(5);
        assert_eq!(all(&terms), [0, 0, 0, 5, 5, 6]);
    }
}
