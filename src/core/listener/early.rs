//! Refuses the requests at ports whose member does not run yet, and shows them to the caller.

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

/// Sees each request before it is refused.
type OnRequest = Arc<dyn Fn(&Request<Incoming>) + Send + Sync>;

/// Serves the listeners until the future is dropped.
pub async fn refuse(
    listeners: &[Listener],
    on_request: impl Fn(&Request<Incoming>) + Send + Sync + 'static,
) -> ! {
    let handshakes = Handshakes::new(CONNECTIONS_MAX, HANDSHAKE_TIMEOUT);
    let on_request: OnRequest = Arc::new(on_request);
    let task_for = |accepted| {
        let serving = serve_connection(accepted, handshakes.clone(), on_request.clone());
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

async fn serve_connection(
    accepted: Accepted,
    handshakes: Arc<Handshakes>,
    on_request: OnRequest,
) -> Result<(), BoxError> {
    let stream = accepted
        .handshake(&handshakes, &mut handshakes.begin(), Offer::Both)
        .await?;
    let service = service_fn(move |request| {
        on_request(&request);
        let body = Full::new(Bytes::from("this member is starting\n"));
        let response = Response::builder().status(StatusCode::SERVICE_UNAVAILABLE);
        std::future::ready(response.body(body))
    });
    let server = auto::Builder::new(TokioExecutor::new());
    server.serve_connection(TokioIo::new(stream), service).await
}
