//! Deterministic replacement for bcrypt and random numbers in the simulator.
//!
//! A simulated run must depend only on its seed. So tokens and salts come from the run's random
//! numbers, and a hash takes simulated time instead of CPU time on a thread. Everything around it,
//! such as the limit for failed logins, is the server's own code.

use std::{sync::Arc, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use quorate_core::{
    internals::{Authenticator, Hashing, PasswordError, Passwords, RandomNumbers},
    runtime::clock::Clock,
    security::users::AuthConfig,
};

/// Prefix of a simulated hash. No bcrypt hash begins with it.
const MARK: &str = "$simulated$";
/// Longest simulated time for a hash.
const HASH_MILLIS_MAX: u64 = 120;
/// Hashes that a member computes at a time.
const HASH_SLOTS: usize = 4;

/// Returns the authenticator of a simulated member. Its tokens and salts come from `numbers`.
pub(crate) fn authenticator(
    config: &AuthConfig,
    clock: Clock,
    numbers: RandomNumbers,
) -> Authenticator {
    let hashing = Arc::new(SimulatedHashing { clock, numbers });
    let passwords = Passwords::with(hashing.clone(), HASH_SLOTS);
    let authenticator = Authenticator::new(config)
        .expect("simulated members have no files of keys and no audit log");
    authenticator.with_sources(passwords, Box::new(move || (hashing.numbers)()))
}

/// Makes hashes that contain the password and a random salt.
struct SimulatedHashing {
    clock: Clock,
    numbers: RandomNumbers,
}

impl Hashing for SimulatedHashing {
    fn hash(&self, password: &str) -> Result<Vec<u8>, PasswordError> {
        Ok(format!("{MARK}{:016x}${password}", (self.numbers)()).into_bytes())
    }

    fn is_right(&self, password: &[u8], hash: Option<&[u8]>) -> bool {
        hash.and_then(simulated_password)
            .is_some_and(|right| right.as_bytes() == password)
    }

    fn start(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'_, Result<(), PasswordError>> {
        let duration = Duration::from_millis((self.numbers)() % HASH_MILLIS_MAX);
        Box::pin(self.clock.sleep(duration).map(|()| work()).map(Ok))
    }
}

/// Returns the password that a simulated hash contains.
pub(crate) fn simulated_password(hash: &[u8]) -> Option<&str> {
    let (_, password) = std::str::from_utf8(hash)
        .ok()?
        .strip_prefix(MARK)?
        .split_once('$')?;
    Some(password)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn simulated_hashes_are_salted_and_contain_the_password() {
        let last = AtomicU64::new(0);
        let simulated = SimulatedHashing {
            clock: Clock::System,
            numbers: Box::new(move || last.fetch_add(1, Ordering::Relaxed)),
        };
        let one = simulated.hash("a$b").unwrap();
        let other = simulated.hash("a$b").unwrap();
        assert_ne!(one, other);
        assert_eq!(
            (simulated_password(&one), simulated_password(&other)),
            (Some("a$b"), Some("a$b"))
        );
        assert_eq!(simulated_password(b"$2b$04$aaaaaaaaaaaaaaaaaaaaaa"), None);
    }
}
