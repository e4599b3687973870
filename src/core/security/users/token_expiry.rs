//! Expiry of simple tokens that are no longer used.
//!
//! Each token stores the index of the log entry that issued or last renewed it. A member measures
//! the age of log entries instead of tokens. Four times per lifetime it records a *mark*: the index
//! that it has applied, and the time on its monotonic clock.
//!
//! - **Renewal.** A log entry renews a token if it is used and was last renewed before the newest
//!   mark. So a token in use stays valid on all members. It causes at most one entry per quarter of
//!   the lifetime.
//!   Each member also renews tokens for itself. There is no entry in etcd mode, or without a quorum.
//! - **Expiry.** Tokens that were renewed before a mark expire 5/4 lifetimes after it.
//!
//! An unused token expires after 1 to 1.5 lifetimes. The members' wall clocks need not agree. A
//! member that restarts has no marks at first, so tokens live longer there, never shorter. Expired
//! ones do not return, because the leader deletes them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::PoisonError,
    time::{Duration, Instant},
};

use crossbeam_utils::sync::{ShardedLock, ShardedLockReadGuard, ShardedLockWriteGuard};
use quorate_state::auth::TokenDigest;

/// Upper bound for a quarter of the lifetime: ten years. It keeps additions to an `Instant` from
/// overflowing.
const QUARTER_MAX: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);
/// Limit for the tokens that one log entry renews. Further tokens are renewed at their next use.
const RENEWED_MAX: usize = 4096;

/// The age of log entries, and the tokens to be renewed.
pub struct TokenExpiry {
    quarter: Duration,
    /// Age of a mark at which the tokens that were renewed before it have expired.
    expires_after: Duration,
    state: ShardedLock<State>,
}

#[derive(Default)]
struct State {
    /// When this member had applied which index, the oldest first.
    marks: VecDeque<Mark>,
    /// The tokens that wait for their renewal.
    in_use: BTreeSet<TokenDigest>,
    /// See [`TokenExpiry::end_until`].
    ended_until: u64,
    /// When tokens were last renewed for this member alone.
    renewed_here: BTreeMap<TokenDigest, Instant>,
}

/// At the time `at`, this member had applied the log up to `index`.
struct Mark {
    at: Instant,
    index: u64,
}

impl TokenExpiry {
    /// Creates the expiry for tokens that stay valid for at least `lifetime` without being used.
    pub fn new(lifetime: Duration) -> Self {
        let quarter = QUARTER_MAX.min(lifetime / 4);
        Self {
            quarter,
            expires_after: quarter * 5,
            state: ShardedLock::default(),
        }
    }

    /// How often [`Self::mark_applied`] must be called.
    pub fn interval(&self) -> Duration {
        self.quarter
    }

    /// Records that this member has applied the log up to `index`.
    pub fn mark_applied(&self, index: u64, now: Instant) {
        let mut state = self.write();
        // Of the marks that are old enough, only the newest is needed.
        while state
            .marks
            .get(1)
            .is_some_and(|mark| mark.at + self.expires_after <= now)
        {
            state.marks.pop_front();
        }
        state.marks.push_back(Mark { at: now, index });
        state
            .renewed_here
            .retain(|_, renewed| now < *renewed + self.expires_after);
    }

    /// Ends the tokens of all entries up to `index`. In etcd mode no entry deletes expired tokens,
    /// so a member that starts must not trust earlier ones. etcd forgets them too.
    pub fn end_until(&self, index: u64) {
        self.write().ended_until = index;
    }

    /// Returns the last index whose tokens have expired, or 0.
    pub fn expired_index(&self, now: Instant) -> u64 {
        self.expired_in(&self.read(), now)
    }

    fn expired_in(&self, state: &State, now: Instant) -> u64 {
        let old = state
            .marks
            .iter()
            .take_while(|mark| mark.at + self.expires_after <= now);
        old.last()
            .map_or(0, |mark| mark.index)
            .max(state.ended_until)
    }

