//! The Watch service. One bidirectional stream carries many watchers.
//!
//! Each stream has two parts:
//!
//! - A task reads the client's requests and sends progress notifications.
//! - A response stream takes responses from the stream's queue in the watch hub.
//!
//! When the call ends, the transport drops the response stream, which ends the task and all
//! watchers. A client that only closes its sending side still receives events.
//!
//! The service is written by hand, not generated, because its responses are already encoded.

pub(crate) mod access;
pub(crate) mod message;
#[cfg(test)]
mod tests;

use std::{
    collections::VecDeque,
    convert::Infallible,
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchRequest, watch_create_request::FilterType, watch_request::RequestUnion,
};
use tokio::{
    task::AbortHandle,
    time::{Interval, MissedTickBehavior, Sleep, interval_at, sleep},
};
use tokio_stream::Stream;
use tonic::{
    Code, Request, Response, Status, Streaming,
    body::Body,
    server::{Grpc, NamedService, StreamingService},
};

use self::{access::WatchAccess, message::WatchMessage};
use super::grpc::{
    credentials::RequestCredentials,
    error::ApiError,
    header::{HeaderFacts, LeaderWatch},
    leader_loss::requires_leader,
    raw_codec::RawCodec,
};
use crate::{
    clock, limits,
    listener::connections::ConnectionUsage,
    server::watch::watch_loop::{WatchHandle, WatchRequests, WatchResponses},
    watch::{Filters, Rejection, WatchSpec},
};

/// Configuration of the Watch service.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WatchOptions {
    /// Interval between progress notifications, for watchers that requested them. Each stream adds
    /// up to 10 %.
    pub progress_interval: Duration,
    /// Limit for the size of requests. Also determines when responses are split into fragments.
    pub max_request_bytes: usize,
}

impl WatchOptions {
    fn message_bytes_max(&self) -> usize {
        self.max_request_bytes + limits::GRPC_OVERHEAD_BYTES
    }
}

/// Serves `etcdserverpb.Watch`.
#[derive(Clone)]
pub(crate) struct WatchService {
    inner: Arc<Inner>,
}

struct Inner {
    hub: WatchHandle,
    facts: Arc<dyn HeaderFacts>,
    leader: Arc<dyn LeaderWatch>,
    access: Arc<dyn WatchAccess>,
    options: WatchOptions,
}

impl WatchService {
    pub(crate) fn new(
        hub: WatchHandle,
        facts: Arc<dyn HeaderFacts>,
        leader: Arc<dyn LeaderWatch>,
        access: Arc<dyn WatchAccess>,
        options: WatchOptions,
    ) -> Self {
        Self { inner: Arc::new(Inner { hub, facts, leader, access, options }) }
    }
}

impl NamedService for WatchService {
    const NAME: &'static str = "etcdserverpb.Watch";
}

/// How often a stream checks whether its connection is still congested.
const CONGESTION_PAUSE: Duration = Duration::from_millis(100);
/// The only method of the service.
const WATCH_PATH: &str = "/etcdserverpb.Watch/Watch";

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

impl<B> tower_service::Service<http::Request<B>> for WatchService
where
    B: http_body::Body + Send + 'static,
    B::Error: Into<tonic::codegen::StdError> + Send + 'static,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        let inner = Arc::clone(&self.inner);
        Box::pin(async move {
            if request.uri().path() != WATCH_PATH {
                return Ok(Status::unimplemented("").into_http());
            }
            let mut grpc = Grpc::new(RawCodec::default()).max_decoding_message_size(inner.options.message_bytes_max());
            Ok(grpc.streaming(WatchMethod(inner), request).await)
        })
    }
}

/// The method `Watch`, for tonic.
struct WatchMethod(Arc<Inner>);

impl StreamingService<WatchRequest> for WatchMethod {
    type Response = WatchMessage;
    type ResponseStream = ResponseStream;
    type Future = std::future::Ready<Result<Response<ResponseStream>, Status>>;

    fn call(&mut self, request: Request<Streaming<WatchRequest>>) -> Self::Future {
        let inner = Arc::clone(&self.0);
        let (metadata, extensions, incoming) = request.into_parts();
        let credentials = RequestCredentials::of_stream(metadata.as_ref(), &extensions);
        if requires_leader(metadata.as_ref()) && !inner.leader.has_leader() {
            return std::future::ready(Err(ApiError::NoLeader.into()));
        }
        let (requests, responses) = inner.hub.open_stream();
        let usage = credentials.usage().cloned();
        let task = RequestTask { inner: Arc::clone(&inner), credentials, requests, wants_progress: false };
        let task = tokio::spawn(task.run(incoming)).abort_handle();
        std::future::ready(Ok(Response::new(ResponseStream {
            inner,
            responses,
            pieces: VecDeque::new(),
            task,
            usage,
            pause: None,
        })))
    }
}

/// Processes the requests of a stream in order, and sends its progress notifications.
struct RequestTask {
    inner: Arc<Inner>,
    credentials: RequestCredentials,
    requests: WatchRequests,
    /// At least one watcher requested progress notifications.
    wants_progress: bool,
}

