//! Limits the writes in progress, so that an overloaded member keeps its speed.
//!
//! ```text
//! connection A: w w w w w ─┐
//! connection B: w ─────────┼─► CAPACITY ─► raft ─► apply
//! connection C: w w ───────┘               ▲
//! revocations, compaction, alarms, members ┘
//! ```
//!
//! - A write takes a part of [`CAPACITY`] until it is applied. So the queues behind it stay short,
//!   and commands that an operator needs pass quickly.
//! - Further writes wait. Connections take turns, so a client with few requests is served soon.
//! - A write that has waited for [`WAIT_MAX`] in a long queue is refused. It is not refused at
//!   once, because clients would send it again at once, and the refusals would use up the CPU.
//! - After a refusal, the queue of that connection is limited to the number of its writes that were
//!   admitted in half that time. Further puts and transactions are refused without being decoded,
//!   after a wait of 1 to 4 s.
//!
//! The part that a write takes is an estimate of the work that it causes on every member
//! ([`cost_of`]). A small request can cause much work: it may compare a million keys, or write a
//! stored value again. So the estimate reads the store for such operations, up to a small limit.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{PutRequest, TxnRequest, request_op::Request};
use quorate_state::{
    apply::Command,
    key_range::KeyRange,
    mvcc::{MvccStore, RangeBudget, fits_in_budget},
    tree::{Action, path},
};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

use crate::{runtime::clock::Clock, server::unavailable::Unavailable};

/// The sum of the costs of all writes in progress: 4,096 small puts, or 32 MiB.
const CAPACITY: usize = 8192;
/// Memory for waiting writes, in KiB. Further ones are refused at once, unless they are below 1
/// KiB.
const WAITING_KIB_MAX: usize = 256 * 1024;
/// How long a write waits in a long queue.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// A refusal waits this much longer for each other one of its connection, but ends before etcdctl's
/// timeout of 5 s.
const DELAY_PER_REFUSAL: Duration = Duration::from_millis(5);
const REFUSAL_DELAY_MAX: Duration = Duration::from_secs(4);
/// Refusals end together, at multiples of this time, so that each does not wake its thread.
const REFUSAL_STEP_MILLIS: u64 = 100;
/// With at most this many waiting writes, the member is slow but not overloaded. They wait for the
/// request timeout.
const SHORT_QUEUE: usize = 256;
/// This many writes of one connection may always wait.
const USEFUL_LENGTH_MIN: usize = 4;
/// An operation costs one unit. So do these numbers of bytes and of scanned keys.
const BYTES_PER_UNIT: usize = 4096;
const KEYS_PER_UNIT: usize = 16;
/// What the estimate reads at most.
const ESTIMATE_BUDGET: RangeBudget = RangeBudget {
    keys_max: 1024,
    bytes_max: 2 << 20,
};
/// The highest cost of a write, which is also that of writes above [`ESTIMATE_BUDGET`]. Two such
/// writes still leave a fifth of the capacity for others.
const UNITS_MAX: usize = CAPACITY * 2 / 5;

/// The capacity for writes, and the writes that wait for it.
pub struct WriteAdmission {
    capacity: Arc<Semaphore>,
    /// Each waiting write has a clone.
    waiting: Arc<()>,
    waiting_kib: Semaphore,
    /// The queue for writes from inside this process, which have no connection.
    local: WriteQueue,
}

/// The waiting writes of one connection. Only the first one competes with other connections.
#[derive(Default)]
pub struct WriteQueue {
    first: Mutex<()>,
    waiting: AtomicUsize,
    /// Counts the writes that were admitted after waiting.
    admitted: AtomicUsize,
    /// The queue length beyond which a write would time out. It is 0, which means no limit, unless
    /// a write was refused since both `waiting` and `refused` were last 0. Each short wait raises
    /// it.
    useful_length: AtomicUsize,
    /// The writes in [`Self::delay_refusal`].
    refused: AtomicUsize,
}

impl WriteQueue {
    /// Whether another write would time out in this queue. Such a write need not be decoded then.
    pub fn is_full(&self) -> bool {
        (1..=self.waiting.load(Relaxed)).contains(&self.useful_length.load(Relaxed))
    }

    /// Waits before a write is refused without being decoded. The more of them wait, the longer. A
    /// client has a limited number of calls in progress, so fewer arrive.
    pub(crate) async fn delay_refusal(&self, clock: &Clock) {
        let others = self.refused.fetch_add(1, Relaxed) as u32;
        scopeguard::defer! { self.refused.fetch_sub(1, Relaxed); }
        let now = clock.unix_millis();
        let delay = REFUSAL_DELAY_MAX.min(WAIT_MAX + DELAY_PER_REFUSAL * others);
        clock
            .sleep(Duration::from_millis(
                (now + delay.as_millis() as u64).next_multiple_of(REFUSAL_STEP_MILLIS) - now,
            ))
            .await;
    }
}

