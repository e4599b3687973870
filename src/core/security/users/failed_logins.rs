//! Limits failed logins for each user name.
//!
//! Each failed login uses up one attempt. Attempts are restored at a fixed rate, as in a token
//! bucket:
//!
//! | attempts for a user name | at once | then one per |
//! |---|---|---|
//! | [`OWN`]: from one source | 3 | 5 minutes |
//! | [`SHARED`]: from all sources that have used up their own | 7 | second |
//!
//! So one source has 10 attempts at once, and then one per second. Each further source adds only
//! its own 3. Failures from other sources never lock a user out, because each source keeps its own
//! attempts.
//!
//! Unknown user names are treated in the same way. Names are stored as digests, so long names take
//! no more memory.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use aws_lc_rs::digest::{SHA256, digest};
use parking_lot::Mutex;

use super::source::Source;

const OWN: Limit = Limit {
    at_once: 3,
    interval: Duration::from_secs(300),
};
const SHARED: Limit = Limit {
    at_once: 7,
    interval: Duration::from_secs(1),
};
/// Limit for the table, about 5 MB. When it is reached, all failures are forgotten. Each entry
/// costs an attacker the wait for one password hash.
const ENTRIES_MAX: usize = 50_000;

/// A number of attempts, and the time that restores one of them.
#[derive(Clone, Copy)]
struct Limit {
    at_once: u32,
    interval: Duration,
}

type NameDigest = [u8; 16];

/// The user name and the source of a login.
#[derive(Clone, Copy, Debug)]
pub struct LoginKey {
    name: NameDigest,
    source: Source,
}

impl LoginKey {
    /// Creates the key of a login. The user need not exist.
    pub fn new(name: &str, source: Source) -> Self {
        let digest = digest(&SHA256, name.as_bytes());
        Self {
            name: *digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes"),
            source,
        }
    }

    /// Returns where the login comes from.
    pub fn source(&self) -> Source {
        self.source
    }
}

/// The time at which all attempts are restored, by user name and source. The source `None` stands
/// for the shared attempts.
#[derive(Default)]
pub(crate) struct FailedLogins(Mutex<HashMap<(NameDigest, Option<Source>), Instant>>);

impl FailedLogins {
    /// Returns whether an attempt is left.
    pub(crate) fn allow(&self, login: &LoginKey, now: Instant) -> bool {
        let full_at = self.0.lock();
        OWN.allows(full_at.get(&(login.name, Some(login.source))), now)
            || SHARED.allows(full_at.get(&(login.name, None)), now)
    }

    /// Counts a failed login.
    pub(crate) fn add(&self, login: &LoginKey, now: Instant) {
        let mut full_at = self.0.lock();
        if full_at.len() >= ENTRIES_MAX {
            full_at.retain(|_, full_at| *full_at > now);
        }
        if full_at.len() >= ENTRIES_MAX {
            full_at.clear();
        }
        let own = (login.name, Some(login.source));
        let shared = (login.name, None);
        if OWN.allows(full_at.get(&own), now) {
            OWN.use_attempt(full_at.entry(own).or_insert(now), now);
        } else {
            SHARED.use_attempt(full_at.entry(shared).or_insert(now), now);
        }
    }
}

impl Limit {
    /// Uses up an attempt: restoring all attempts takes one interval longer.
    fn use_attempt(self, full_at: &mut Instant, now: Instant) {
        *full_at = now.max(*full_at) + self.interval;
    }

    /// Returns whether fewer than all attempts are used up.
    fn allows(self, full_at: Option<&Instant>, now: Instant) -> bool {
        full_at.is_none_or(|full_at| *full_at + self.interval <= now + self.interval * self.at_once)
    }
}

#[cfg(test)]
mod tests {
    use quorate_runtime::clock;

    use super::*;

    const HERE: Source = Source::V4(1);

    /// Fails until no attempt is left. Returns how many there were.
    fn use_up(failed: &FailedLogins, name: &str, source: Source, now: Instant) -> u32 {
        let login = LoginKey::new(name, source);
        let mut count = 0;
        while failed.allow(&login, now) {
            failed.add(&login, now);
            count += 1;
        }
        count
    }

    #[test]
    fn after_ten_failed_logins_one_per_second_is_allowed() {
        let failed = FailedLogins::default();
        let now = clock::now();
        assert_eq!(use_up(&failed, "u", HERE, now), 10);
        assert_eq!(use_up(&failed, "u", HERE, now + SHARED.interval), 1);
        assert_eq!(use_up(&failed, "u", HERE, now + 3 * SHARED.interval), 2);
        assert_eq!(
            use_up(&failed, "other", HERE, now),
            10,
            "other names are not limited"
        );
        assert_eq!(use_up(&failed, "u", HERE, now + 3 * OWN.interval), 10);
    }

    #[test]
    fn failures_of_other_sources_leave_a_source_its_own_attempts() {
        let failed = FailedLogins::default();
        let now = clock::now();
        let of_others: u32 = (100..200)
            .map(|source| use_up(&failed, "u", Source::V4(source), now))
            .sum();
        assert_eq!(of_others, 100 * OWN.at_once + SHARED.at_once);
        assert_eq!(use_up(&failed, "u", HERE, now), OWN.at_once);
    }

    /// Logins that are checked at the same time may all fail.
    #[test]
    fn failures_beyond_the_limit_are_counted() {
        let failed = FailedLogins::default();
        let now = clock::now();
        use_up(&failed, "u", HERE, now);
        for _ in 0..5 {
            failed.add(&LoginKey::new("u", HERE), now);
        }
        assert_eq!(use_up(&failed, "u", HERE, now + 5 * SHARED.interval), 0);
        assert_eq!(use_up(&failed, "u", HERE, now + 6 * SHARED.interval), 1);
    }

    #[test]
    fn memory_is_bounded() {
        let failed = FailedLogins::default();
        let now = clock::now();
        for name in 0..ENTRIES_MAX + 100 {
            failed.add(&LoginKey::new(&name.to_string(), HERE), now);
        }
        assert!(failed.0.lock().len() <= ENTRIES_MAX);
    }
}
