//! Serves client connections: accepts them, does the TLS handshake, and runs HTTP/1 or HTTP/2.
//!
//! The first bytes of a connection decide between HTTP/1 and HTTP/2. Until they have arrived, the
//! connection is *half open*. The number of half-open connections is limited by
//! [`Handshakes`](crate::security::tls::accept::Handshakes). With TLS, requests carry the
//! client's certificate.
//!
//! Malformed bytes or a panic in a handler close only the connection concerned.
//! The limits for clients are in the modules beside this one.
//!
//! On stop, a listener accepts no more connections. Open requests have [`STOP_GRACE`] to finish,
//! then their connections are closed.

#[cfg(test)]
mod tests;
#[cfg(test)]
mod tls_tests;

use std::{
    convert::Infallible,
    error::Error as StdError,
    future::Future,
    io,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use http::{Request, Response};
use hyper::{
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    sync::oneshot,
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tower_service::Service;

use super::{
    bind::Accepted,
    body::OutgoingBody,
    call_metrics::RequestBody,
    connection_info::{AfterUpgrade, ConnectionInfo},
    connections::CloseReason,
    http::HttpHandler,
    http2::{AnyAuthority, CANCELLED_CALLS_MAX, HEADER_BYTES_MAX, PREFACE},
    requests::{RequestHandler, Serves},
    socket::{ClientStream, NewCalls},
};
use crate::{
    security::{
        tls::{ServerTls, Socket, Stream, accept::HandshakeError},
        users::Source,
    },
    server::metrics::Metrics,
};

pub(crate) use super::bind::Listener;
pub(crate) use super::{bind::ListenError, limits::ConnectionLimits};

/// Timeout for the first bytes of a connection, and for the header of each HTTP/1 request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause after a failed accept. The usual cause is a lack of file descriptors, so an immediate
/// retry would fail too.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Time for open requests to finish when the server stops.
const STOP_GRACE: Duration = Duration::from_millis(500);
/// HTTP/2 window of a stream: unread bytes of one request. Nearly every request fits, so its client
/// does not have to wait for a window update.
const STREAM_WINDOW_BYTES: u32 = 192 * 1024;
/// HTTP/2 window of a connection: unread bytes of all its requests.
const CONNECTION_WINDOW_BYTES: u32 = 16 * 1024 * 1024;
/// Size of the smallest message that clients send repeatedly: the renewal of a lease with a small
/// id.
const MESSAGE_BYTES_MIN: u32 = 7;
/// Response bytes that are buffered for a slow client, for each request.
const SEND_BUFFER_BYTES: usize = 1024 * 1024;

const _: () = assert!(STREAM_WINDOW_BYTES <= CONNECTION_WINDOW_BYTES);
// h2 closes a connection that has too many small frames unread: it adds up `256 - size` of each and
// compares the sum with half the connection's window. A client that renews all its leases at once
// must stay below that.
const _: () = assert!(STREAM_WINDOW_BYTES / MESSAGE_BYTES_MIN * (256 - MESSAGE_BYTES_MIN) <= CONNECTION_WINDOW_BYTES / 2);

/// A service for requests with bodies `Q` and responses with bodies `A`. It is cloned for each
/// connection.
pub(crate) trait ConnectionService<Q, A>:
    Service<Request<Q>, Response = Response<A>, Error = Infallible, Future: Send> + Clone + Send + 'static
{
}

impl<S, Q, A> ConnectionService<Q, A> for S where
    S: Service<Request<Q>, Response = Response<A>, Error = Infallible, Future: Send> + Clone + Send + 'static
{
}

/// What a listener needs to serve a connection. It is cloned for each.
#[derive(Clone)]
struct ConnectionServer<G, H> {
    serves: Serves,
    grpc: G,
    http: H,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    stop: CancellationToken,
    tls: Option<Arc<ServerTls>>,
    /// Whether the listener accepts connections without TLS.
    plain: bool,
}

/// Serves a listener until `stop` is triggered: gRPC requests by `grpc`, all others by `http`.
///
/// `grpc` must always be ready to be called. Returns about half a second after the stop, when all
/// connections are closed.
pub(crate) async fn serve<G, GB, H>(
    listener: Listener,
    serves: Serves,
    grpc: G,
    http: H,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    stop: CancellationToken,
) where
    G: ConnectionService<RequestBody, GB>,
    GB: OutgoingBody,
    H: HttpHandler,
{
    let (tls, plain) = (listener.tls.clone(), listener.plain);
    let server = ConnectionServer { serves, grpc, http, metrics, limits, stop, tls, plain };
    let mut connections = JoinSet::new();
    let mut stopped = pin!(server.stop.cancelled());
    loop {
        let accepted = tokio::select! {
            () = &mut stopped => break,
            accepted = accept_with_slot(&listener, &server.limits) => accepted,
        };
        remove_ended(&mut connections);
        let (accepted, slot) = match accepted {
            Ok(accepted) => accepted,
            Err(error) if is_connection_error(&error) => continue,
            Err(error) => {
                tracing::warn!(url = listener.url(), %error, "accepting connections failed; trying again soon");
                tokio::select! {
                    () = &mut stopped => break,
                    () = sleep(ACCEPT_RETRY_DELAY) => continue,
                }
            }
        };
        // Each poll of a token takes its lock, so connections do not share one.
        let server = ConnectionServer { stop: server.stop.child_token(), ..server.clone() };
        connections.spawn(async move {
            let _slot = slot;
            server.serve_connection(accepted).await;
        });
    }
    drop(listener);
    let all_ended = async { while connections.join_next().await.is_some() {} };
    if timeout(STOP_GRACE, all_ended).await.is_err() {
        tracing::debug!(connections = connections.len(), "closing connections with open requests");
        connections.shutdown().await;
    }
}

impl<G, H: HttpHandler> ConnectionServer<G, H> {
    /// Serves a connection from the TLS handshake until it is closed.
    async fn serve_connection<GB>(self, Accepted { socket, remote }: Accepted)
    where
        G: ConnectionService<RequestBody, GB>,
        GB: OutgoingBody,
    {
        let Self { serves, grpc, http, metrics, limits, stop, tls, plain } = self;
        let source = remote.map(|remote| Source::from(remote.ip())).unwrap_or_default();
        let remote = remote.map_or_else(|| "unix".to_owned(), |remote| remote.to_string());
        if let Err(error) = socket.set_nodelay().and_then(|()| socket.set_keepalive()) {
            tracing::debug!(remote, %error, "a connection closed immediately");
            return;
        }
        let opened = tokio::select! {
            () = stop.cancelled() => return,
            opened = open(socket, tls, plain, serves, &limits) => opened,
        };
        let opened = match opened {
            Ok(opened) => opened,
            Err(Some(reason)) => return limits.rejections.log(&remote, &reason),
            // A port check: the client connected and disconnected, or reset the connection.
            Err(None) => return,
        };
        let (usage, close_requested) = limits.connections.add();
        let handler = RequestHandler {
            serves,
            grpc: Mutex::new(grpc),
            http: Mutex::new(http),
            metrics,
            is_tls: matches!(opened.stream, Stream::Tls(_)),
            certificate: if limits.pass_certificate { opened.stream.peer_certificate() } else { None },
            connection: Arc::new(ConnectionInfo {
                address: remote.into(),
                source,
                usage,
                after_upgrade: AfterUpgrade::default(),
            }),
            limits,
        };
        handle_requests(opened, handler, &stop, close_requested).await;
    }
}

/// Accepts a connection as soon as a slot is free.
async fn accept_with_slot(listener: &Listener, limits: &ConnectionLimits) -> io::Result<(Accepted, impl Drop + use<>)> {
    let slot = limits.acquire_slot().await;
    Ok((listener.accept().await?, slot))
}

/// A connection whose protocol is known.
struct Opened {
    stream: Stream,
    protocol: Protocol,
    /// Bytes that were read to detect the protocol.
    first: Bytes,
}

/// Does the TLS handshake if the listener has TLS, and detects the protocol.
///
/// Fails with the reason for the rejection, or with `None` if the client only disconnected.
async fn open(
    socket: Socket,
    tls: Option<Arc<ServerTls>>,
    plain: bool,
    serves: Serves,
    limits: &ConnectionLimits,
) -> Result<Opened, Option<String>> {
    let mut half_open = limits.handshakes.begin();
    let mut stream = if let Some(tls) = tls {
        let config = || if serves == Serves::Grpc { tls.http_2() } else { tls.both() };
        limits.handshakes.open(&mut half_open, socket, plain, config).await.map_err(|error| match error {
            HandshakeError::Gone => None,
            error => Some(error.to_string()),
        })?
    } else {
        Stream::Plain(socket)
    };
    let detected = half_open.unless_evicted(timeout(HEADER_TIMEOUT, detect_protocol(&mut stream))).await;
    let (protocol, first) = match detected {
        Some(Ok(Ok(Some(detected)))) => detected,
        Some(Ok(Ok(None) | Err(_))) => return Err(None),
        Some(Err(_)) => return Err(Some("the client did not send its first bytes in time".to_owned())),
        None => return Err(Some(HandshakeError::Evicted.to_string())),
    };
    if protocol == Protocol::Http1 && serves == Serves::Grpc {
        return Err(Some("only gRPC is served here, but the client uses HTTP/1".to_owned()));
    }
    Ok(Opened { stream, protocol, first })
}

fn remove_ended(connections: &mut JoinSet<()>) {
    while let Some(ended) = connections.try_join_next() {
        if let Err(error) = ended {
            tracing::error!(%error, "serving a connection ended in a panic");
        }
    }
}

fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

/// Handles the requests of a connection until it is closed.
async fn handle_requests<G, GB, H>(
    Opened { stream, protocol, first }: Opened,
    handler: RequestHandler<G, H>,
    stop: &CancellationToken,
    mut close_requested: oneshot::Receiver<CloseReason>,
) where
    G: ConnectionService<RequestBody, GB>,
    GB: OutgoingBody,
    H: HttpHandler,
{
    let (handler, new_calls) = (Arc::new(handler), NewCalls::default());
    let io = ClientStream::new(first, stream, new_calls.clone());
    let shared_handler = Arc::clone(&handler);
    let service = service_fn(move |request| Arc::clone(&shared_handler).handle(request, new_calls.clone()));
    let (limits, remote) = (&handler.limits, &*handler.connection.address);
    let ended = match protocol {
        Protocol::Http1 => {
            let mut builder = http1::Builder::new();
            builder.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT).max_buf_size(HEADER_BYTES_MAX as usize);
            let connection = builder.serve_connection(TokioIo::new(io), service).with_upgrades();
            let close = &mut close_requested;
            let ended = run_until_closed(pin!(connection), stop, close, |connection| connection.graceful_shutdown()).await;
            match handler.connection.after_upgrade.take() {
                Some(work) if matches!(ended, Ok(Ok(()))) => {
                    let work = async {
                        work.await;
                        Ok(())
                    };
                    run_until_closed(pin!(work), stop, close, |_| {}).await
                }
                _ => ended,
            }
        }
        Protocol::Http2 => {
            let mut builder = http2::Builder::new(TokioExecutor::new());
            builder
                .timer(TokioTimer::new())
                .max_concurrent_streams(limits.streams_max)
                .initial_stream_window_size(STREAM_WINDOW_BYTES)
                .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .max_pending_accept_reset_streams(CANCELLED_CALLS_MAX)
                .max_send_buf_size(SEND_BUFFER_BYTES)
                .max_header_list_size(HEADER_BYTES_MAX)
                .keep_alive_interval(limits.ping_interval)
                .keep_alive_timeout(limits.ping_timeout);
            let connection = builder.serve_connection(TokioIo::new(AnyAuthority::new(io)), service);
            run_until_closed(pin!(connection), stop, &mut close_requested, |connection| connection.graceful_shutdown()).await
        }
    };
    match ended {
        Ok(Ok(())) => {}
        Ok(Err(error)) if is_malformed(&error) => limits.rejections.log(remote, &error_with_causes(&error)),
        Ok(Err(error)) => {
            tracing::debug!("remote-addr" = remote, error = error_with_causes(&error), "a connection broke");
        }
        Err(reason) => {
            handler.metrics.connections_closed.with_label_values(&[reason.label()]).inc();
            limits.rejections.log_closed(remote, &reason.to_string());
        }
    }
}

/// Runs a connection until it ends. Fails with the reason if the server has to close it.
///
/// | cause | open requests |
/// |---|---|
/// | the server stops | may finish, new ones are refused |
/// | [`CloseReason::Idle`] | may finish within [`STOP_GRACE`] |
/// | [`CloseReason::Unread`] | are cut off |
async fn run_until_closed<C>(
    mut connection: Pin<&mut C>,
    stop: &CancellationToken,
    close_requested: &mut oneshot::Receiver<CloseReason>,
    finish: impl FnOnce(Pin<&mut C>),
) -> Result<hyper::Result<()>, CloseReason>
where
    C: Future<Output = hyper::Result<()>>,
{
    let reason = tokio::select! {
        ended = connection.as_mut() => return Ok(ended),
        () = stop.cancelled() => {
            finish(connection.as_mut());
            return Ok(connection.await);
        }
        Ok(reason) = close_requested => reason,
    };
    if reason == CloseReason::Idle {
        finish(connection.as_mut());
        // The connection is closed in any case.
        let _ = timeout(STOP_GRACE, connection).await;
    }
    Err(reason)
}

/// Whether the client violated the protocol. Broken connections do not count.
fn is_malformed(error: &hyper::Error) -> bool {
    let mut source = error.source();
    while let Some(cause) = source {
        if cause.is::<io::Error>() {
            return false;
        }
        source = cause.source();
    }
    !(error.is_closed() || error.is_incomplete_message() || error.is_canceled() || error.is_timeout() || error.is_user())
}

/// Formats an error and its causes in one line.
fn error_with_causes(error: &dyn StdError) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text += ": ";
        text += &cause.to_string();
        source = cause.source();
    }
    text
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Http1,
    Http2,
}

/// Reads just enough bytes to detect the protocol. Returns `None` if the client sent nothing.
async fn detect_protocol(io: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<(Protocol, Bytes)>> {
    let mut first = [0; PREFACE.len()];
    let mut len = 0;
    while len < first.len() {
        let read = io.read(&mut first[len..]).await?;
        len += read;
        if read == 0 && len == 0 {
            return Ok(None);
        }
        if read == 0 || !PREFACE.starts_with(&first[..len]) {
            return Ok(Some((Protocol::Http1, Bytes::copy_from_slice(&first[..len]))));
        }
    }
    Ok(Some((Protocol::Http2, Bytes::copy_from_slice(&first))))
}
