//! Serves client connections: accepts them, does the TLS handshake, and runs HTTP/1 or HTTP/2.
//!
//! The first bytes of a connection decide between HTTP/1 and HTTP/2. Until they have arrived, the
//! connection is *half open*. The number of half-open connections is limited by
//! [`Handshakes`](quorate_net::tls::accept::Handshakes). With TLS, requests carry the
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
    future::Future,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use futures_util::FutureExt;
use http::{Request, Response};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use quorate_net::{
    accept::{Accepted, Acceptor, Offer, protocol_violation, remote_name},
    http_limits::{h2_server, http1_server},
    tls::{Stream, accept::HandshakeError},
};
use tokio::{sync::oneshot, task::JoinSet, time::timeout};
use tokio_util::sync::CancellationToken;
use tower_service::Service;

pub(crate) use super::{
    bind::{ListenError, Listener},
    limits::ConnectionLimits,
};
use super::{
    body::{BoxError, ByteBody, Incoming},
    call_metrics::RequestBody,
    calls::{CallQueue, WithCalls},
    connection_info::{AfterUpgrade, ConnectionInfo},
    connections::CloseReason,
    http::HttpHandler,
    http2::{Http2Connection, wait_until_silent},
    requests::{RequestHandler, Serves},
    socket::{ClientStream, Protocol},
};
use crate::{runtime::background::all_ended, security::users::Source, server::metrics::Metrics};

/// Time for open requests to finish when the server stops.
const STOP_GRACE: Duration = Duration::from_millis(500);

/// A service for requests with bodies `Q` and responses with bodies `A`. It is cloned for each
/// connection.
pub(crate) trait ConnectionService<Q, A>:
    Service<Request<Q>, Response = Response<A>, Error = Infallible, Future: Send + Unpin>
    + Clone
    + Send
    + 'static
{
}

impl<S, Q, A> ConnectionService<Q, A> for S where
    S: Service<Request<Q>, Response = Response<A>, Error = Infallible, Future: Send + Unpin>
        + Clone
        + Send
        + 'static
{
}

