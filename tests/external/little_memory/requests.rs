//! The largest requests of every method, and how they are sent.
//!
//! Most are made from the protocol's descriptors, so a new method is included automatically. Those
//! that are large because of the stored data are listed in [`on_stored_data`].

use std::{io::Write, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use http::{HeaderMap, Request};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::{Message, encoding};
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor,
};
use quorate_core::config::limits::REQUEST_BYTES_MAX;
use serde_json::{Value, json};
use tokio::{net::TcpStream, time::timeout};

/// The largest key or value, which leaves space for the rest of its request.
const LARGE_BYTES: usize = REQUEST_BYTES_MAX - 1000;
/// The numbers of elements in a list: one that a small member decodes, and the most that JSON allows.
const ELEMENTS: [usize; 2] = [50_000, 500_000];
/// The methods that may wait without a limit, or for many others of their kind.
const WAITING: [&str; 5] = ["Watch", "Lock", "Campaign", "Observe", "Snapshot"];
/// Their calls are cancelled after this time.
const PATIENCE: Duration = Duration::from_secs(1);

/// One request, in each form in which it can be sent.
pub struct Large {
    pub name: String,
    pub forms: Vec<Form>,
}

/// A request over one protocol.
pub struct Form {
    pub protocol: &'static str,
    method: &'static str,
    path: String,
    body: Bytes,
    may_wait: bool,
}

/// How a call has ended.
#[derive(Debug)]
pub enum End {
    Served,
    Refused(String),
    /// The member has closed the connection, as it does if it refuses a body before its end.
    Closed,
}

/// A message as protobuf and as JSON.
#[derive(Clone)]
struct Shape(String, Vec<u8>, String);

/// Returns all requests. The first ones ended a member together.
pub fn all() -> Vec<Large> {
    let pool = DescriptorPool::decode(quorate_proto::PUBLIC_DESCRIPTORS).unwrap();
    let openapi: Value = serde_json::from_slice(quorate_core::openapi_document().as_ref()).unwrap();
    let services = pool.services();
    let methods: Vec<_> = services
        .flat_map(|it| it.methods().collect::<Vec<_>>())
        .collect();

    let mut all = Vec::new();
    for (name, purpose, request) in on_stored_data() {
        let method = methods.iter().find(|it| it.name() == name).unwrap();
        let message = DynamicMessage::deserialize(method.input(), &request).unwrap();
        let shape = Shape(purpose.into(), message.encode_to_vec(), request.to_string());
        all.push(in_all_forms(method, shape, &openapi));
    }
    for method in &methods {
        let mut shapes = shapes_of(&method.input(), 1);
        if shapes.is_empty() {
            shapes.push(Shape("empty".into(), Vec::new(), "{}".into()));
        }
        let forms = shapes.into_iter();
        all.extend(forms.map(|shape| in_all_forms(method, shape, &openapi)));
    }
    let storage = include_str!("../../../proto/proto/quorate/storage.proto");
    let history = include_str!("../../../proto/proto/quorate/history.proto");
    all.extend(of_extension("quorate.storage.Storage", storage));
    all.extend(of_extension("quorate.history.History", history));
    all.extend(of_v2());
    all
}

