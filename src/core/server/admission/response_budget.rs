//! Memory budget for responses that clients have not read yet.
//!
//! Most responses are built in one piece and stay in memory until their clients have read them. A
//! client that reads nothing could fill the memory with a few small requests. So each kind of
//! response has a part of the budget:
//!
//! | response | its part | when that is used up |
//! |---|---|---|
//! | *large*: above 1/32 of the budget | half; a single one may exceed it | waits in order |
//! | *long*: to any other read of many keys | a quarter | waits |
//! | *short*: all others | a quarter more | waits |
//! | short, on a connection that reads its responses | another quarter, the *reserve* | waits |
//!
//! A long read needs a *turn* to run. There are 8 turns, and one connection may hold 4 of them. A
//! read that turns out to be large exchanges its turn for one of 4 turns for large reads, so other
//! reads never wait for it.
//!
//! Large ranges with values are not built in one piece but sent in parts, which count as "long".
//!
//! While a part is used up, the client port closes connections that do not read.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use quorate_state::mvcc::{RangeBudget, ResultSize};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::config::limits;

/// Long reads at a time. Each has a thread, which competes with raft and apply for the processor.
const LONG_READS_MAX: usize = 8;
/// Reads of large ranges at a time, in addition to other long reads.
const LARGE_READS_MAX: usize = 4;
/// Long reads of one connection at a time.
const LONG_READS_PER_CONNECTION: usize = 4;
/// A response is large above this part of the budget. So all long reads that run at the same time
/// build at most a quarter of it.
const LARGE_PART: usize = 4 * LONG_READS_MAX;
/// A large range is sent in parts. One part may take 1/16 of the free memory for long responses.
const PARTS_MIN: usize = 16;
/// A connection with more unread bytes than this gets nothing of the reserve.
const UNREAD_BYTES_FOR_RESERVE: usize = 256 * 1024;
/// Bytes for each permit of the semaphore for large responses, which counts in 32 bits.
const BYTES_PER_PERMIT: usize = 4096;

/// The budget, and the reads that wait for it.
pub struct ResponseBudget {
    bytes_max: usize,
    /// Bytes that clients have not read.
    unread: AtomicUsize,
    /// The part of `unread` that belongs to large responses.
    unread_large: AtomicUsize,
    freed: Notify,
    long_reads: Arc<Semaphore>,
    large_reads: Arc<Semaphore>,
    /// Memory for large responses.
    large: Arc<Semaphore>,
    large_permits: u32,
    /// Large responses that wait for memory.
    large_waiting: AtomicUsize,
}

impl ResponseBudget {
    /// A budget of `bytes_max` bytes. Reads that are already running when it is used up may exceed
    /// it.
    pub fn new(bytes_max: usize) -> Arc<Self> {
        let large_permits = u32::try_from(bytes_max / 2 / BYTES_PER_PERMIT)
            .unwrap_or(u32::MAX)
            .max(1);
        Arc::new(Self {
            // At least 4, so that a quarter of it is not 0 and a single read can always run.
            bytes_max: bytes_max.max(4),
            unread: AtomicUsize::new(0),
            unread_large: AtomicUsize::new(0),
            freed: Notify::new(),
            long_reads: Arc::new(Semaphore::new(LONG_READS_MAX)),
            large_reads: Arc::new(Semaphore::new(LARGE_READS_MAX)),
            large: Arc::new(Semaphore::new(large_permits as usize)),
            large_permits,
            large_waiting: AtomicUsize::new(0),
        })
    }

    /// The size of the budget in bytes.
    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Responses above this size need a [`Reservation`].
    pub(crate) fn large_bytes(&self) -> usize {
        self.bytes_max / LARGE_PART
    }

    /// Long responses wait while this many bytes are unread.
    fn unread_limit_for_long_responses(&self) -> usize {
        self.bytes_max / 4
    }

    /// Short responses wait while this many bytes are unread.
    fn unread_limit_for_short_responses(&self) -> usize {
        self.bytes_max / 2
    }

    /// The reserve is used up when this many bytes are unread.
    fn reserve_limit(&self) -> usize {
        self.bytes_max / 4 * 3
    }

    /// Unread bytes of all but large responses.
    fn unread(&self) -> usize {
        // Saturating, because the two are not read at the same moment.
        self.unread
            .load(Ordering::Relaxed)
            .saturating_sub(self.unread_large.load(Ordering::Relaxed))
    }

    /// Bytes that clients must read before all reads may start. Normally 0.
    pub fn excess(&self) -> usize {
        let is_large_waiting = self.large_waiting.load(Ordering::Relaxed) > 0;
        let large = if is_large_waiting {
            self.unread_large.load(Ordering::Relaxed)
        } else {
            0
        };
        // A read starts only below the limit, so one more byte must be read.
        large + (self.unread() + 1).saturating_sub(self.unread_limit_for_long_responses())
    }

