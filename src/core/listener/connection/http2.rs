//! Serves an HTTP/2 connection with the `h2` library: begins its calls, and sends their responses.
//!
//! hyper, which serves HTTP/1, could do this too. But its layers above `h2` cost a fifth of a get.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use bytes::Buf;
use h2::{
    Ping, PingPong, Reason, SendStream,
    server::{Connection, SendResponse},
};
use http::{Request, Response};
use http_body::Body;
use parking_lot::Mutex;
use quorate_net::tls::Stream;
use quorate_runtime::clock::now;
use quorate_server::consensus::freezes::Confirmation;
use tokio::time::{sleep, sleep_until};

use super::{calls::CallQueue, socket::ClientStream};
use crate::{
    body::Incoming,
    limits::connections::{ConnectionUsage, UnreadData},
};

/// The most that a waiting call claims of the window of its connection: one frame.
const CLAIMED_BYTES_MAX: usize = 16 * 1024;

/// A connection as a future. It passes each request to `handle`, and adds the call to `calls`.
pub(super) struct Http2Connection<'a, H> {
    pub h2: Connection<&'a mut ClientStream<Stream>, UnreadData>,
    pub calls: CallQueue,
    pub handle: H,
}

impl<H> Unpin for Http2Connection<'_, H> {}

impl<H, F, B> Future for Http2Connection<'_, H>
where
    H: Fn(Request<Incoming>) -> F,
    F: Future<Output = Response<B>> + Send + Unpin + 'static,
    B: Body<Data = UnreadData> + Send + Unpin + 'static,
{
    type Output = Result<(), h2::Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        while let Some((request, respond)) = ready!(self.h2.poll_accept(cx)).transpose()? {
            let response = (self.handle)(request.map(Incoming::Http2));
            self.calls.add(Exchange::Handling(response, respond));
        }
        Poll::Ready(Ok(()))
    }
}

/// A call, from its request until its response is queued. It ends early if the client cancels it.
enum Exchange<F, B> {
    Handling(F, SendResponse<UnreadData>),
    Sending(Sending<B>),
}

impl<F, B> Future for Exchange<F, B>
where
    F: Future<Output = Response<B>> + Unpin,
    B: Body<Data = UnreadData> + Unpin,
{
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            let (response, respond) = match &mut *self {
                Self::Handling(response, respond) => (response, respond),
                // After an error the stream is gone, and the connection reports its own errors.
                Self::Sending(sending) => return sending.poll_send(cx).map(drop),
            };
            // This comes first. A member that was frozen reads a write together with its
            // cancellation, and the client may have made later writes elsewhere.
            if respond.poll_reset(cx).is_ready() {
                return Poll::Ready(());
            }
            let response = ready!(Pin::new(response).poll(cx));
            let (head, body) = response.into_parts();
            match respond.send_response(Response::from_parts(head, ()), body.is_end_stream()) {
                Ok(stream) if !body.is_end_stream() => {
                    *self = Self::Sending(Sending {
                        body,
                        stream,
                        next: UnreadData::default(),
                        is_first: true,
                    });
                }
                // A stream that is dropped without a response is reset.
                _ => return Poll::Ready(()),
            }
        }
    }
}

/// The body of a response that is being sent.
struct Sending<B> {
    body: B,
    stream: SendStream<UnreadData>,
    /// Data that waits until the client's flow-control window is open.
    next: UnreadData,
    /// Whether nothing is queued yet. Small data is then queued at once, since most responses have
    /// no more.
    is_first: bool,
}

impl<B: Body<Data = UnreadData> + Unpin> Sending<B> {
    /// Queues the frames of the body, until it ends or the client resets the stream.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), h2::Error>> {
        loop {
            while self.next.has_remaining() {
                let bytes = ready!(self.poll_sendable_bytes(cx))?;
                let data = self.next.split_to(bytes);
                self.is_first = false;
                let is_last = !self.next.has_remaining() && self.body.is_end_stream();
                self.stream.send_data(data, is_last)?;
                if is_last {
                    return Poll::Ready(Ok(()));
                }
            }
            let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
                return self.stream.poll_reset(cx).map_ok(drop);
            };
            match frame {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) if data.has_remaining() => self.next = data,
                    Ok(_empty) => {}
                    Err(frame) => {
                        let trailers = frame.into_trailers().unwrap_or_default();
                        return Poll::Ready(self.stream.send_trailers(trailers));
                    }
                },
                Some(Err(_)) => {
                    self.stream.send_reset(Reason::INTERNAL_ERROR);
                    return Poll::Ready(Ok(()));
                }
                None => return Poll::Ready(self.stream.send_data(UnreadData::default(), true)),
            }
        }
    }

    /// Waits for the client's flow-control window. Returns how much of `next` may be queued.
    ///
    /// h2 gives each update of the connection's window to the call that has claimed it first. So a
    /// call that waits claims little, or a large response would delay the renewals of leases.
    fn poll_sendable_bytes(&mut self, cx: &mut Context<'_>) -> Poll<Result<usize, h2::Error>> {
        let bytes = self.next.remaining();
        let is_small = bytes <= CLAIMED_BYTES_MAX;
        if is_small && self.is_first {
            return Poll::Ready(Ok(bytes));
        }
        self.stream.reserve_capacity(bytes.min(CLAIMED_BYTES_MAX));
        while self.stream.capacity() == 0 {
            let Some(capacity) = ready!(self.stream.poll_capacity(cx)) else {
                return Poll::Ready(Err(Reason::CANCEL.into()));
            };
            capacity?;
        }
        if is_small {
            return Poll::Ready(Ok(bytes));
        }
        // The other calls have had their turn, so this one takes what is left.
        self.stream.reserve_capacity(bytes);
        Poll::Ready(Ok(self.stream.capacity()))
    }
}

/// Sends a ping whenever a confirmation is requested. Its answer follows all cancellations that the
/// client has sent before. It never returns.
pub(super) async fn confirm_by_pings(
    mut pings: PingPong,
    usage: &Arc<ConnectionUsage>,
    calls: CallQueue,
) -> ! {
    loop {
        usage.confirmation.requested().await;
        let sent = now();
        // After an error, the connection ends and reports it.
        if pings.ping(Ping::opaque()).await.is_ok() {
            let usage = Arc::clone(usage);
            // The cancelled calls are in the queue by now, so they end first.
            calls.add(async move { usage.confirmation.advance(sent) });
        }
    }
}

/// Returns when the client has sent nothing for `interval`, and nothing within `timeout` after a
/// ping. If one of them is zero, it never returns. Source: gRPC for Go,
/// `keepalive.ServerParameters`.
pub(super) async fn wait_until_silent(
    pings: &Confirmation,
    last_read: Arc<Mutex<Instant>>,
    interval: Duration,
    timeout: Duration,
) {
    let last_read = || *last_read.lock();
    let sends_pings = !interval.is_zero() && !timeout.is_zero();
    while sends_pings && let Some(due) = last_read().checked_add(interval) {
        let before = last_read();
        sleep_until(due.into()).await;
        if last_read() == before {
            // If the answer to the last ping is missing, that is awaited instead.
            pings.request();
            let mut left = timeout;
            while last_read() == before {
                if left.is_zero() {
                    return;
                }
                // After an answer, the next ping may be due before the timeout.
                sleep(left.min(interval)).await;
                left = left.saturating_sub(interval);
            }
        }
    }
    std::future::pending::<()>().await;
}
