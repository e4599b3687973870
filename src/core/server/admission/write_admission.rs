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
//! [`write_cost`](super::write_cost) estimates the part that a write takes.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

use super::write_cost::{CAPACITY, WriteCost};
use crate::{runtime::clock::Clock, server::unavailable::Unavailable};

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

/// The capacity for writes, and the writes that wait for it.
pub struct WriteAdmission {
    capacity: Arc<Semaphore>,
    /// The number of waiting writes of all connections.
    waiting: AtomicUsize,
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
        let limit = self.useful_length.load(Relaxed);
        let has_limit = limit > 0;
        has_limit && self.waiting.load(Relaxed) >= limit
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
            waiting: AtomicUsize::new(0),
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
        cost: WriteCost,
        queue: Option<&WriteQueue>,
        clock: &Clock,
        timeout: Duration,
    ) -> Result<WritePermit, Unavailable> {
        if self.waiting() == 0
            && let Ok(permit) = Arc::clone(&self.capacity).try_acquire_many_owned(cost.units)
        {
            return Ok(permit);
        }
        let _memory = self
            .waiting_kib
            .try_acquire_many((cost.bytes / 1024) as u32)
            .map_err(|_| Unavailable::TooManyRequests)?;
        // The future of the wait is boxed, so that it does not enlarge the future of every write.
        Box::pin(self.wait(cost.units, queue.unwrap_or(&self.local), clock, timeout)).await
    }

    /// The number of writes that wait.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Relaxed)
    }

    /// Waits for the turn of this write in `queue`, and then for capacity. Adapts the limit of the
    /// queue to the time that this took.
    async fn wait(
        &self,
        cost: u32,
        queue: &WriteQueue,
        clock: &Clock,
        timeout: Duration,
    ) -> Result<WritePermit, Unavailable> {
        self.waiting.fetch_add(1, Relaxed);
        let waiting_before = queue.waiting.fetch_add(1, Relaxed);
        scopeguard::defer! {
            queue.waiting.fetch_sub(1, Relaxed);
            self.waiting.fetch_sub(1, Relaxed);
        }
        let was_idle = waiting_before == 0 && queue.refused.load(Relaxed) == 0;
        if was_idle {
            queue.useful_length.store(0, Relaxed);
        }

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
                // A short wait shows that the queue may be longer.
                let has_limit = queue.useful_length.load(Relaxed) > 0;
                if has_limit && clock.now() < began + WAIT_MAX / 4 {
                    queue.useful_length.fetch_add(1, Relaxed);
                }
                return Ok(permit);
            }
            let is_overloaded = self.waiting() > SHORT_QUEUE;
            if is_overloaded || clock.now() >= began + timeout {
                // In a queue of half the writes that were served meanwhile, none would time out.
                let served = queue.admitted.load(Relaxed).wrapping_sub(admitted_before);
                queue
                    .useful_length
                    .store((served / 2).max(USEFUL_LENGTH_MIN), Relaxed);
                return Err(Unavailable::TooManyRequests);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::FutureExt;
    use quorate_proto::etcdserverpb::PutRequest;
    use quorate_state::apply::Command;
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
}
