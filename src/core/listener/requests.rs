//! Passes each request of a connection to gRPC or HTTP, and counts its response until it is read.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use futures_util::{
    FutureExt,
    future::{self, BoxFuture},
};
use http::{
    HeaderMap, Request, Response, StatusCode, Version,
    header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, DATE, TRANSFER_ENCODING, UPGRADE},
};
use http_body::{Body, Frame, SizeHint};
use http_body_util::Either;
use parking_lot::Mutex;
use quorate_runtime::clock;
use quorate_server::{Charge, Phase, Unavailable};
use tonic::Status;

use super::{
    body::{BoxError, CallBody, Incoming},
    connection::info::{ConnectionInfo, add_connection},
    counter::Counted,
    grpc::{
        call_metrics::{Call, ResponseBody},
        handler::GrpcHandler,
        request_body::RequestBody,
        response_body::GrpcBody,
    },
    http::handler::{Body as HttpBody, HttpHandler, failure},
    limits::connections::{ConnectionUsage, UnreadData},
};

/// A body of at least this size counts as unread as soon as it exists. A smaller one counts only
/// when the HTTP library takes it, which is soon.
const HELD_BYTES_MIN: usize = 4 * 1024;

/// Which requests a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serves {
    GrpcAndHttp,
    Grpc,
    Http,
}

/// Handles the requests of one connection.
///
/// All requests use the same gRPC services, behind a lock. That is cheaper than cloning them for
/// each request, since a call only creates the future.
pub(crate) struct RequestHandler {
    pub serves: Serves,
    pub grpc: Mutex<Box<dyn GrpcHandler>>,
    pub http: Arc<dyn HttpHandler>,
    pub is_tls: bool,
    pub connection: Arc<ConnectionInfo>,
}

impl RequestHandler {
    /// Passes a request to the gRPC services or the HTTP endpoints.
    ///
    /// This is no async function, because its future would keep a copy of the request. The future
    /// of each request is moved several times, so its size matters.
    pub(crate) fn handle(
        &self,
        request: Request<Incoming>,
        http1_call: Option<Counted>,
    ) -> impl Future<Output = Response<CountedBody>> + Unpin + use<> {
        let usage = Arc::clone(&self.connection.usage);
        let call = usage.begin_call(request.headers()).ok();
        let to_grpc = match self.serves {
            Serves::GrpcAndHttp => is_grpc(request.version(), request.headers()),
            Serves::Grpc => true,
            Serves::Http => false,
        };
        let response = if call.is_some() && to_grpc {
            call_grpc(
                &mut **self.grpc.lock(),
                &self.connection,
                request.map(Either::Left),
            )
            .map(|response| response.map(Either::Left))
            .left_future()
        } else {
            self.call_http(request, call.as_ref())
                .map(|response| response.map(Either::Right))
                .right_future()
        };
        response.map(move |response| {
            response.map(|body| CountedBody {
                held: charge_held(&body, &usage),
                body,
                usage,
                _call: call,
                _http1_call: http1_call,
            })
        })
    }

    /// Passes a request to the HTTP endpoints, unless the connection has too many calls.
    fn call_http(
        &self,
        mut request: Request<Incoming>,
        call: Option<&Charge>,
    ) -> BoxFuture<'static, Response<HttpBody>> {
        let refused = if call.is_some() {
            self.refuse_host(&request)
        } else if !is_grpc(request.version(), request.headers()) {
            Some(failure(StatusCode::TOO_MANY_REQUESTS, "too many requests"))
        } else {
            Some(
                Status::from(Unavailable::TooManyRequests)
                    .into_http()
                    .map(Either::Left),
            )
        };
        let is_http2 = request.version() == Version::HTTP_2;
        add_connection(
            request.extensions_mut(),
            &self.connection,
            self.connection.certificate.as_ref(),
        );
        let response = match refused {
            Some(refused) => future::ready(refused).left_future(),
            None => self.http.handle(request).right_future(),
        };
        response
            .map(move |response| {
                if is_http2 {
                    for_http2(response)
                } else {
                    response
                }
            })
            .boxed()
    }

    /// Checks the host name of a plain HTTP request. With TLS, the certificate ensures it.
    fn refuse_host(&self, request: &Request<Incoming>) -> Option<Response<HttpBody>> {
        if self.is_tls {
            None
        } else {
            self.connection.limits.hosts.refuse(request)
        }
    }
}

