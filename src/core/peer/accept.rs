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

use quorate_net::tls::{
    ServerTls, Socket,
    accept::{HalfOpen, HandshakeError, Handshakes},
    check_address, {self},
};
use tokio::{
    io::{AsyncRead, ReadBuf},
    net::{TcpListener, UnixListener},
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
    limits::{
        ACCEPT_RETRY_PAUSE, AcceptLimits, KEEP_ALIVE_INTERVAL_SERVER, KEEP_ALIVE_TIMEOUT_BULK,
    },
    repeated_warnings::WarningLimiter,
};

/// Bytes that every HTTP/2 client sends at once: the preface, and the header of its SETTINGS frame.
const PREFACE_BYTES: usize = 24 + 9;

/// A bound listener of the peer port.
pub(crate) struct PeerListener {
    bound: Bound,
    tls_access: Option<TlsAccess>,
}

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

enum Bound {
    Tcp(TcpListener),
    Unix(UnixListener),
}

/// The TLS settings of a listener.
#[derive(Clone)]
struct TlsAccess {
    tls: Arc<ServerTls>,
    /// Whether connections without TLS are accepted too.
    plain: bool,
    /// Runs the handshakes. Their signatures would delay heartbeats on the raft thread.
    runtime: Handle,
}

impl From<TcpListener> for PeerListener {
    fn from(listener: TcpListener) -> Self {
        Self {
            bound: Bound::Tcp(listener),
            tls_access: None,
        }
    }
}

impl From<UnixListener> for PeerListener {
    fn from(listener: UnixListener) -> Self {
        Self {
            bound: Bound::Unix(listener),
            tls_access: None,
        }
    }
}

impl PeerListener {
    /// Requires a TLS handshake. With `plain`, connections that do not begin one are accepted too.
    pub(crate) fn with_tls(
        self,
        tls: Option<Arc<ServerTls>>,
        plain: bool,
        runtime: Handle,
    ) -> Self {
        Self {
            tls_access: tls.map(|tls| TlsAccess {
                tls,
                plain,
                runtime,
            }),
            ..self
        }
    }
}

/// The connections of several listeners. The stream never ends.
pub(crate) struct Incoming {
    listeners: Vec<PeerListener>,
    /// The listener to poll first: the one after the last that had a connection.
    next: usize,
    /// Set after an accept that failed because resources ran out. Trying again at once would only
    /// use CPU time.
    pause: Option<Pin<Box<Sleep>>>,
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
    warnings: WarningLimiter<Option<IpAddr>>,
}

/// A connection after its TLS handshake, if one was required.
struct Opened {
    io: tls::Stream,
    half_open: HalfOpen,
    remote: Option<SocketAddr>,
}