/// What is needed to serve one connection.
struct ConnectionServer<G, H> {
    serves: Serves,
    grpc: G,
    http: H,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    stop: CancellationToken,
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
    GB: ByteBody,
    H: HttpHandler,
{
    let slots = Arc::clone(&limits.slots);
    let stopped = stop.clone().cancelled_owned();
    let task_for = move |accepted| {
        let server = ConnectionServer {
            serves,
            grpc: grpc.clone(),
            http: http.clone(),
            metrics: Arc::clone(&metrics),
            limits: limits.clone(),
            // Each poll of a token takes its lock, so connections do not share one.
            stop: stop.child_token(),
        };
        limits.assign_thread(server.serve_connection(accepted))
    };
    let acceptor = Acceptor::new(vec![listener.socket]);
    let mut connections = JoinSet::new();
    tokio::select! {
        () = stopped => {}
        never = acceptor.serve(&slots, &mut connections, task_for) => match never {},
    }

    if timeout(STOP_GRACE, all_ended(&mut connections))
        .await
        .is_err()
    {
        tracing::debug!(
            connections = connections.len(),
            "closing connections with open requests"
        );
        connections.shutdown().await;
    }
}

impl<G, H: HttpHandler> ConnectionServer<G, H> {
    /// Serves a connection from the TLS handshake until it is closed.
    async fn serve_connection<GB>(self, accepted: Accepted)
    where
        G: ConnectionService<RequestBody, GB>,
        GB: ByteBody,
    {
        let Self {
            serves,
            grpc,
            http,
            metrics,
            limits,
            stop,
        } = self;
        let source = accepted
            .remote
            .map(|remote| Source::from(remote.ip()))
            .unwrap_or_default();
        let remote = remote_name(accepted.remote);
        let accepted = match accepted.prepare() {
            Ok(accepted) => accepted,
            Err(error) => return tracing::debug!(remote, %error, "a connection closed immediately"),
        };
        let opened = tokio::select! {
            () = stop.cancelled() => return,
            opened = open(accepted, serves, &limits) => opened,
        };
        let (protocol, stream) = match opened {
            Ok(opened) => opened,
            Err(OpenError::Rejected(reason)) => {
                limits.rejections.log(&remote, &reason);
                return;
            }
            Err(OpenError::Disconnected) => return,
        };
        let (usage, close_requested) = limits.connections.add();
        let handler = RequestHandler {
            serves,
            grpc: Mutex::new(grpc),
            http: Mutex::new(http),
            is_tls: matches!(stream.get_ref(), Stream::Tls(_)),
            connection: Arc::new(ConnectionInfo {
                address: remote.into(),
                source,
                usage,
                after_upgrade: AfterUpgrade::default(),
                calls: (protocol == Protocol::Http2).then(CallQueue::default),
                certificate: if limits.pass_certificate {
                    stream.get_ref().peer_certificate()
                } else {
                    None
                },
                metrics,
                limits,
            }),
        };
        handle_requests(stream, handler, &stop, close_requested).await;
    }
}

/// Why a connection ended before its first request.
enum OpenError {
    /// The client closed or reset the connection, as a port check does. This is not logged.
    Disconnected,
    Rejected(String),
}

impl From<HandshakeError> for OpenError {
    fn from(error: HandshakeError) -> Self {
        match error {
            HandshakeError::Gone => Self::Disconnected,
            error => Self::Rejected(error.to_string()),
        }
    }
}

/// Does the TLS handshake if the listener has TLS, and detects the protocol.
async fn open(
    accepted: Accepted,
    serves: Serves,
    limits: &ConnectionLimits,
) -> Result<(Protocol, ClientStream<Stream>), OpenError> {
    let offer = if serves == Serves::Grpc {
        Offer::Http2
    } else {
        Offer::Both
    };
    let mut half_open = limits.handshakes.begin();
    let stream = accepted
        .handshake(&limits.handshakes, &mut half_open, offer)
        .await?;

    let Some(detected) = half_open.unless_evicted(ClientStream::open(stream)).await else {
        return Err(HandshakeError::Evicted.into());
    };
    let (protocol, stream) = detected.map_err(|_| OpenError::Disconnected)?;
    if protocol == Protocol::Http1 && serves == Serves::Grpc {
        let reason = "only gRPC is served here, but the client uses HTTP/1";
        return Err(OpenError::Rejected(reason.to_owned()));
    }
    Ok((protocol, stream))
}

/// Handles the requests of a connection until it is closed.
async fn handle_requests<G, GB, H>(
    mut io: ClientStream<Stream>,
    handler: RequestHandler<G, H>,
    stop: &CancellationToken,
    mut close_requested: oneshot::Receiver<CloseReason>,
) where
    G: ConnectionService<RequestBody, GB>,
    GB: ByteBody,
    H: HttpHandler,
{
    let info = Arc::clone(&handler.connection);
    let ConnectionInfo {
        limits,
        metrics,
        address,
        ..
    } = &*info;
    let close = &mut close_requested;
    let ended = match info.calls.clone() {
        None => {
            let short_calls = io.allow_half_close();
            let service = service_fn(move |request: Request<hyper::body::Incoming>| {
                let short_call = (!H::may_wait(request.uri())).then(|| short_calls.add());
                handler
                    .handle(request.map(Incoming::Http1), short_call)
                    .map(Ok::<_, Infallible>)
            });
            let connection = http1_server()
                .serve_connection(TokioIo::new(io), service)
                .with_upgrades();
            let ended = run_until_closed(pin!(connection), stop, close, |connection| {
                connection.graceful_shutdown()
            })
            .await;
            match info.after_upgrade.take() {
                Some(work) if matches!(ended, Ok(Ok(()))) => {
                    run_until_closed(pin!(work.map(Ok::<_, Infallible>)), stop, close, |_| {}).await
                }
                _ => ended,
            }
        }
        Some(calls) => {
            let last_read = Arc::clone(&io.last_read);
            // This does not wait for the client, because its preface has been read.
            let Ok(mut h2) = h2_server(limits.streams_max).handshake(io).await else {
                return;
            };
            let silent = wait_until_silent(
                h2.ping_pong().expect("it is taken once"),
                last_read,
                limits.pings,
            );
            let connection = pin!(Http2Connection {
                h2,
                calls: calls.clone(),
                handle: move |request| handler.handle(request, None)
            });
            let connection = pin!(WithCalls::new(connection, calls));
            tokio::select! {
                ended = run_until_closed(connection, stop, close, |mut all| all.connection().h2.graceful_shutdown()) => ended,
                () = silent => Ok(Ok(())),
            }
        }
    };
    let remote = &**address;
    match ended {
        Ok(Ok(())) => {}
        Ok(Err(error)) => match protocol_violation(&*error) {
            Some(violation) => limits.report_violation(metrics, remote, &violation),
            None => tracing::debug!("remote-addr" = remote, ?error, "a connection broke"),
        },
        Err(reason) => {
            metrics
                .connections_closed
                .with_label_values(&[reason.label()])
                .inc();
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
async fn run_until_closed<C, E>(
    mut connection: Pin<&mut C>,
    stop: &CancellationToken,
    close_requested: &mut oneshot::Receiver<CloseReason>,
    finish: impl FnOnce(Pin<&mut C>),
) -> Result<Result<(), BoxError>, CloseReason>
where
    C: Future<Output = Result<(), E>>,
    E: Into<BoxError>,
{
    let reason = tokio::select! {
        ended = connection.as_mut() => return Ok(ended.map_err(Into::into)),
        () = stop.cancelled() => {
            finish(connection.as_mut());
            return Ok(connection.await.map_err(Into::into));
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
