//! Lets a `poll` function give the other tasks of its thread a turn.

use std::task::{Context, Poll, ready};

use tokio::task::yield_now;
use tokio_util::sync::ReusableBoxFuture;

/// Runs [`yield_now`] for code that cannot use `await`.
///
/// A task that only woke itself could run again before the runtime has checked the other sockets.
pub(crate) struct Yield {
    future: ReusableBoxFuture<'static, ()>,
    is_active: bool,
}

impl Yield {
    pub(crate) fn new() -> Self {
        Self {
            future: ReusableBoxFuture::new(yield_now()),
            is_active: false,
        }
    }

    /// Makes [`Self::poll`] wait until the other tasks have had a turn.
    pub(crate) fn begin(&mut self) {
        self.future.set(yield_now());
        self.is_active = true;
    }

    /// Returns `Ready` if this task may continue.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.is_active {
            ready!(self.future.poll(cx));
            self.is_active = false;
        }
        Poll::Ready(())
    }
}
