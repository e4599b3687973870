//! The bounded queue between the threads that send messages and the stream of one link.
//!
//! - Any thread may push. A push takes a short lock and never waits for the network.
//! - The stream takes all waiting messages as one batch whenever HTTP/2 has capacity. A fast peer
//!   gets small batches; for a slow peer the queue fills up.
//! - Only the newest stream of a link takes messages. The stream of a lost connection ends and
//!   takes none.
//! - While the link has no stream, the *return stream* takes the messages. It runs over a
//!   connection that the peer made.
//! - A large backlog waits for the link's next attempt to connect, which usually succeeds. On the
//!   return stream it would be overtaken by later appends on the link. The follower would reject
//!   those, and the leader would send the backlog again.
//! - When the link moves to a new route, its waiting appends are dropped. They would overtake those
//!   on the old route, and the leader sends both again.
//! - A return stream that is older than the link's last failure may be dead too. So what it has
//!   taken counts as lost when a new stream is open.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use parking_lot::Mutex;
use quorate_config::limits::COUNTED_BYTES_MAX;
use quorate_proto::peer as wire;
use tokio_stream::Stream;

use crate::{
    link_limits::{
        BATCH_BYTES_MAX, BATCH_MESSAGES_MAX, MESSAGE_BYTES_MAX, RETURN_BACKLOG_BYTES_MAX,
    },
    message_type::{APPEND, weight},
};

/// Messages that wait for one stream of one peer, oldest first.
pub(crate) struct Queue {
    messages_max: usize,
    bytes_max: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Each message with its weight in bytes.
    waiting: VecDeque<(usize, wire::Message)>,
    bytes: usize,
    /// Number of the stream that may take messages. [`Queue::attach`] increments it.
    stream: u64,
    /// Whether the current stream has taken messages, which may be lost if it breaks.
    taken: bool,
    /// Whether the link has its own stream.
    is_linked: bool,
    return_stream: ReturnStream,
    /// Whether a return stream has taken messages after the link had failed, or a move of the link
    /// has dropped appends.
    has_doubtful_messages: bool,
    /// A closed queue accepts and returns no messages.
    is_closed: bool,
    waker: Option<Waker>,
}

/// The newest stream over a connection that the peer made.
#[derive(Default)]
struct ReturnStream {
    number: u64,
    is_open: bool,
    /// Whether the link has failed since this stream was opened.
    link_has_failed: bool,
    taken: bool,
    waker: Option<Waker>,
}

/// Why a message was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PushError {
    /// The peer is too slow.
    #[error("the queue is full")]
    Full,
    /// The peer would refuse the message.
    #[error("message of {0} bytes exceeds the limit of {MESSAGE_BYTES_MAX}")]
    Oversized(usize),
}

impl Queue {
    /// Creates an empty queue. An empty queue accepts even a message larger than `bytes_max`.
    pub(crate) fn new(messages_max: usize, bytes_max: usize) -> Self {
        Self {
            messages_max,
            bytes_max,
            state: Mutex::default(),
        }
    }

    /// Appends a message without waking the stream; see [`Queue::wake`]. A closed queue drops the
    /// message silently.
    ///
    /// # Errors
    /// The message is dropped if the queue is full, or if the message is larger than any peer
    /// accepts.
    pub(crate) fn push(&self, message: wire::Message) -> Result<(), PushError> {
        let weight = weight(&message);
        if weight > MESSAGE_BYTES_MAX {
            return Err(PushError::Oversized(weight));
        }
        let mut state = self.state.lock();
        if state.is_closed {
            return Ok(());
        }
        // Raft repeats an append that takes long. The copies would occupy a slow link.
        if weight > BATCH_BYTES_MAX && state.has_same_append(&message) {
            return Ok(());
        }
        let weight = weight.min(COUNTED_BYTES_MAX);
        let is_full =
            state.waiting.len() >= self.messages_max || state.bytes + weight > self.bytes_max;
        if is_full && !state.waiting.is_empty() {
            return Err(PushError::Full);
        }
        state.bytes += weight;
        state.waiting.push_back((weight, message));
        Ok(())
    }