    /// Whether a short read may start at once, which is the normal case.
    pub fn has_capacity(&self) -> bool {
        self.unread() < self.unread_limit_for_short_responses()
    }

    /// Whether a short read may use the reserve. It is for connections that read their responses.
    pub(crate) fn has_reserve_for(&self, unread_bytes: usize) -> bool {
        unread_bytes < UNREAD_BYTES_FOR_RESERVE && self.unread() < self.reserve_limit()
    }

    /// Waits until a short read may start.
    pub(crate) async fn wait_for_short_read(&self) {
        self.wait_below(self.unread_limit_for_short_responses())
            .await;
    }

    /// Waits until a long response may be built.
    pub(crate) async fn wait_for_long_response(&self) {
        self.wait_below(self.unread_limit_for_long_responses())
            .await;
    }

    /// Waits until a long read of this connection may start. It holds the turn until it has ended.
    pub(crate) async fn wait_for_long_read(&self, share: Option<&ReadShare>) -> ReadTurn {
        let turn = self.wait_for_part(share).await;
        self.wait_for_long_response().await;
        turn
    }

    /// Waits until the next part of a response may be read. The response has begun, so it must not
    /// wait for memory. Instead, its parts become smaller; see [`Self::part_bytes`].
    pub(crate) async fn wait_for_part(&self, share: Option<&ReadShare>) -> ReadTurn {
        let of_connection = match share {
            Some(share) => Some(turn_of(&share.long_reads).await),
            None => None,
        };
        let of_all = turn_of(&self.long_reads).await;
        ReadTurn {
            _of_connection: of_connection,
            _of_all: of_all,
        }
    }

    /// Returns the largest size for a part of a response, depending on the free memory.
    pub(crate) fn part_bytes(&self) -> usize {
        self.unread_limit_for_long_responses()
            .saturating_sub(self.unread())
            / PARTS_MIN
    }

    async fn wait_below(&self, bytes: usize) {
        loop {
            // The future is created before the check, so that it notices memory that is freed in
            // between.
            let freed = self.freed.notified();
            if self.unread() < bytes {
                return;
            }
            freed.await;
        }
    }

    /// Limits what one write may read for its response. Writes are applied in order and cannot
    /// wait, so they get what is left below the limit for short responses, and always a minimum.
    pub(crate) fn range_budget_for_write(&self) -> RangeBudget {
        let left = self
            .unread_limit_for_short_responses()
            .saturating_sub(self.unread())
            .max(limits::WRITE_RESPONSE_BYTES_GUARANTEED);
        RangeBudget {
            keys_max: limits::WRITE_TXN_KEYS_MAX,
            bytes_max: left.min(limits::TXN_RESPONSE_BYTES_MAX),
        }
    }

    /// Charges a response, or a part of one, until the result is dropped.
    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> BudgetCharge {
        self.add_unread(bytes);
        BudgetCharge {
            budget: Arc::clone(self),
            bytes,
        }
    }

    /// Charges bytes until [`Self::remove_unread`].
    pub(crate) fn add_unread(&self, bytes: usize) {
        self.unread.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn remove_unread(&self, bytes: usize) {
        let unread_before = self.unread.fetch_sub(bytes, Ordering::Relaxed);
        // Below the lowest limit, no read waits.
        if unread_before >= self.unread_limit_for_long_responses() {
            self.freed.notify_waiters();
        }
    }

    /// Returns an empty reservation for a read whose size is unknown.
    pub(crate) fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation {
            budget: Arc::clone(self),
            turn: None,
            large_turn: None,
            permits: 0,
            reserved: None,
        }
    }
}

/// Limits the long reads of one connection, so that a client with many reads does not delay the
/// reads of other connections. Reads inside this process have no such limit.
#[derive(Debug)]
pub struct ReadShare {
    long_reads: Arc<Semaphore>,
    /// Lets only one large read of the connection wait for memory or a turn at a time.
    large_wait: Semaphore,
}

impl Default for ReadShare {
    fn default() -> Self {
        Self {
            long_reads: Arc::new(Semaphore::new(LONG_READS_PER_CONNECTION)),
            large_wait: Semaphore::new(1),
        }
    }
}

/// Permission for a long read to run, until this is dropped.
pub(crate) struct ReadTurn {
    _of_connection: Option<OwnedSemaphorePermit>,
    _of_all: OwnedSemaphorePermit,
}

async fn turn_of(turns: &Arc<Semaphore>) -> OwnedSemaphorePermit {
    Arc::clone(turns)
        .acquire_owned()
        .await
        .expect("the semaphore is never closed")
}

/// Bytes that are charged to the budget until this is dropped.
pub struct BudgetCharge {
    budget: Arc<ResponseBudget>,
    bytes: usize,
}