/// Returns the requests that read or delete what the test has stored.
pub fn on_stored_data() -> Vec<(&'static str, &'static str, Value)> {
    let range = |prefix: &str, more: Value| {
        let mut range = more;
        range["key"] = BASE64_STANDARD.encode(format!("{prefix}/")).into();
        range["range_end"] = BASE64_STANDARD.encode(format!("{prefix}0")).into();
        range
    };
    let sorted = |by: &str| json!({"sort_order": "DESCEND", "sort_target": by, "keys_only": true});
    let sort = json!({"request_range": range("/kept", sorted("MOD"))});
    let put = json!({"key": "aw==", "value": BASE64_STANDARD.encode(vec![7; LARGE_BYTES])});
    let keep = |number| {
        let key = BASE64_STANDARD.encode(format!("/values/{number}"));
        json!({"request_put": {"key": key, "ignore_value": true}})
    };
    // A member with 128 MiB allows this many.
    let kept: Vec<_> = (0..5).map(keep).collect();
    let with_previous = || json!({"prev_kv": true});
    // A full lease is larger than a delete may be. This range has 70 % of its keys.
    let mut delete = range("/deleted", with_previous());
    delete["range_end"] = BASE64_STANDARD.encode("/deleted/3").into();
    let watch = |from: i64| {
        let create = range("", json!({"prev_kv": true, "start_revision": from}));
        json!({"create_request": create})
    };
    let small_put = json!({"request_put": {"key": "aw=="}});
    vec![
        ("LeaseTimeToLive", "keys", json!({"ID": "1", "keys": true})),
        ("Range", "sort", range("/kept", sorted("MOD"))),
        ("Put", "value", put),
        ("DeleteRange", "keys", delete),
        ("DeleteRange", "values", range("/values", with_previous())),
        ("Watch", "new events", watch(0)),
        ("Watch", "history", watch(1)),
        ("Range", "sort by value", range("/kept", sorted("VALUE"))),
        ("Range", "all", range("", json!({}))),
        ("Range", "keys", range("", json!({"keys_only": true}))),
        ("RangeStream", "all", range("", json!({}))),
        ("Txn", "sort", json!({"success": [sort]})),
        ("Txn", "write", json!({"success": [small_put, sort]})),
        ("Txn", "kept values", json!({"success": kept})),
        ("LeaseRevoke", "keys", json!({"ID": "2"})),
        ("Leader", "value", json!({"name": "L3ZhbHVlcw=="})),
        ("Observe", "value", json!({"name": "L3ZhbHVlcw=="})),
    ]
}

/// Returns one message for each field that can be large, down to this `depth` of messages.
fn shapes_of(message: &MessageDescriptor, depth: usize) -> Vec<Shape> {
    let mut shapes = Vec::new();
    for field in message.fields() {
        let (element, content) = match field.kind() {
            Kind::Message(_) => ("{}", None),
            Kind::String => ("\"\"", Some("v".repeat(LARGE_BYTES))),
            Kind::Bytes => ("\"\"", Some("dnZ2".repeat(LARGE_BYTES / 3))),
            _ if field.is_list() => {
                let numbers = format!("[{}1]", "1,".repeat(ELEMENTS[1] - 1));
                let packed = Shape(String::new(), vec![1; LARGE_BYTES], numbers);
                shapes.push(as_field(&field, packed));
                continue;
            }
            _ => continue,
        };
        if field.is_list() {
            for count in ELEMENTS {
                let json = format!("[{}{element}]", format!("{element},").repeat(count - 1));
                let Shape(name, one, json) = as_field(&field, Shape(String::new(), vec![], json));
                shapes.push(Shape(format!("{count} {name}"), one.repeat(count), json));
            }
        } else if let Some(json) = content {
            let large = Shape(
                String::new(),
                vec![b'v'; LARGE_BYTES],
                format!("\"{json}\""),
            );
            shapes.push(as_field(&field, large));
        } else if let Kind::Message(inner) = field.kind()
            && depth > 0
        {
            let inner = shapes_of(&inner, depth - 1).into_iter();
            shapes.extend(inner.map(|shape| as_field(&field, shape)));
        }
    }
    shapes
}

fn as_field(field: &FieldDescriptor, Shape(inner, content, json): Shape) -> Shape {
    let mut encoded = Vec::new();
    encoding::bytes::encode(field.number(), &content, &mut encoded);
    let name = field.name();
    let json = format!("{{\"{name}\":{json}}}");
    Shape(format!("{name} {inner}"), encoded, json)
}

fn in_all_forms(method: &MethodDescriptor, shape: Shape, openapi: &Value) -> Large {
    let Shape(purpose, message, json) = shape;
    let name = method.name();
    let form = |protocol, path: &str, body: Vec<u8>| Form {
        protocol,
        method: "POST",
        path: path.to_owned(),
        body: body.into(),
        may_wait: WAITING.contains(&name) || path.ends_with("/observe"),
    };
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(&message).unwrap();
    let path = format!("/{}/{name}", method.parent_service().full_name());
    let mut forms = vec![
        form("gRPC", &path, framed(0, &message)),
        form("gzip", &path, framed(1, &gzip.finish().unwrap())),
    ];
    let schema = format!("/{}\"", method.input().full_name());
    for (path, route) in openapi["paths"].as_object().unwrap() {
        if route["post"]["requestBody"].to_string().contains(&schema) {
            forms.push(form("JSON", path, json.clone().into()));
        }
    }
    let name = format!("{name}: {}", purpose.trim());
    Large { name, forms }
}

