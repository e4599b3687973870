//! Runs work on tokio's blocking threads, also when the system refuses a further thread.
//!
//! These threads end when they are idle. If a limit of processes then keeps tokio from starting one,
//! it panics, and the work stays in its queue. The panic would end the caller's task, and the work
//! would keep what it holds, such as a turn for which all later reads wait.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::background::share_free_memory;

/// Why work has no result.
#[derive(Debug, thiserror::Error)]
pub enum BlockingError {
    /// The work has not begun, and was dropped.
    #[error("the system refuses a further thread; raise the member's limit of processes")]
    NoThread,
    #[error("a blocking thread has panicked, or the member is stopping")]
    Aborted,
}

/// Begins `work` on a blocking thread. It continues if the returned future is dropped.
///
/// # Errors
/// [`BlockingError`] if the work has not run to its end.
pub fn spawn_blocking<T: Send + 'static, W: FnOnce() -> T + Send + 'static>(
    work: W,
) -> impl Future<Output = Result<T, BlockingError>> + use<T, W> {
    let (sender, result) = oneshot::channel();
    // The closure is boxed, so that tokio's code for tasks is compiled once and not for each caller.
    let started = start(Box::new(move || {
        let result = work();
        // A result often starts the next work before its thread is idle. So a few turns can keep a
        // hundred threads alive, and each would hold megabytes of free memory.
        share_free_memory();
        drop(sender.send(result));
    }));
    async move {
        started?;
        result.await.map_err(|_| BlockingError::Aborted)
    }
}

fn start(work: Box<dyn FnOnce() + Send>) -> Result<(), BlockingError> {
    let runtime = tokio::runtime::Handle::current();
    let slot = Arc::new(Mutex::new(Some(work)));
    let queued = Arc::clone(&slot);
    let run = move || {
        let work = queued.lock().take();
        if let Some(work) = work {
            work();
        }
    };
    let is_refused = catch_unwind(AssertUnwindSafe(|| runtime.spawn_blocking(run))).is_err();
    // A thread that another caller has started may have taken the work meanwhile.
    if is_refused && slot.lock().take().is_some() {
        return Err(BlockingError::NoThread);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_without_a_thread_fails_and_releases_what_it_holds() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .thread_stack_size(1 << 60)
            .build()
            .unwrap();
        let turn = Arc::new(());
        let held = Arc::clone(&turn);
        let result = runtime.block_on(async { spawn_blocking(move || drop(held)).await });
        assert!(matches!(result, Err(BlockingError::NoThread)), "{result:?}");
        assert_eq!(Arc::strong_count(&turn), 1);
    }
}
