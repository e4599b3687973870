//! Hashes and verifies passwords with bcrypt.
//!
//! A bcrypt hash takes tens of milliseconds of CPU time on purpose. Clients that guess passwords
//! must neither keep users from logging in nor slow down other requests:
//!
//! - **Few threads.** Half as many threads as there are CPUs compute hashes.
//!   [`HashSlots`] shares them fairly between the sources of logins.
//! - **Limited failures.** See [`FailedLogins`]. A source that repeats a wrong password uses up no
//!   further attempt, so instances with an old password do not lock out those with the new one.
//! - **Known passwords.** After a successful login, a keyed digest of the password is kept in
//!   memory, and later logins take microseconds. The key is random and never written down. An entry
//!   is valid only for the stored hash that it was verified against, so changing the password or
//!   replacing the user invalidates it. Without an attempt left, only a source that has logged in
//!   before can log in, and each of its tries costs a hash.
//!
//! The queue of logins needs no limit here: `server/login.rs` limits the time of each wait, and the
//! listener limits the number of requests.
//!
//! Unknown users cost one hash too, so response times do not reveal which users exist.
//! The simulator replaces bcrypt and the threads through [`Hashing`].

use std::{
    collections::{HashMap, HashSet},
    hint::black_box,
    sync::Arc,
    thread,
};

use aws_lc_rs::{
    hmac::{self, HMAC_SHA256, Key},
    rand::SystemRandom,
};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_runtime::clock::Clock;
use tokio::sync::oneshot;

use super::{
    failed_logins::{FailedLogins, LoginKey},
    hash_slots::{HashSlot, HashSlots},
    source::Source,
};

/// Limit for known passwords, one per user. When it is reached, an arbitrary one is forgotten.
const KNOWN_MAX: usize = 10_000;
/// Limit for the sources that are remembered with a known password.
const SOURCES_MAX: usize = 16;
/// Limit for remembered wrong passwords. When it is reached, all are forgotten.
const WRONG_MAX: usize = 50_000;
/// bcrypt uses only this many bytes. A new password that is longer is refused; the rest of a longer
/// login password is ignored. Source: `golang.org/x/crypto/bcrypt`, which etcd uses.
const PASSWORD_BYTES_MAX: usize = 72;

/// Why a password was not hashed or verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PasswordError {
    TooLong,
    /// There were too many failed logins, or the wait for a thread took too long.
    Busy,
    Failed(String),
}

/// A user's name and stored hash at the time of the login.
#[derive(Clone, Debug)]
pub struct StoredUser {
    pub name: String,
    pub hash: Vec<u8>,
}

/// A password sent by a client.
#[derive(Clone)]
pub struct LoginPassword(Vec<u8>);

impl LoginPassword {
    /// Keeps only the bytes that bcrypt uses.
    pub fn new(password: String) -> Self {
        let mut password = password.into_bytes();
        password.truncate(PASSWORD_BYTES_MAX);
        password.shrink_to_fit();
        Self(password)
    }
}

/// Hashes and verifies passwords.
pub struct Passwords {
    hashing: Arc<dyn Hashing>,
    slots: HashSlots,
    failed_logins: FailedLogins,
    /// The key of the digests in `known` and `wrong`.
    key: Key,
    known: Mutex<HashMap<String, KnownPassword>>,
    wrong: Mutex<HashSet<[u8; 16]>>,
}

/// A way to compute the hashes of passwords. A server uses bcrypt.
pub trait Hashing: Send + Sync {
    /// Returns the salted hash of a new password.
    ///
    /// # Errors
    /// [`PasswordError::Failed`] if the hash cannot be computed, for example with an invalid cost.
    fn hash(&self, password: &str) -> Result<Vec<u8>, PasswordError>;

    /// Compares a password with a hash. Without a hash the result is false after the same time.
    fn is_right(&self, password: &[u8], hash: Option<&[u8]>) -> bool;

