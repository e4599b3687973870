//! The peer port of a process that is no member at present. It checks connections like that of a member.

use std::{
    future::{Ready, ready},
    io,
    sync::Arc,
};

use futures_util::StreamExt;
use http::{Request, StatusCode};
use hyper::service::service_fn;
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use quorate_net::accept::Listener;
use quorate_proto::peer::{ClusterAnswer, ClusterQuery};
use tokio::{runtime::Handle, task::JoinSet};
use tonic::{
    Response, Status,
    body::Body,
    server::{Grpc, UnaryService},
};
use tonic_prost::ProstCodec;

use super::page::{JoinPage, PATH, status_only};
use crate::{accept::Incoming, introduction::is_call_of_member, link_limits::AcceptLimits};

const HISTORY_PATH: &str = "/quorate.peer.Peer/ClusterInformation";

/// Serves `history` and `page` until the future is dropped, which closes all connections. Other
/// requests are refused. `on_call` is called for those that come from a member of any cluster, and
/// `on_history` with the history of each caller that sends one.
///
/// # Errors
/// If there is no listener.
pub async fn serve_newcomer(
    listeners: Vec<Listener>,
    history: ClusterAnswer,
    page: Option<JoinPage>,
    on_call: impl Fn() + Clone + Send + Sync + 'static,
    on_history: impl Fn(ClusterAnswer) + Clone + Send + Sync + 'static,
) -> io::Result<!> {
    let page = Arc::new(page);
    let service = service_fn(move |request: Request<hyper::body::Incoming>| {
        if is_call_of_member(request.headers()) {
            on_call();
        }
        let page = Arc::clone(&page);
        let history = HistoryService {
            own: history.clone(),
            on_history: on_history.clone(),
        };
        async move {
            Ok::<_, !>(match (request.uri().path(), &*page) {
                (PATH, Some(page)) => page.answer(request.map(Body::new)).await,
                (HISTORY_PATH, _) => {
                    let mut grpc = Grpc::new(ProstCodec::default());
                    grpc.unary(history, request).await
                }
                _ => status_only(StatusCode::SERVICE_UNAVAILABLE),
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

/// Answers callers that compare histories. A new member that searches its cluster gets no answer.
struct HistoryService<F> {
    own: ClusterAnswer,
    on_history: F,
}

impl<F: Fn(ClusterAnswer)> UnaryService<ClusterQuery> for HistoryService<F> {
    type Response = ClusterAnswer;
    type Future = Ready<Result<Response<ClusterAnswer>, Status>>;

    fn call(&mut self, request: tonic::Request<ClusterQuery>) -> Self::Future {
        ready(match request.into_inner().history {
            Some(history) => {
                (self.on_history)(history);
                Ok(Response::new(self.own.clone()))
            }
            None => Err(Status::unavailable("this process is in no cluster")),
        })
    }
}
