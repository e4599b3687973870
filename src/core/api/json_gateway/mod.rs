//! The JSON gateway: the client API for programs that speak only HTTP, same as in etcd 3.7.
//!
//! ```text
//! POST /v3/kv/put {"key":"Zm9v","value":"YmFy"}
//!   routes          which method of the client API is it?
//!   requests        JSON → protobuf
//!   api::router     the same service as for gRPC, in this process
//!   responses       protobuf → JSON
//! {"header":{"revision":"2",…}}
//! ```
//!
//! The services check permissions and limits, and metrics count the calls, as for gRPC. The mapping
//! between JSON and protobuf is in [`message_json`](crate::message_json).
//!
//! - A **unary** call takes one JSON object and returns one.
//! - A **stream** takes any number of objects and returns a line for each response:
//!   `{"result":{…}}`, or `{"error":{…}}` as the last one ([`streams`]). Browsers can use a
//!   [`websocket`].

mod errors;
mod large_responses;
mod metadata;
mod object_scanner;
pub(crate) mod openapi;
mod requests;
mod responses;
mod routes;
mod streams;
mod websocket;

use std::{convert::Infallible, future::poll_fn, sync::Arc};

use bytes::Bytes;
use http::{
    Extensions, HeaderName, HeaderValue, Method, Request, Response, StatusCode, header::TRANSFER_ENCODING, request::Parts,
};
use http_body::Body as HttpBody;
use http_body_util::{BodyExt, Full};
use parking_lot::Mutex;
use tokio::time::timeout;
use tonic::Status;

use self::{
    errors::{stream_error, unary_error},
    large_responses::{LargeResponse, PIECE_BYTES},
    requests::JsonMessages,
    responses::UnaryResponse,
    routes::Route,
};
use super::grpc::{
    router::GrpcRouter,
    unary::{GrpcBody, NESTED_BYTES_MAX, decode_aside},
};
use crate::{
    limits,
    listener::{
        accept::{BoxError, ConnectionLimits},
        call_metrics::ResponseBody,
        connection_info::ConnectionInfo,
        http::{Body, JSON, complete, failure},
        requests::call_grpc,
    },
    message_json::Style,
    security::tls::PeerCertificate,
    server::metrics::Metrics,
};

/// JSON may take this many times the bytes of the request that it describes. Base64 takes 4/3.
const JSON_EXPANSION_MAX: usize = 2;
/// Metadata of gRPC that etcd's gateway passes on in each response.
const GRPC_CONTENT_TYPE: HeaderName = HeaderName::from_static("grpc-metadata-content-type");

/// Serves the client API as JSON.
#[derive(Clone)]
pub(crate) struct JsonGateway {
    inner: Arc<Inner>,
}

struct Inner {
    /// Locked only while a call is created.
    grpc: Mutex<GrpcRouter>,
    metrics: Arc<Metrics>,
    limits: ConnectionLimits,
    json_bytes_max: usize,
}

impl JsonGateway {
    pub(crate) fn new(grpc: GrpcRouter, metrics: Arc<Metrics>, limits: ConnectionLimits) -> Self {
        let request_bytes_max = grpc.server.limits().request_bytes_max + limits::GRPC_OVERHEAD_BYTES;
        let json_bytes_max = JSON_EXPANSION_MAX * request_bytes_max;
        Self { inner: Arc::new(Inner { grpc: Mutex::new(grpc), metrics, limits, json_bytes_max }) }
    }

    /// Whether the gateway answers requests for this path, at least with an error.
    pub(crate) fn serves(path: &str) -> bool {
        path == openapi::PATH || routes::strip_version(path).is_some()
    }

    pub(crate) async fn answer<B>(self, request: Request<B>) -> Response<Body>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
    {
        let (head, body) = request.into_parts();
        if head.uri.path() == openapi::PATH {
            return complete(StatusCode::OK, JSON, openapi::document());
        }
        if websocket::is_requested(&head.headers) { self.open_websocket(head) } else { self.answer_call(head, body).await }
    }

