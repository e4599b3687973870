//! Sends any method over gRPC or as JSON, and calls of the v2 API.

use std::convert::Infallible;

use anyhow::{Context, Result, bail, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, Request, request};
use http_body_util::{BodyExt, Full, StreamBody, combinators::BoxBody};
use hyper::body::Frame;
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use prost::Message;
use prost_reflect::{
    DescriptorPool, DynamicMessage, Kind, MessageDescriptor, MethodDescriptor, SerializeOptions,
};
use serde_json::Value;
use tokio::sync::oneshot;

const PROTO_FILES: [&str; 5] = [
    "etcd/rpc.proto",
    "etcd/lock.proto",
    "etcd/election.proto",
    "quorate/history.proto",
    "quorate/storage.proto",
];
/// In a request, this text stands for a value from an earlier response.
const KEPT: &str = "$kept";
/// A gRPC message follows a flag and its length.
const PREFIX_BYTES: usize = 5;
/// Of a response, only this much is kept.
const KEPT_BYTES_MAX: usize = 1 << 16;

type Body = BoxBody<Bytes, Infallible>;

/// Connections to servers, and the definitions of their methods.
#[derive(Clone)]
pub(crate) struct Caller {
    pool: DescriptorPool,
    /// The paths of the JSON gateway, each with its description in OpenAPI.
    routes: Vec<(String, String)>,
    http1: Client<HttpConnector, Body>,
    http2: Client<HttpConnector, Body>,
}

/// A request that is ready to be sent.
pub(crate) struct Call {
    client: Client<HttpConnector, Body>,
    request: Request<Body>,
    /// The type of the response of a gRPC call.
    output: Option<MessageDescriptor>,
    /// An endless stream of requests ends when this is dropped. It would keep the call open.
    _open: Option<oneshot::Sender<()>>,
}

/// The start of a successful response.
pub(crate) struct Answer {
    bytes: Vec<u8>,
    output: Option<MessageDescriptor>,
}

impl Caller {
    pub(crate) fn new() -> Result<Self> {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../proto/proto");
        let files = protox::compile(PROTO_FILES, [folder])?;
        let openapi: Value = serde_json::from_slice(quorate_core::openapi_document().as_ref())?;
        let routes = openapi["paths"].as_object().context("no paths")?;
        let routes = routes
            .iter()
            .map(|(path, route)| (path.clone(), route.to_string()));
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let mut builder = Client::builder(TokioExecutor::new());
        Ok(Self {
            pool: DescriptorPool::from_file_descriptor_set(files)?,
            routes: routes.collect(),
            http1: builder.build(connector.clone()),
            http2: builder.http2_only(true).build(connector),
        })
    }

    /// Returns `request` as protobuf's JSON. The rows have bytes as text.
    pub(crate) fn message(&self, method: &str, request: Value, kept: &Value) -> Result<Value> {
        let input = Kind::Message(self.method(method)?.input());
        match request {
            Value::Null => Ok(serde_json::json!({})),
            request => with_base64(request, &input, kept),
        }
    }

    /// Prepares a gRPC call. An endless one does not end its stream of requests.
    pub(crate) fn grpc(
        &self,
        url: &str,
        method: &str,
        message: &Value,
        is_endless: bool,
    ) -> Result<Call> {
        let method = self.method(method)?;
        let encoded = DynamicMessage::deserialize(method.input(), message)?.encode_to_vec();
        let framed = [&[0][..], &(encoded.len() as u32).to_be_bytes(), &encoded].concat();
        let (open, closed) = oneshot::channel();
        let body = if is_endless && method.is_client_streaming() {
            let first = stream::iter([Ok(Frame::data(framed.into()))]);
            BodyExt::boxed(StreamBody::new(
                first.chain(stream::pending().take_until(closed)),
            ))
        } else {
            Full::from(framed).boxed()
        };
        let service = method.parent_service().full_name();
        let request = Request::post(format!("{url}/{service}/{}", method.name()))
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        Ok(Call {
            client: self.http2.clone(),
            request: request.body(body)?,
            output: Some(method.output()),
            _open: Some(open),
        })
    }

