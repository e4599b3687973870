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
/// The map and the queue return memory when their capacity is this many times what they need.
const CAPACITY_FACTOR_MAX: usize = 4;

/// Deadlines of all leases, as durations since a fixed time of the caller's clock.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    deadlines: HashMap<i64, Due>,
    /// Times and lease ids, the earliest first.
    queue: BinaryHeap<Reverse<(Duration, i64)>>,
}

/// When a lease is due next.
#[derive(Debug)]
struct Due {
    at: Duration,
    /// If set, `at` is only the time of the next attempt to revoke the lease.
    has_expired: bool,
}

impl Due {
    fn deadline(at: Duration) -> Self {
        Self {
            at,
            has_expired: false,
        }
    }
}

impl Deadlines {
    /// Replaces all deadlines. This is much faster than setting them one by one.
    pub(crate) fn replace_all(&mut self, leases: impl Iterator<Item = (i64, Duration)>) {
        self.deadlines = leases
            .map(|(id, deadline)| (id, Due::deadline(deadline)))
            .collect();
        self.rebuild_queue();
    }

    fn rebuild_queue(&mut self) {
        self.queue = self
            .deadlines
            .iter()
            .map(|(id, due)| Reverse((due.at, *id)))
            .collect();
    }

    /// Sets the deadline of a new or renewed lease.
    pub(crate) fn set(&mut self, id: i64, deadline: Duration) {
        let before = self.deadlines.insert(id, Due::deadline(deadline));
        // If the queue has an entry with an earlier time, the new deadline is found when that is
        // reached.
        if before.is_none_or(|before| deadline < before.at) {
            self.queue.push(Reverse((deadline, id)));
        }
        self.remove_stale_entries();
    }

    /// Rebuilds the queue when most of it is unused or outdated. Entries of removed or renewed
    /// leases stay there until their old deadline, which may be years ahead.
    fn remove_stale_entries(&mut self) {
        if self.queue.capacity() > CAPACITY_FACTOR_MAX * self.deadlines.len() + STALE_ENTRIES_MAX {
            self.rebuild_queue();
        }
    }

    /// Removes a lease.
    pub(crate) fn remove(&mut self, id: i64) {
        self.deadlines.remove(&id);
        self.deadlines
            .shrink_to(CAPACITY_FACTOR_MAX * self.deadlines.len());
        self.remove_stale_entries();
    }

    /// Returns the deadline of the lease, or `None` if there is no such lease. It is zero once
    /// [`Self::due`] has returned the lease, so that a delayed renewal cannot succeed any more.
    pub(crate) fn get(&self, id: i64) -> Option<Duration> {
        let due = self.deadlines.get(&id)?;
        if due.has_expired {
            Some(Duration::ZERO)
        } else {
            Some(due.at)
        }
    }

    /// Returns a time before which no lease expires. `None` without leases.
    pub(crate) fn earliest(&self) -> Option<Duration> {
        self.queue.peek().map(|Reverse((at, _))| *at)
    }

    /// Returns leases that have expired at `now`, at most `limit`. Each is returned again at
    /// the later time `retry`, unless it is removed by then.
    pub(crate) fn due(&mut self, now: Duration, retry: Duration, limit: usize) -> Vec<i64> {
        let mut due = Vec::new();
        while let Some(&Reverse((at, id))) = self.queue.peek() {
            if at > now || due.len() >= limit {
                break;
            }
            self.queue.pop();
            let Some(next) = self.deadlines.get_mut(&id) else {
                continue;
            };
            // A lease that was renewed meanwhile only gets a later entry in the queue.
            if next.at <= now {
                next.at = retry;
                next.has_expired = true;
                due.push(id);
            }
            self.queue.push(Reverse((next.at, id)));
        }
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
        assert!(
            deadlines.queue.len() < 2 * STALE_ENTRIES_MAX,
            "{}",
            deadlines.queue.len()
        );
        assert_eq!(deadlines.due(s(5), s(12), 10), [0]);
    }

    #[test]
    fn revoked_and_expired_leases_free_their_memory() {
        for now in [0, 5] {
            let mut deadlines = Deadlines::default();
            (0..20_000).for_each(|id| deadlines.set(id, s(5)));
            while !deadlines.due(s(now), s(12), 100).is_empty() {}
            (1..20_000).for_each(|id| deadlines.remove(id));
            assert!(
                deadlines.deadlines.capacity() + deadlines.queue.capacity() < 2 * STALE_ENTRIES_MAX
            );
            assert_eq!(
                deadlines.due(s(now), s(12), 10),
                [0; 0],
                "a retry keeps its time"
            );
            assert_eq!(deadlines.due(s(12), s(19), 10), [0]);
        }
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
