//! Correct and wrong passwords, unknown users, and many logins at once.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use futures_util::{
    FutureExt,
    future::{Either, join_all, select},
};
use quorate_runtime::clock;
use quorate_testing::SimulatedClock;
use rustix::time::{ClockId, clock_gettime};

use super::*;

const SLOTS: usize = 4;
const HERE: Source = Source::V4(1);
const ELSEWHERE: Source = Source::V4(2);

impl Passwords {
    async fn check(
        &self,
        clock: &Clock,
        source: Source,
        name: &str,
        password: &str,
        hash: Option<&[u8]>,
    ) -> Result<bool, PasswordError> {
        let claimed = hash.map(|hash| StoredUser {
            name: name.to_owned(),
            hash: hash.to_vec(),
        });
        self.is_right(
            clock,
            &LoginKey::new(name, source),
            &LoginPassword::new(password.to_owned()),
            claimed,
        )
        .await
    }
}

#[tokio::test]
async fn only_the_correct_password_is_accepted() {
    let passwords = Passwords::new(4);
    let hash = passwords.hash("secret").await.unwrap();
    let check = async |password: &str| {
        passwords
            .check(&Clock::System, HERE, "u", password, Some(&hash))
            .await
            .unwrap()
    };
    assert!(check("secret").await);
    assert!(check("secret").await, "by its digest");
    assert!(!check("Secret").await);
    assert!(!check("").await);
    assert_eq!(
        passwords
            .check(&Clock::System, HERE, "unknown", "secret", None)
            .await,
        Ok(false)
    );
    assert_eq!(
        passwords
            .check(&Clock::System, HERE, "empty", "", Some(&[]))
            .await,
        Ok(false)
    );
    assert_eq!(
        passwords.hash(&"x".repeat(73)).await,
        Err(PasswordError::TooLong)
    );
    let longest = "x".repeat(72);
    let longer = "x".repeat(100_000);
    let hash = passwords.hash(&longest).await.unwrap();
    assert_eq!(
        passwords
            .check(&Clock::System, HERE, "u", &longer, Some(&hash))
            .await,
        Ok(true),
        "as in etcd"
    );
    assert_eq!(LoginPassword::new(longer).0.capacity(), PASSWORD_BYTES_MAX);
}

/// Compares CPU time, which other processes do not change.
#[test]
fn missing_hash_costs_as_much_as_a_comparison() {
    let hashing = Bcrypt { cost: 8 };
    let hash = hashing.hash("secret").unwrap();
    let of_cost_99 = String::from_utf8(hash.clone())
        .unwrap()
        .replace("$08$", "$99$");
    let cpu_time = || {
        let used = clock_gettime(ClockId::ThreadCPUTime);
        Duration::new(used.tv_sec as u64, used.tv_nsec as u32)
    };
    let measure = |hash: Option<&[u8]>| {
        let once = |_| {
            let began = cpu_time();
            assert!(!hashing.is_right(b"guess", hash));
            cpu_time().checked_sub(began).unwrap()
        };
        (0..5).map(once).min().unwrap()
    };
    let comparison = measure(Some(&hash));
    for missing in [
        None,
        Some(&b""[..]),
        Some(&b"none"[..]),
        Some(of_cost_99.as_bytes()),
    ] {
        let cost = measure(missing);
        assert!(
            comparison / 3 < cost && cost < comparison * 3,
            "{missing:?} costs {cost:?} instead of {comparison:?}"
        );
    }
}

/// Counts the hashes. Each takes a millisecond of the clock, and is the password itself.
struct Counting(Clock, Arc<AtomicU64>);

impl Hashing for Counting {
    fn hash(&self, password: &str) -> Result<Vec<u8>, PasswordError> {
        Ok(password.into())
    }

    fn is_right(&self, password: &[u8], hash: Option<&[u8]>) -> bool {
        hash == Some(password)
    }

    fn start(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'_, Result<(), PasswordError>> {
        self.1.fetch_add(1, Ordering::Relaxed);
        Box::pin(
            self.0
                .sleep(Duration::from_millis(1))
                .map(|()| work())
                .map(Ok),
        )
    }
}

/// Passwords in simulated time.
struct Fixture {
    passwords: Passwords,
    simulated: Arc<SimulatedClock>,
    clock: Clock,
    began: Instant,
    hashes: Arc<AtomicU64>,
}

impl Fixture {
    fn new() -> Self {
        let began = clock::now();
        let hashes = Arc::<AtomicU64>::default();
        let simulated = Arc::new(SimulatedClock::new(began, 0));
        let clock = Clock::Custom(simulated.clone());
        let passwords = Passwords::with(
            Arc::new(Counting(clock.clone(), Arc::clone(&hashes))),
            SLOTS,
        );
        Self {
            passwords,
            simulated,
            clock,
            began,
            hashes,
        }
    }

    async fn log_in(
        &self,
        source: Source,
        name: &str,
        password: &str,
        right: &str,
    ) -> Result<bool, PasswordError> {
        self.passwords
            .check(&self.clock, source, name, password, Some(right.as_bytes()))
            .await
    }