    /// Returns whether a token is still valid, and queues it for renewal if that is due. `renewed`
    /// is the index of the entry that issued or last renewed it.
    pub fn use_token(&self, digest: TokenDigest, renewed: u64, now: Instant) -> bool {
        let state = self.read();
        let renewed_here = state.renewed_here.get(&digest);
        if renewed <= self.expired_in(&state, now) && renewed_here.is_none() {
            return false;
        }
        let Some(mark) = state.marks.back().filter(|mark| renewed <= mark.index) else {
            return true;
        };
        let is_due_here = renewed_here.is_none_or(|at| *at < mark.at);
        let must_queue = state.in_use.len() < RENEWED_MAX && !state.in_use.contains(&digest);
        drop(state);
        if is_due_here {
            self.write().renewed_here.insert(digest, now);
        }
        if must_queue {
            self.write().in_use.insert(digest);
        }
        true
    }

    /// Takes the tokens that must be renewed now.
    pub fn take_due(&self) -> BTreeSet<TokenDigest> {
        std::mem::take(&mut self.write().in_use)
    }

    fn read(&self) -> ShardedLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> ShardedLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use quorate_runtime::clock;

    use super::*;

    const TOKEN: TokenDigest = [1; 32];

    /// The expiry of tokens with a lifetime of 100 seconds.
    struct Fixture {
        expiry: TokenExpiry,
        began: Instant,
    }

    impl Fixture {
        fn new() -> Self {
            Self {
                expiry: TokenExpiry::new(Duration::from_secs(100)),
                began: clock::now(),
            }
        }

        fn mark(&self, secs: u64, index: u64) {
            self.expiry
                .mark_applied(index, self.began + Duration::from_secs(secs));
        }

        /// Uses a token. Returns whether it is valid, and whether it is due for a renewal.
        fn use_token(&self, secs: u64, renewed: u64) -> (bool, bool) {
            let is_valid =
                self.expiry
                    .use_token(TOKEN, renewed, self.began + Duration::from_secs(secs));
            (is_valid, self.expiry.take_due().contains(&TOKEN))
        }
    }

    #[test]
    fn unused_token_expires_after_its_lifetime() {
        let fixture = Fixture::new();
        assert_eq!(
            fixture.use_token(0, 7),
            (true, false),
            "before the first mark"
        );
        for quarter in 0..6 {
            fixture.mark(25 * quarter, 10 * (quarter + 1));
        }
        // Entry 15 was applied between 0 and 25 seconds.
        assert_eq!(
            fixture
                .expiry
                .expired_index(fixture.began + Duration::from_secs(149)),
            10
        );
        assert_eq!(fixture.use_token(150, 15), (false, false));
        assert_eq!(fixture.use_token(150, 21), (true, true));
    }

    #[test]
    fn token_without_an_entry_is_valid_here_while_it_is_used() {
        let fixture = Fixture::new();
        for secs in (0..=500).step_by(25) {
            fixture.mark(secs, 10);
            assert_eq!(fixture.use_token(secs + 1, 7), (true, true));
        }
        fixture.mark(650, 10);
        assert_eq!(fixture.use_token(650, 7), (false, false));
    }

    #[test]
    fn token_in_use_is_renewed_once_per_quarter() {
        let fixture = Fixture::new();
        fixture.mark(0, 10);
        assert_eq!(fixture.use_token(24, 11), (true, false));
        fixture.mark(25, 20);
        assert_eq!(fixture.use_token(25, 11), (true, true));
        assert_eq!(fixture.use_token(26, 21), (true, false), "renewed");
    }

    /// Regression: the other members had measured its age for longer, so the token expired there
    /// although it was used here.
    #[test]
    fn restarted_member_renews_tokens_at_their_first_use() {
        let fixture = Fixture::new();
        fixture.mark(0, 1000);
        assert_eq!(fixture.use_token(1, 990), (true, true));
    }

    #[test]
    fn memory_is_bounded() {
        let fixture = Fixture::new();
        for quarter in 0..1000 {
            fixture.mark(25 * quarter, 2 + quarter);
        }
        assert_eq!(fixture.expiry.write().marks.len(), 6);
        for number in 0..2 * RENEWED_MAX as u64 {
            let mut digest = TOKEN;
            digest[..8].copy_from_slice(&number.to_be_bytes());
            assert!(fixture.expiry.use_token(
                digest,
                1000,
                fixture.began + Duration::from_secs(25_000)
            ));
        }
        assert_eq!(fixture.expiry.take_due().len(), RENEWED_MAX);
        assert!(TokenExpiry::new(Duration::MAX).interval() <= QUARTER_MAX);
    }
}
