//! Sends the responses of a watch stream, as fast as its client reads them.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use futures_util::{FutureExt, future::BoxFuture};
use quorate_listener::limits::connections::ConnectionUsage;
use quorate_server::{Account, Phase, ServerHandle, watch::stream::WatchResponses};
use quorate_watch::{Delivery, Notice};
use tokio::{task::AbortHandle, time::sleep};
use tokio_stream::Stream;
use tonic::Status;

use super::message::WatchMessage;
use crate::grpc::{streaming::StreamMessage, watch_permission::WatchPermission};

/// How often a stream checks whether its connection is still congested.
const CONGESTION_PAUSE: Duration = Duration::from_millis(100);

/// More bytes of events are reported as activity at once.
const UNREPORTED_BYTES_MAX: usize = 64 * 1024;

/// The extension of a request whose responses are converted to JSON.
#[derive(Clone, Copy, Debug)]
pub struct BecomesJson {
    /// Larger responses wait for their conversion, and count as [`Phase::Json`] meanwhile.
    pub immediate_bytes_max: usize,
}

/// The responses of a stream.
pub(crate) struct ResponseStream {
    server: ServerHandle,
    responses: WatchResponses,
    /// The current response if it waits for memory, or its remaining fragments.
    pieces: VecDeque<WatchMessage>,
    task: AbortHandle,
    memory: Arc<Account>,
    /// `None` for a stream inside this process.
    client: Option<Arc<ConnectionUsage>>,
    /// The key and the bytes of the events that are not reported as activity yet.
    unreported_key: Vec<u8>,
    unreported_bytes: usize,
    permission: Arc<WatchPermission>,
    json: Option<BecomesJson>,
    pause: Option<BoxFuture<'static, ()>>,
    /// The queue has refused events for lack of memory, and the hub waits for a notification.
    must_resume: bool,
}

impl ResponseStream {
    /// Creates the stream. When it is dropped, it aborts `task`, which reads the requests.
    pub(super) fn new(
        server: ServerHandle,
        responses: WatchResponses,
        task: AbortHandle,
        memory: Arc<Account>,
        client: Option<Arc<ConnectionUsage>>,
        permission: Arc<WatchPermission>,
        json: Option<BecomesJson>,
    ) -> Self {
        Self {
            server,
            responses,
            pieces: VecDeque::new(),
            task,
            memory,
            client,
            unreported_key: Vec::new(),
            unreported_bytes: 0,
            permission,
            json,
            pause: None,
            must_resume: false,
        }
    }

    /// Waits until the connection may take `bytes` more. Each of its streams would buffer more
    /// events otherwise. It reserves nothing, because a stream that is not read is not polled.
    fn poll_memory(&mut self, phase: Phase, bytes: usize, cx: &mut Context<'_>) -> Poll<()> {
        while !self.memory.may_take(phase, bytes) {
            let pause = self
                .pause
                .get_or_insert_with(|| pause(Arc::clone(&self.memory), phase).boxed());
            ready!(pause.poll_unpin(cx));
            self.pause = None;
        }
        self.pause = None;
        Poll::Ready(())
    }

    /// Waits until there is memory for a copy of a response with this many bytes.
    fn poll_memory_for_response(&mut self, bytes: usize, cx: &mut Context<'_>) -> Poll<()> {
        if self
            .json
            .is_some_and(|json| bytes > json.immediate_bytes_max)
        {
            ready!(self.poll_memory(Phase::Json, bytes, cx));
        }
        self.poll_memory(Phase::Unread, bytes, cx)
    }

    /// Counts the events of a response for `quorate top`. Events in a row with the same key are
    /// reported together, because a report costs as much as a small response.
    fn count(&mut self, delivery: &Delivery) {
        if self.server.metrics.activity.is_observed()
            && let Notice::Events(events) = &delivery.notice
        {
            events.visit_keys(|key, bytes| {
                // The record of activity keeps no more of a key.
                let key = &key[..key.len().min(256)];
                if key != self.unreported_key || self.unreported_bytes > UNREPORTED_BYTES_MAX {
                    self.report();
                    key.clone_into(&mut self.unreported_key);
                }
                self.unreported_bytes += bytes;
            });
        }
    }

