//! Accepts connections on the peer listeners and merges them into one stream.
//!
//! A connection is *half-open* until its TLS handshake is done and the HTTP/2 preface has arrived.
//! A request over HTTP/1.1 counts as a preface.
//! Half-open connections have a timeout. Their number is limited, and so is the number of
//! established ones. Without these limits, other programs could use up the file descriptors that
//! the Raft log needs.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use quorate_net::{
    accept::{Accepted, Acceptor, Listener, Offer, remote_name},
    log_limiter::LogLimiter,
    tls::{
        self, PeerCertificate,
        accept::{HalfOpen, HandshakeError, Handshakes},
        check_address,
    },
};
use tokio::io::AsyncWriteExt;
use tokio::{
    io::{AsyncRead, ReadBuf},
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinSet,
    time::Sleep,
};
use tokio_stream::Stream;
use tonic::transport::server::Connected;
use tracing::warn;

use super::{
    keep_alive::{IdleTimeout, LongRequests},
    link_limits::{AcceptLimits, KEEP_ALIVE_INTERVAL_SERVER, KEEP_ALIVE_TIMEOUT_BULK},
};

/// Bytes that every HTTP/2 client sends at once: the preface, and the header of its SETTINGS frame.
const PREFACE_BYTES: usize = 24 + 9;

/// An accepted connection. It holds one of the slots that limit their number.
pub(crate) struct Connection {
    io: IdleTimeout,
    /// Set until the HTTP/2 preface has arrived.
    preface: Option<PrefaceWait>,
    _slot: OwnedSemaphorePermit,
}

/// Closes a connection whose HTTP/2 preface does not arrive in time.
struct PrefaceWait {
    half_open: HalfOpen,
    deadline: Pin<Box<Sleep>>,
    received_bytes: usize,
}

/// The connections of several listeners. The stream never ends.
pub(crate) struct Incoming {
    acceptor: Acceptor,
    /// Runs the TLS handshakes. Their signatures would delay heartbeats on the raft thread.
    handshake_runtime: Handle,
    opener: Arc<Opener>,
    /// Handshakes in progress.
    opening: JoinSet<Option<Opened>>,
    slots: Arc<Semaphore>,
}

/// Does the TLS handshakes.
struct Opener {
    limits: AcceptLimits,
    handshakes: Arc<Handshakes>,
    /// Keyed by remote address.
    warnings: LogLimiter<Option<IpAddr>>,
}

/// A connection after its TLS handshake, if one was required.
struct Opened {
    io: tls::Stream,
    half_open: HalfOpen,
    remote: Option<SocketAddr>,
}

impl Incoming {
    /// Merges the connections of `listeners`. Fails with `InvalidInput` if there are none.
    pub(crate) fn new(
        listeners: Vec<Listener>,
        handshake_runtime: Handle,
        limits: AcceptLimits,
    ) -> io::Result<Self> {
        if listeners.is_empty() {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "no peer listener",
            ));
        }
        let handshakes = Handshakes::new(limits.half_open_max, limits.half_open_timeout);
        let opener = Arc::new(Opener {
            limits,
            handshakes,
            warnings: LogLimiter::for_peers(),
        });
        let slots = Arc::new(Semaphore::new(limits.connections_max));
        Ok(Self {
            acceptor: Acceptor::new(listeners),
            handshake_runtime,
            opener,
            opening: JoinSet::new(),
            slots,
        })
    }

    /// Admits a connection unless there are too many.
    fn admit(&self, opened: Opened) -> Option<Connection> {
        let Opened {
            io,
            half_open,
            remote,
        } = opened;
        let Ok(slot) = Arc::clone(&self.slots).try_acquire_owned() else {
            let limit = self.opener.limits.connections_max;
            self.opener.warn_rejected(
                remote,
                &format!("there are {limit} connections from members already"),
            );
            return None;
        };
        let deadline = Box::pin(tokio::time::sleep(self.opener.limits.half_open_timeout));
        let io = IdleTimeout::new(io, KEEP_ALIVE_INTERVAL_SERVER + KEEP_ALIVE_TIMEOUT_BULK);
        Some(Connection {
            io,
            preface: Some(PrefaceWait {
                half_open,
                deadline,
                received_bytes: 0,
            }),
            _slot: slot,
        })
    }

    /// Returns the next connection that has completed its TLS handshake, or needs none.
    fn poll_opened(&mut self, context: &mut Context<'_>) -> Poll<Opened> {
        loop {
            while let Poll::Ready(Some(ended)) = self.opening.poll_join_next(context) {
                match ended {
                    Ok(Some(opened)) => return Poll::Ready(opened),
                    Ok(None) => {}
                    Err(error) => warn!(%error, "a handshake with a peer ended in a panic"),
                }
            }
            // An evicted handshake keeps its socket until its own thread runs. Its end wakes this
            // task.
            if self.opening.len() >= 2 * self.opener.limits.half_open_max {
                return Poll::Pending;
            }

            let accepted = ready!(self.acceptor.poll_accept(context));
            if let Err(error) = accepted.socket.set_nodelay() {
                // The connection is already broken. Reading from it returns the error.
                tracing::debug!(%error, "cannot set TCP_NODELAY");
            }
            let half_open = self.opener.handshakes.begin();
            if accepted.tls.is_none() {
                return Poll::Ready(Opened {
                    io: tls::Stream::Plain(accepted.socket),
                    half_open,
                    remote: accepted.remote,
                });
            }
            let handshake = Arc::clone(&self.opener).open(accepted, half_open);
            self.opening.spawn_on(handshake, &self.handshake_runtime);
        }
    }
}

