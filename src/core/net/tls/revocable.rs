//! Ends an open connection when the certificate of its other side is revoked.
//!
//! A port keeps its newest lists in [`Revocations`], and wakes its connections when they change. Each
//! connection then checks its own certificates, and fails all further reads and writes.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::oneshot,
};
use tokio_rustls::TlsStream;

use super::{handshake_error::RuleViolation, revoked::Revoked};

/// The revocation lists that are in force for the connections of one port.
#[derive(Debug, Default)]
pub(crate) struct Revocations(Mutex<InForce>);

#[derive(Debug, Default)]
struct InForce {
    revoked: Arc<Revoked>,
    /// One for each connection. Dropping it wakes the connection.
    subscribers: Vec<oneshot::Sender<()>>,
}

impl Revocations {
    /// Puts new lists into force.
    pub(crate) fn replace(&self, revoked: Arc<Revoked>) {
        let subscribers = Vec::new();
        *self.0.lock() = InForce {
            revoked,
            subscribers,
        };
    }

    /// Returns the lists, and a future that ends when they are replaced.
    fn subscribe(&self) -> (Arc<Revoked>, oneshot::Receiver<()>) {
        let (sender, replaced) = oneshot::channel();
        let InForce {
            revoked,
            subscribers,
        } = &mut *self.0.lock();
        if subscribers.len() == subscribers.capacity() {
            // Half of the capacity is free afterwards, so the cost per connection is constant.
            subscribers.retain(|subscriber| !subscriber.is_closed());
            subscribers.reserve(subscribers.len());
        }
        subscribers.push(sender);
        (Arc::clone(revoked), replaced)
    }
}

/// A TLS connection that follows the revocation lists of its port.
#[derive(Debug)]
pub struct Revocable<S> {
    pub(super) tls: TlsStream<S>,
    /// `None` if the port has no lists.
    revocations: Option<Arc<Revocations>>,
    /// Ends when the lists change. `None` while the present lists have not accepted the connection.
    replaced: Option<oneshot::Receiver<()>>,
}

impl<S> Revocable<S> {
    /// Wraps a connection. Its first use checks it again, because the lists may have changed during
    /// the handshake.
    pub(super) fn new(tls: TlsStream<S>, revocations: Option<Arc<Revocations>>) -> Self {
        Self {
            tls,
            revocations,
            replaced: None,
        }
    }

    /// Fails if a certificate of the other side is revoked. Wakes the task when the lists change.
    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let Some(revocations) = &self.revocations else {
            return Ok(());
        };
        loop {
            if let Some(replaced) = &mut self.replaced
                && Pin::new(replaced).poll(cx).is_pending()
            {
                return Ok(());
            }
            self.replaced = None;
            let (revoked, replaced) = revocations.subscribe();
            let chain = self.tls.get_ref().1.peer_certificates();
            if let Some(serial) = revoked.find_revoked(chain.unwrap_or_default().iter()) {
                tracing::warn!(serial, "ended a connection whose certificate is revoked");
                let violation = RuleViolation::Revoked { serial };
                return Err(io::Error::new(io::ErrorKind::ConnectionAborted, violation));
            }
            self.replaced = Some(replaced);
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Revocable<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.tls).poll_read(cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Revocable<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(cx)?;
        Pin::new(&mut self.tls).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[io::IoSlice],
    ) -> Poll<io::Result<usize>> {
        self.check(cx)?;
        Pin::new(&mut self.tls).poll_write_vectored(cx, data)
    }

    fn is_write_vectored(&self) -> bool {
        self.tls.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.tls).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.tls).poll_shutdown(cx)
    }
}
