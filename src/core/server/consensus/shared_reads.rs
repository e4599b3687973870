//! Lets the linearizable reads of one thread wait together.
//!
//! Only the first read of a group takes the locks of the mailbox and of the timers. Later reads may
//! join until the node loop begins a round for it (section 6.4 of Ongaro's dissertation on Raft).

use std::{
    cell::RefCell,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};
use thread_local::ThreadLocal;

use crate::unavailable::Unavailable;

/// A group has one deadline, so it takes further reads only for this long.
const JOIN_WITHIN: Duration = Duration::from_millis(100);

/// When the read index became known, if it did, and whether this member has applied it.
pub(crate) type Confirmation = (Option<Instant>, Result<(), Unavailable>);

/// The newest group of each thread. `T` is what a group waits for.
pub(crate) struct SharedReads<T: Send + Sync = Confirmation>(
    ThreadLocal<RefCell<Option<Group<T>>>>,
);

impl<T: Send + Sync> Default for SharedReads<T> {
    fn default() -> Self {
        Self(ThreadLocal::new())
    }
}

struct Group<T> {
    began: Instant,
    is_closed: Arc<AtomicBool>,
    confirmation: WeakShared<BoxFuture<'static, T>>,
}

impl<T> Group<T> {
    /// Whether further reads may join.
    fn is_open(&self, now: Instant) -> bool {
        now < self.began + JOIN_WITHIN && !self.is_closed.load(Ordering::SeqCst)
    }
}

impl<T: Clone + Send + Sync> SharedReads<T> {
    /// Joins this thread's group, or begins one with `confirm`. That must set its flag before the
    /// read index is determined. It is cancelled when all reads of the group are.
    pub(crate) fn join<F: Future<Output = T> + Send + 'static>(
        &self,
        now: Instant,
        confirm: impl FnOnce(Arc<AtomicBool>) -> F,
    ) -> Shared<BoxFuture<'static, T>> {
        let mut newest = self.0.get_or_default().borrow_mut();
        if let Some(group) = &*newest
            && group.is_open(now)
            && let Some(confirmation) = group.confirmation.upgrade()
        {
            return confirmation;
        }

        let is_closed = Arc::default();
        let shared = confirm(Arc::clone(&is_closed)).boxed().shared();
        *newest = shared.downgrade().map(|confirmation| Group {
            began: now,
            is_closed,
            confirmation,
        });
        shared
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_joins_only_a_group_that_is_open_young_and_alive() {
        let reads = SharedReads::<()>::default();
        let start = Instant::now();
        let flags = RefCell::new(Vec::new());
        let join = |now| {
            reads.join(now, |is_closed| {
                flags.borrow_mut().push(is_closed);
                std::future::pending()
            })
        };
        let first = join(start);
        assert!(join(start).ptr_eq(&first));
        flags.borrow()[0].store(true, Ordering::SeqCst);
        let second = join(start);
        assert!(!second.ptr_eq(&first) && !join(start + JOIN_WITHIN).ptr_eq(&second));
        // The third group has lost its only read.
        drop(join(start + JOIN_WITHIN));
        assert_eq!(flags.borrow().len(), 4);
    }
}