impl Drop for BudgetCharge {
    fn drop(&mut self) {
        self.budget.remove_unread(self.bytes);
    }
}

/// The turn of a read, and the memory of its response if that is large.
pub(crate) struct Reservation {
    budget: Arc<ResponseBudget>,
    turn: Option<ReadTurn>,
    large_turn: Option<OwnedSemaphorePermit>,
    /// The permits that the response needs, 0 if its size is not known.
    permits: u32,
    reserved: Option<OwnedSemaphorePermit>,
}

impl Reservation {
    /// Whether the read needs a turn for long reads before it starts.
    pub(crate) fn needs_turn(&self) -> bool {
        self.large_turn.is_none()
    }

    /// Begins a long read.
    pub(crate) fn begin(&mut self, turn: ReadTurn) {
        self.turn = Some(turn);
    }

    /// Ends the turn. Reserved memory is kept.
    pub(crate) fn end_turn(&mut self) {
        self.turn = None;
        self.large_turn = None;
    }

    /// Checks whether a read may continue with a result of this size. If not, the caller must
    /// [`Self::wait`] and repeat the read.
    pub(crate) fn admit(&mut self, size: ResultSize) -> bool {
        match size {
            ResultSize::AtLeast(bytes) if bytes <= self.budget.large_bytes() => true,
            ResultSize::AtLeast(_) | ResultSize::ManyKeys => self.take_large_turn(),
            ResultSize::Exactly(bytes) => self.try_reserve(bytes),
        }
    }

    /// Exchanges the turn for one of large reads, so that others do not wait for this one.
    fn take_large_turn(&mut self) -> bool {
        if self.large_turn.is_none() {
            self.large_turn = Arc::clone(&self.budget.large_reads)
                .try_acquire_owned()
                .ok();
        }
        if self.large_turn.is_some() {
            self.turn = None;
        }
        self.large_turn.is_some()
    }

    /// Reserves memory for a response of this size, if it is large. Returns `false` if there is
    /// none.
    pub(crate) fn try_reserve(&mut self, bytes: usize) -> bool {
        if bytes <= self.budget.large_bytes() {
            return true;
        }
        self.permits = u32::try_from(bytes.div_ceil(BYTES_PER_PERMIT))
            .unwrap_or(u32::MAX)
            .min(self.budget.large_permits);
        if self
            .reserved
            .as_ref()
            .is_some_and(|reserved| reserved.num_permits() >= self.permits as usize)
        {
            return true;
        }
        // The old reservation is released first. Otherwise two responses could wait for each other.
        self.reserved = None;
        self.reserved = Arc::clone(&self.budget.large)
            .try_acquire_many_owned(self.permits)
            .ok();
        self.reserved.is_some()
    }

    /// Whether the read was refused because there was no memory for its response.
    pub(crate) fn needs_memory(&self) -> bool {
        self.permits > 0 && self.reserved.is_none()
    }

    /// Waits for the memory and the turn that [`Self::admit`] did not get. It reserves an eighth
    /// more, in case the response has grown. Only one read of a connection waits at a time.
    pub(crate) async fn wait(&mut self, share: Option<&ReadShare>) {
        self.end_turn();
        let _only_waiter = match share {
            Some(share) => Some(
                share
                    .large_wait
                    .acquire()
                    .await
                    .expect("the semaphore is never closed"),
            ),
            None => None,
        };
        if self.needs_memory() {
            let permits = self
                .permits
                .saturating_add(self.permits / 8)
                .min(self.budget.large_permits);
            let waiting = &self.budget.large_waiting;
            waiting.fetch_add(1, Ordering::Relaxed);
            scopeguard::defer! { waiting.fetch_sub(1, Ordering::Relaxed); }
            let reserved = Arc::clone(&self.budget.large)
                .acquire_many_owned(permits)
                .await;
            self.reserved = Some(reserved.expect("the semaphore is never closed"));
        }
        self.large_turn = Some(turn_of(&self.budget.large_reads).await);
    }

    /// Holds the reservation until `data` is dropped.
    pub(crate) fn hold(mut self, data: Bytes) -> Bytes {
        let Some(reserved) = &mut self.reserved else {
            return data;
        };
        // What the response did not need is free for others.
        let needed = data.len().div_ceil(BYTES_PER_PERMIT);
        let surplus = reserved.num_permits().saturating_sub(needed);
        drop(reserved.split(surplus));
        self.budget
            .unread_large
            .fetch_add(data.len(), Ordering::Relaxed);
        Bytes::from_owner(ReservedData {
            data,
            reservation: self,
        })
    }
}

/// A large response.
struct ReservedData {
    data: Bytes,
    reservation: Reservation,
}

impl AsRef<[u8]> for ReservedData {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for ReservedData {
    fn drop(&mut self) {
        self.reservation
            .budget
            .unread_large
            .fetch_sub(self.data.len(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
