//! Serves client connections: accepts them, does the TLS handshake, and runs HTTP/1 or HTTP/2.
//!
//! The first bytes of a connection decide between HTTP/1 and HTTP/2. Until they have arrived, the
//! connection is *half open*. The number of half-open connections is limited by
//! [`Handshakes`](quorate_net::tls::accept::Handshakes). With TLS, requests carry the
//! client's certificate.
//!
//! Malformed bytes or a panic in a handler close only the connection concerned.
//! The limits for clients are in [`limits`](super::limits).
//!
//! On stop, a listener accepts no more connections. When the member has ended its requests, each
//! connection has a short time to deliver their responses, and then closes itself.

#[cfg(test)]
mod tls_tests;

use std::{os::fd::AsRawFd, sync::Arc};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_net::{
    accept::{Accepted, Acceptor, Offer, remote_name},
    tls::{Stream, accept::HandshakeError},
};
use quorate_runtime::background::all_ended;
use quorate_security::users::Source;
use quorate_server::metrics::Metrics;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::{
    bind::Listener,
    connection::{
        calls::CallQueue,
        client::Client,
        info::{AfterUpgrade, ConnectionInfo},
        serve::handle_requests,
        socket::{ClientStream, Protocol},
    },
    grpc::handler::GrpcHandler,
    http::handler::HttpHandler,
    limits::connection_limits::ConnectionLimits,
    requests::{RequestHandler, Serves},
};

/// What is needed to serve one connection.
struct ConnectionServer {
    serves: Serves,
    grpc: Box<dyn GrpcHandler>,
    http: Arc<dyn HttpHandler>,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    stop: CancellationToken,
}

/// Serves a listener until `stop` is triggered: gRPC requests by `grpc`, all others by `http`.
///
/// The future ends after the stop, when all connections are closed.
pub fn serve(
    listener: Listener,
    serves: Serves,
    grpc: Box<dyn GrpcHandler>,
    http: Arc<dyn HttpHandler>,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    // An async function is compiled in the crate that polls it. The box keeps that work here.
    Box::pin(serve_until_stop(
        listener, serves, grpc, http, metrics, limits, stop,
    ))
}

async fn serve_until_stop(
    listener: Listener,
    serves: Serves,
    grpc: Box<dyn GrpcHandler>,
    http: Arc<dyn HttpHandler>,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    stop: CancellationToken,
) {
    let slots = Arc::clone(&limits.slots);
    let stopped = stop.clone().cancelled_owned();
    let task_for = move |accepted| {
        let server = ConnectionServer {
            serves,
            grpc: grpc.for_connection(),
            http: Arc::clone(&http),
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
    all_ended(&mut connections).await;
}

impl ConnectionServer {
    /// Serves a connection from the TLS handshake until it is closed.
    async fn serve_connection(self, accepted: Accepted) {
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
            .map_or_default(|remote| Source::from(remote.ip()));
        let remote = remote_name(accepted.remote);
        let accepted = match accepted.prepare() {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::debug!(remote, %error, "a connection closed immediately");
                return;
            }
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
        let address: Arc<str> = remote.into();
        let certificate = stream.get_ref().peer_certificate();
        let name = certificate.as_ref().map(|it| Arc::clone(&it.common_name));
        let client = Client::new(Arc::clone(&address), name.unwrap_or_default());
        let http2_socket = (protocol == Protocol::Http2).then(|| stream.get_ref().as_raw_fd());
        let (usage, close_requested) = limits.connections.add(client, http2_socket);
        let handler = RequestHandler {
            serves,
            grpc: Mutex::new(grpc),
            http,
            is_tls: matches!(stream.get_ref(), Stream::Tls(_)),
            connection: Arc::new(ConnectionInfo {
                address,
                source,
                usage,
                after_upgrade: AfterUpgrade::default(),
                calls: (protocol == Protocol::Http2).then(CallQueue::default),
                input_ended: (protocol == Protocol::Http1).then(CancellationToken::new),
                certificate: certificate.filter(|_| limits.pass_certificate),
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
