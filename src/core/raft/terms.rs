//! The terms of a log: where each begins, and a checksum that identifies it.
//!
//! They answer which term an entry has without reading it. They also outlive the entries, in the
//! state, and so tell two histories apart ([`crate::find_fork`]).
//!
//! Members that start on old copies of their data elect a leader for a term that has had one
//! before, often at the same index. So the number of a term does not identify it. Its second entry
//! does: the first is empty, but each proposal has an id that no other run of a member uses.

use std::{ops::Deref, sync::Arc};

use quorate_proto::peer::Term;

use crate::{AppliedState, LogEntry, LogFault, LogKind, LogPoint, LogState, LogStore};

/// Older terms are forgotten. A history that ends before all known terms counts as behind.
const TERMS_MAX: usize = 256;

/// The last terms of a log, ascending. It is cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Terms(Arc<Vec<Term>>);

impl Terms {
    /// Returns the terms of a log of which only the last position is known.
    pub fn ending_at(last: LogPoint) -> Self {
        let mut terms = Self::default();
        if last.index > 0 {
            terms.append(last, None);
        }
        terms
    }

    /// Returns the terms of a state, and of the entries that follow it in the log. It reads only a
    /// few entries of each term.
    ///
    /// # Errors
    /// If one of these entries cannot be read.
    pub fn read(
        log: &dyn LogStore,
        state: &LogState,
        applied: &AppliedState,
    ) -> Result<Self, LogFault> {
        let (mut terms, mut known) = if applied.index >= state.start.index {
            (applied.known_terms(), applied.index)
        } else {
            (Self::ending_at(state.start), state.start.index)
        };
        while known < state.last.index {
            if let Some(term) = terms.last().filter(|term| term.first_index < known) {
                known = end_of_term(log, state, term.number, known)?;
            }
            if known < state.last.index {
                let entry = read_entry(log, known + 1)?;
                let proposal = (entry.kind == LogKind::Proposal).then_some(&entry.data[..]);
                let LogEntry { index, term, .. } = entry;
                terms.append(LogPoint { index, term }, proposal);
                known = index;
            }
        }
        Ok(terms)
    }

    /// Records a new last entry, with its data if it is a proposal. It replaces all entries from its
    /// index on.
    pub fn append(&mut self, point: LogPoint, proposal: Option<&[u8]>) {
        let is_later_entry =
            |term: &Term| term.number == point.term && point.index > term.first_index + 1;
        if self.last().is_some_and(is_later_entry) {
            return;
        }
        let terms = Arc::make_mut(&mut self.0);
        terms.retain(|term| term.first_index < point.index);
        match terms.last_mut().filter(|term| term.number == point.term) {
            Some(term) if point.index == term.first_index + 1 => {
                term.checksum = proposal.map_or(0, crc32c::crc32c);
            }
            Some(_) => {}
            None => terms.push(Term {
                number: point.term,
                first_index: point.index,
                checksum: 0,
            }),
        }
        terms.drain(..terms.len().saturating_sub(TERMS_MAX));
    }

    /// Records the term of an older entry that had to be read. Terms never fall, so it is also
    /// that of all entries up to the first known one, if they agree.
    pub(super) fn learn(&mut self, point: LogPoint) {
        let is_later = |first: &Term| first.number == point.term && first.first_index > point.index;
        if self.first().is_some_and(is_later) {
            let first = &mut Arc::make_mut(&mut self.0)[0];
            first.first_index = point.index;
            first.checksum = 0;
        }
    }

    /// Adds the terms of the snapshot with which this log begins.
    pub(super) fn prepend(&mut self, earlier: &Self) {
        let begin = self.first().map_or(u64::MAX, |term| term.first_index);
        let before = earlier.iter().filter(|term| term.first_index < begin);
        let mut terms: Vec<Term> = before.chain(self.iter()).copied().collect();
        terms.dedup_by_key(|term| term.number);
        self.0 = Arc::new(terms);
    }

    /// Returns the term of an entry that the log has had, if it is known.
    pub fn get(&self, index: u64) -> Option<u64> {
        term_at(self, index).map(|term| term.number)
    }
}

impl Deref for Terms {
    type Target = [Term];

    fn deref(&self) -> &[Term] {
        &self.0
    }
}

impl From<Vec<Term>> for Terms {
    fn from(terms: Vec<Term>) -> Self {
        Self(Arc::new(terms))
    }
}

