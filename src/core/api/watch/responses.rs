//! Sends the responses of a watch stream, as fast as its client reads them.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use tokio::{
    task::AbortHandle,
    time::{Sleep, sleep},
};
use tokio_stream::Stream;
use tonic::Status;

use super::message::WatchMessage;
use crate::{
    listener::limits::connections::ConnectionUsage,
    server::{ServerHandle, watch::stream::WatchResponses},
};

/// How often a stream checks whether its connection is still congested.
const CONGESTION_PAUSE: Duration = Duration::from_millis(100);

/// The responses of a stream.
pub(crate) struct ResponseStream {
    server: ServerHandle,
    responses: WatchResponses,
    /// Remaining fragments of the current response.
    pieces: VecDeque<WatchMessage>,
    task: AbortHandle,
    usage: Option<Arc<ConnectionUsage>>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl ResponseStream {
    /// Creates the stream. When it is dropped, it aborts `task`, which reads the requests.
    pub(super) fn new(
        server: ServerHandle,
        responses: WatchResponses,
        task: AbortHandle,
        usage: Option<Arc<ConnectionUsage>>,
    ) -> Self {
        Self {
            server,
            responses,
            pieces: VecDeque::new(),
            task,
            usage,
            pause: None,
        }
    }

    /// Waits while the connection is congested. Each of its streams would buffer more events
    /// otherwise.
    fn poll_connection(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self
            .usage
            .as_ref()
            .is_some_and(|usage| usage.is_congested())
        {
            let pause = self
                .pause
                .get_or_insert_with(|| Box::pin(sleep(CONGESTION_PAUSE)));
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        Poll::Ready(())
    }
}

impl Stream for ResponseStream {
    type Item = Result<WatchMessage, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if let Some(piece) = self.pieces.pop_front() {
            return Poll::Ready(Some(Ok(piece)));
        }
        ready!(self.poll_connection(cx));
        let delivery = match ready!(self.responses.poll_next(cx)) {
            Ok(delivery) => delivery,
            Err(status) => return Poll::Ready(Some(Err(status))),
        };
        let may_fragment = delivery.may_fragment;
        let message = WatchMessage::new(self.server.header(), delivery);
        if !may_fragment {
            return Poll::Ready(Some(Ok(message)));
        }
        self.pieces = message
            .pieces(self.server.limits.message_bytes_max())
            .into();
        Poll::Ready(self.pieces.pop_front().map(Ok))
    }
}

impl Drop for ResponseStream {
    fn drop(&mut self) {
        self.task.abort();
    }
}
