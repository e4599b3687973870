//! The memory that clients may use, and each connection's share of it.
//!
//! A call needs memory in three [phases](Phase). Each has its own part of the budget, because a
//! call must never wait for memory that only its own progress would free.
//!
//! ```text
//!  Request ──── waits for a turn ───► Result ──── waits for a turn ───► Unread ──► client
//!  the call and its message           where its records are             bytes of the response
//! ```
//!
//! Watchers live as long as their streams, so they have a fourth part. Events that wait to become JSON
//! count as results, and also [separately](Phase::Json).
//!
//! One rule applies to all: **a connection may take more while it holds less than its share of
//! what is still free.** So a greedy connection stops itself, and leaves memory for the others. A
//! connection that holds nearly nothing always gets enough for a small call.
//!
//! Half of what the other connections of its [user](super::users) hold does not count as free. So a
//! user with any number of connections stops at about two thirds.
//!
//! Above its share, work [waits](super::turns). Only a request or a watcher cannot wait, because it
//! is in memory already; it is refused. The client port closes connections that do not read while
//! memory is short.

use std::{fmt, sync::Arc, time::Duration};

use arc_swap::ArcSwapOption;
use bytes::Bytes;
use quorate_config::{MemoryShares, Share, limits};
use quorate_state::mvcc::RangeBudget;
use thread_local::ThreadLocal;
use tokio::sync::Notify;

use super::turns::{ConnectionTurns, Firsts, LONG_SCANS_MAX, SCANS_MAX, Turns};
use crate::{
    sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    unavailable::Unavailable,
};

/// The size of a small message, and of the smallest part of a response.
pub const SMALL_BYTES: usize = 16 * 1024;
/// A connection that holds less than this in a phase is always within its share.
pub(super) const SHARE_BYTES_MIN: usize = 64 * 1024;
/// The charge for a call covers a message of this size.
pub const UNCHARGED_BYTES_MAX: usize = 2 * 1024;
/// Decoded lists of up to this size need not be free in advance.
const DECODED_BYTES_MIN: usize = 1024 * 1024;
/// A large message above its share is refused, so that share is several times what is free.
const LARGE_MESSAGES_SHARE: usize = 4;
/// What the other connections of the same user hold counts once more, divided by this.
const SIBLINGS_DIVISOR: usize = 2;
/// A response in one piece counts as a result up to the share for results, divided by this.
const WHOLE_RESPONSES_PER_SHARE: usize = 4;
/// The largest part of a response, unless a single record is larger.
const PART_BYTES_MAX: usize = 2 * 1024 * 1024;
/// What one response holds while its client pauses: two parts, and one that becomes JSON.
const PAUSED_READ_BYTES: usize = 3 * PART_BYTES_MAX;
/// A part takes what is left of its connection's share, divided by this.
const PARTS_PER_SHARE: usize = 16;

/// What a call uses memory for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The call itself and its message.
    Request,
    /// What a read has found and not sent yet: mainly the locations of records.
    Result,
    /// Bytes that wait until the client reads them.
    Unread,
    /// The watchers of a stream.
    Watch,
    /// The part of the results that is messages which wait for their conversion to JSON. A stream
    /// cannot wait for all results to shrink, because its own queue may be among them.
    Json,
    /// A response in one piece that would take too much of the share for results.
    Large,
}

/// Bytes in each [`Phase`].
#[derive(Default)]
struct Usage([AtomicUsize; 6]);

impl Usage {
    fn of(&self, phase: Phase) -> &AtomicUsize {
        &self.0[phase as usize]
    }
}

/// The memory for all clients of a member. Work that has begun may exceed it.
pub struct MemoryBudget {
    pub shares: MemoryShares,
    used: Usage,
    /// Wakes the waiting work of all connections.
    pub(super) freed: Notify,
    /// Wakes one waiting stream for each message that has become JSON.
    pub converted: Notify,
    pub(super) turns: Turns,
    /// Each large read that waits for memory holds a clone.
    pub(super) large_waiters: Arc<()>,
}

impl MemoryBudget {
    /// Creates a budget in which nothing is used.
    pub fn new(shares: MemoryShares) -> Arc<Self> {
        Arc::new(Self {
            shares,
            used: Usage::default(),
            freed: Notify::new(),
            converted: Notify::new(),
            turns: Turns::of_member(),
            large_waiters: Arc::default(),
        })
    }

    /// Creates a budget with this many bytes for requests, and half as many for watchers.
    #[cfg(any(test, feature = "testing"))]
    pub fn with_limits(requests: usize, unread_responses: usize) -> Arc<Self> {
        let shares = MemoryShares::of(1 << 32)
            .with(Share::Requests, requests)
            .with(Share::Watchers, requests / 2);
        Self::new(shares.with_unread_responses(unread_responses))
    }