/// A write's part of the capacity.
pub(crate) type WritePermit = OwnedSemaphorePermit;

impl Default for WriteAdmission {
    fn default() -> Self {
        Self {
            capacity: Arc::new(Semaphore::new(CAPACITY)),
            waiting: Arc::default(),
            waiting_kib: Semaphore::new(WAITING_KIB_MAX),
            local: WriteQueue::default(),
        }
    }
}

impl WriteAdmission {
    /// Waits until a write with this cost may be proposed.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] after [`WAIT_MAX`] in a long queue, or after `timeout`.
    pub async fn admit(
        &self,
        WriteCost { units: cost, bytes }: WriteCost,
        queue: Option<&WriteQueue>,
        clock: &Clock,
        timeout: Duration,
    ) -> Result<WritePermit, Unavailable> {
        if self.waiting() == 0
            && let Ok(permit) = Arc::clone(&self.capacity).try_acquire_many_owned(cost)
        {
            return Ok(permit);
        }
        let _memory = self
            .waiting_kib
            .try_acquire_many((bytes / 1024) as u32)
            .map_err(|_| Unavailable::TooManyRequests)?;
        // The future of the wait is boxed, so that it does not enlarge the future of every write.
        Box::pin(self.wait(cost, queue.unwrap_or(&self.local), clock, timeout)).await
    }

    /// The number of writes that wait.
    pub fn waiting(&self) -> usize {
        Arc::strong_count(&self.waiting) - 1
    }

    async fn wait(
        &self,
        cost: u32,
        queue: &WriteQueue,
        clock: &Clock,
        timeout: Duration,
    ) -> Result<WritePermit, Unavailable> {
        let _counted = Arc::clone(&self.waiting);
        if queue.waiting.fetch_add(1, Relaxed) == 0 && queue.refused.load(Relaxed) == 0 {
            queue.useful_length.store(0, Relaxed);
        }
        scopeguard::defer! { queue.waiting.fetch_sub(1, Relaxed); }
        let admitted_before = queue.admitted.load(Relaxed);
        let began = clock.now();
        let mut acquire = pin!(async {
            let _first = queue.first.lock().await;
            Arc::clone(&self.capacity)
                .acquire_many_owned(cost)
                .await
                .expect("the semaphore is never closed")
        });
        loop {
            if let Ok(permit) = clock.timeout(WAIT_MAX, &mut acquire).await {
                queue.admitted.fetch_add(1, Relaxed);
                if queue.useful_length.load(Relaxed) > 0 && clock.now() < began + WAIT_MAX / 4 {
                    queue.useful_length.fetch_add(1, Relaxed);
                }
                return Ok(permit);
            }
            if self.waiting() > SHORT_QUEUE || clock.now() >= began + timeout {
                let served = queue.admitted.load(Relaxed).wrapping_sub(admitted_before);
                queue
                    .useful_length
                    .store((served / 2).max(USEFUL_LENGTH_MIN), Relaxed);
                return Err(Unavailable::TooManyRequests);
            }
        }
    }
}

/// The cost of a write.
#[derive(Clone, Copy, Debug)]
pub struct WriteCost {
    /// Its part of [`CAPACITY`].
    pub units: u32,
    /// The size of the request.
    pub bytes: usize,
}

/// Returns the cost of a command. `None` if it has priority and never waits.
pub(crate) fn cost_of(command: &Command, store: &MvccStore) -> Option<WriteCost> {
    let mut reads = StoreReads::default();
    let operations = match command {
        Command::Put(put) => reads.add_put(put),
        Command::Txn(txn) => reads.add_txn(txn),
        Command::TreeTxn(write) => {
            write.entries.len() + write.txn.as_ref().map_or(0, |txn| reads.add_txn(txn))
        }
        // Each key can be deleted only once, so repeated deletes are cheap.
        Command::DeleteRange(_) | Command::LeaseGrant(_) => 1,
        Command::Tree(write) if write.action() != Action::Expire => {
            reads
                .0
                .extend(write.refresh.then(|| KeyRange::One(write.path.clone())));
            1 + path::parents(&write.path).count()
        }
        _ => return None,
    };
    let bytes = command.body_len();
    let units = 1 + operations + bytes / BYTES_PER_UNIT + reads.units(store).unwrap_or(UNITS_MAX);
    Some(WriteCost {
        units: units.min(UNITS_MAX) as u32,
        bytes,
    })
}

/// The ranges that a write scans, and the keys whose values it writes again.
#[derive(Default)]
struct StoreReads(Vec<KeyRange>);

