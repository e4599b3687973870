//! Answers HTTP requests with a status alone, on ports whose member does not run yet.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::FutureExt;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use quorate_net::{
    accept::{Accepted, Acceptor, ConnectionTask, Offer, Slots},
    tls::accept::{HANDSHAKE_TIMEOUT, Handshakes},
};
use tokio::{task::JoinSet, time::timeout};

use super::{bind::Listener, body::BoxError};

/// Further connections wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 256;
/// Each connection is closed after this time.
const CONNECTION_TIME: Duration = Duration::from_secs(2);

/// Chooses the status of the response to a request.
type StatusOf = Arc<dyn Fn(&Request<Incoming>) -> StatusCode + Send + Sync>;

/// The versions of HTTP that are answered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Versions {
    /// A gRPC client gets no connection. It connects again, where a refused call would fail.
    Http1,
    Both,
}

/// Serves the listeners until the future is dropped.
pub async fn answer(
    listeners: &[&Listener],
    versions: Versions,
    status: impl Fn(&Request<Incoming>) -> StatusCode + Send + Sync + 'static,
) -> ! {
    let handshakes = Handshakes::new(CONNECTIONS_MAX, HANDSHAKE_TIMEOUT);
    let status: StatusOf = Arc::new(status);
    let task_for = |accepted| {
        let serving = serve_connection(accepted, handshakes.clone(), versions, status.clone());
        ConnectionTask::on_this_runtime(timeout(CONNECTION_TIME, serving).map(drop))
    };
    let sockets = listeners
        .iter()
        .map(|listener| listener.socket.clone())
        .collect();
    Acceptor::new(sockets)
        .serve(&Slots::new(CONNECTIONS_MAX), &mut JoinSet::new(), task_for)
        .await
}

/// Serves a connection while the member starts. `status` chooses each response's HTTP status.
async fn serve_connection(
    accepted: Accepted,
    handshakes: Arc<Handshakes>,
    versions: Versions,
    status: StatusOf,
) -> Result<(), BoxError> {
    let offer = match versions {
        Versions::Http1 => Offer::Http1,
        Versions::Both => Offer::Both,
    };
    let stream = accepted
        .handshake(&handshakes, &mut handshakes.begin(), offer)
        .await?;

    let service = service_fn(move |request| {
        let status = status(&request);
        let text = if status.is_success() {
            "ok\n"
        } else {
            "this member is starting\n"
        };
        let body = Full::new(Bytes::from(text));
        std::future::ready(Response::builder().status(status).body(body))
    });
    let mut server = auto::Builder::new(TokioExecutor::new());
    if versions == Versions::Http1 {
        server = server.http1_only();
    }
    server.serve_connection(TokioIo::new(stream), service).await
}
