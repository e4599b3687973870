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
//! - A write that has waited for [`WAIT_MAX`] in a long queue is refused. It is not refused at once,
//!   because clients would send it again at once, and the refusals would use up the CPU.
//! - After a refusal, the queue of that connection is limited to what it gets in half that time.
//!   Further puts and transactions are refused after the same wait, but are not decoded.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

use super::write_cost::WriteCost;
use crate::{clock::Clock, server::Unavailable};

/// The sum of the costs of all writes in progress: 4,096 small puts, or 32 MiB.
pub(crate) const CAPACITY: usize = 8192;
/// Memory for waiting writes, in KiB. Further ones are refused at once, unless they are below 1 KiB.
const WAITING_KIB_MAX: usize = 256 * 1024;
/// How long a write waits in a long queue.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(1);
/// With at most this many waiting writes, the member is slow but not overloaded. They wait for the
/// request timeout.
const SHORT_QUEUE: usize = 256;
/// This many writes of one connection may always wait.
const USEFUL_LENGTH_MIN: usize = 4;

/// See the module.
pub struct WriteAdmission {
    capacity: Arc<Semaphore>,
    /// Each waiting write has a clone.
    waiting: Arc<()>,
    waiting_kib: Semaphore,
    /// For writes without a connection.
    local: WriteQueue,
}

/// The waiting writes of one connection. Only the first one competes with other connections.
#[derive(Default)]
pub struct WriteQueue {
    first: Mutex<()>,
    waiting: AtomicUsize,
    /// Counts the writes that were admitted after waiting.
    admitted: AtomicUsize,
    /// The length beyond which writes would wait in vain. 0 unless one was refused since the queue was empty.
    useful_length: AtomicUsize,
}

impl WriteQueue {
    /// Whether another write would wait in vain. It need not be decoded then.
    pub fn is_full(&self) -> bool {
        (1..=self.waiting.load(Relaxed)).contains(&self.useful_length.load(Relaxed))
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
        let _memory = self.waiting_kib.try_acquire_many((bytes / 1024) as u32).map_err(|_| Unavailable::TooManyRequests)?;
        // In a box, so that writes that do not wait need no space for it.
        Box::pin(self.wait(cost, queue.unwrap_or(&self.local), clock, timeout)).await
    }

    /// The number of writes that wait.
    pub fn waiting(&self) -> usize {
        Arc::strong_count(&self.waiting) - 1
    }

    async fn wait(&self, cost: u32, queue: &WriteQueue, clock: &Clock, timeout: Duration) -> Result<WritePermit, Unavailable> {
        let _counted = Arc::clone(&self.waiting);
        if queue.waiting.fetch_add(1, Relaxed) == 0 {
            queue.useful_length.store(0, Relaxed);
        }
        scopeguard::defer! { queue.waiting.fetch_sub(1, Relaxed); }
        let admitted_before = queue.admitted.load(Relaxed);
        let deadline = clock.now() + timeout;
        let mut acquire = pin!(async {
            let _first = queue.first.lock().await;
            Arc::clone(&self.capacity).acquire_many_owned(cost).await.expect("the semaphore is never closed")
        });
        loop {
            if let Ok(permit) = clock.timeout(WAIT_MAX, &mut acquire).await {
                queue.admitted.fetch_add(1, Relaxed);
                return Ok(permit);
            }
            if self.waiting() > SHORT_QUEUE || clock.now() >= deadline {
                let served = queue.admitted.load(Relaxed).wrapping_sub(admitted_before);
                queue.useful_length.store((served / 2).max(USEFUL_LENGTH_MIN), Relaxed);
                return Err(Unavailable::TooManyRequests);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::clock::now;
    use quorate_testing::SimulatedClock;

    const ALL: WriteCost = WriteCost { units: CAPACITY as u32, bytes: 0 };
    const TIMEOUT: Duration = Duration::from_secs(7);

    #[test]
    fn connections_take_turns() {
        let clock = Clock::Custom(Arc::new(SimulatedClock::new(now(), 0)));
        let (admission, busy, quiet) = (WriteAdmission::default(), WriteQueue::default(), WriteQueue::default());
        let mut writes =
            [&busy, &busy, &busy, &busy, &quiet].map(|queue| Box::pin(admission.admit(ALL, Some(queue), &clock, TIMEOUT).fuse()));
        let mut order = Vec::new();
        for _ in 0..writes.len() {
            let admitted: Vec<_> = writes.iter_mut().map(FutureExt::now_or_never).collect();
            order.extend(admitted.iter().position(|permit| matches!(permit, Some(Ok(_)))));
        }
        assert_eq!(order, [0, 1, 4, 2, 3]);
    }

    #[test]
    fn only_long_queues_refuse_before_the_timeout() {
        let start = now();
        let time = Arc::new(SimulatedClock::new(start, 0));
        let (admission, clock) = (WriteAdmission::default(), Clock::Custom(time.clone()));
        let _full = admission.admit(ALL, None, &clock, TIMEOUT).now_or_never().unwrap().unwrap();
        let huge = WriteCost { bytes: (WAITING_KIB_MAX + 1) * 1024, ..ALL };
        assert!(admission.admit(huge, None, &clock, TIMEOUT).now_or_never().unwrap().is_err());
        let mut writes: Vec<_> =
            (0..SHORT_QUEUE + 10).map(|_| Box::pin(admission.admit(ALL, None, &clock, TIMEOUT).fuse())).collect();
        let mut refused_after = |wait| {
            time.set(start + wait, 0);
            writes.iter_mut().filter_map(FutureExt::now_or_never).filter(Result::is_err).count()
        };
        let steps =
            [Duration::ZERO, WAIT_MAX, 2 * WAIT_MAX, TIMEOUT].map(|wait| (refused_after(wait), admission.local.is_full()));
        assert_eq!(steps, [(0, false), (10, true), (0, true), (SHORT_QUEUE, false)]);
    }
}
