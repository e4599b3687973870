//! Handles the end of an HTTP/1 client's input, which is the only sign that the client has left.
//!
//! hyper drops its call when it reads that end, and does not read at all while it holds bytes behind
//! the request. Its setting `half_close` would never notice that a client has left. So:
//!
//! - The end is hidden from hyper until the responses of short calls are sent.
//! - While hyper does not read, the connection reads ahead to find the end.
//! - After a freeze of the member, a write waits for an end that may be on its way.

use std::{
    io,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{BufMut, BytesMut};
use quorate_runtime::clock::now;
use quorate_server::consensus::freezes::Confirmation;
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    time::{Sleep, sleep},
};
use tokio_util::sync::CancellationToken;

use crate::{counter::Counter, http1_body::OpenBodies};

/// Time for a response after the client has closed its sending side. It is above the default
/// request timeout.
const HALF_CLOSED_MAX: Duration = Duration::from_secs(10);
/// The most that is read ahead. An end behind further bytes is found only after the call.
const READ_AHEAD_BYTES_MAX: usize = 4096;
/// How long after a request the end of the input may arrive, if both have waited for a thaw.
const END_DELAY_MAX: Duration = Duration::from_millis(50);

/// What an HTTP/1 connection shares with its calls.
#[derive(Clone, Default)]
pub(super) struct Http1Calls {
    /// The calls that are answered even if the client stops sending.
    pub short: Counter,
    /// The calls that may wait without a limit. They end with the input.
    pub waiting: Counter,
    /// The requests whose handlers have not read their whole body.
    pub open_bodies: OpenBodies,
    /// Cancelled when the input has ended, even if hyper has not read all of it.
    pub input_ended: CancellationToken,
    /// Cancelled when hyper has read all of the input.
    pub input_consumed: CancellationToken,
    /// Whether more bytes follow the present request than are read ahead.
    pub is_end_hidden: Arc<AtomicBool>,
}

impl Http1Calls {
    /// Confirms the connection on request, if its input does not end. It never returns.
    ///
    /// HTTP/1 has no ping. So a client counts as gone if its further requests may hide the end.
    pub(super) async fn confirm_open_input(&self, confirmation: &Confirmation) -> ! {
        loop {
            confirmation.requested().await;
            let began = now();
            sleep(END_DELAY_MAX).await;
            if self.is_end_hidden.load(Ordering::Relaxed) {
                self.input_ended.cancel();
            }
            if !self.input_ended.is_cancelled() {
                confirmation.advance(began);
            }
        }
    }
}

/// The state of one connection.
pub(super) struct InputEnd {
    calls: Http1Calls,
    /// Bytes that were read ahead, and that hyper gets next.
    pub ahead: BytesMut,
    pub has_unflushed: bool,
    /// Set when the end is first hidden.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl InputEnd {
    pub(super) fn new(calls: Http1Calls) -> Self {
        Self {
            calls,
            ahead: BytesMut::new(),
            has_unflushed: false,
            deadline: None,
        }
    }

    /// Notes that hyper's read has reached the end. Returns `Ready` when hyper may see it.
    pub(super) fn poll_reveal(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.calls.short.get() == 0 && !self.has_unflushed {
            return Poll::Ready(());
        }
        self.calls.input_ended.cancel();
        self.calls.input_consumed.cancel();
        self.deadline
            .get_or_insert_with(|| Box::pin(sleep(HALF_CLOSED_MAX)))
            .as_mut()
            .poll(cx)
    }

    pub(super) fn note_flush(&mut self, cx: &Context<'_>) {
        self.has_unflushed = false;
        if self.calls.short.get() == 0 && self.deadline.take().is_some() {
            cx.waker().wake_by_ref();
        }
    }

    /// Looks for the end behind a request that has arrived completely.
    ///
    /// # Errors
    /// The client of a waiting call has left, so the connection must close.
    pub(super) fn search(
        &mut self,
        io: &mut (impl AsyncRead + Unpin),
        cx: &mut Context<'_>,
    ) -> io::Result<()> {
        let has_short_call = self.calls.short.get() > 0;
        let has_call = has_short_call || self.calls.waiting.get() > 0;
        let has_whole_request = has_call && self.calls.open_bodies.poll_none(cx).is_ready();
        let has_ended = has_whole_request && self.read_ahead(io, cx).is_ready();
        let is_full = self.ahead.len() >= READ_AHEAD_BYTES_MAX;
        self.calls.is_end_hidden.store(is_full, Ordering::Relaxed);
        if !has_ended {
            return Ok(());
        }
        self.calls.input_ended.cancel();
        if has_short_call {
            Ok(())
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// Returns `Ready` if the input ends or fails within [`READ_AHEAD_BYTES_MAX`].
    fn read_ahead(&mut self, io: &mut (impl AsyncRead + Unpin), cx: &mut Context<'_>) -> Poll<()> {
        while self.ahead.len() < READ_AHEAD_BYTES_MAX {
            let free_bytes = READ_AHEAD_BYTES_MAX - self.ahead.len();
            let mut buffer = (&mut self.ahead).limit(free_bytes);
            if let Ok(0) | Err(_) = ready!(pin!(io.read_buf(&mut buffer)).poll(cx)) {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}
