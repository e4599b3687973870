//! Incoming TLS handshakes, with limits against clients that do not complete them.
//!
//! A connection is *half open* until the client has shown which protocol it uses. Opening many such
//! connections costs an attacker nothing. Therefore:
//!
//! - each handshake has a time limit
//! - the number of half-open connections is limited; a new connection closes the oldest one
//! - the CPU-intensive steps run one at a time, and other tasks run between them, so a flood of
//!   real handshakes slows down handshakes but not requests

use std::{
    collections::BTreeMap,
    future::poll_fn,
    io,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll},
    time::Duration,
};

use parking_lot::Mutex;
use rustls::{ServerConfig, server::Acceptor};
use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};
use tokio_rustls::{LazyConfigAcceptor, server::TlsStream};

use super::{
    handshake_error::explain,
    server::ServerTls,
    stream::{Socket, Stream},
};
use crate::early_response::linger;

/// Time limit of a handshake. Source: etcd 3.7, `client/pkg/transport/listener_tls.go`.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit for half-open connections on the client port; it is lower if file descriptors are scarce.
/// After a restart, thousands of clients connect at once. With a lower limit they would close each
/// other's connections again and again.
pub const HALF_OPEN_MAX: usize = 8192;
/// Handshake steps that run at the same time.
const CONCURRENT_STEPS: usize = 1;
/// After a failed handshake, how long the client is still read from, so that it receives the alert.
/// In TLS 1.3 a client has finished its handshake before it is rejected, and may have sent a request.
const LINGER: Duration = Duration::from_secs(1);
/// First byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 0x16;

/// Limits shared by the handshakes of several listeners.
pub struct Handshakes {
    half_open: Mutex<HalfOpenTable>,
    half_open_max: usize,
    steps: Semaphore,
    within: Duration,
}

/// Half-open connections by age. Dropping a sender closes the connection.
#[derive(Default)]
struct HalfOpenTable {
    next: u64,
    open: BTreeMap<u64, oneshot::Sender<()>>,
}

/// A connection whose protocol is not known yet.
pub struct HalfOpen {
    all: Weak<Handshakes>,
    id: u64,
    evicted: oneshot::Receiver<()>,
}

/// Why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error("tls: no handshake within {0:?}")]
    TimedOut(Duration),
    /// It was the oldest of too many half-open connections.
    #[error("there were too many unfinished handshakes, and this one was the oldest")]
    Evicted,
    /// The client closed the connection before it sent a byte, or reset it.
    #[error("the client disconnected")]
    Gone,
    #[error("{}", explain(.0))]
    Failed(io::Error),
}

impl Handshakes {
    /// Allows `half_open_max` half-open connections, but at least one. Each handshake must end
    /// `within` this time.
    pub fn new(half_open_max: usize, within: Duration) -> Arc<Self> {
        Arc::new(Self {
            half_open: Mutex::default(),
            half_open_max: half_open_max.max(1),
            steps: Semaphore::new(CONCURRENT_STEPS),
            within,
        })
    }

    /// Counts a new connection as half open until the returned guard is dropped.
    pub fn begin(self: &Arc<Self>) -> HalfOpen {
        let (keep, evicted) = oneshot::channel();
        let mut table = self.half_open.lock();
        let id = table.next;
        table.next += 1;
        if table.open.len() >= self.half_open_max {
            table.open.pop_first();
        }
        table.open.insert(id, keep);
        HalfOpen {
            all: Arc::downgrade(self),
            id,
            evicted,
        }
    }

    /// Completes the TLS handshake. With `plain`, a connection that does not begin with TLS is
    /// accepted as it is.
    ///
    /// # Errors
    /// [`HandshakeError::TimedOut`] after the time limit, [`HandshakeError::Evicted`] if a newer
    /// connection needs the slot, and [`HandshakeError::Gone`] if the client disconnects.
    /// [`HandshakeError::Failed`] for any other failure, such as a rejected certificate.
    pub async fn open(
        &self,
        half_open: &mut HalfOpen,
        socket: Socket,
        plain: bool,
        tls: &ServerTls,
        config: impl FnOnce(&ServerTls) -> Arc<ServerConfig>,
    ) -> Result<Stream, HandshakeError> {
        let handshake = half_open.unless_evicted(self.negotiate(socket, plain, tls, config));
        match timeout(self.within, handshake).await {
            Ok(Some(opened)) => opened,
            Ok(None) => Err(HandshakeError::Evicted),
            Err(_) => Err(HandshakeError::TimedOut(self.within)),
        }
    }

    /// Runs the TLS handshake. If `plain` is set, a TCP client without TLS is accepted too.
    async fn negotiate(
        &self,
        socket: Socket,
        plain: bool,
        tls: &ServerTls,
        config: impl FnOnce(&ServerTls) -> Arc<ServerConfig>,
    ) -> Result<Stream, HandshakeError> {
        if let Socket::Tcp(stream) = &socket {
            let mut first = [0];
            match stream.peek(&mut first).await {
                Ok(1) if first[0] != TLS_HANDSHAKE && plain => return Ok(Stream::Plain(socket)),
                Ok(1) => {}
                Ok(_) | Err(_) => return Err(HandshakeError::Gone),
            }
        }
        match self.tls_handshake(socket, || config(tls)).await {
            Ok(stream) => Ok(Stream::secured(stream.into(), tls.revocations.clone())),
            Err(error) if is_gone(&error) => Err(HandshakeError::Gone),
            Err(error) => Err(HandshakeError::Failed(error)),
        }
    }

    async fn tls_handshake(
        &self,
        io: Socket,
        config: impl FnOnce() -> Arc<ServerConfig>,
    ) -> io::Result<TlsStream<Socket>> {
        let started = LazyConfigAcceptor::new(Acceptor::default(), io).await?;
        let mut rest = Box::pin(started.into_stream(config()).into_fallible());
        loop {
            let step = self.steps.acquire().await.map_err(io::Error::other)?;
            let done = poll_fn(|cx| Poll::Ready(rest.as_mut().poll(cx))).await;
            drop(step);
            match done {
                Poll::Ready(Ok(stream)) => return Ok(stream),
                Poll::Ready(Err((error, io))) => {
                    linger(io, LINGER).await;
                    return Err(error);
                }
                Poll::Pending => {}
            }
            // The poll above has registered this task's waker with the socket. So yield until the
            // socket is ready.
            let mut is_awake = false;
            poll_fn(|_| {
                if std::mem::replace(&mut is_awake, true) {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
            .await;
        }
    }
}

fn is_gone(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset};
    matches!(
        error.kind(),
        BrokenPipe | ConnectionAborted | ConnectionReset
    )
}

impl HalfOpen {
    /// Returns `Ready` when the connection must be closed in favour of a newer one.
    pub fn poll_evicted(&mut self, context: &mut Context<'_>) -> Poll<()> {
        Pin::new(&mut self.evicted).poll(context).map(drop)
    }

    /// Runs `work`. Returns `None` if the connection must be closed before it is done.
    pub async fn unless_evicted<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            done = work => Some(done),
            _ = &mut self.evicted => None,
        }
    }
}

impl Drop for HalfOpen {
    fn drop(&mut self) {
        if let Some(all) = self.all.upgrade() {
            all.half_open.lock().open.remove(&self.id);
        }
    }
}