    /// Opens the account of a connection.
    pub fn account(self: &Arc<Self>) -> Arc<Account> {
        Arc::new(Account {
            budget: Arc::clone(self),
            user: ArcSwapOption::empty(),
            has_user: AtomicBool::new(false),
            held: Usage::default(),
            large_messages: Usage::default(),
            read_bytes: AtomicUsize::new(0),
            freed: Notify::new(),
            response_read: Notify::new(),
            turns: ConnectionTurns::default(),
        })
    }

    pub fn bytes_max(&self, phase: Phase) -> usize {
        self.shares.get(match phase {
            Phase::Request => Share::Requests,
            Phase::Result | Phase::Json => Share::Results,
            Phase::Unread => Share::Unread,
            Phase::Watch => Share::Watchers,
            Phase::Large => Share::LargeRead,
        })
    }

    pub(super) fn used(&self, phase: Phase) -> usize {
        self.used.of(phase).load(SeqCst)
    }

    /// Returns the bytes of a phase that no connection holds.
    pub fn free(&self, phase: Phase) -> usize {
        self.bytes_max(phase).saturating_sub(self.used(phase))
    }

    /// The bytes by which responses exceed a quarter of their limit, or delay a large read. Memory
    /// is short if there are any. A small limit leaves more, so that a single reader may pause.
    pub fn excess(&self) -> usize {
        let quarter = self.bytes_max(Phase::Unread) / 4;
        let tolerated = PAUSED_READ_BYTES.clamp(quarter, 3 * quarter);
        (self.used(Phase::Result) + self.used(Phase::Large) + self.used(Phase::Unread))
            .saturating_sub(tolerated)
            .max(self.awaited_large_bytes())
    }

    /// Whether even a connection that holds nothing must wait for a scan or a large record.
    pub fn is_used_up(&self) -> bool {
        self.free(Phase::Result) == 0
            || self.free(Phase::Unread) == 0
            || self.awaited_large_bytes() > 0
    }

    /// Returns the bytes of large responses for which a large read waits.
    fn awaited_large_bytes(&self) -> usize {
        if Arc::strong_count(&self.large_waiters) > 1 {
            self.used(Phase::Large)
        } else {
            0
        }
    }

    /// Lets all waiting work check its share again. Call it periodically: a share also grows when
    /// other connections free memory, which wakes no work while some is free.
    pub fn wake_all(&self) {
        self.freed.notify_waiters();
    }

    /// Returns the bytes that each of the scans that run at a time may take.
    pub fn scan_bytes(&self) -> usize {
        self.shares.get(Share::Scans) / (SCANS_MAX + LONG_SCANS_MAX)
    }

    /// Returns the bytes that a scan may take if it is the only large read.
    pub fn large_scan_bytes(&self) -> usize {
        self.shares.get(Share::LargeRead)
    }

    /// Checks that the lists of a message fit into the memory for requests, before it is decoded.
    ///
    /// # Errors
    /// [`Unavailable::TooLarge`] if they never fit, and [`Unavailable::TooManyRequests`] if they do
    /// not fit now.
    pub fn check_decoded(&self, bytes: usize) -> Result<(), Unavailable> {
        if bytes > self.bytes_max(Phase::Request) {
            Err(Unavailable::TooLarge)
        } else if bytes > self.free(Phase::Request).max(DECODED_BYTES_MIN) {
            Err(Unavailable::TooManyRequests)
        } else {
            Ok(())
        }
    }

    /// Limits the ranges of a write when they are tried, before it is proposed. The keys to visit
    /// grow with `stored_keys`, so that a range over all of them is served.
    pub(super) fn range_budget_for_trial(&self, stored_keys: usize) -> RangeBudget {
        RangeBudget {
            keys_max: 2 * stored_keys + limits::WRITE_TXN_EXTRA_KEYS,
            bytes_max: 0,
            memory_max: (self.bytes_max(Phase::Result) / 2).max(SHARE_BYTES_MIN),
            sort_bytes_max: self.shares.get(Share::LargeWrite) / 2,
        }
    }
}

/// What all connections of one user hold, and the queues in which they take turns.
pub struct UserAccount {
    pub name: Arc<str>,
    held: Usage,
    pub(super) first: Firsts,
    /// Its time on each client thread since it last yielded. The running connection holds the lock.
    pub(super) thread_time: ThreadLocal<tokio::sync::Mutex<Duration>>,
}

