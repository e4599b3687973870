//! Limits the log lines that other programs can cause, so that they cannot fill the disk.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::clock;

/// Allows a number of lines within any period of a given length.
///
/// A line may have a key `K`, such as the address that it is about. Each key is logged once in a
/// period.
pub struct LogLimiter<K = ()> {
    lines_max: usize,
    period: Duration,
    recent: Mutex<RecentLines<K>>,
}

struct RecentLines<K> {
    /// The lines of the last period, the oldest first.
    lines: VecDeque<Line<K>>,
    /// The number of lines that were suppressed since the last one was logged.
    suppressed: u64,
}

struct Line<K> {
    logged_at: Instant,
    key: Option<K>,
}

impl<K: PartialEq> LogLimiter<K> {
    /// Allows 10 lines per second.
    pub fn for_clients() -> Self {
        Self::new(10, Duration::from_secs(1))
    }

    /// Allows 64 lines per minute. The period is long because a peer repeats a failed call forever.
    pub fn for_peers() -> Self {
        Self::new(64, Duration::from_secs(60))
    }

    fn new(lines_max: usize, period: Duration) -> Self {
        let recent = Mutex::new(RecentLines {
            lines: VecDeque::new(),
            suppressed: 0,
        });
        Self {
            lines_max,
            period,
            recent,
        }
    }

    /// Counts a line without a key. Returns `None` if it must be suppressed, or else the number of
    /// lines that were suppressed since the last one.
    pub fn admit(&self) -> Option<u64> {
        self.admit_at(None, clock::now())
    }

    /// Counts a line about `key`, and returns whether it may be logged.
    pub fn is_due(&self, key: K) -> bool {
        self.admit_at(Some(key), clock::now()).is_some()
    }

    fn admit_at(&self, key: Option<K>, now: Instant) -> Option<u64> {
        let mut recent = self.recent.lock();
        let is_expired = |line: &Line<K>| now.duration_since(line.logged_at) >= self.period;
        while recent.lines.front().is_some_and(is_expired) {
            recent.lines.pop_front();
        }

        let is_repeated = key.is_some() && recent.lines.iter().any(|line| line.key == key);
        if is_repeated || recent.lines.len() >= self.lines_max {
            recent.suppressed += 1;
            return None;
        }
        recent.lines.push_back(Line {
            logged_at: now,
            key,
        });
        Some(std::mem::take(&mut recent.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppressed_lines_are_counted_in_the_next_line() {
        let limiter: LogLimiter = LogLimiter::for_clients();
        let begin = clock::now();
        for _ in 0..limiter.lines_max {
            assert_eq!(limiter.admit_at(None, begin), Some(0));
        }
        for _ in 0..500 {
            assert_eq!(limiter.admit_at(None, begin + limiter.period / 2), None);
        }
        assert_eq!(limiter.admit_at(None, begin + limiter.period), Some(500));
        assert_eq!(limiter.admit_at(None, begin + limiter.period), Some(0));
    }

    #[test]
    fn repeated_warnings_are_limited_per_key_and_in_total() {
        let limiter = LogLimiter::for_peers();
        let is_due = |key, at| limiter.admit_at(Some(key), at).is_some();
        let now = clock::now();
        assert!(is_due(0, now));
        assert!(!is_due(0, now));
        let others = (1..1000).filter(|key| is_due(*key, now)).count();
        assert_eq!(others, limiter.lines_max - 1);
        assert_eq!(limiter.recent.lock().lines.len(), limiter.lines_max);
        assert!(is_due(1000, now + limiter.period));
        assert_eq!(limiter.recent.lock().lines.len(), 1);
    }
}
