//! Runs the calls of an HTTP/2 connection in the task of that connection.
//!
//! With a task for each call, threads would compete for the connection's lock, wake each other for
//! every request, and write each response separately. Here the connection reads all requests that
//! have arrived, then they are handled in order, and then one write sends their responses.
//!
//! Different connections still run on different threads, and long reads on blocking threads.

use std::{
    collections::VecDeque,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker, ready},
    time::Duration,
};

use futures_util::future::{BoxFuture, poll_fn};
use parking_lot::Mutex;
use quorate_runtime::clock;
use tokio::task::coop::unconstrained;

use crate::yielding::Yield;

/// After this time, a busy connection lets the other tasks of its thread run.
const TURN: Duration = Duration::from_micros(500);
/// A connection without calls keeps at most this many slots for new ones.
const IDLE_SLOTS_MAX: usize = 256;
/// The slot of the connection itself.
const CONNECTION: usize = 0;

/// The queue of a connection's work.
#[derive(Clone, Default)]
pub struct CallQueue(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    work: VecDeque<Work>,
    /// Wakes the connection's task. `None` while that runs, or is already woken.
    task: Option<Waker>,
    is_closed: bool,
}

enum Work {
    Begin(BoxFuture<'static, ()>),
    /// The number of a slot that was woken.
    Continue(usize),
}

impl CallQueue {
    /// Adds a call, or other work that ends with the connection.
    pub fn add(&self, call: impl Future<Output = ()> + Send + 'static) {
        self.push(Work::Begin(Box::pin(call)));
    }

    fn push(&self, work: Work) {
        let mut queue = self.0.lock();
        if queue.is_closed {
            // The lock is released first, because a call may wake others when it is dropped.
            drop(queue);
            drop(work);
            return;
        }
        queue.work.push_back(work);
        let task = queue.task.take();
        drop(queue);
        if let Some(task) = task {
            task.wake();
        }
    }

    /// Returns the next work. If there is none, `task` is woken when there is.
    fn pop(&self, task: &Waker) -> Option<Work> {
        let mut queue = self.0.lock();
        let work = queue.work.pop_front();
        queue.task = work.is_none().then(|| task.clone());
        work
    }
}

/// A place for a call. Later calls use it again, so a call may be polled without a reason.
struct Slot {
    call: Option<BoxFuture<'static, ()>>,
    wake: Arc<SlotWake>,
    waker: Waker,
}

/// The waker of a slot. It puts the slot into the queue, unless it is there already.
struct SlotWake {
    number: usize,
    is_queued: AtomicBool,
    queue: CallQueue,
}

impl Wake for SlotWake {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::AcqRel) {
            self.queue.push(Work::Continue(self.number));
        }
    }
}

/// A connection together with its calls. Calls that are left when it is dropped are cancelled.
pub(crate) struct WithCalls<'a, C> {
    connection: Pin<&'a mut C>,
    queue: CallQueue,
    slots: Vec<Slot>,
    /// The numbers of the slots without a call.
    free: Vec<usize>,
    between_turns: Yield,
}

/// Why a turn ended although there may be work left.
enum TurnEnd<T> {
    ConnectionEnded(T),
    TimeIsUp,
}

impl<'a, C: Future> WithCalls<'a, C> {
    /// `connection` must add its calls to `queue`.
    pub(crate) fn new(connection: Pin<&'a mut C>, queue: CallQueue) -> Self {
        let mut new = Self {
            connection,
            queue,
            slots: Vec::new(),
            free: Vec::new(),
            between_turns: Yield::new(),
        };
        new.add_slot();
        new.slots[CONNECTION].waker.wake_by_ref();
        new
    }

    /// Returns the connection, which is polled again afterwards.
    pub(crate) fn connection(&mut self) -> Pin<&mut C> {
        self.slots[CONNECTION].waker.wake_by_ref();
        self.connection.as_mut()
    }