    async fn answer_call<B>(self, head: Parts, body: B) -> Response<Body>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
    {
        if let Some(refused) = self.refuse_common_name(&head.extensions) {
            return refused;
        }
        let Some(route) = Route::find(head.uri.path()) else {
            return unary_error(&Status::not_found("Not Found"));
        };
        if head.method != Method::POST {
            return unary_error(&Status::unimplemented("Method Not Allowed"));
        }
        let is_stream = route.method.returns_stream;
        let answer = if is_stream { self.stream(route, &head, body).await } else { self.unary(route, &head, body).await };
        match answer {
            Ok(mut response) => {
                response.headers_mut().insert(GRPC_CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
                response
            }
            Err(status) if is_stream => stream_error(&status),
            Err(status) => unary_error(&status),
        }
    }

    /// Refuses clients that may expect to be identified by their certificate. Source: etcd.
    fn refuse_common_name(&self, extensions: &Extensions) -> Option<Response<Body>> {
        let has_name = extensions.get::<PeerCertificate>().is_some_and(|certificate| !certificate.common_name.is_empty());
        let text = "CommonName of client sending a request against gateway will be ignored and not used as expected";
        (has_name && self.inner.grpc.lock().server.state().auth.is_enabled()).then(|| failure(StatusCode::BAD_REQUEST, text))
    }

    async fn unary<B>(&self, route: &Route, head: &Parts, body: B) -> Result<Response<Body>, Status>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
    {
        let request = self.read_request(route, head, body).await?;
        let call = async {
            let response = UnaryResponse::begin(self.call(route, head, Full::new(request)).await).await?;
            if response.bytes > PIECE_BYTES {
                let usage = head.extensions.get::<Arc<ConnectionInfo>>().map(|connection| Arc::clone(&connection.usage));
                let body = LargeResponse::new(route.method.response.clone(), response.first, response.rest, usage);
                return Ok(streamed(body));
            }
            let json = route.method.response.decode(response.read().await?, Style::Gateway).map_err(undecodable)?;
            Ok(complete(StatusCode::OK, JSON, serde_json::to_vec(&json).map_err(undecodable)?))
        };
        match metadata::timeout(&head.headers)? {
            Some(within) => timeout(within, call).await.unwrap_or_else(|_| Err(metadata::deadline_exceeded())),
            None => call.await,
        }
    }

    /// Reads the first object of the body. An empty body is an empty request.
    async fn read_request<B>(&self, route: &Route, head: &Parts, body: B) -> Result<Bytes, Status>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Unpin,
    {
        let mut messages = self.json_messages(body, false);
        let json = poll_fn(|cx| messages.poll_next(cx)).await.transpose()?.unwrap_or_else(|| Bytes::from_static(b"{}"));
        if head.headers.contains_key(TRANSFER_ENCODING) {
            // The connection can serve the next request only after the last chunk.
            messages.finish(json.len()).await?;
        }
        let (kind, is_large) = (route.method.request.clone(), json.len() > NESTED_BYTES_MAX);
        let encode = move || requests::encode(&kind, &json).map_err(requests::malformed);
        if is_large { decode_aside(encode).await } else { encode() }
    }

    fn json_messages<B>(&self, body: B, is_stream: bool) -> JsonMessages<B> {
        JsonMessages::new(body, is_stream, self.inner.json_bytes_max, Arc::clone(&self.inner.limits.unfinished))
    }

    /// Calls the service, with the credentials of the HTTP request.
    async fn call<B>(&self, route: &Route, head: &Parts, body: B) -> Response<ResponseBody<GrpcBody>>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
    {
        let Inner { grpc, metrics, limits, .. } = &*self.inner;
        let mut request = Request::new(body);
        *request.uri_mut() = route.grpc.clone();
        *request.headers_mut() = metadata::of(&head.headers);
        let connection = head.extensions.get::<Arc<ConnectionInfo>>();
        // Without the certificate: its common name must not identify a user.
        if let Some(connection) = connection {
            request.extensions_mut().insert(Arc::clone(connection));
        }
        let response: Result<_, Infallible> = call_grpc(grpc, metrics, limits, request).await;
        let Ok(response) = response;
        response
    }
}

/// A successful response whose body is a stream.
fn streamed(body: impl HttpBody<Data = Bytes, Error = BoxError> + Send + 'static) -> Response<Body> {
    complete(StatusCode::OK, JSON, Bytes::new()).map(|_| Body::Right(body.boxed_unsync()))
}

/// A service sent something that is no message of its type. This would be a bug in this program.
fn undecodable(error: impl std::fmt::Display) -> Status {
    Status::internal(format!("quorate: {error}"))
}
