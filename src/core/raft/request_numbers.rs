//! Lets a leader accept the numbered requests of its followers once, and in ascending order.

use std::collections::{BTreeMap, VecDeque};

/// The numbers of this many starts of a member are remembered. No connection, and so no message,
/// outlives that many.
const STARTS_MAX: usize = 256;

/// The highest number that was accepted from each start of each member.
#[derive(Default, Hash)]
pub(super) struct RequestNumbers(BTreeMap<u64, VecDeque<Start>>);

#[derive(Hash)]
struct Start {
    nonce: u64,
    highest: u64,
}

impl RequestNumbers {
    /// Records a request. Returns whether its number is above all earlier ones of that start.
    pub(super) fn accept(&mut self, member: u64, nonce: u64, number: u64) -> bool {
        let starts = self.0.entry(member).or_default();
        if let Some(start) = starts.iter_mut().find(|start| start.nonce == nonce) {
            let is_new = number > start.highest;
            start.highest = start.highest.max(number);
            return is_new;
        }
        starts.truncate(STARTS_MAX - 1);
        starts.push_front(Start {
            nonce,
            highest: number,
        });
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_and_overtaken_requests_are_refused_also_after_a_restart() {
        let mut numbers = RequestNumbers::default();
        let accepted = [1, 1, 3, 2, 4].map(|number| numbers.accept(2, 70, number));
        assert_eq!(accepted, [true, false, true, false, true]);
        assert!(numbers.accept(3, 70, 1), "another member");
        assert!(numbers.accept(2, 60, 1), "another start");
        assert!(!numbers.accept(2, 70, 4));
    }
}
