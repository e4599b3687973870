//! A member's async tasks, run on the simulator's thread.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use futures_util::{Stream, future::LocalBoxFuture, stream::FuturesUnordered};

/// A set of tasks. Dropping it drops unfinished tasks, as the end of a process does.
pub(crate) struct Pool {
    running: FuturesUnordered<LocalBoxFuture<'static, ()>>,
    woken: Arc<Woken>,
    waker: Waker,
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Pool {
    pub(crate) fn new() -> Self {
        let woken = Arc::<Woken>::default();
        Self {
            running: FuturesUnordered::new(),
            waker: Arc::clone(&woken).into(),
            woken,
        }
    }

    /// Adds a task. It starts at the next [`Self::run`].
    pub(crate) fn spawn(&mut self, work: impl Future<Output = ()> + 'static) {
        self.running.push(Box::pin(work));
        self.woken.0.store(true, Ordering::Relaxed);
    }

    /// Returns whether a task was woken.
    pub(crate) fn has_work(&self) -> bool {
        self.woken.0.load(Ordering::Relaxed)
    }

    /// Runs all woken tasks until each of them waits.
    pub(crate) fn run(&mut self) {
        while self.woken.0.swap(false, Ordering::Relaxed) {
            let mut cx = Context::from_waker(&self.waker);
            // A completed task may have woken others.
            while let Poll::Ready(Some(())) =
                std::pin::Pin::new(&mut self.running).poll_next(&mut cx)
            {}
        }
    }
}
