//! Limits how often a repeated warning is logged.

use std::{collections::HashMap, hash::Hash, time::Instant};

use parking_lot::Mutex;

use super::limits::{WARNING_INTERVAL, WARNING_KEYS_MAX};
use crate::runtime::clock;

/// Allows one warning per key in [`WARNING_INTERVAL`], and at most [`WARNING_KEYS_MAX`] warnings in
/// total in that time.
///
/// The second limit keeps callers with ever new addresses or ids from filling the disk with log
/// lines.
pub(crate) struct WarningLimiter<K> {
    last: Mutex<HashMap<K, Instant>>,
}

impl<K: Hash + Eq + Clone> WarningLimiter<K> {
    pub(crate) fn new() -> Self {
        Self {
            last: Mutex::new(HashMap::new()),
        }
    }

    /// Returns whether the warning should be logged now.
    pub(crate) fn is_due(&self, key: K) -> bool {
        self.is_due_at(key, clock::now())
    }

    fn is_due_at(&self, key: K, now: Instant) -> bool {
        let mut last = self.last.lock();
        if last
            .get(&key)
            .is_some_and(|at| now.duration_since(*at) < WARNING_INTERVAL)
        {
            return false;
        }
        if last.len() >= WARNING_KEYS_MAX && !last.contains_key(&key) {
            let oldest = last
                .iter()
                .min_by_key(|(_, at)| **at)
                .map(|(key, at)| (key.clone(), *at));
            match oldest {
                Some((oldest, at)) if now.duration_since(at) >= WARNING_INTERVAL => {
                    last.remove(&oldest)
                }
                _ => return false,
            };
        }
        last.insert(key, now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_warnings_are_limited_per_key_and_in_total() {
        let warnings = WarningLimiter::new();
        let now = clock::now();
        assert!(warnings.is_due_at(0, now));
        assert!(!warnings.is_due_at(0, now));
        assert_eq!(
            (1..1000)
                .filter(|key| warnings.is_due_at(*key, now))
                .count(),
            WARNING_KEYS_MAX - 1
        );
        assert_eq!(warnings.last.lock().len(), WARNING_KEYS_MAX);
        assert!(warnings.is_due_at(1000, now + WARNING_INTERVAL));
        assert_eq!(warnings.last.lock().len(), WARNING_KEYS_MAX);
    }
}