impl StoreReads {
    /// Adds the reads of both branches. Returns the number of operations with the larger one.
    fn add_txn(&mut self, txn: &TxnRequest) -> usize {
        let compares: usize = txn
            .compare
            .iter()
            .map(|compare| self.add_range(&compare.key, &compare.range_end))
            .sum();
        let [success, failure]: [usize; 2] = [&txn.success, &txn.failure].map(|ops| {
            let operations = ops.iter().map(|op| match &op.request {
                Some(Request::RequestPut(put)) => self.add_put(put),
                Some(Request::RequestRange(range)) => self.add_range(&range.key, &range.range_end),
                Some(Request::RequestTxn(nested)) => self.add_txn(nested),
                Some(Request::RequestDeleteRange(_)) | None => 1,
            });
            operations.sum()
        });
        compares + success.max(failure)
    }

    fn add_put(&mut self, put: &PutRequest) -> usize {
        self.0
            .extend(put.ignore_value.then(|| KeyRange::One(put.key.clone())));
        1
    }

    fn add_range(&mut self, key: &Bytes, end: &Bytes) -> usize {
        self.0
            .extend((!end.is_empty()).then(|| KeyRange::new(key, end)));
        1
    }

    /// Returns the cost of these reads, or `None` if they exceed [`ESTIMATE_BUDGET`].
    fn units(&self, store: &MvccStore) -> Option<usize> {
        if self.0.is_empty() {
            return Some(0);
        }
        let (view, _) = store
            .view_at(0)
            .ok()
            .filter(|_| self.0.len() < ESTIMATE_BUDGET.keys_max)?;
        let mut left = ESTIMATE_BUDGET;
        // An error may come from a compaction. If it is damage, the apply thread reports it.
        let fits = self
            .0
            .iter()
            .all(|range| fits_in_budget(&view, range, &mut left).unwrap_or(false));
        let keys = ESTIMATE_BUDGET.keys_max - left.keys_max;
        let bytes = ESTIMATE_BUDGET.bytes_max - left.bytes_max;
        fits.then_some(keys / KEYS_PER_UNIT + bytes / BYTES_PER_UNIT)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_proto::etcdserverpb::{Compare, LeaseRevokeRequest};
    use quorate_state::{
        mvcc::{WriteTxn, WriterDisk},
        tree::TreeWrite,
    };
    use quorate_testing::SimulatedClock;

    use super::*;
    use crate::{runtime::clock::now, server::testing::isolated_server};

    const ALL: WriteCost = WriteCost {
        units: CAPACITY as u32,
        bytes: 0,
    };
    const TIMEOUT: Duration = Duration::from_secs(7);

    #[test]
    fn connections_take_turns() {
        let clock = Clock::Custom(Arc::new(SimulatedClock::new(now(), 0)));
        let admission = WriteAdmission::default();
        let busy = WriteQueue::default();
        let quiet = WriteQueue::default();
        let mut writes = [&busy, &busy, &busy, &busy, &quiet]
            .map(|queue| Box::pin(admission.admit(ALL, Some(queue), &clock, TIMEOUT).fuse()));
        let mut order = Vec::new();
        for _ in 0..writes.len() {
            let admitted: Vec<_> = writes.iter_mut().map(FutureExt::now_or_never).collect();
            order.extend(
                admitted
                    .iter()
                    .position(|permit| matches!(permit, Some(Ok(_)))),
            );
        }
        assert_eq!(order, [0, 1, 4, 2, 3]);
    }

    #[test]
    fn only_long_queues_refuse_before_the_timeout() {
        let start = now();
        let time = Arc::new(SimulatedClock::new(start, 0));
        let admission = WriteAdmission::default();
        let clock = Clock::Custom(time.clone());
        let _full = admission
            .admit(ALL, None, &clock, TIMEOUT)
            .now_or_never()
            .unwrap()
            .unwrap();
        let huge = WriteCost {
            bytes: (WAITING_KIB_MAX + 1) * 1024,
            ..ALL
        };
        assert!(
            admission
                .admit(huge, None, &clock, TIMEOUT)
                .now_or_never()
                .unwrap()
                .is_err()
        );
        let mut writes: Vec<_> = (0..SHORT_QUEUE + 10)
            .map(|_| Box::pin(admission.admit(ALL, None, &clock, TIMEOUT).fuse()))
            .collect();
        let mut refused_after = |wait| {
            time.set(start + wait, 0);
            writes
                .iter_mut()
                .filter_map(FutureExt::now_or_never)
                .filter(Result::is_err)
                .count()
        };
        let steps = [Duration::ZERO, WAIT_MAX, 2 * WAIT_MAX, TIMEOUT]
            .map(|wait| (refused_after(wait), admission.local.is_full()));
        assert_eq!(
            steps,
            [(0, false), (10, true), (0, true), (SHORT_QUEUE, false)]
        );
    }

    #[test]
    fn limit_of_a_queue_lasts_while_refusals_wait_and_more_of_them_wait_longer() {
        let start = now();
        let time = Arc::new(SimulatedClock::new(start, 0));
        let admission = WriteAdmission::default();
        let clock = Clock::Custom(time.clone());
        let queue = &admission.local;
        let _full = admission
            .admit(ALL, None, &clock, TIMEOUT)
            .now_or_never()
            .unwrap();
        let is_limited = || {
            admission
                .admit(ALL, None, &clock, TIMEOUT)
                .now_or_never()
                .is_none()
                && queue.useful_length.load(Relaxed) > 0
        };
        queue.useful_length.store(USEFUL_LENGTH_MIN, Relaxed);
        let mut refusals: Vec<_> = (0..1000)
            .map(|_| Box::pin(queue.delay_refusal(&clock).fuse()))
            .collect();
        let steps = [Duration::ZERO, WAIT_MAX, 2 * WAIT_MAX, REFUSAL_DELAY_MAX].map(|wait| {
            time.set(start + wait, 0);
            (
                refusals
                    .iter_mut()
                    .filter_map(FutureExt::now_or_never)
                    .count(),
                is_limited(),
            )
        });
        assert_eq!(steps, [(0, true), (1, true), (200, true), (799, false)]);
    }

    #[test]
    fn refusals_end_together() {
        let start = now();
        let time = Arc::new(SimulatedClock::new(start, 0));
        let queue = WriteQueue::default();
        let clock = Clock::Custom(time.clone());
        let mut refusals: Vec<_> = (0..16)
            .map(|_| Box::pin(queue.delay_refusal(&clock).fuse()))
            .collect();
        let steps = [10, 300, 1099, 1100].map(|millis| {
            time.set(start + Duration::from_millis(millis), millis);
            refusals
                .iter_mut()
                .filter_map(FutureExt::now_or_never)
                .count()
        });
        assert_eq!(steps, [0, 0, 0, 16]);
    }

    #[test]
    fn short_waits_raise_the_limit_of_a_queue() {
        let start = now();
        let time = Arc::new(SimulatedClock::new(start, 0));
        let admission = WriteAdmission::default();
        let clock = Clock::Custom(time.clone());
        let admit = || Box::pin(admission.admit(ALL, None, &clock, TIMEOUT));
        let limits = [Duration::ZERO, WAIT_MAX / 2].map(|wait| {
            let full = admit().now_or_never().unwrap();
            let mut write = admit();
            assert!(write.as_mut().now_or_never().is_none());
            admission
                .local
                .useful_length
                .store(USEFUL_LENGTH_MIN, Relaxed);
            time.set(start + wait, 0);
            drop(full);
            assert!(write.now_or_never().unwrap().is_ok());
            admission.local.useful_length.load(Relaxed)
        });
        assert_eq!(limits, [USEFUL_LENGTH_MIN + 1, USEFUL_LENGTH_MIN]);
    }

    /// Regression: [`WAITING_KIB_MAX`] counted encoded bytes, but the decoded requests stayed in
    /// memory.
    #[tokio::test]
    async fn waiting_write_does_not_keep_its_request() {
        let server = isolated_server();
        let key = Bytes::from(vec![7]);
        let _full = server
            .write_admission
            .admit(ALL, None, &server.clock, TIMEOUT)
            .await
            .unwrap();
        let mut write = pin!(server.propose(Command::Put(PutRequest {
            key: key.clone(),
            ..Default::default()
        })));
        assert!(write.as_mut().now_or_never().is_none());
        assert_eq!(
            (server.write_admission.waiting(), key.is_unique()),
            (1, true)
        );
    }

    #[test]
    fn small_requests_cost_what_they_read() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        for number in 0..2000 {
            txn.put(&format!("k{number:04}").into(), b"", 0, None);
        }
        txn.put(&"/large".into(), &vec![0; 1 << 20], 0, None);
        txn.end();
        let units =
            |command| cost_of(&command, &server.state.store).map(|cost| cost.units as usize);
        let put = |ignore_value| {
            Command::Put(PutRequest {
                key: "/large".into(),
                ignore_value,
                ..Default::default()
            })
        };
        assert_eq!([false, true].map(put).map(units), [Some(2), Some(258)]);
        let refresh = TreeWrite {
            path: "/large".into(),
            refresh: true,
            ..Default::default()
        };
        assert_eq!(units(Command::Tree(Box::new(refresh))), Some(258));
        let compare = |end: &'static str| {
            let compare = vec![Compare {
                key: "k".into(),
                range_end: end.into(),
                ..Default::default()
            }];
            Command::Txn(TxnRequest {
                compare,
                ..Default::default()
            })
        };
        assert_eq!(
            ["k0003", "l"].map(compare).map(units),
            [Some(4), Some(UNITS_MAX)]
        );
        assert_eq!(
            units(Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })),
            None
        );
    }
}