    /// Advances the time until `work` is done. Returns its result and the milliseconds.
    fn run<T>(&self, work: impl Future<Output = T>) -> (T, u32) {
        let mut work = Box::pin(work);
        let from = self.clock.now() - self.began;
        for millis in 0..1000 {
            self.simulated
                .set(self.began + from + Duration::from_millis(millis.into()), 0);
            if let Some(done) = (&mut work).now_or_never() {
                return (done, millis);
            }
        }
        panic!("it takes longer than a second");
    }

    fn hashes(&self) -> u64 {
        self.hashes.swap(0, Ordering::Relaxed)
    }
}

#[test]
fn known_password_needs_no_hash() {
    let fixture = Fixture::new();
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "old", "old")),
        (Ok(true), 1)
    );
    assert_eq!(
        fixture.run(fixture.log_in(ELSEWHERE, "u", "old", "old")),
        (Ok(true), 0)
    );
    assert_eq!(fixture.hashes(), 1);
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "old", "new")).0,
        Ok(false),
        "the password was changed"
    );
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "new", "new")).0,
        Ok(true)
    );
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "new", "old")).0,
        Ok(false)
    );
}

/// After a restart no password is known, and all clients of a user log in at once.
#[test]
fn equal_logins_share_their_hashes() {
    let fixture = Fixture::new();
    let logins = join_all((0..100).map(|_| fixture.log_in(HERE, "u", "secret", "secret")));
    assert_eq!(fixture.run(logins).0, vec![Ok(true); 100]);
    assert!(fixture.hashes() <= 2 * SLOTS as u64);
}

/// Regression: all but 33 of them were refused.
#[test]
fn a_hundred_users_can_log_in_at_once_from_one_address() {
    let fixture = Fixture::new();
    let names: Vec<String> = (0..100).map(|user| format!("user {user}")).collect();
    let logins = join_all(
        names
            .iter()
            .map(|name| fixture.log_in(HERE, name, name, name)),
    );
    assert_eq!(fixture.run(logins).0, vec![Ok(true); 100]);
}

#[test]
fn a_flood_of_logins_delays_only_its_source() {
    let fixture = Fixture::new();
    // Different names, so that the limit for failed logins is not reached.
    let names: Vec<String> = (0..100).map(|number| format!("name {number}")).collect();
    let mut flood = join_all(
        names
            .iter()
            .map(|name| fixture.log_in(ELSEWHERE, name, "guess", "secret")),
    );
    assert!((&mut flood).now_or_never().is_none());
    let login = Box::pin(fixture.log_in(HERE, "u", "secret", "secret"));
    let (first, millis) = fixture.run(select(login, flood));
    assert!(matches!(first, Either::Left((Ok(true), _))));
    assert!(millis <= 5, "it waited for {millis} hashes");
}

#[test]
fn abandoned_logins_leave_the_queue() {
    let fixture = Fixture::new();
    let mut gone = join_all((0..100).map(|_| fixture.log_in(HERE, "u", "guess", "secret")));
    assert!((&mut gone).now_or_never().is_none());
    drop(gone);
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "secret", "secret")),
        (Ok(true), 1)
    );
}

#[test]
fn repeated_wrong_password_uses_up_one_attempt() {
    let fixture = Fixture::new();
    for _ in 0..30 {
        assert_eq!(
            fixture.run(fixture.log_in(HERE, "u", "old", "new")).0,
            Ok(false)
        );
    }
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "new", "new")).0,
        Ok(true)
    );
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "old", "old")).0,
        Ok(true),
        "the password was changed back"
    );
}

#[test]
fn guesses_are_refused_after_ten_failures() {
    let fixture = Fixture::new();
    for guess in 0..10 {
        assert_eq!(
            fixture
                .run(fixture.log_in(HERE, "u", &guess.to_string(), "secret"))
                .0,
            Ok(false)
        );
    }
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "secret", "secret")).0,
        Err(PasswordError::Busy)
    );
    assert_eq!(
        fixture
            .run(fixture.log_in(ELSEWHERE, "u", "secret", "secret"))
            .0,
        Ok(true)
    );
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "secret", "secret")).0,
        Err(PasswordError::Busy),
        "although it is known"
    );
}

/// Regression: a known password was accepted at once, so a client could try thousands a second.
#[test]
fn known_password_does_not_speed_up_guessing() {
    let fixture = Fixture::new();
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "secret", "secret")).0,
        Ok(true)
    );
    for source in [HERE, ELSEWHERE] {
        for guess in 0..10 {
            // The client gives up as soon as it has to wait.
            assert_ne!(
                fixture
                    .log_in(source, "u", &guess.to_string(), "secret")
                    .now_or_never(),
                Some(Ok(true))
            );
        }
    }
    assert_eq!(
        fixture.run(fixture.log_in(ELSEWHERE, "u", "secret", "secret")),
        (Err(PasswordError::Busy), 0)
    );
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "guess", "secret")),
        (Err(PasswordError::Busy), 1)
    );
    assert_eq!(
        fixture.run(fixture.log_in(HERE, "u", "secret", "secret")),
        (Ok(true), 1)
    );
}
