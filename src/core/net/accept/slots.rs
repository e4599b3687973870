//! Limits the number of connections of a port.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

/// One slot for each connection that may be open. Further connections wait in the kernel's queue.
pub struct Slots {
    free: Arc<Semaphore>,
    idle_closer: Option<IdleCloser>,
}

struct IdleCloser {
    interval: Duration,
    close: Box<dyn Fn() + Send + Sync>,
}

impl Slots {
    /// Allows `count` connections.
    pub fn new(count: usize) -> Self {
        Self {
            free: Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS))),
            idle_closer: None,
        }
    }

    /// Calls `close` when no slot is free, and again at each `interval` until one is.
    #[must_use]
    pub fn closing_idle(
        mut self,
        interval: Duration,
        close: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        self.idle_closer = Some(IdleCloser {
            interval,
            close: Box::new(close),
        });
        self
    }

    /// Removes up to `count` free slots, but leaves at least `kept`.
    pub fn shrink(&self, count: usize, kept: usize) {
        let spare = self.free.available_permits().saturating_sub(kept);
        self.free.forget_permits(spare.min(count));
    }

    /// Waits for a free slot.
    pub async fn acquire(&self) -> OwnedSemaphorePermit {
        let Some(closer) = &self.idle_closer else {
            return self.wait_for_slot().await;
        };
        loop {
            if let Ok(slot) = Arc::clone(&self.free).try_acquire_owned() {
                return slot;
            }
            (closer.close)();
            if let Ok(slot) = timeout(closer.interval, self.wait_for_slot()).await {
                return slot;
            }
        }
    }

    async fn wait_for_slot(&self) -> OwnedSemaphorePermit {
        let slot = Arc::clone(&self.free).acquire_owned().await;
        slot.expect("the semaphore is never closed")
    }
}
