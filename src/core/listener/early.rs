//! Answers HTTP requests with a status alone, on ports whose member does not run yet.

use std::{convert::Infallible, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::select_all;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use quorate_net::tls::{
    Stream,
    accept::{HANDSHAKE_TIMEOUT, Handshakes},
};
use tokio::{task::JoinSet, time::timeout};

use super::bind::Listener;

/// Further connections wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 256;
/// Each connection is closed after this time.
const CONNECTION_TIME: Duration = Duration::from_secs(2);

/// The versions of HTTP that are answered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Versions {
    /// A gRPC client gets no connection. It connects again, where a refused call would fail.
    Http1,
    Both,
}

/// Serves the listeners until the future is dropped.
pub(crate) async fn answer(
    listeners: &[&Listener],
    versions: Versions,
    status: impl Fn(&Request<Incoming>) -> StatusCode + Clone + Send + Sync + 'static,
) -> Infallible {
    let mut connections = JoinSet::new();
    let handshakes = Handshakes::new(CONNECTIONS_MAX, HANDSHAKE_TIMEOUT);
    while !listeners.is_empty() {
        if connections.len() >= CONNECTIONS_MAX {
            connections.join_next().await;
        }
        let (accepted, at, _) =
            select_all(listeners.iter().map(|listener| Box::pin(listener.accept()))).await;
        let Ok(accepted) = accepted else {
            // File descriptors are the usual cause.
            tokio::time::sleep(CONNECTION_TIME).await;
            continue;
        };
        let tls = listeners[at].tls.clone();
        let plain = listeners[at].plain;
        let handshakes = handshakes.clone();
        let status = status.clone();
        connections.spawn(timeout(CONNECTION_TIME, async move {
            let stream = match tls {
                None => Stream::Plain(accepted.socket),
                Some(tls) => {
                    let mut config = Arc::unwrap_or_clone(tls.both());
                    config
                        .alpn_protocols
                        .retain(|name| versions == Versions::Both || name != b"h2");
                    handshakes
                        .open(&mut handshakes.begin(), accepted.socket, plain, || {
                            config.into()
                        })
                        .await
                        .ok()?
                }
            };
            let service = service_fn(move |request| {
                let status = status(&request);
                let text = if status.is_success() {
                    "ok\n"
                } else {
                    "this member is starting\n"
                };
                std::future::ready(
                    Response::builder()
                        .status(status)
                        .body(Full::new(Bytes::from(text))),
                )
            });
            let server = auto::Builder::new(TokioExecutor::new());
            let server = if versions == Versions::Both {
                server
            } else {
                server.http1_only()
            };
            server
                .serve_connection(TokioIo::new(stream), service)
                .await
                .ok()
        }));
    }
    std::future::pending().await
}