impl Stream for Incoming {
    type Item = io::Result<Connection>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            let opened = ready!(self.poll_opened(context));
            if let Some(connection) = self.admit(opened) {
                return Poll::Ready(Some(Ok(connection)));
            }
        }
    }
}

impl Opener {
    /// Does the TLS handshake and checks the caller's address. Returns `None` if either fails.
    async fn open(self: Arc<Self>, accepted: Accepted, mut half_open: HalfOpen) -> Option<Opened> {
        let remote = accepted.remote;
        let refusals = accepted.refusals.clone();
        let checks_address = accepted
            .tls
            .as_ref()
            .is_some_and(|tls| !tls.settings().skip_client_san);
        let handshake = accepted.handshake(&self.handshakes, &mut half_open, Offer::Both);
        let mut io = match handshake.await {
            Ok(io) => io,
            Err(HandshakeError::Gone) => return None,
            Err(error) => {
                self.warn_rejected(remote, &error.to_string());
                return None;
            }
        };

        if checks_address
            && let Some(certificate) = io.peer_certificate()
            && let Some(address) = remote
        {
            let check = self.check_caller(&certificate, address.ip(), &mut half_open);
            if let Err(reason) = check.await {
                self.warn_rejected(remote, &reason);
                let caller = refusals.of(remote, Arc::clone(&certificate.common_name));
                caller.count("", &reason);
                // The caller takes an orderly end for a rejection. This fails if it has gone.
                let _ = tokio::time::timeout(self.limits.half_open_timeout, io.shutdown()).await;
                return None;
            }
        }
        Some(Opened {
            io,
            half_open,
            remote,
        })
    }

    /// Checks the caller's address against the names in its certificate.
    ///
    /// The connection stays half-open during the check. So a slow DNS lookup has the same limits as
    /// a client that sends nothing.
    async fn check_caller(
        &self,
        certificate: &PeerCertificate,
        address: IpAddr,
        half_open: &mut HalfOpen,
    ) -> Result<(), String> {
        let checking = tokio::time::timeout(
            self.limits.half_open_timeout,
            check_address(certificate, address),
        );
        match half_open.unless_evicted(checking).await {
            Some(Ok(verdict)) => verdict,
            Some(Err(_timed_out)) => {
                let names = certificate.hosts().join(", ");
                Err(format!(
                    "tls: no answer from DNS about the names in its certificate, {names}"
                ))
            }
            None => Err(HandshakeError::Evicted.to_string()),
        }
    }

    fn warn_rejected(&self, remote: Option<SocketAddr>, error: &str) {
        if self.warnings.is_due(remote.map(|remote| remote.ip())) {
            let remote = remote_name(remote);
            warn!(
                "remote-addr" = remote,
                error, "rejected connection on peer endpoint"
            );
        }
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if let Some(preface) = &mut this.preface
            && (preface.deadline.as_mut().poll(context).is_ready()
                || preface.half_open.poll_evicted(context).is_ready())
        {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut this.io).poll_read(context, buffer);
        if let Some(preface) = &mut this.preface {
            preface.received_bytes += buffer.filled().len() - before;
            if preface.received_bytes >= PREFACE_BYTES {
                this.preface = None;
            }
        }
        read
    }
}

tls::forward_writes!(Connection, io in Self { io, .. });

impl Connected for Connection {
    type ConnectInfo = LongRequests;

    fn connect_info(&self) -> LongRequests {
        self.io.long_requests.clone()
    }
}
