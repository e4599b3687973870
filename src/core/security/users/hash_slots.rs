//! Shares the threads for password hashes fairly between the sources of logins.
//!
//! There is a slot for each thread. A login first takes a slot of its source, then a common one:
//!
//! ```text
//! logins of one source ──► slots of this source ─┐
//! logins of another    ──► slots of that source ─┴─► common slots ──► threads
//! ```
//!
//! Both kinds are granted in the order of arrival, and each source has as many slots as there are
//! common ones. So a single source can use all threads, but it delays another source by only about
//! one hash.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::source::Source;

/// The slots of all sources, and the common ones.
pub(crate) struct HashSlots {
    count: usize,
    common: Arc<Semaphore>,
    of_sources: Mutex<HashMap<Source, Arc<Semaphore>>>,
}

/// The right to compute a hash, until it is dropped.
pub(crate) struct HashSlot {
    _of_source: OwnedSemaphorePermit,
    _common: OwnedSemaphorePermit,
}

impl HashSlots {
    pub(crate) fn new(count: usize) -> Self {
        Self {
            count,
            common: Arc::new(Semaphore::new(count)),
            of_sources: Mutex::default(),
        }
    }

    /// Waits for a slot. A login that is cancelled meanwhile leaves the queue.
    pub(crate) async fn take(&self, source: Source) -> HashSlot {
        let of_source = self
            .slots_of(source)
            .acquire_owned()
            .await
            .expect("it is never closed");
        let common = Arc::clone(&self.common)
            .acquire_owned()
            .await
            .expect("it is never closed");
        HashSlot {
            _of_source: of_source,
            _common: common,
        }
    }

    fn slots_of(&self, source: Source) -> Arc<Semaphore> {
        let mut of_sources = self.of_sources.lock();
        if let Some(slots) = of_sources.get(&source) {
            return Arc::clone(slots);
        }
        if of_sources.len() == of_sources.capacity() {
            // Before the map grows, removes the sources without logins.
            of_sources.retain(|_, slots| Arc::strong_count(slots) > 1);
        }
        let slots = Arc::new(Semaphore::new(self.count));
        of_sources.insert(source, Arc::clone(&slots));
        slots
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn another_source_gets_the_next_free_thread() {
        let slots = HashSlots::new(2);
        let take = |source| Box::pin(slots.take(Source::V4(source)));
        let mut flood: Vec<_> = (0..10).map(|_| take(1)).collect();
        let taken: Vec<_> = flood
            .iter_mut()
            .filter_map(|login| login.now_or_never())
            .collect();
        assert_eq!(taken.len(), 2, "one source may use all threads");
        let mut other = take(2);
        assert!((&mut other).now_or_never().is_none());
        drop(taken);
        let next: Vec<_> = flood
            .iter_mut()
            .skip(2)
            .filter_map(|login| login.now_or_never())
            .collect();
        assert!(next.len() < 2 && other.now_or_never().is_some());
    }

    #[test]
    fn sources_without_logins_are_forgotten() {
        let slots = HashSlots::new(1);
        let held = slots.take(Source::V4(0)).now_or_never().unwrap();
        for source in 1..10_000 {
            assert!(slots.take(Source::V4(source)).now_or_never().is_none());
        }
        assert!(slots.of_sources.lock().len() < 100);
        drop(held);
        assert!(slots.take(Source::V4(0)).now_or_never().is_some());
    }
}
