//! The peer port of a newcomer. It checks connections like that of a member.

use std::{io, sync::Arc};

use futures_util::StreamExt;
use http::{Request, StatusCode};
use hyper::service::service_fn;
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use quorate_net::accept::Listener;
use tokio::{runtime::Handle, task::JoinSet};
use tonic::body::Body;

use super::page::{JoinPage, PATH, status_only};
use crate::{accept::Incoming, introduction::is_call_of_member, link_limits::AcceptLimits};

/// Serves `page` until the future is dropped, which closes all connections. Other requests are
/// refused. `on_call` is called for those that come from a member of any cluster.
///
/// # Errors
/// If there is no listener.
pub async fn serve_newcomer(
    listeners: Vec<Listener>,
    page: JoinPage,
    on_call: impl Fn() + Clone + Send + Sync + 'static,
) -> io::Result<!> {
    let page = Arc::new(page);
    let service = service_fn(move |request: Request<hyper::body::Incoming>| {
        if is_call_of_member(request.headers()) {
            on_call();
        }
        let page = Arc::clone(&page);
        async move {
            Ok::<_, !>(if request.uri().path() == PATH {
                page.answer(request.map(Body::new)).await
            } else {
                status_only(StatusCode::SERVICE_UNAVAILABLE)
            })
        }
    });
    let mut incoming = Incoming::new(listeners, Handle::current(), AcceptLimits::DEFAULT)?;
    let server = auto::Builder::new(TokioExecutor::new());
    let mut connections = JoinSet::new();
    loop {
        let connection = incoming.next().await.expect("the stream never ends")?;
        let serving = server.serve_connection(TokioIo::new(connection), service.clone());
        connections.spawn(serving.into_owned());
        // A failed connection concerns only its caller, which tries again.
        while connections.try_join_next().is_some() {}
    }
}
