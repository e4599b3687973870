//! Finds the entry at which two logs have become two histories.
//!
//! Raft replaces entries that were never committed, and promises that nothing else differs:
//!
//! - Two members never commit different entries at one index.
//! - Two logs with the same term at one index are equal up to there.
//!
//! Both fail if a quorum forgets what it has stored, as when old copies of its data are put back.
//! Raft would then overwrite committed entries, or take different ones for equal.

use quorate_proto::peer::{LogHistory, Term};

use crate::terms::term_at;

/// Returns the first index at which two logs differ, if they break one of Raft's promises.
pub fn find_fork(one: &LogHistory, other: &LogHistory) -> Option<u64> {
    let terms = one.terms.iter().chain(&other.terms);
    let mut beginnings: Vec<u64> = terms.map(|term| term.first_index).collect();
    beginnings.retain(|index| *index <= one.last_index.min(other.last_index));
    beginnings.sort_unstable();

    let mut difference = None;
    for index in beginnings {
        let (Some(first), Some(second)) =
            (term_at(&one.terms, index), term_at(&other.terms, index))
        else {
            continue;
        };
        if first.number != second.number {
            difference.get_or_insert(index);
        } else if difference.is_some() || has_had_two_leaders(first, second) {
            return difference.or(Some(index));
        }
    }
    difference.filter(|index| *index <= one.committed.min(other.committed))
}

/// Whether two terms with the same number have different second entries.
fn has_had_two_leaders(one: Term, other: Term) -> bool {
    let are_known = one.checksum != 0 && other.checksum != 0;
    are_known && one.first_index == other.first_index && one.checksum != other.checksum
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each term is its number, its first index and its checksum.
    fn log(terms: &[(u64, u64, u32)], committed: u64, last_index: u64) -> LogHistory {
        let term = |&(number, first_index, checksum)| Term {
            number,
            first_index,
            checksum,
        };
        LogHistory {
            terms: terms.iter().map(term).collect(),
            committed,
            last_index,
        }
    }

    #[test]
    fn fork_is_found_only_where_raft_could_not_have_made_the_logs() {
        let own = log(&[(2, 1, 7), (3, 10, 8)], 20, 25);
        for (case, other, fork) in [
            ("equal", own.clone(), None),
            ("behind", log(&[(2, 1, 7)], 5, 9), None),
            ("empty", log(&[], 0, 0), None),
            ("tail of an old leader", log(&[(2, 1, 7)], 9, 30), None),
            (
                "own tail replaced",
                log(&[(3, 10, 8), (4, 21, 9)], 30, 30),
                None,
            ),
            ("terms forgotten", log(&[(9, 90, 1)], 99, 99), None),
            ("known from the middle", log(&[(3, 15, 5)], 20, 20), None),
            ("second entry unknown", log(&[(3, 10, 0)], 10, 10), None),
            ("old term committed", log(&[(2, 1, 7)], 10, 10), Some(10)),
            (
                "later term",
                log(&[(3, 10, 8), (4, 20, 9)], 99, 99),
                Some(20),
            ),
            (
                "same term again",
                log(&[(2, 1, 7), (3, 10, 6)], 0, 11),
                Some(10),
            ),
            (
                "same term earlier",
                log(&[(2, 1, 7), (3, 6, 6)], 5, 12),
                Some(6),
            ),
            (
                "equal after a fork",
                log(&[(2, 1, 6), (3, 10, 8)], 0, 25),
                Some(1),
            ),
        ] {
            assert_eq!(find_fork(&own, &other), fork, "{case}");
            assert_eq!(find_fork(&other, &own), fork, "{case}");
        }
    }
}