    /// Starts `work`, which calls one of the other methods, where it delays no other request.
    ///
    /// # Errors
    /// [`PasswordError::Failed`] if no thread can be started for the work.
    fn start(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'_, Result<(), PasswordError>>;
}

struct KnownPassword {
    hash: Vec<u8>,
    password: hmac::Tag,
    /// Where it was used, the latest first.
    sources: Vec<Source>,
}

/// How a login compares with a known password.
#[derive(Clone, Copy)]
struct Comparison {
    is_equal: bool,
    /// Whether the known password has been sent from this source.
    has_logged_in: bool,
}

impl Passwords {
    /// Uses bcrypt, with `cost` for new hashes, on at most half of the CPUs.
    pub fn new(cost: u32) -> Self {
        let cpus = thread::available_parallelism().map_or(1, usize::from);
        Self::with(Arc::new(Bcrypt { cost }), (cpus / 2).max(1))
    }

    /// Computes at most `slots` hashes at a time with `hashing`.
    pub fn with(hashing: Arc<dyn Hashing>, slots: usize) -> Self {
        Self {
            hashing,
            slots: HashSlots::new(slots),
            failed_logins: FailedLogins::default(),
            key: Key::generate(HMAC_SHA256, &SystemRandom::new())
                .expect("the system gives random bytes"),
            known: Mutex::default(),
            wrong: Mutex::default(),
        }
    }

    /// Checks that a new password is not longer than bcrypt accepts.
    ///
    /// # Errors
    /// [`PasswordError::TooLong`] above 72 bytes.
    pub fn check_length(password: &str) -> Result<(), PasswordError> {
        if password.len() > PASSWORD_BYTES_MAX {
            Err(PasswordError::TooLong)
        } else {
            Ok(())
        }
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// [`PasswordError::TooLong`] above 72 bytes, or [`PasswordError::Failed`] if the hash cannot
    /// be computed.
    pub async fn hash(&self, password: &str) -> Result<Vec<u8>, PasswordError> {
        Self::check_length(password)?;
        // Only root can set passwords, so this does not wait behind the logins of its address.
        let slot = self.slots.take(Source::Local).await;
        let password = password.to_owned();
        self.compute(slot, move |hashing| hashing.hash(&password))
            .await?
    }

    /// Returns whether the password is correct. For an unknown user (`None`) the result is false,
    /// and takes as long as for a wrong password.
    ///
    /// # Errors
    /// [`PasswordError::Busy`] after too many failed logins for this name.
    pub async fn is_right(
        &self,
        clock: &Clock,
        login_key: &LoginKey,
        password: &LoginPassword,
        claimed: Option<StoredUser>,
    ) -> Result<bool, PasswordError> {
        let source = login_key.source();
        let known = || self.compare_with_known(claimed.as_ref()?, password, source);
        // After a restart, all clients of a user log in at once. The first hash is enough for them.
        let slot = if known().is_none() {
            Some(self.slots.take(source).await)
        } else {
            None
        };
        let guess = self.digest_of_guess(login_key, password, claimed.as_ref());
        if self.wrong.lock().contains(&guess) {
            return Ok(false);
        }

        let has_attempt = self.failed_logins.allow(login_key, clock.now());
        // The password may have become known during the wait for the slot.
        let comparison = known();
        let has_logged_in = comparison.is_some_and(|known| known.has_logged_in);
        if !has_attempt && !has_logged_in {
            return Err(PasswordError::Busy);
        }

        let is_known_password = comparison.is_some_and(|known| known.is_equal);
        let is_right = if has_attempt && is_known_password {
            true
        } else {
            if has_attempt && comparison.is_some() {
                // The lack of a quick answer tells that the guess is wrong, so it counts at once.
                self.count_wrong(guess, login_key, clock);
            }
            let slot = match slot {
                Some(slot) => slot,
                None => self.slots.take(source).await,
            };
            let sent = password.clone();
            let hash = claimed.as_ref().map(|claimed| claimed.hash.clone());
            self.compute(slot, move |hashing| {
                hashing.is_right(&sent.0, hash.as_deref())
            })
            .await?
        };

        match claimed {
            Some(claimed) if is_right => {
                // It was counted if it differs from the known password, but bcrypt accepts both.
                self.wrong.lock().remove(&guess);
                self.remember(claimed, password, source);
            }
            _ if has_attempt => self.count_wrong(guess, login_key, clock),
            _ => return Err(PasswordError::Busy),
        }
        Ok(is_right)
    }

    /// Uses up an attempt, unless the guess has been counted before.
    fn count_wrong(&self, guess: [u8; 16], login_key: &LoginKey, clock: &Clock) {
        let mut wrong = self.wrong.lock();
        if wrong.len() >= WRONG_MAX {
            wrong.clear();
        }
        if wrong.insert(guess) {
            self.failed_logins.add(login_key, clock.now());
        }
    }

    /// Runs `work` and returns its result. The work keeps the slot until it has finished, even if
    /// the caller stops waiting.
    async fn compute<T: Send + 'static>(
        &self,
        slot: HashSlot,
        work: impl FnOnce(&dyn Hashing) -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let (sender, result) = oneshot::channel();
        let hashing = Arc::clone(&self.hashing);
        let work = move || {
            // The receiver may be gone.
            let _ = sender.send(work(&*hashing));
            drop(slot);
        };
        self.hashing.start(Box::new(work)).await?;
        result
            .await
            .map_err(|_| PasswordError::Failed("the password thread has panicked".into()))
    }

