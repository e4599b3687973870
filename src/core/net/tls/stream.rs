//! Sockets and TLS streams as one type.

use std::{
    io,
    os::fd::{AsFd, AsRawFd, RawFd},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{AsyncRead, ReadBuf},
    net::{TcpStream, UnixStream},
};
use tokio_rustls::TlsStream;

use super::{
    certificate::{PeerCertificate, parse},
    handshake_error::with_explanation,
    revocable::{Revocable, Revocations},
};

/// Idle time after which TCP sends a keep-alive probe, and the time between two probes.
const KEEPALIVE: Duration = Duration::from_secs(15);

/// A TCP or Unix socket.
#[derive(Debug)]
pub enum Socket {
    Tcp(TcpStream),
    Unix(UnixStream),
}

/// A connection with or without TLS.
#[derive(Debug)]
pub enum Stream {
    Plain(Socket),
    Tls(Box<Revocable<Socket>>),
}

impl Socket {
    /// Lets the system close the connection if the other side is gone. The interval is the default
    /// of Go's package `net`.
    ///
    /// # Errors
    /// If the system refuses the option for a TCP socket. A Unix socket never fails.
    pub fn set_keepalive(&self) -> io::Result<()> {
        let keepalive = TcpKeepalive::new()
            .with_time(KEEPALIVE)
            .with_interval(KEEPALIVE);
        match self {
            Self::Tcp(stream) => SockRef::from(stream).set_tcp_keepalive(&keepalive),
            Self::Unix(_) => Ok(()),
        }
    }

    /// Makes the current runtime wait for this socket, instead of the one that accepted it.
    pub(crate) fn into_this_runtime(self) -> io::Result<Self> {
        match self {
            Self::Tcp(stream) => TcpStream::from_std(stream.into_std()?).map(Self::Tcp),
            Self::Unix(stream) => UnixStream::from_std(stream.into_std()?).map(Self::Unix),
        }
    }

    /// Turns off Nagle's algorithm, so that small messages are sent at once.
    ///
    /// # Errors
    /// If the system refuses the option for a TCP socket. A Unix socket never fails.
    pub fn set_nodelay(&self) -> io::Result<()> {
        match self {
            Self::Tcp(stream) => stream.set_nodelay(true),
            Self::Unix(_) => Ok(()),
        }
    }
}

impl Stream {
    /// Wraps a finished handshake. The connection ends if `revocations` list its other side.
    pub(super) fn secured(tls: TlsStream<Socket>, revocations: Option<Arc<Revocations>>) -> Self {
        Self::Tls(Box::new(Revocable::new(tls, revocations)))
    }

    /// Makes the current runtime wait for this connection, instead of the one that opened it.
    ///
    /// # Errors
    /// If no file descriptor is free.
    pub fn move_to_this_runtime(&mut self) -> io::Result<()> {
        let socket = match self {
            Self::Plain(socket) => socket,
            Self::Tls(stream) => stream.tls.get_mut().0,
        };
        // TLS does not give its socket away, so a copy of the descriptor replaces it.
        *socket = match &*socket {
            Socket::Tcp(old) => {
                let copy = old.as_fd().try_clone_to_owned()?;
                Socket::Tcp(TcpStream::from_std(copy.into())?)
            }
            Socket::Unix(old) => {
                let copy = old.as_fd().try_clone_to_owned()?;
                Socket::Unix(UnixStream::from_std(copy.into())?)
            }
        };
        Ok(())
    }

    /// Returns when the first certificate in the other side's chain expires, in seconds since 1970.
    pub fn peer_expiry(&self) -> Option<i64> {
        let Self::Tls(stream) = self else { return None };
        stream
            .tls
            .get_ref()
            .1
            .peer_certificates()?
            .iter()
            .filter_map(parse)
            .map(|parsed| parsed.validity().not_after.timestamp())
            .min()
    }

    /// Returns the certificate that the other side presented. It is verified unless verification is
    /// turned off.
    pub fn peer_certificate(&self) -> Option<PeerCertificate> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => stream
                .tls
                .get_ref()
                .1
                .peer_certificates()?
                .first()
                .and_then(PeerCertificate::read),
        }
    }
}

impl AsRawFd for Stream {
    fn as_raw_fd(&self) -> RawFd {
        let socket = match self {
            Self::Plain(socket) => socket,
            Self::Tls(stream) => stream.tls.get_ref().0,
        };
        match socket {
            Socket::Tcp(stream) => stream.as_raw_fd(),
            Socket::Unix(stream) => stream.as_raw_fd(),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Tcp(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Unix(stream) => Pin::new(stream).poll_read(cx, buffer),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(stream)
                .poll_read(cx, buffer)
                .map_err(with_explanation),
        }
    }
}

/// Implements `AsyncWrite` for a wrapper. Each pattern binds `$io` to the connection inside it.
#[macro_export]
macro_rules! forward_writes {
    ($wrapper:ty, $io:ident in $($pattern:pat),+) => {
        impl tokio::io::AsyncWrite for $wrapper {
            fn poll_write(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                bytes: &[u8],
            ) -> Poll<io::Result<usize>> {
                match self.get_mut() { $($pattern => Pin::new($io).poll_write(cx, bytes)),+ }
            }

            fn poll_write_vectored(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                data: &[io::IoSlice],
            ) -> Poll<io::Result<usize>> {
                match self.get_mut() {
                    $($pattern => Pin::new($io).poll_write_vectored(cx, data)),+
                }
            }

            fn is_write_vectored(&self) -> bool {
                match self { $($pattern => $io.is_write_vectored()),+ }
            }

            fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
                match self.get_mut() { $($pattern => Pin::new($io).poll_flush(cx)),+ }
            }

            fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
                match self.get_mut() { $($pattern => Pin::new($io).poll_shutdown(cx)),+ }
            }
        }
    };
}

forward_writes!(Socket, io in Self::Tcp(io), Self::Unix(io));
forward_writes!(Stream, io in Self::Plain(io), Self::Tls(io));