    fn report(&mut self) {
        if self.unreported_bytes > 0
            && let Some(client) = &self.client
        {
            let bytes = std::mem::take(&mut self.unreported_bytes);
            let activity = &self.server.metrics.activity;
            let user = self.permission.user();
            activity.events(client.client.name_as(&user), &self.unreported_key, bytes);
        }
    }

    /// Asks for refused events again, as soon as the connection may hold them.
    fn resume_refused(&mut self, cx: &mut Context<'_>) {
        self.must_resume |= self.responses.queue().take_refusal();
        if self.must_resume && self.poll_memory(Phase::Result, usize::MAX, cx).is_ready() {
            self.must_resume = false;
            self.responses.resume();
        }
    }
}

/// Waits before a stream checks its memory again. A conversion to JSON and a client that reads are
/// much faster than the pause, so they wake the stream that has waited longest.
async fn pause(memory: Arc<Account>, phase: Phase) {
    tokio::select! {
        biased;
        () = memory.budget.converted.notified(), if phase == Phase::Json => {}
        () = memory.response_read.notified(), if phase != Phase::Json => {}
        () = sleep(CONGESTION_PAUSE) => {}
    }
}

impl Stream for ResponseStream {
    type Item = Result<WatchMessage, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.pieces.is_empty() {
            // A response that waits here counts for no limit, so it stays in its queue if possible.
            let bytes = self.responses.queue().next_event_bytes();
            ready!(self.poll_memory_for_response(bytes, cx));
            let Poll::Ready(mut delivery) = self.responses.poll_next(cx)? else {
                self.report();
                self.resume_refused(cx);
                return Poll::Pending;
            };
            self.permission
                .check_delivery(&self.server, &mut delivery)?;
            self.count(&delivery);
            if let Notice::TooLarge { revision } = delivery.notice {
                tracing::warn!(
                    revision,
                    "canceled a watcher as compacted, because the events of one revision need too \
                     much memory; delete large ranges in parts"
                );
            }
            let may_fragment = delivery.may_fragment;
            let message = WatchMessage::new(self.server.header(), delivery);
            if may_fragment {
                self.pieces = message
                    .pieces(self.server.config.message_bytes_max())
                    .into();
            } else if self.memory.may_take(Phase::Unread, usize::MAX) {
                return Poll::Ready(Some(Ok(message.charged_to(&self.memory))));
            } else {
                self.pieces.push_back(message);
            }
        }
        let bytes = self.pieces.front().map_or(0, WatchMessage::bytes);
        ready!(self.poll_memory_for_response(bytes, cx));
        let next = self.pieces.pop_front();
        Poll::Ready(next.map(|message| Ok(message.charged_to(&self.memory))))
    }
}

impl Drop for ResponseStream {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
mod tests {
    use quorate_server::MemoryBudget;

    use super::*;

    /// Regression: a client that had filled its share got one response for each pause, however
    /// fast it read. This test never yields, so no timer fires.
    #[tokio::test]
    async fn each_response_that_is_read_ends_the_pause_of_one_stream() {
        let memory = MemoryBudget::with_limits(0, 4 << 20).account();
        let response = memory.charge(Phase::Unread, 2 << 20);
        let mut pauses = [(); 2].map(|()| pause(memory.clone(), Phase::Unread).boxed());
        let has_ended = |pause: &mut BoxFuture<'_, ()>| pause.now_or_never().is_some();
        assert_eq!(pauses.each_mut().map(has_ended), [false, false]);
        drop(response);
        assert_eq!(pauses.each_mut().map(has_ended), [true, false]);
    }
}
