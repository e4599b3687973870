//! Detects dead connections: a connection fails when no byte has arrived on it for too long.
//!
//! HTTP/2 pings alone are not enough. On a slow line, the response to a ping waits behind all data
//! that was sent before it. So pings only make sure that the peer sends something, and any byte
//! counts.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::Sleep,
};

use crate::clock;

/// Timeout of HTTP/2 for its own pings. It is so long that [`IdleTimer`] always expires first.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// Measures for how long nothing has arrived.
pub(crate) struct IdleTimer {
    limit: Duration,
    last_received: Instant,
    sleep: Pin<Box<Sleep>>,
}

impl IdleTimer {
    pub(crate) fn new(limit: Duration) -> Self {
        Self { limit, last_received: clock::now(), sleep: Box::pin(tokio::time::sleep(limit)) }
    }

    /// Call this when data has arrived.
    pub(crate) fn reset(&mut self) {
        self.last_received = clock::now();
    }

    /// Ready when nothing has arrived for longer than the limit.
    pub(crate) fn poll_expired(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while self.sleep.as_mut().poll(context).is_ready() {
            let until = self.last_received + self.limit;
            if until <= clock::now() {
                return Poll::Ready(());
            }
            self.sleep.as_mut().reset(until.into());
        }
        Poll::Pending
    }
}

/// Counts the requests of a connection during which its caller sends nothing, as in etcd's streams.
#[derive(Clone, Default)]
#[expect(clippy::redundant_allocation, reason = "the inner one counts requests, and not clones")]
pub(crate) struct LongRequests(Arc<Arc<()>>);

impl LongRequests {
    /// Keeps the connection open until the result is dropped.
    pub(crate) fn begin(&self) -> Arc<()> {
        Arc::clone(&*self.0)
    }
}

/// A connection on which reading fails when no data arrives for too long.
pub(crate) struct IdleTimeout<S> {
    io: S,
    idle_timer: IdleTimer,
    pub long_requests: LongRequests,
}

impl<S> IdleTimeout<S> {
    pub(crate) fn new(io: S, limit: Duration) -> Self {
        Self { io, idle_timer: IdleTimer::new(limit), long_requests: LongRequests::default() }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for IdleTimeout<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        let read = Pin::new(&mut this.io).poll_read(context, buffer);
        if buffer.filled().len() > before || Arc::strong_count(&*this.long_requests.0) > 1 {
            this.idle_timer.reset();
        }
        if read.is_pending() && this.idle_timer.poll_expired(context).is_ready() {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the peer stopped sending data")));
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for IdleTimeout<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().io).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().io).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().io).poll_shutdown(context)
    }
}
