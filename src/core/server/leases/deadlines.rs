//! A queue of lease deadlines. Time is an argument.
//!
//! A renewal only changes the deadline in the map, which is a single map write. The queue entry is
//! corrected when its old time is reached.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, HashMap},
    time::Duration,
};

/// Outdated entries that the queue may always contain.
const STALE_ENTRIES_MAX: usize = 1024;

/// Deadlines of all leases, as durations since a fixed time of the caller's clock.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    deadlines: HashMap<i64, Duration>,
    queue: BinaryHeap<Reverse<(Duration, i64)>>,
}

impl Deadlines {
    /// Replaces all deadlines. This is much faster than setting them one by one.
    pub(crate) fn replace_all(&mut self, leases: impl Iterator<Item = (i64, Duration)>) {
        self.deadlines = leases.collect();
        self.queue = self.deadlines.iter().map(|(id, deadline)| Reverse((*deadline, *id))).collect();
    }

    /// Sets the deadline of a new or renewed lease.
    pub(crate) fn set(&mut self, id: i64, deadline: Duration) {
        match self.deadlines.insert(id, deadline) {
            // The queue has an entry with an earlier time. The new deadline is found when that is
            // reached.
            Some(before) if before <= deadline => {}
            _ => self.queue.push(Reverse((deadline, id))),
        }
        self.remove_stale_entries();
    }

    /// Rebuilds the queue when most of its entries are outdated. Entries of removed or renewed
    /// leases stay there until their old deadline, which may be years ahead.
    fn remove_stale_entries(&mut self) {
        if self.queue.len() > 2 * self.deadlines.len() + STALE_ENTRIES_MAX {
            self.queue = self.deadlines.iter().map(|(id, deadline)| Reverse((*deadline, *id))).collect();
        }
    }

    /// Removes a lease.
    pub(crate) fn remove(&mut self, id: i64) {
        self.deadlines.remove(&id);
    }

    /// Returns the deadline of the lease, or `None` if there is no such lease.
    pub(crate) fn get(&self, id: i64) -> Option<Duration> {
        self.deadlines.get(&id).copied()
    }

    /// Returns leases that have expired at `now`, at most `limit`. Each is returned again at
    /// `retry`, unless it is removed by then.
    pub(crate) fn due(&mut self, now: Duration, retry: Duration, limit: usize) -> Vec<i64> {
        let mut due = Vec::new();
        let mut again = Vec::new();
        while due.len() < limit {
            let Some(Reverse((at, id))) = self.queue.peek().copied() else { break };
            if at > now {
                break;
            }
            self.queue.pop();
            match self.deadlines.get(&id).copied() {
                None => {}
                Some(deadline) if deadline > now => self.queue.push(Reverse((deadline, id))),
                // A lease that was removed and granted again is in the queue twice.
                Some(_) if due.contains(&id) => {}
                Some(_) => {
                    due.push(id);
                    again.push(Reverse((retry, id)));
                }
            }
        }
        self.queue.extend(again);
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn s(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    #[test]
    fn a_renewed_lease_does_not_expire_at_its_old_deadline() {
        let mut deadlines = Deadlines::default();
        deadlines.set(1, s(10));
        deadlines.set(1, s(20));
        assert!(deadlines.due(s(15), s(22), 10).is_empty());
        assert_eq!(deadlines.due(s(20), s(27), 10), [1]);
    }

    #[test]
    fn an_expired_lease_is_returned_again_until_removed() {
        let mut deadlines = Deadlines::default();
        deadlines.set(1, s(1));
        assert_eq!(deadlines.due(s(1), s(8), 10), [1]);
        assert!(deadlines.due(s(7), s(8), 10).is_empty());
        assert_eq!(deadlines.due(s(8), s(15), 10), [1]);
        deadlines.remove(1);
        assert!(deadlines.due(s(99), s(106), 10).is_empty());
    }

    #[test]
    fn a_deadline_can_be_shortened() {
        let mut deadlines = Deadlines::default();
        deadlines.set(1, s(100));
        deadlines.set(1, s(5));
        assert_eq!(deadlines.due(s(5), s(12), 10), [1]);
    }

    #[test]
    fn removed_leases_do_not_fill_the_queue() {
        let mut deadlines = Deadlines::default();
        deadlines.set(0, s(5));
        for id in 1..100_000 {
            deadlines.set(id, s(1_000_000));
            deadlines.remove(id);
        }
        assert_eq!(deadlines.deadlines.len(), 1);
        assert!(deadlines.queue.len() < 2 * STALE_ENTRIES_MAX, "{}", deadlines.queue.len());
        assert_eq!(deadlines.due(s(5), s(12), 10), [0]);
    }

    #[test]
    fn a_lease_that_is_granted_again_expires_once() {
        let mut deadlines = Deadlines::default();
        deadlines.set(1, s(10));
        deadlines.remove(1);
        deadlines.set(1, s(10));
        assert_eq!(deadlines.due(s(10), s(17), 10), [1]);
    }
}