impl RequestTask {
    async fn run(mut self, incoming: Streaming<WatchRequest>) {
        let status = self.read(incoming).await;
        self.requests.end(status);
    }

    /// Runs until the stream breaks. Progress notifications continue after the client has stopped
    /// sending.
    async fn read(&mut self, mut incoming: Streaming<WatchRequest>) -> Status {
        let mut progress = ticks(jittered(self.inner.options.progress_interval));
        let mut client_sends = true;
        loop {
            tokio::select! {
                message = incoming.message(), if client_sends => match message {
                    Ok(Some(WatchRequest { request_union: Some(request) })) => self.handle(request).await,
                    Ok(Some(WatchRequest { request_union: None })) => {}
                    Ok(None) => client_sends = false,
                    Err(status) => return status,
                },
                _ = progress.tick() => if self.wants_progress {
                    self.requests.tick().await;
                },
            }
        }
    }

    async fn handle(&mut self, request: RequestUnion) {
        match request {
            RequestUnion::CreateRequest(create) => {
                if let Err(rejection) = self.check_permission(&create).await {
                    return self.requests.reject(rejection).await;
                }
                self.wants_progress |= create.progress_notify;
                self.requests.create(spec(create)).await;
            }
            RequestUnion::CancelRequest(cancel) => self.requests.cancel(cancel.watch_id).await,
            RequestUnion::ProgressRequest(_) => self.requests.progress().await,
        }
    }
}

impl RequestTask {
    /// Checks that the caller may read the watched keys. Done once, when the watcher is created.
    ///
    /// As in etcd, `range_end` is checked as it is in the request, where a zero byte means all keys
    /// from `key` on. A negative start revision is not checked here: the hub refuses it with its
    /// own error.
    async fn check_permission(&self, create: &WatchCreateRequest) -> Result<(), Rejection> {
        if create.start_revision < 0 {
            return Ok(());
        }
        let key = if create.key.is_empty() { Bytes::from_static(&[0]) } else { create.key.clone() };
        let verdict = self.inner.access.may_watch(&self.credentials, &key, &create.range_end).await;
        verdict.map_err(|status| {
            let code = match status.code() {
                Code::Unauthenticated => "Unauthenticated",
                Code::InvalidArgument => "InvalidArgument",
                _ => return Rejection::Denied("rpc error: code = PermissionDenied desc = etcdserver: permission denied".into()),
            };
            Rejection::Denied(format!("rpc error: code = {code} desc = {}", status.message()))
        })
    }
}

/// The responses of a stream.
struct ResponseStream {
    inner: Arc<Inner>,
    responses: WatchResponses,
    /// Remaining fragments of the current response.
    pieces: VecDeque<WatchMessage>,
    task: AbortHandle,
    usage: Option<Arc<ConnectionUsage>>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl ResponseStream {
    /// Waits while the connection is congested. Each of its streams would buffer more events otherwise.
    fn poll_connection(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.usage.as_ref().is_some_and(|usage| usage.is_congested()) {
            ready!(self.pause.get_or_insert_with(|| Box::pin(sleep(CONGESTION_PAUSE))).as_mut().poll(cx));
            self.pause = None;
        }
        Poll::Ready(())
    }
}

impl Stream for ResponseStream {
    type Item = Result<WatchMessage, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if let Some(piece) = self.pieces.pop_front() {
            return Poll::Ready(Some(Ok(piece)));
        }
        ready!(self.poll_connection(cx));
        let delivery = match ready!(self.responses.poll_next(cx)) {
            Ok(delivery) => delivery,
            Err(status) => return Poll::Ready(Some(Err(status))),
        };
        let may_fragment = delivery.may_fragment;
        let message = WatchMessage::new(self.inner.facts.header(), delivery);
        if !may_fragment {
            return Poll::Ready(Some(Ok(message)));
        }
        self.pieces = message.pieces(self.inner.options.message_bytes_max()).into();
        Poll::Ready(self.pieces.pop_front().map(Ok))
    }
}

impl Drop for ResponseStream {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Converts a request for the watch hub. Unknown filters are ignored.
pub fn spec(create: WatchCreateRequest) -> WatchSpec {
    let filters = Filters {
        no_put: create.filters.contains(&(FilterType::Noput as i32)),
        no_delete: create.filters.contains(&(FilterType::Nodelete as i32)),
    };
    // Copy the keys: they are slices of the request, which would otherwise stay in memory as long
    // as the watcher.
    let copy = |bytes: Bytes| Bytes::copy_from_slice(&bytes);
    WatchSpec {
        key: copy(create.key),
        range_end: copy(create.range_end),
        start_revision: create.start_revision,
        watch_id: create.watch_id,
        prev_kv: create.prev_kv,
        filters,
        fragment: create.fragment,
        progress_notify: create.progress_notify,
    }
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval_at((clock::now() + period).into(), period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Adds up to 10 %, so that streams that were opened together do not all tick together.
#[expect(clippy::disallowed_methods, reason = "when a stream ticks is no part of the state")]
fn jittered(period: Duration) -> Duration {
    period + period.mul_f64(rand::random_range(0.0..0.1))
}