/// Returns requests for a service of ours, which has no public descriptors and no JSON. Its keys,
/// lists and transactions are the first field of their requests.
fn of_extension(service: &str, definition: &str) -> Vec<Large> {
    let first_field = |content: Vec<u8>| {
        let mut encoded = Vec::new();
        encoding::bytes::encode(1, &content, &mut encoded);
        encoded
    };
    let list = first_field(Vec::new()).repeat(ELEMENTS[1]);
    let mut revisions = Vec::new();
    encoding::int64::encode_packed(1, &Vec::from_iter(1..=10_000), &mut revisions);
    let messages = [
        revisions,
        first_field(vec![b'v'; LARGE_BYTES]),
        first_field(list.clone()),
        list,
        Vec::new(),
    ];
    let bodies = messages.map(|message| Bytes::from(framed(0, &message)));
    let lines = definition.lines();
    let methods = lines.filter_map(|line| line.trim().strip_prefix("rpc ")?.split_once('('));
    let large = |(name, _): (&str, &str)| {
        let form = |body: &Bytes| Form {
            protocol: "gRPC",
            method: "POST",
            path: format!("/{service}/{name}"),
            body: body.clone(),
            may_wait: false,
        };
        Large {
            name: name.to_owned(),
            forms: bodies.iter().map(form).collect(),
        }
    };
    methods.map(large).collect()
}

fn framed(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag], &(message.len() as u32).to_be_bytes()[..], message].concat()
}

fn of_v2() -> Vec<Large> {
    let value = |text: &str, count| format!("value={}", text.repeat(count));
    let requests = [
        ("PUT", "/file", value("v", LARGE_BYTES)),
        ("PUT", "/escaped", value("%01", LARGE_BYTES)),
        ("GET", "/escaped", String::new()),
        ("GET", "/values", String::new()),
        ("GET", "/kept?recursive=true&sorted=true", String::new()),
        ("GET", "/?wait=true&recursive=true", String::new()),
        ("DELETE", "/deleted?recursive=true", String::new()),
    ];
    let large = |(method, path, body): (&'static str, &str, String)| Large {
        name: format!("{method} {path}"),
        forms: vec![Form {
            protocol: "v2",
            method,
            path: format!("/v2/keys{path}"),
            body: body.into(),
            may_wait: path.contains("wait"),
        }],
    };
    requests.map(large).into()
}

impl Form {
    /// Sends the request on a new connection, and discards its response.
    pub async fn send(&self, endpoint: &str) -> End {
        let limit = if self.may_wait {
            PATIENCE
        } else {
            crate::common::DEADLINE
        };
        match timeout(limit, self.exchange(endpoint)).await {
            Ok(end) => end.unwrap_or(End::Closed),
            Err(_) if self.may_wait => End::Served,
            Err(elapsed) => panic!("{} over {}: {elapsed}", self.path, self.protocol),
        }
    }

    async fn exchange(&self, endpoint: &str) -> anyhow::Result<End> {
        let stream = TokioIo::new(TcpStream::connect(endpoint).await?);
        let request = Request::builder().method(self.method);
        let body = Full::new(self.body.clone());
        let response = if matches!(self.protocol, "gRPC" | "gzip") {
            let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            tokio::spawn(connection);
            let mut request = request
                .uri(format!("http://{endpoint}{}", self.path))
                .header("content-type", "application/grpc");
            if self.protocol == "gzip" {
                request = request.header("grpc-encoding", "gzip");
            }
            sender.send_request(request.body(body)?).await?
        } else {
            let (mut sender, connection) = http1::handshake(stream).await?;
            tokio::spawn(connection);
            let request = request
                .uri(&self.path)
                .header("host", "localhost")
                .header("content-type", "application/x-www-form-urlencoded");
            sender.send_request(request.body(body)?).await?
        };

        let (head, mut body) = response.into_parts();
        if !head.status.is_success() {
            let text = body.collect().await?.to_bytes();
            return Ok(End::Refused(String::from_utf8_lossy(&text).into_owned()));
        }
        let mut last_fields = head.headers;
        while let Some(frame) = body.frame().await {
            if let Ok(trailers) = frame?.into_trailers() {
                last_fields = trailers;
            }
        }
        Ok(end_of_grpc(&last_fields))
    }
}

fn end_of_grpc(fields: &HeaderMap) -> End {
    match tonic::Status::from_header_map(fields) {
        Some(status) if status.code() != tonic::Code::Ok => End::Refused(status.message().into()),
        _ => End::Served,
    }
}