/// Whether a request is gRPC. Only HTTP/2 carries it.
fn is_grpc(version: Version, headers: &HeaderMap) -> bool {
    version == Version::HTTP_2
        && headers
            .get(CONTENT_TYPE)
            .is_some_and(|content_type| content_type.as_bytes().starts_with(b"application/grpc"))
}

/// Adds the header fields that hyper adds in HTTP/1, and removes those that HTTP/2 forbids.
fn for_http2(mut response: Response<HttpBody>) -> Response<HttpBody> {
    let length = response
        .body()
        .size_hint()
        .exact()
        .filter(|length| *length > 0);
    let headers = response.headers_mut();
    for name in [CONNECTION, TRANSFER_ENCODING, UPGRADE] {
        headers.remove(name);
    }
    if let Some(length) = length {
        headers.insert(CONTENT_LENGTH, length.into());
    }
    headers.insert(
        DATE,
        httpdate::fmt_http_date(clock::wall_time())
            .try_into()
            .expect("a date is ASCII"),
    );
    response
}

/// Passes a call to the gRPC services, counts it, and limits the time for its request to arrive.
pub fn call_grpc(
    grpc: &mut dyn GrpcHandler,
    connection: &Arc<ConnectionInfo>,
    request: Request<CallBody>,
) -> impl Future<Output = Response<ResponseBody<GrpcBody>>> + Unpin + use<> {
    let mut counted = Call::begin(connection, &request);
    let (parts, body) = request.into_parts();
    let body = RequestBody::new(body, &parts.headers, counted.as_deref(), connection);
    let mut response = grpc.handle(Request::from_parts(parts, body));
    future::poll_fn(move |cx| {
        let mut poll = || Pin::new(&mut response).poll(cx);
        let Ok(response) = ready!(match &mut counted {
            Some(call) => call.stages().record(poll),
            None => poll(),
        });
        let (parts, body) = response.into_parts();
        let body = ResponseBody::new(body, &parts.headers, counted.take());
        Poll::Ready(Response::from_parts(parts, body))
    })
}

/// Body of a response. Counts its parts until the client has read them.
pub(crate) struct CountedBody {
    body: Either<ResponseBody<GrpcBody>, HttpBody>,
    usage: Arc<ConnectionUsage>,
    /// The charge for the parts that are still in `body`. The HTTP library takes the next part only
    /// when the client's flow-control window allows it.
    held: Option<Charge>,
    _call: Option<Charge>,
    /// Counts the call at its HTTP/1 connection, which decides what the end of its input does.
    _http1_call: Option<Counted>,
}

/// Charges the connection for a large body that is completely in memory.
fn charge_held(body: &impl Body, usage: &Arc<ConnectionUsage>) -> Option<Charge> {
    let bytes = body
        .size_hint()
        .exact()
        .and_then(|bytes| usize::try_from(bytes).ok())?;
    (bytes >= HELD_BYTES_MIN).then(|| usage.memory.charge(Phase::Unread, bytes))
}

impl Body for CountedBody {
    type Data = UnreadData;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<UnreadData>, BoxError>>> {
        let this = self.get_mut();
        let frame = ready!(Pin::new(&mut this.body).poll_frame(cx));
        let counted = frame.map(|frame| Ok(frame?.map_data(|data| this.usage.count_unread(data))));
        if this.held.is_some() {
            this.held = charge_held(&this.body, &this.usage);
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