impl UserAccount {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            held: Usage::default(),
            first: Firsts::default(),
            thread_time: ThreadLocal::new(),
        }
    }
}

/// The memory that one connection holds.
pub struct Account {
    pub budget: Arc<MemoryBudget>,
    user: ArcSwapOption<UserAccount>,
    /// Cheaper to read than `user`, which matters for each event of a watch.
    has_user: AtomicBool,
    held: Usage,
    /// The part of `held` that is in large messages; see [`is_large_message`].
    large_messages: Usage,
    /// Bytes of responses that the client has read so far.
    pub read_bytes: AtomicUsize,
    /// Wakes the waiting work of this connection.
    pub(super) freed: Notify,
    /// Wakes one waiting watch stream of this connection for each response that leaves its share.
    /// There may be thousands, so [`Self::freed`] would wake too many.
    pub response_read: Notify,
    pub(super) turns: ConnectionTurns,
}

impl Account {
    /// Returns the user of the connection's last call that had one.
    pub fn user(&self) -> Option<Arc<UserAccount>> {
        if self.has_user.load(SeqCst) {
            self.user.load_full()
        } else {
            None
        }
    }

    /// Changes the user of the connection. Existing charges stay with their user.
    pub fn set_user(&self, user: Option<Arc<UserAccount>>) {
        if self.has_user.swap(user.is_some(), SeqCst) || user.is_some() {
            self.user.store(user);
        }
    }

    /// Returns the bytes that are free for this connection, without its `own_bytes`.
    fn free(&self, phase: Phase, own_bytes: usize) -> usize {
        let user = self.user();
        let of_user = user
            .as_ref()
            .map_or(0, |user| user.held.of(phase).load(SeqCst));
        let of_siblings = of_user.saturating_sub(self.held(phase));
        let used = self.budget.used(phase) - own_bytes + of_siblings / SIBLINGS_DIVISOR;
        self.budget.bytes_max(phase).saturating_sub(used)
    }

    pub fn held(&self, phase: Phase) -> usize {
        self.held.of(phase).load(SeqCst)
    }

    /// Whether the connection may take `bytes` more. Its share is as much as is free, half of that
    /// for unread responses, and a multiple for large messages.
    pub fn may_take(&self, phase: Phase, bytes: usize) -> bool {
        self.may_take_beside(phase, bytes, 0)
    }

    /// Like [`Self::may_take`], but does not count `own_bytes`, which the same call holds already.
    pub fn may_take_beside(&self, phase: Phase, bytes: usize, own_bytes: usize) -> bool {
        let held = self.held(phase) - own_bytes;
        let free = || self.free(phase, own_bytes);
        if held < SHARE_BYTES_MIN {
            return bytes <= SMALL_BYTES || free() > 0;
        }
        let large = self.large_messages.of(phase).load(SeqCst);
        match phase {
            // A burst of large puts must not stop the renewals of their client.
            Phase::Request if bytes <= SMALL_BYTES => held.saturating_sub(large) < free(),
            Phase::Request => held / LARGE_MESSAGES_SHARE < free(),
            Phase::Result | Phase::Watch | Phase::Json | Phase::Large => held < free(),
            // Nor must the events of a large revision stop its gets and its other watchers.
            Phase::Unread if bytes <= SMALL_BYTES => {
                let free_without = (free() + large).min(self.budget.bytes_max(phase));
                held.saturating_sub(large) < free_without / 2
            }
            Phase::Unread => held < free() / 2,
        }
    }

    /// Whether a large response may continue with a part of this size. The smallest part needs no
    /// share, because each call has at most two of them.
    pub(super) fn may_take_part(&self, bytes: usize) -> bool {
        bytes <= SMALL_BYTES || (self.left_for_parts() > 0 && self.may_take(Phase::Unread, bytes))
    }

    /// The size for the next part of a response. It shrinks as memory fills.
    pub fn part_bytes(&self) -> usize {
        (self.left_for_parts() / PARTS_PER_SHARE).clamp(SMALL_BYTES, PART_BYTES_MAX)
    }

    /// What is left of the connection's share for parts. That is smaller than its whole share:
    /// parts leave a quarter of the memory free, and one connection takes at most a twelfth. So
    /// they never make its events and small responses wait.
    fn left_for_parts(&self) -> usize {
        let free = self.free(Phase::Unread, 0);
        let share = free.saturating_sub(self.budget.bytes_max(Phase::Unread) / 4) / 8;
        share
            .max(SHARE_BYTES_MIN)
            .saturating_sub(self.held(Phase::Unread))
    }

