//! Requests over HTTP/1.1.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, client::conn::http1};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};

use super::DEADLINE;

/// Sends a request on a new connection, and waits for the head of the response.
pub async fn send<B>(endpoint: &str, request: Request<B>) -> Response<Incoming>
where
    B: hyper::body::Body<Data = Bytes, Error = !> + Send + 'static,
{
    send_over(
        TcpStream::connect(endpoint)
            .await
            .expect("the port is open"),
        request,
    )
    .await
}

pub async fn send_over<S, B>(stream: S, request: Request<B>) -> Response<Incoming>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    B: hyper::body::Body<Data = Bytes, Error = !> + Send + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream))
        .await
        .expect("a connection opens");
    // It ends with the response.
    tokio::spawn(connection);
    timeout(DEADLINE, sender.send_request(request))
        .await
        .expect("a response in time")
        .expect("a valid response")
}

pub fn post(path: &str, headers: &[(&str, &str)], body: impl Into<Bytes>) -> Request<Full<Bytes>> {
    let request = Request::post(path).header("host", "localhost");
    let request = headers.iter().fold(request, |request, (name, value)| {
        request.header(*name, *value)
    });
    request
        .body(Full::new(body.into()))
        .expect("a valid request")
}

/// Sends JSON, and returns the status and the JSON of the response.
pub async fn call(
    endpoint: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &Value,
) -> (u16, Value) {
    read(send(endpoint, post(path, headers, body.to_string())).await).await
}

pub async fn read(response: Response<Incoming>) -> (u16, Value) {
    let status = response.status().as_u16();
    let body = timeout(DEADLINE, response.into_body().collect())
        .await
        .expect("a body in time")
        .expect("a complete body")
        .to_bytes();
    (
        status,
        serde_json::from_slice(&body)
            .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(&body).into_owned())),
    )
}

/// Turns on authentication, with `root` and its password `pw`. Returns a token.
pub async fn enable_users(endpoint: &str) -> String {
    for (path, body) in [
        (
            "/v3/auth/user/add",
            json!({"name": "root", "password": "pw"}),
        ),
        (
            "/v3/auth/user/grant",
            json!({"user": "root", "role": "root"}),
        ),
        ("/v3/auth/enable", json!({})),
    ] {
        assert_eq!(call(endpoint, path, &[], &body).await.0, 200, "{path}");
    }
    let (_, login) = call(
        endpoint,
        "/v3/auth/authenticate",
        &[],
        &json!({"name": "root", "password": "pw"}),
    )
    .await;
    login["token"].as_str().expect("a token").to_owned()
}

/// Returns the value of a metric. Its name includes its labels, if it has any.
pub async fn metric(endpoint: &str, name: &str) -> f64 {
    let (_, page) = get(endpoint, "/metrics").await;
    let mut lines = page.as_str().unwrap().lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap().parse().unwrap()
}

/// Returns how many calls of a unary method have begun. `service` is in the package `etcdserverpb`.
pub async fn begun_calls(endpoint: &str, service: &str, method: &str) -> u64 {
    let labels = format!(r#"grpc_method="{method}",grpc_service="etcdserverpb.{service}""#);
    let name = format!(r#"grpc_server_started_total{{{labels},grpc_type="unary"}}"#);
    metric(endpoint, &name).await as u64
}

pub async fn get(endpoint: &str, path: &str) -> (u16, Value) {
    read(
        send(
            endpoint,
            Request::get(path)
                .header("host", "localhost")
                .body(Full::<Bytes>::default())
                .unwrap(),
        )
        .await,
    )
    .await
}