    /// Prepares a call of the JSON gateway. Returns `None` if it does not have the method.
    pub(crate) fn json(&self, url: &str, method: &str, message: &Value) -> Result<Option<Call>> {
        let method = self.method(method)?;
        let schemas = [method.input(), method.output()].map(|it| format!("/{}\"", it.full_name()));
        let routes = self.routes.iter();
        let fitting = routes.filter(|(_, route)| schemas.iter().all(|it| route.contains(it)));
        // `Leader` and `Observe` have the same messages.
        let name = method.name().to_lowercase();
        let Some((path, _)) = fitting.max_by_key(|(path, _)| path.ends_with(&name)) else {
            return Ok(None);
        };
        let request = Request::post(format!("{url}{path}"));
        self.over_http1(request, message.to_string()).map(Some)
    }

    /// Prepares a call of the v2 API, such as `PUT /a`.
    pub(crate) fn v2(&self, url: &str, line: &str, form: &str) -> Result<Call> {
        let (method, path) = line.split_once(' ').context("no HTTP method")?;
        let request = Request::builder()
            .method(method)
            .uri(format!("{url}/v2/keys{path}"))
            .header("content-type", "application/x-www-form-urlencoded");
        self.over_http1(request, form.to_owned())
    }

    fn over_http1(&self, request: request::Builder, body: String) -> Result<Call> {
        Ok(Call {
            client: self.http1.clone(),
            request: request.body(Full::from(body).boxed())?,
            output: None,
            _open: None,
        })
    }

    fn method(&self, name: &str) -> Result<MethodDescriptor> {
        let (service, method) = name.split_once('/').context("no service")?;
        let service = self.pool.services().find(|it| it.name() == service);
        let found = service.and_then(|it| it.methods().find(|it| it.name() == method));
        found.with_context(|| format!("there is no method {name}"))
    }
}

impl Call {
    pub(crate) fn authorize(&mut self, token: &Value) -> Result<()> {
        let token = token.as_str().context("no token was kept")?.parse()?;
        let is_grpc = self.output.is_some();
        let name = if is_grpc { "token" } else { "authorization" };
        self.request.headers_mut().insert(name, token);
        Ok(())
    }

    /// Sends the request, and reads the response to its end.
    pub(crate) async fn send(self) -> Result<Answer> {
        let (head, mut body) = self.client.request(self.request).await?.into_parts();
        check_status(&head.headers)?;
        let mut bytes = Vec::new();
        while let Some(frame) = body.frame().await.transpose()? {
            if let Some(trailers) = frame.trailers_ref() {
                check_status(trailers)?;
            }
            if let Some(data) = frame.data_ref().filter(|_| bytes.len() < KEPT_BYTES_MAX) {
                bytes.extend_from_slice(data);
            }
        }
        let text = || String::from_utf8_lossy(&bytes);
        ensure!(head.status.is_success(), "{}: {:.200}", head.status, text());
        Ok(Answer {
            bytes,
            output: self.output,
        })
    }
}

impl Answer {
    /// Returns the value at a JSON pointer.
    pub(crate) fn at(&self, pointer: &str) -> Result<Value> {
        let whole = match &self.output {
            Some(output) => {
                let bytes = self.bytes.get(PREFIX_BYTES..).context("no response")?;
                let options = SerializeOptions::new().use_proto_field_name(true);
                DynamicMessage::decode(output.clone(), bytes)?
                    .serialize_with_options(serde_json::value::Serializer, &options)?
            }
            None => serde_json::from_slice(&self.bytes)?,
        };
        let found = whole.pointer(pointer).cloned();
        found.with_context(|| format!("{whole} has no {pointer}"))
    }
}

fn check_status(headers: &HeaderMap) -> Result<()> {
    if let Some(status) = headers.get("grpc-status").filter(|it| *it != "0") {
        bail!("status {status:?}: {:?}", headers.get("grpc-message"));
    }
    Ok(())
}

fn with_base64(value: Value, kind: &Kind, kept: &Value) -> Result<Value> {
    Ok(match (value, kind) {
        (Value::String(text), _) if text == KEPT => kept.clone(),
        (Value::String(text), Kind::Bytes) => BASE64_STANDARD.encode(text).into(),
        (Value::Array(items), _) => {
            let items = items.into_iter().map(|it| with_base64(it, kind, kept));
            items.collect::<Result<_>>()?
        }
        (Value::Object(fields), Kind::Message(message)) => {
            let convert = |(name, value): (String, Value)| {
                let field = message.get_field_by_name(&name);
                let field = field.with_context(|| format!("{} has no {name}", message.name()))?;
                Ok((name, with_base64(value, &field.kind(), kept)?))
            };
            Value::Object(fields.into_iter().map(convert).collect::<Result<_>>()?)
        }
        (other, _) => other,
    })
}
