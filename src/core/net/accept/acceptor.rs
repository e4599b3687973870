//! The accept loop.

use std::{
    future::{pending, poll_fn},
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use futures_util::future::BoxFuture;
use tokio::{
    runtime::Handle,
    task::JoinSet,
    time::{Sleep, sleep},
};

use super::{
    listener::{Accepted, Listener},
    slots::Slots,
};

/// Pause after a failed accept. The usual cause is a lack of file descriptors, so an immediate
/// retry would fail too.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Accepts the connections of several listeners, which take turns.
pub struct Acceptor {
    listeners: Vec<Listener>,
    /// Set after a failed accept.
    pause: Option<Pin<Box<Sleep>>>,
}

/// The task that serves one connection.
pub struct ConnectionTask {
    /// Where the task runs.
    pub runtime: Handle,
    /// Ends when the connection is closed.
    pub work: BoxFuture<'static, ()>,
}

impl ConnectionTask {
    /// Creates a task for the runtime of the accept loop.
    pub fn on_this_runtime(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self {
            runtime: Handle::current(),
            work: Box::pin(work),
        }
    }
}

impl Acceptor {
    /// Takes over `listeners`. If there are none, no connection ever arrives.
    pub fn new(listeners: Vec<Listener>) -> Self {
        Self {
            listeners,
            pause: None,
        }
    }

    /// Runs a task for each connection, until the future is dropped.
    ///
    /// Each task holds one of `slots`. A panic ends only its own task. The running tasks are in
    /// `tasks`, so the caller can wait for them or abort them afterwards.
    pub async fn serve(
        mut self,
        slots: &Slots,
        tasks: &mut JoinSet<()>,
        mut task_for: impl FnMut(Accepted) -> ConnectionTask,
    ) -> ! {
        loop {
            let accept_with_slot = async {
                let slot = slots.acquire().await;
                (poll_fn(|cx| self.poll_accept(cx)).await, slot)
            };
            let (accepted, slot) = tokio::select! {
                next = accept_with_slot => next,
                never = free_ended_tasks(tasks) => return never,
            };
            let ConnectionTask { runtime, work } = task_for(accepted);
            let work_in_slot = async move {
                work.await;
                drop(slot);
            };
            tasks.spawn_on(work_in_slot, &runtime);
        }
    }

    /// Returns the next connection. A failed accept is logged, and tried again after 100 ms.
    pub fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<Accepted> {
        loop {
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(cx));
                self.pause = None;
            }
            match ready!(self.poll_listeners(cx)) {
                Ok(accepted) => return Poll::Ready(accepted),
                Err(error) if concerns_one_connection(&error) => {}
                Err(error) => {
                    // The listener that was polled has moved to the end.
                    let address = self.listeners.last().and_then(Listener::local_addr);
                    tracing::warn!(
                        %error,
                        address = address.map(tracing::field::display),
                        "accepting connections failed; trying again soon"
                    );
                    self.pause = Some(Box::pin(sleep(RETRY_PAUSE)));
                }
            }
        }
    }

    fn poll_listeners(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Accepted>> {
        for _ in 0..self.listeners.len() {
            let accepted = self.listeners[0].poll_accept(cx);
            // A busy listener must not starve the others.
            self.listeners.rotate_left(1);
            if accepted.is_ready() {
                return accepted;
            }
        }
        Poll::Pending
    }
}

/// Frees the memory of each task as it ends.
async fn free_ended_tasks(tasks: &mut JoinSet<()>) -> ! {
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended {
            tracing::error!(%error, "a task ended in a panic");
        }
    }
    pending().await
}

/// Returns whether the error concerns only the connection that was about to be accepted.
fn concerns_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(
        error.kind(),
        ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted
    )
}
