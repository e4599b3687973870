//! Passes each request of a connection to gRPC or HTTP, and counts its response until it is read.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use futures_util::{FutureExt, future};
use http::{HeaderMap, Request, Response, header::CONTENT_TYPE};
use http_body::{Body, Frame, SizeHint};
use http_body_util::{Either, Full};
use hyper::body::Incoming;
use parking_lot::Mutex;
use tonic::Status;
use tower_service::Service;

use super::{
    body::{BoxError, CallBody, OutgoingBody},
    call_metrics::{Call, RequestBody, ResponseBody},
    connection_info::ConnectionInfo,
    connections::{ActiveCall, ConnectionUsage, UnreadCharge, UnreadData},
    http::{Body as HttpBody, HttpHandler},
    limits::ConnectionLimits,
    socket::CallCount,
};
use crate::{
    security::tls::PeerCertificate,
    server::{Stages, metrics::Metrics},
};

/// A body of at least this size counts as unread as soon as it exists. A smaller one counts only
/// when the HTTP library takes it, which is soon.
const HELD_BYTES_MIN: usize = 4 * 1024;

/// Which requests a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Serves {
    GrpcAndHttp,
    Grpc,
    Http,
}

/// Handles the requests of one connection.
///
/// All requests use the same gRPC services, behind a lock. That is cheaper than cloning them for
/// each request, since a call only creates the future.
pub(crate) struct RequestHandler<G, H> {
    pub serves: Serves,
    pub grpc: Mutex<G>,
    pub http: Mutex<H>,
    pub metrics: Arc<Metrics>,
    pub limits: ConnectionLimits,
    pub is_tls: bool,
    pub certificate: Option<PeerCertificate>,
    /// Attached to every request.
    pub connection: Arc<ConnectionInfo>,
}

impl<G, GB, H> RequestHandler<G, H>
where
    G: Service<Request<RequestBody>, Response = Response<GB>, Error = Infallible>,
    GB: OutgoingBody,
    H: HttpHandler,
{
    pub(crate) async fn handle(
        self: Arc<Self>,
        request: Request<Incoming>,
        short_call: Option<CallCount>,
    ) -> Result<Response<CountedBody<GB>>, Infallible> {
        let usage = Arc::clone(&self.connection.usage);
        let Some(call) = usage.begin_call() else {
            let refused = Status::resource_exhausted("quorate: this connection has too many calls in progress").into_http();
            return Ok(refused.map(|body| CountedBody {
                body: Either::Right(Either::Left(body)),
                usage,
                held: None,
                _call: None,
                _short_call: short_call,
            }));
        };
        let response = self.route(request).await;
        Ok(response.map(|body| CountedBody {
            held: held(&body, &usage),
            body,
            usage,
            _call: Some(call),
            _short_call: short_call,
        }))
    }

    /// Passes a request to the gRPC services or the HTTP endpoints.
    ///
    /// This is no async function, because its future would keep a copy of the request. The future
    /// of each request is moved several times, so its size matters.
    fn route(&self, mut request: Request<Incoming>) -> impl Future<Output = Response<Either<ResponseBody<GB>, HttpBody>>> {
        if let Some(certificate) = &self.certificate {
            request.extensions_mut().insert(certificate.clone());
        }
        let to_grpc = match self.serves {
            Serves::GrpcAndHttp => is_grpc(request.version(), request.headers()),
            Serves::Grpc => true,
            Serves::Http => false,
        };
        request.extensions_mut().insert(Arc::clone(&self.connection));
        if to_grpc {
            let response = call_grpc(&self.grpc, &self.metrics, &self.limits, request.map(Either::Left));
            return response.map(|response| response.map(Either::Left)).left_future();
        }
        let response = match self.refuse_host(&request) {
            Some(refused) => future::ready(refused.map(Either::Left)).boxed(),
            None => self.http.lock().clone().handle(request).boxed(),
        };
        response.map(|response| response.map(Either::Right)).right_future()
    }

    /// Checks the host name of a plain HTTP request. With TLS, the certificate ensures it.
    fn refuse_host(&self, request: &Request<Incoming>) -> Option<Response<Full<Bytes>>> {
        if self.is_tls { None } else { self.limits.hosts.refuse(request) }
    }
}

/// Whether a request is gRPC. Only HTTP/2 carries it.
fn is_grpc(version: http::Version, headers: &HeaderMap) -> bool {
    version == http::Version::HTTP_2
        && headers.get(CONTENT_TYPE).is_some_and(|content_type| content_type.as_bytes().starts_with(b"application/grpc"))
}

/// Passes a call to the gRPC services, counts it, and limits the time for its request to arrive.
pub(crate) fn call_grpc<G, GB>(
    grpc: &Mutex<G>,
    metrics: &Metrics,
    limits: &ConnectionLimits,
    request: Request<CallBody>,
) -> impl Future<Output = Response<ResponseBody<GB>>>
where
    G: Service<Request<RequestBody>, Response = Response<GB>, Error = Infallible>,
{
    let counted = Call::begin(metrics, &limits.reports, &request);
    let stages = counted.as_ref().and_then(Call::stages).unwrap_or_else(Stages::current);
    let (parts, body) = request.into_parts();
    let body = RequestBody::new(body, &parts.headers, counted.as_ref(), metrics, &limits.unfinished);
    let response = grpc.lock().call(Request::from_parts(parts, body));
    stages.record(response).map(move |response| {
        let Ok(response) = response;
        let (parts, body) = response.into_parts();
        let body = ResponseBody::new(body, &parts.headers, counted, metrics);
        Response::from_parts(parts, body)
    })
}

/// Body of a response. Counts its parts until the client has read them.
pub(crate) struct CountedBody<GB> {
    body: Either<ResponseBody<GB>, HttpBody>,
    usage: Arc<ConnectionUsage>,
    /// The charge for the parts that are still in `body`. The HTTP library takes the next part only
    /// when the client's flow-control window allows it.
    held: Option<UnreadCharge>,
    _call: Option<ActiveCall>,
    /// Keeps the connection open if the client has closed its sending side.
    _short_call: Option<CallCount>,
}

fn held(body: &impl Body, usage: &Arc<ConnectionUsage>) -> Option<UnreadCharge> {
    let bytes = body.size_hint().exact().and_then(|bytes| usize::try_from(bytes).ok())?;
    (bytes >= HELD_BYTES_MIN).then(|| usage.charge(bytes))
}

impl<GB: OutgoingBody> Body for CountedBody<GB> {
    type Data = UnreadData;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<UnreadData>, BoxError>>> {
        let this = self.get_mut();
        let frame = ready!(Pin::new(&mut this.body).poll_frame(cx));
        let counted = frame.map(|frame| Ok(frame?.map_data(|data| this.usage.count_unread(data))));
        if this.held.is_some() {
            this.held = held(&this.body, &this.usage);
        }
        Poll::Ready(counted)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