/// Returns the last of `terms` that begins at or before `index`.
pub(super) fn term_at(terms: &[Term], index: u64) -> Option<Term> {
    let after = terms.partition_point(|term| term.first_index <= index);
    Some(terms[after.checked_sub(1)?])
}

/// Returns the last index of the term to which entry `inside` belongs.
fn end_of_term(
    log: &dyn LogStore,
    state: &LogState,
    term: u64,
    mut inside: u64,
) -> Result<u64, LogFault> {
    if state.last.term == term {
        return Ok(state.last.index);
    }
    let mut after = state.last.index;
    while inside + 1 < after {
        let middle = inside.midpoint(after);
        if read_entry(log, middle)?.term == term {
            inside = middle;
        } else {
            after = middle;
        }
    }
    Ok(inside)
}

fn read_entry(log: &dyn LogStore, index: u64) -> Result<LogEntry, LogFault> {
    let entry = log.entries(index, index + 1, u64::MAX)?.pop();
    Ok(entry.expect("a log answers at least one entry or a fault"))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::{LogWrite, memory_log::MemoryLog};

    fn point(index: u64, term: u64) -> LogPoint {
        LogPoint { index, term }
    }

    #[test]
    fn terms_follow_appended_and_replaced_entries() {
        let all = |terms: &Terms| [1, 2, 3, 4, 5, 6].map(|index| terms.get(index).unwrap_or(0));
        let mut terms = Terms::ending_at(point(3, 2));
        for (index, term) in [(4, 2), (5, 3), (6, 4)] {
            terms.append(point(index, term), None);
        }
        assert_eq!(all(&terms), [0, 0, 2, 2, 3, 4]);
        terms.learn(point(1, 1));
        terms.learn(point(2, 2));
        assert_eq!(all(&terms), [0, 2, 2, 2, 3, 4]);
        for (index, term) in [(4, 5), (5, 5), (6, 6)] {
            terms.append(point(index, term), None);
        }
        assert_eq!(all(&terms), [0, 2, 2, 5, 5, 6]);
    }

    #[test]
    fn only_the_second_entry_identifies_a_term() {
        let checksum = |data: [&[u8]; 3]| {
            let mut terms = Terms::default();
            for (index, data) in (7..).zip(data) {
                terms.append(point(index, 2), Some(data));
            }
            terms[0].checksum
        };
        assert_eq!(checksum([b"", b"a", b"b"]), checksum([b"", b"a", b"c"]));
        assert_ne!(checksum([b"", b"a", b"b"]), checksum([b"", b"c", b"b"]));
    }

    #[test]
    fn oldest_terms_are_forgotten() {
        let mut terms = Terms::default();
        (1..=1000).for_each(|term| terms.append(point(term, term), None));
        assert_eq!((terms.len(), terms.get(1000)), (TERMS_MAX, Some(1000)));
        assert_eq!(terms.get(1), None);
    }

    #[test]
    fn snapshot_adds_its_terms_before_those_of_later_entries() {
        let mut all = Terms::default();
        for (index, term) in [(1, 2), (2, 2), (3, 4), (4, 4), (5, 4)] {
            all.append(point(index, term), Some(&[index as u8]));
        }
        let of_snapshot = all.clone();
        let mut own = Terms::ending_at(point(5, 4));
        for terms in [&mut all, &mut own] {
            terms.append(point(6, 4), Some(b"a"));
            terms.append(point(7, 5), None);
        }
        own.prepend(&of_snapshot);
        assert_eq!(own, all);
    }

    #[test]
    fn terms_that_are_read_equal_those_that_were_recorded() {
        for seed in 0..200 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut applied = AppliedState::default();
            let applied_index = random.random_range(0..=40);
            let (mut recorded, mut entries, mut term) = (Terms::default(), Vec::new(), 1);
            for index in 1..=40 {
                term += u64::from(random.random_ratio(1, 5));
                let data = Bytes::from(vec![random.random()]);
                recorded.append(point(index, term), Some(&data));
                entries.push(LogEntry {
                    index,
                    term,
                    kind: LogKind::Proposal,
                    data,
                    context: Bytes::new(),
                });
                if index == applied_index {
                    (applied.index, applied.term) = (index, term);
                    applied.terms = recorded.clone();
                }
            }
            let log = MemoryLog::default();
            let write = LogWrite {
                entries,
                ..LogWrite::default()
            };
            log.write(&[write]).unwrap();
            let read = Terms::read(&log, &log.state().unwrap(), &applied).unwrap();
            assert_eq!(read, recorded, "seed {seed}");
        }
    }
}