impl Incoming {
    /// Merges the connections of `listeners`. Fails with `InvalidInput` if there are none.
    pub(crate) fn new(listeners: Vec<PeerListener>, limits: AcceptLimits) -> io::Result<Self> {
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
            warnings: WarningLimiter::new(),
        });
        let slots = Arc::new(Semaphore::new(limits.connections_max));
        Ok(Self {
            listeners,
            next: 0,
            pause: None,
            opener,
            opening: JoinSet::new(),
            slots,
        })
    }

    /// Admits a connection unless there are too many.
    fn admit(
        &self,
        Opened {
            io,
            half_open,
            remote,
        }: Opened,
    ) -> Option<Connection> {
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

    fn poll_listeners(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<(Socket, Option<SocketAddr>, usize)>> {
        for step in 0..self.listeners.len() {
            let at = (self.next + step) % self.listeners.len();
            let accepted = match &self.listeners[at].bound {
                Bound::Tcp(listener) => listener
                    .poll_accept(context)
                    .map_ok(|(stream, remote)| (Socket::Tcp(stream), Some(remote), at)),
                Bound::Unix(listener) => listener
                    .poll_accept(context)
                    .map_ok(|(stream, _)| (Socket::Unix(stream), None, at)),
            };
            if accepted.is_ready() {
                self.next = at + 1;
                return accepted;
            }
        }
        Poll::Pending
    }
}

impl Stream for Incoming {
    type Item = io::Result<Connection>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(context));
                self.pause = None;
            }
            while let Poll::Ready(Some(opened)) = self.opening.poll_join_next(context) {
                match opened {
                    Ok(Some(opened)) => {
                        if let Some(connection) = self.admit(opened) {
                            return Poll::Ready(Some(Ok(connection)));
                        }
                    }
                    Ok(None) => {}
                    Err(error) => warn!(%error, "a handshake with a peer ended in a panic"),
                }
            }
            // An evicted handshake keeps its socket until its own thread runs. Its end wakes this
            // task.
            if self.opening.len() >= 2 * self.opener.limits.half_open_max {
                return Poll::Pending;
            }
            match ready!(self.poll_listeners(context)) {
                Ok((socket, remote, at)) => {
                    if let Err(error) = socket.set_nodelay() {
                        // The connection is already broken. Reading from it returns the error.
                        tracing::debug!(%error, "cannot set TCP_NODELAY");
                    }
                    let half_open = self.opener.handshakes.begin();
                    let Some(tls_access) = self.listeners[at].tls_access.clone() else {
                        if let Some(connection) = self.admit(Opened {
                            io: tls::Stream::Plain(socket),
                            half_open,
                            remote,
                        }) {
                            return Poll::Ready(Some(Ok(connection)));
                        }
                        continue;
                    };
                    let opener = Arc::clone(&self.opener);
                    let runtime = tls_access.runtime.clone();
                    self.opening.spawn_on(
                        async move { opener.open(half_open, tls_access, socket, remote).await },
                        &runtime,
                    );
                }
                Err(error) if is_connection_error(&error) => {}
                Err(error) => {
                    warn!(%error, "cannot accept a connection from a peer");
                    self.pause = Some(Box::pin(tokio::time::sleep(ACCEPT_RETRY_PAUSE)));
                }
            }
        }
    }
}

/// Returns whether the error concerns only the connection that was about to be accepted.
pub(crate) fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(
        error.kind(),
        ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted
    )
}

impl Opener {
    /// Does the TLS handshake and checks the caller's address against the names in its certificate.
    ///
    /// Returns `None` if the connection was rejected.
    async fn open(
        &self,
        mut half_open: HalfOpen,
        TlsAccess { tls, plain, .. }: TlsAccess,
        socket: Socket,
        remote: Option<SocketAddr>,
    ) -> Option<Opened> {
        let opened = async {
            let opened = self
                .handshakes
                .open(&mut half_open, socket, plain, || tls.both())
                .await;
            let stream = opened.map_err(|error| {
                (!matches!(error, HandshakeError::Gone)).then(|| error.to_string())
            })?;
            if let (false, Some(certificate), Some(remote)) = (
                tls.settings().skip_client_san,
                stream.peer_certificate(),
                remote,
            ) {
                // The connection stays half-open during the check. So a slow DNS lookup has the
                // same limits as a client that sends nothing.
                let checking = tokio::time::timeout(
                    self.limits.half_open_timeout,
                    check_address(&certificate, remote.ip()),
                );
                match half_open.unless_evicted(checking).await {
                    Some(Ok(verdict)) => verdict.map_err(Some)?,
                    Some(Err(_)) => {
                        let names = certificate.hosts().join(", ");
                        return Err(Some(format!(
                            "tls: no answer from DNS about the names in its certificate, {names}"
                        )));
                    }
                    None => return Err(Some(HandshakeError::Evicted.to_string())),
                }
            }
            Ok(stream)
        };
        match opened.await {
            Ok(io) => Some(Opened {
                io,
                half_open,
                remote,
            }),
            Err(reason) => {
                if let Some(error) = reason {
                    self.warn_rejected(remote, &error);
                }
                None
            }
        }
    }

    fn warn_rejected(&self, remote: Option<SocketAddr>, error: &str) {
        if self.warnings.is_due(remote.map(|remote| remote.ip())) {
            let remote = remote.map_or_else(|| "unix".to_owned(), |remote| remote.to_string());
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