    /// Limits what one write may read for its response when it is applied. Writes are applied in
    /// order and cannot wait. So a write gets twice what its trial was allowed to visit and has
    /// reserved, and what is left of the connection's share.
    pub(crate) fn range_budget_for_write(
        &self,
        stored_keys: usize,
        reserved_bytes: usize,
    ) -> RangeBudget {
        let free = self.free(Phase::Result, 0);
        let left = free.saturating_sub(self.held(Phase::Result)) / 2;
        RangeBudget {
            keys_max: 2 * self.budget.range_budget_for_trial(stored_keys).keys_max,
            bytes_max: SMALL_BYTES,
            memory_max: 2 * reserved_bytes + left.max(SHARE_BYTES_MIN),
            sort_bytes_max: self.budget.shares.get(Share::LargeWrite),
        }
    }

    /// Charges a call or its message.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if the connection's requests fill its share.
    pub fn charge_request(self: &Arc<Self>, bytes: usize) -> Result<Charge, Unavailable> {
        if self.may_take(Phase::Request, bytes) {
            Ok(self.charge(Phase::Request, bytes))
        } else {
            Err(Unavailable::TooManyRequests)
        }
    }

    /// Charges a response that is built in one piece. A large one delays only other large reads.
    pub fn charge_response(self: &Arc<Self>, bytes: usize) -> Charge {
        let is_large = bytes > self.budget.bytes_max(Phase::Result) / WHOLE_RESPONSES_PER_SHARE;
        self.charge(
            if is_large {
                Phase::Large
            } else {
                Phase::Result
            },
            bytes,
        )
    }

    /// Counts a response that was built in one piece, until its last byte is sent. A
    /// handler calls this before its turn ends, so that the next read finds the memory taken.
    pub fn counted(self: &Arc<Self>, data: Bytes) -> Bytes {
        if data.len() <= SHARE_BYTES_MIN {
            return data;
        }
        Bytes::from_owner(Counted {
            _charge: self.charge_response(data.len()),
            data,
        })
    }

    /// Counts memory until the result is dropped, even above the share.
    pub fn charge(self: &Arc<Self>, phase: Phase, bytes: usize) -> Charge {
        self.held.of(phase).fetch_add(bytes, SeqCst);
        self.budget.used.of(phase).fetch_add(bytes, SeqCst);
        if is_large_message(phase, bytes) {
            self.large_messages.of(phase).fetch_add(bytes, SeqCst);
        }
        let user = self.user();
        if let Some(user) = &user {
            user.held.of(phase).fetch_add(bytes, SeqCst);
        }
        Charge {
            account: Arc::clone(self),
            user,
            phase,
            bytes,
        }
    }
}

struct Counted {
    data: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

/// Memory that counts for a connection until this is dropped.
pub struct Charge {
    pub account: Arc<Account>,
    user: Option<Arc<UserAccount>>,
    phase: Phase,
    bytes: usize,
}

impl Charge {
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

impl fmt::Debug for Charge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Charge")
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let Self {
            account,
            user,
            phase,
            bytes,
        } = &*self;
        let budget = &account.budget;
        let held_before = account.held.of(*phase).fetch_sub(*bytes, SeqCst);
        let used_before = budget.used.of(*phase).fetch_sub(*bytes, SeqCst);
        assert!(held_before >= *bytes, "a charge is returned only once");
        let of_user_before = user
            .as_ref()
            .map_or(0, |user| user.held.of(*phase).fetch_sub(*bytes, SeqCst));
        if is_large_message(*phase, *bytes) {
            account.large_messages.of(*phase).fetch_sub(*bytes, SeqCst);
        }
        match phase {
            // No work waits for this memory.
            Phase::Request | Phase::Watch => return,
            Phase::Json => return budget.converted.notify_one(),
            Phase::Large => return budget.wake_all(),
            Phase::Result | Phase::Unread => {}
        }
        if held_before >= SHARE_BYTES_MIN {
            account.response_read.notify_one();
        }
        let bytes_max = budget.bytes_max(*phase);
        // Whether a connection that holds nothing had to wait until now, if its user holds this much.
        let ends_wait = |of_user: usize| {
            used_before + of_user / SIBLINGS_DIVISOR >= bytes_max
                && used_before - bytes + of_user.saturating_sub(*bytes) / SIBLINGS_DIVISOR
                    < bytes_max
        };
        if ends_wait(0) || ends_wait(of_user_before) {
            budget.wake_all();
        } else if held_before >= SHARE_BYTES_MIN {
            account.freed.notify_waiters();
        }
    }
}