    /// Returns `None` if the user's password is not known.
    fn compare_with_known(
        &self,
        claimed: &StoredUser,
        password: &LoginPassword,
        source: Source,
    ) -> Option<Comparison> {
        let known = self.known.lock();
        let entry = known
            .get(&claimed.name)
            .filter(|entry| entry.hash == claimed.hash)?;
        let tag = entry.password;
        let has_logged_in = entry.sources.contains(&source);
        drop(known);
        Some(Comparison {
            is_equal: hmac::verify(&self.key, &password.0, tag.as_ref()).is_ok(),
            has_logged_in,
        })
    }

    /// Returns a keyed digest of a login and the stored hash, so that it changes with the user's
    /// password.
    fn digest_of_guess(
        &self,
        login_key: &LoginKey,
        password: &LoginPassword,
        claimed: Option<&StoredUser>,
    ) -> [u8; 16] {
        let guess = format!(
            "{login_key:?} {:?} {:?}",
            password.0,
            claimed.map(|claimed| &claimed.hash)
        );
        *hmac::sign(&self.key, guess.as_bytes())
            .as_ref()
            .first_chunk()
            .expect("SHA-256 has 32 bytes")
    }

    /// Keeps the digest of a correct password, with `source` as the latest of its sources.
    fn remember(&self, claimed: StoredUser, password: &LoginPassword, source: Source) {
        let password = hmac::sign(&self.key, &password.0);
        let mut known = self.known.lock();
        let needs_capacity = known.len() >= KNOWN_MAX && !known.contains_key(&claimed.name);
        if needs_capacity && let Some(any) = known.keys().next().cloned() {
            known.remove(&any);
        }

        let mut sources = match known.remove(&claimed.name) {
            Some(earlier) if earlier.hash == claimed.hash => earlier.sources,
            _ => Vec::new(),
        };
        sources.retain(|other| *other != source);
        sources.truncate(SOURCES_MAX - 1);
        sources.insert(0, source);
        known.insert(
            claimed.name,
            KnownPassword {
                hash: claimed.hash,
                password,
                sources,
            },
        );
    }
}

/// Computes each hash with bcrypt, on a new thread.
struct Bcrypt {
    cost: u32,
}

impl Hashing for Bcrypt {
    fn hash(&self, password: &str) -> Result<Vec<u8>, PasswordError> {
        bcrypt::hash(password, self.cost)
            .map(String::into_bytes)
            .map_err(|error| PasswordError::Failed(error.to_string()))
    }

    fn is_right(&self, password: &[u8], hash: Option<&[u8]>) -> bool {
        let hash = hash.and_then(|hash| std::str::from_utf8(hash).ok());
        // bcrypt returns an error at once if it cannot parse the hash, such as an empty one.
        if let Some(Ok(is_right)) = hash.map(|hash| bcrypt::verify(password, hash)) {
            return is_right;
        }
        // Otherwise the response time would reveal that there is nothing to compare with.
        let _ = black_box(bcrypt::hash_with_salt(password, self.cost, [0; 16]));
        false
    }

    fn start(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'_, Result<(), PasswordError>> {
        let failed = |error| {
            PasswordError::Failed(format!("cannot start a thread to hash passwords: {error}"))
        };
        let started = thread::Builder::new().name("password".into()).spawn(work);
        Box::pin(std::future::ready(started.map(drop).map_err(failed)))
    }
}

#[cfg(test)]
mod tests;
