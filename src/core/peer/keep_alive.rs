//! Detects dead connections: a connection fails when no byte has arrived on it for too long.
//!
//! HTTP/2 pings alone are not enough. On a slow line, the response to a ping waits behind all data
//! that was sent before it. So pings only make sure that the peer sends something, and any byte
//! counts.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant},
};

use quorate_net::tls;
use quorate_runtime::clock;
use tokio::{
    io::{AsyncRead, ReadBuf},
    time::Sleep,
};

use crate::{
    link_limits::{
        KEEP_ALIVE_INTERVAL, KEEP_ALIVE_INTERVAL_REPLICATE, KEEP_ALIVE_TIMEOUT,
        KEEP_ALIVE_TIMEOUT_BULK,
    },
    message_type::Route,
};

/// Timeout of HTTP/2 for its own pings. It is so long that [`IdleTimeout`] always expires first.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// How the caller of a connection notices that it is dead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// How often a sign of life is due. Each costs about as much CPU time as a heartbeat.
    pub interval: Duration,
    /// How long nothing may arrive after a sign of life was due.
    pub timeout: Duration,
    /// Whether HTTP/2 must ask for signs of life.
    pub needs_pings: bool,
}

impl KeepAlive {
    /// For the stream of control messages, on which the peer sends an empty batch in each interval.
    pub(crate) const CONTROL: Self = Self {
        interval: KEEP_ALIVE_INTERVAL,
        timeout: KEEP_ALIVE_TIMEOUT,
        needs_pings: false,
    };
    /// For the stream of entries, likewise.
    const REPLICATE: Self = Self {
        interval: KEEP_ALIVE_INTERVAL_REPLICATE,
        ..Self::CONTROL
    };
    /// For a snapshot or a relayed call.
    pub(crate) const BULK_CALL: Self = Self {
        interval: KEEP_ALIVE_INTERVAL,
        timeout: KEEP_ALIVE_TIMEOUT_BULK,
        needs_pings: true,
    };

    /// Returns the rule for a stream of Raft messages.
    pub(crate) fn of(stream: Route) -> Self {
        if stream == Route::Replicate {
            Self::REPLICATE
        } else {
            Self::CONTROL
        }
    }
}

/// Counts the requests of a connection during which its caller sends nothing, as in etcd's streams.
#[derive(Clone, Default)]
pub(crate) struct LongRequests(Arc<AtomicUsize>);

/// A request that is counted until this is dropped.
pub(crate) struct LongRequest(Arc<AtomicUsize>);

impl LongRequests {
    /// Keeps the connection open until the result is dropped.
    pub(crate) fn begin(&self) -> LongRequest {
        self.0.fetch_add(1, Ordering::Relaxed);
        LongRequest(Arc::clone(&self.0))
    }

    fn is_any_open(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }
}

impl Drop for LongRequest {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A connection on which reading fails when no data arrives for too long.
pub(crate) struct IdleTimeout {
    io: tls::Stream,
    limit: Duration,
    last_received: Instant,
    sleep: Pin<Box<Sleep>>,
    pub long_requests: LongRequests,
}

impl IdleTimeout {
    pub(crate) fn new(io: tls::Stream, limit: Duration) -> Self {
        let sleep = Box::pin(tokio::time::sleep(limit));
        Self {
            io,
            limit,
            last_received: clock::now(),
            sleep,
            long_requests: LongRequests::default(),
        }
    }

    /// Ready when nothing has arrived for longer than the limit.
    fn poll_expired(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while self.sleep.as_mut().poll(context).is_ready() {
            let until = self.last_received + self.limit;
            let now = clock::now();
            if until <= now {
                return Poll::Ready(());
            }
            // An earlier check costs nothing if the thread wakes then anyway.
            let earliest = now + (until - now).saturating_sub(KEEP_ALIVE_INTERVAL);
            let check = clock::next_multiple(KEEP_ALIVE_INTERVAL, earliest).min(until);
            self.sleep.as_mut().reset(check.into());
        }
        Poll::Pending
    }
}

impl AsyncRead for IdleTimeout {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        let read = Pin::new(&mut this.io).poll_read(context, buffer);
        if buffer.filled().len() > before || this.long_requests.is_any_open() {
            this.last_received = clock::now();
        }
        if read.is_pending() && this.poll_expired(context).is_ready() {
            return Poll::Ready(Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "the peer stopped sending data",
            )));
        }
        read
    }
}

tls::forward_writes!(IdleTimeout, io in Self { io, .. });