/// Whether small messages may pass a charge of this size.
fn is_large_message(phase: Phase, bytes: usize) -> bool {
    match phase {
        Phase::Request => bytes > SMALL_BYTES,
        Phase::Unread => bytes > PART_BYTES_MAX,
        Phase::Result | Phase::Watch | Phase::Json | Phase::Large => false,
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn greedy_connections_leave_requests_for_others() {
        let budget = MemoryBudget::with_limits(100 * MIB, MIB);
        let take_all = |account: Arc<Account>| {
            from_fn(|| account.charge_request(MIB).ok()).collect::<Vec<_>>()
        };
        let taken = [(); 5].map(|()| take_all(budget.account()));
        assert_eq!(taken.each_ref().map(Vec::len), [80, 16, 4, 0, 0]);
        assert!(budget.account().charge_request(SMALL_BYTES).is_ok());
        drop(taken);

        let greedy = budget.account();
        let taken = take_all(greedy.clone());
        assert_eq!(taken.len(), 80);
        let calls: Vec<_> = from_fn(|| greedy.charge_request(SMALL_BYTES).ok()).collect();
        assert_eq!(calls.len() * SMALL_BYTES, 10 * MIB);
    }

    #[test]
    fn small_responses_pass_a_large_one_up_to_their_own_limit() {
        let account = MemoryBudget::with_limits(MIB, 16 * MIB).account();
        let _large = account.charge(Phase::Unread, 20 * MIB);
        assert!(!account.may_take(Phase::Unread, MIB));
        let take = || account.charge(Phase::Unread, SMALL_BYTES);
        let small: Vec<_> = from_fn(|| account.may_read().then(take)).collect();
        assert_eq!(small.len() * SMALL_BYTES, 8 * MIB);
    }

    /// Regression: a member with 128 MiB closed its only client after a pause of 2 s.
    #[test]
    fn one_paused_response_does_not_make_a_small_memory_short() {
        let budget = MemoryBudget::new(MemoryShares::of(128 * MIB));
        let pause = || budget.account().charge(Phase::Unread, 2 * PART_BYTES_MAX);
        let _first = pause();
        assert_eq!(budget.excess(), 0);
        let _second = pause();
        assert!(budget.excess() > 0);
    }

    #[test]
    fn user_gains_little_memory_by_opening_connections() {
        let budget = MemoryBudget::with_limits(300 * MIB, MIB);
        let connect = |user: &Arc<UserAccount>| {
            let account = budget.account();
            account.set_user(Some(Arc::clone(user)));
            account
        };
        let take_all = |account: Arc<Account>| {
            let may_take = || account.may_take(Phase::Watch, MIB);
            from_fn(|| may_take().then(|| account.charge(Phase::Watch, MIB))).collect::<Vec<_>>()
        };
        let [flooder, other] = ["flooder", "other"].map(|name| Arc::new(UserAccount::new(name)));
        let taken: Vec<_> = (0..200).map(|_| take_all(connect(&flooder))).collect();
        assert_eq!([taken[0].len(), taken[1].len()], [75, 19]);
        assert_eq!(taken.iter().flatten().count(), 100);
        assert_eq!(take_all(connect(&other)).len(), 25);
        drop(taken);
        assert_eq!(flooder.held.of(Phase::Watch).load(SeqCst), 0);
    }

    #[test]
    fn parts_leave_memory_for_the_events_of_each_connection() {
        let budget = MemoryBudget::with_limits(MIB, 512 * MIB);
        let accounts = [(); 50].map(|()| budget.account());
        let mut parts = Vec::new();
        for account in &accounts {
            while account.may_take_part(MIB) {
                parts.push(account.charge(Phase::Unread, MIB));
            }
        }
        for account in &accounts {
            assert!(account.held(Phase::Unread) > 0);
            assert!(account.may_take(Phase::Unread, MIB));
            assert!(account.may_take_part(account.part_bytes()));
        }
    }

    #[test]
    fn write_may_visit_all_keys_but_not_many_times() {
        let budget = MemoryBudget::with_limits(MIB, MIB);
        let keys = 5_000_000;
        assert!((keys..3 * keys).contains(&budget.range_budget_for_trial(keys).keys_max));
    }

    #[test]
    fn writes_of_one_connection_leave_results_for_others() {
        let budget = MemoryBudget::with_limits(MIB, 512 * MIB);
        let (greedy, other) = (budget.account(), budget.account());
        let take = |()| {
            greedy.charge(
                Phase::Result,
                greedy.range_budget_for_write(0, 0).memory_max,
            )
        };
        let _results = [(); 32].map(take);
        assert!(!greedy.may_read());
        assert!(other.range_budget_for_write(0, 0).memory_max > 60 * MIB);
    }
}
