//! A listening socket with its TLS settings, and a connection that it has accepted.

use std::{
    fs, io,
    net::SocketAddr,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tokio::net::{TcpListener, UnixListener};

use super::refused::PortRefusals;
use crate::tls::{
    ServerTls, Socket, Stream,
    accept::{HalfOpen, HandshakeError, Handshakes},
    claimed_name::with_claimed_name,
};

/// A listening TCP or Unix socket. The last clone closes it, and removes the file of a Unix socket.
#[derive(Clone)]
pub struct Listener {
    socket: Arc<ListeningSocket>,
    /// The settings for TLS handshakes. `None` on a port without TLS.
    pub tls: Option<Arc<ServerTls>>,
    /// Whether a port with TLS also accepts connections without it.
    pub allows_plain: bool,
    /// Counts the handshakes that fail.
    pub refusals: PortRefusals,
}

enum ListeningSocket {
    Tcp(TcpListener),
    Unix(UnixListener),
}

/// A connection from which nothing has been read yet.
pub struct Accepted {
    /// The connection.
    pub socket: Socket,
    /// The address of the other side. `None` for a Unix socket.
    pub remote: Option<SocketAddr>,
    /// The TLS settings of the listener.
    pub tls: Option<Arc<ServerTls>>,
    /// That of the listener.
    pub refusals: PortRefusals,
    allows_plain: bool,
}

/// The versions of HTTP that a TLS handshake offers.
#[derive(Clone, Copy, Debug)]
pub enum Offer {
    /// Both versions. A client that speaks both gets HTTP/1.1.
    Http1First,
    /// Only HTTP/2.
    Http2,
    /// HTTP/1.1 and HTTP/2.
    Both,
}

impl From<TcpListener> for Listener {
    fn from(listener: TcpListener) -> Self {
        Self::new(ListeningSocket::Tcp(listener))
    }
}

impl From<UnixListener> for Listener {
    fn from(listener: UnixListener) -> Self {
        Self::new(ListeningSocket::Unix(listener))
    }
}

impl Listener {
    fn new(socket: ListeningSocket) -> Self {
        Self {
            socket: Arc::new(socket),
            tls: None,
            allows_plain: false,
            refusals: PortRefusals::default(),
        }
    }

    /// Returns the bound TCP address, or `None` for a Unix socket.
    pub fn local_addr(&self) -> Option<SocketAddr> {
        match &*self.socket {
            ListeningSocket::Tcp(listener) => listener.local_addr().ok(),
            ListeningSocket::Unix(_) => None,
        }
    }

    pub(super) fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<Accepted>> {
        let accepted = |socket, remote| Accepted {
            socket,
            remote,
            tls: self.tls.clone(),
            refusals: self.refusals.clone(),
            allows_plain: self.allows_plain,
        };
        match &*self.socket {
            ListeningSocket::Tcp(listener) => {
                let (stream, mut remote) = ready!(listener.poll_accept(cx))?;
                // A socket for both families shows 10.0.0.1 as ::ffff:10.0.0.1.
                remote.set_ip(remote.ip().to_canonical());
                Poll::Ready(Ok(accepted(Socket::Tcp(stream), Some(remote))))
            }
            ListeningSocket::Unix(listener) => {
                let (stream, _) = ready!(listener.poll_accept(cx))?;
                Poll::Ready(Ok(accepted(Socket::Unix(stream), None)))
            }
        }
    }
}

impl Drop for ListeningSocket {
    fn drop(&mut self) {
        if let Self::Unix(listener) = self
            && let Ok(address) = listener.local_addr()
            && let Some(path) = address.as_pathname()
        {
            // If this fails, the next start detects the stale file and replaces it.
            drop(fs::remove_file(path));
        }
    }
}

impl Accepted {
    /// Sets the TCP options for a client, and moves the socket to the current runtime.
    ///
    /// # Errors
    /// The connection is already broken.
    pub fn prepare(mut self) -> io::Result<Self> {
        self.socket.set_nodelay()?;
        self.socket.set_keepalive()?;
        self.socket = self.socket.into_this_runtime()?;
        Ok(self)
    }

    /// Does the TLS handshake if the listener has TLS, and counts a refusal.
    ///
    /// # Errors
    /// The handshake failed, or reached a limit of `handshakes`.
    pub async fn handshake(
        self,
        handshakes: &Handshakes,
        half_open: &mut HalfOpen,
        offer: Offer,
    ) -> Result<Stream, HandshakeError> {
        let Some(tls) = self.tls else {
            return Ok(Stream::Plain(self.socket));
        };
        let config = |tls: &ServerTls| match offer {
            Offer::Both => tls.both(),
            Offer::Http2 => tls.http_2(),
            Offer::Http1First => {
                let mut config = Arc::unwrap_or_clone(tls.both());
                config.alpn_protocols.sort_by_key(|name| name == b"h2");
                Arc::new(config)
            }
        };
        let opening = handshakes.open(half_open, self.socket, self.allows_plain, &tls, config);
        // Without the box, the task of each connection would keep the memory of its handshake.
        let (opened, name) = with_claimed_name(Box::pin(opening)).await;
        if let Err(error) = &opened
            && !matches!(error, HandshakeError::Gone)
        {
            let client = self.refusals.of(self.remote, name.unwrap_or_default());
            client.count("", &error.to_string());
        }
        opened
    }
}

/// Formats [`Accepted::remote`] for the log.
pub fn remote_name(remote: Option<SocketAddr>) -> String {
    match remote {
        Some(address) => address.to_string(),
        None => "unix".to_owned(),
    }
}