    /// Wakes the stream if messages wait. Call it once after several pushes, so that they leave in
    /// one batch.
    pub(crate) fn wake(&self) {
        let mut state = self.state.lock();
        let waker = if state.waiting.is_empty() {
            None
        } else {
            state.current_waker().take()
        };
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Creates a stream that takes from this queue. Any earlier one ends.
    pub(crate) fn attach(self: &Arc<Self>) -> Outgoing {
        let mut state = self.state.lock();
        if state.is_linked && state.taken {
            state.drop_appends();
        }
        state.stream += 1;
        state.taken = false;
        state.is_linked = true;
        let stream = state.stream;
        let earlier = state.waker.take();
        drop(state);
        if let Some(waker) = earlier {
            waker.wake();
        }
        Outgoing {
            queue: Arc::clone(self),
            stream,
            is_return: false,
        }
    }

    /// Creates a return stream, over a connection that the peer made. Any earlier return stream
    /// ends.
    pub(crate) fn attach_return(self: &Arc<Self>) -> Outgoing {
        let mut state = self.state.lock();
        let number = state.return_stream.number + 1;
        let earlier = std::mem::replace(
            &mut state.return_stream,
            ReturnStream {
                number,
                is_open: true,
                ..ReturnStream::default()
            },
        );
        drop(state);
        if let Some(waker) = earlier.waker {
            waker.wake();
        }
        Outgoing {
            queue: Arc::clone(self),
            stream: number,
            is_return: true,
        }
    }

    /// Ends the current stream. Waiting messages are dropped unless a return stream can take them.
    ///
    /// Returns whether messages were lost or may have been lost.
    pub(crate) fn detach(&self) -> bool {
        let mut state = self.state.lock();
        state.stream += 1;
        state.is_linked = false;
        state.return_stream.link_has_failed = true;
        let dropped = if state.return_stream.is_open {
            VecDeque::new()
        } else {
            state.clear()
        };
        let lost = state.taken || !dropped.is_empty();
        state.taken = false;
        let wakers = [state.waker.take(), state.return_stream.waker.take()];
        // Freeing the messages may take long, so the lock is released first.
        drop(state);
        drop(dropped);
        wakers.into_iter().flatten().for_each(Waker::wake);
        lost
    }

    /// Returns whether messages may have been lost since the last call: on a return stream that may
    /// be dead, or when the link moved.
    pub(crate) fn take_doubt(&self) -> bool {
        std::mem::take(&mut self.state.lock().has_doubtful_messages)
    }

    /// Ends the current stream and all later ones.
    pub(crate) fn close(&self) {
        {
            let mut state = self.state.lock();
            state.is_closed = true;
            state.return_stream.is_open = false;
        }
        self.detach();
    }
}

/// The receiving end of a [`Queue`]: the body of one request. It ends when a newer one is attached.
pub(crate) struct Outgoing {
    queue: Arc<Queue>,
    stream: u64,
    /// Whether this is a return stream.
    is_return: bool,
}

impl Outgoing {
    /// Returns whether no newer stream of the same kind exists.
    pub(crate) fn is_newest(&self) -> bool {
        self.is_newest_in(&self.queue.state.lock())
    }

    fn is_newest_in(&self, state: &State) -> bool {
        if self.is_return {
            self.stream == state.return_stream.number
        } else {
            self.stream == state.stream
        }
    }
}

impl Stream for Outgoing {
    type Item = wire::Batch;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<wire::Batch>> {
        let mut state = self.queue.state.lock();
        if state.is_closed || !self.is_newest_in(&state) {
            return Poll::Ready(None);
        }
        if state.waiting.is_empty() || (self.is_return && state.waits_for_link()) {
            let waker = if self.is_return {
                &mut state.return_stream.waker
            } else {
                &mut state.waker
            };
            *waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        if self.is_return {
            state.return_stream.taken = true;
            state.has_doubtful_messages |= state.return_stream.link_has_failed;
        } else {
            state.taken = true;
        }
        Poll::Ready(Some(state.take_batch()))
    }
}

impl Drop for Outgoing {
    fn drop(&mut self) {
        if !self.is_return {
            return;
        }
        let mut state = self.queue.state.lock();
        if state.return_stream.number != self.stream {
            return;
        }
        state.return_stream.is_open = false;
        if !state.is_linked {
            // The link reports the loss after its next attempt to connect.
            let dropped = state.clear();
            state.taken = state.return_stream.taken || !dropped.is_empty();
            drop(state);
            drop(dropped);
        }
    }
}

impl State {
    /// Whether `message` is an append, and the last waiting one with entries has the same entries.
    fn has_same_append(&self, message: &wire::Message) -> bool {
        let span = |of: &wire::Message| (of.r#type, of.term, of.index, of.entries.len());
        let mut waiting = self.waiting.iter().map(|(_, waiting)| waiting);
        let last = waiting.rfind(|waiting| !waiting.entries.is_empty());
        message.r#type == APPEND && last.map(span) == Some(span(message))
    }

    /// Whether the return stream must leave the waiting messages to the link's own stream.
    fn waits_for_link(&self) -> bool {
        self.is_linked
            || (self.bytes > RETURN_BACKLOG_BYTES_MAX && !self.return_stream.link_has_failed)
    }

    /// The waker of the stream that currently takes messages.
    fn current_waker(&mut self) -> &mut Option<Waker> {
        if self.is_linked || !self.return_stream.is_open {
            &mut self.waker
        } else {
            &mut self.return_stream.waker
        }
    }

    fn drop_appends(&mut self) {
        let before = self.waiting.len();
        self.waiting.retain(|(_, message)| message.r#type != APPEND);
        self.bytes = self.waiting.iter().map(|(weight, _)| weight).sum();
        self.has_doubtful_messages |= self.waiting.len() < before;
    }

    fn clear(&mut self) -> VecDeque<(usize, wire::Message)> {
        self.bytes = 0;
        std::mem::take(&mut self.waiting)
    }

    /// Removes the oldest messages, up to `BATCH_MESSAGES_MAX` and `BATCH_BYTES_MAX`. The first
    /// message is taken whatever its size.
    fn take_batch(&mut self) -> wire::Batch {
        let mut bytes = 0;
        let mut messages = Vec::with_capacity(self.waiting.len().min(BATCH_MESSAGES_MAX));
        while messages.len() < BATCH_MESSAGES_MAX {
            match self.waiting.front() {
                Some((weight, _)) if messages.is_empty() || bytes + weight <= BATCH_BYTES_MAX => {
                    bytes += weight;
                }
                _ => break,
            }
            messages.extend(self.waiting.pop_front().map(|(_, message)| message));
        }
        self.bytes -= bytes;
        assert!(
            !self.waiting.is_empty() || self.bytes == 0,
            "an empty queue holds no bytes"
        );
        wire::Batch {
            messages,
            ..Default::default()
        }
    }
}

#[cfg(test)]
mod tests;