    fn add_slot(&mut self) -> usize {
        let number = self.slots.len();
        let wake = Arc::new(SlotWake {
            number,
            is_queued: AtomicBool::new(false),
            queue: self.queue.clone(),
        });
        self.slots.push(Slot {
            call: None,
            waker: Arc::clone(&wake).into(),
            wake,
        });
        number
    }

    /// Does the queued work for up to one [`TURN`]. Returns `Pending` when the queue is empty.
    fn run_turn(&mut self, cx: &Context<'_>) -> Poll<TurnEnd<C::Output>> {
        let end = clock::now() + TURN;
        while let Some(work) = self.queue.pop(cx.waker()) {
            let number = match work {
                Work::Begin(call) => {
                    let number = self.free.pop().unwrap_or_else(|| self.add_slot());
                    self.slots[number].call = Some(call);
                    number
                }
                Work::Continue(number) => number,
            };
            let Some(Slot { call, wake, waker }) = self.slots.get_mut(number) else {
                // The slot was woken after its call had ended, and has been freed.
                continue;
            };
            // This reads the flag too, so that it sees all that happened before the last wake.
            wake.is_queued.swap(false, Ordering::AcqRel);
            let own = &mut Context::from_waker(waker);
            if number == CONNECTION {
                if let Poll::Ready(ended) = self.connection.as_mut().poll(own) {
                    return Poll::Ready(TurnEnd::ConnectionEnded(ended));
                }
            } else if let Some(running) = call
                && running.as_mut().poll(own).is_ready()
            {
                *call = None;
                self.free.push(number);
            }
            if clock::now() >= end {
                return Poll::Ready(TurnEnd::TimeIsUp);
            }
        }

        let call_slots = self.slots.len() - 1;
        let has_no_calls = self.free.len() == call_slots;
        if has_no_calls && call_slots > IDLE_SLOTS_MAX {
            self.slots.truncate(CONNECTION + 1);
            self.slots.shrink_to_fit();
            self.free = Vec::new();
        }
        Poll::Pending
    }
}

impl<C: Future> Future for WithCalls<'_, C> {
    type Output = C::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<C::Output> {
        loop {
            ready!(self.between_turns.poll(cx));
            // A turn is limited by time. tokio's limit on the operations of a task would make each
            // further call of the turn return `Pending` without progress.
            let turn = unconstrained(poll_fn(|cx| self.run_turn(cx)));
            let end = ready!(pin!(turn).poll(cx));
            match end {
                TurnEnd::ConnectionEnded(output) => return Poll::Ready(output),
                TurnEnd::TimeIsUp => self.between_turns.begin(),
            }
        }
    }
}

impl<C> Drop for WithCalls<'_, C> {
    /// Empties the queue. Its calls refer to it, so they would never be freed otherwise.
    fn drop(&mut self) {
        let queued = std::mem::replace(
            &mut *self.queue.0.lock(),
            Queue {
                is_closed: true,
                ..Queue::default()
            },
        );
        drop(queued);
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn calls_run_beside_their_connection_and_end_with_it() {
        let queue = CallQueue::default();
        let (end, ended) = oneshot::channel();
        let (left, cancelled) = oneshot::channel::<()>();
        queue.add(async move {
            let _left = left;
            std::future::pending::<()>().await;
        });
        queue.add(async move {
            end.send(tokio::task::spawn_blocking(|| 7).await.unwrap())
                .unwrap();
        });
        assert_eq!(WithCalls::new(pin!(ended), queue.clone()).await, Ok(7));
        cancelled.await.unwrap_err();
        let (late, refused) = oneshot::channel::<()>();
        queue.add(async move { late.send(()).unwrap() });
        refused.await.unwrap_err();
    }

    #[tokio::test]
    async fn connection_that_always_has_work_lets_other_tasks_run() {
        let queue = CallQueue::default();
        let (end, ended) = oneshot::channel();
        queue.add(poll_fn(|cx| {
            cx.waker().wake_by_ref();
            Poll::Pending
        }));
        tokio::spawn(async move { end.send(()) });
        WithCalls::new(pin!(ended), queue).await.unwrap();
    }
}
