//! A response may be complete before its request is. The client gets it all the same, and learns
//! whether the connection stays open.

use futures_util::future::join_all;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
    time::timeout,
};

use crate::common::{
    Cluster, DEADLINE,
    proxy::{Proxy, command},
    put, range_all, wait_until,
};

/// More than the buffers of both sockets hold.
const LARGE_BYTES: usize = 32 << 20;
const PUT: &str = r#"{"key":"YQ=="}"#;
const CHUNKED_PUT: &str =
    "POST /v3/kv/put HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n";

/// A client that sends its whole request before it reads, as Python's `http.client` does.
struct Connection(BufReader<TcpStream>);

#[derive(Debug)]
struct Response {
    status: u16,
    announces_close: bool,
}

impl Connection {
    async fn open(endpoint: &str) -> Self {
        Self(BufReader::new(TcpStream::connect(endpoint).await.unwrap()))
    }

    async fn exchange(&mut self, request: &str) -> Response {
        let exchange = async {
            self.0.write_all(request.as_bytes()).await?;
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                let read = self.0.read_line(&mut head).await?;
                assert_ne!(read, 0, "{request:.40}: the connection ended");
            }
            let mut lines = head.lines();
            let length = lines.find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |it| it.parse().unwrap())];
            self.0.read_exact(&mut body).await?;
            Ok::<_, std::io::Error>(head)
        };
        let head = timeout(DEADLINE, exchange).await.unwrap();
        let head = head.unwrap_or_else(|error| panic!("{request:.40}: {error}"));
        Response {
            status: head.split(' ').nth(1).unwrap().parse().unwrap(),
            announces_close: head.contains("\r\nconnection: close\r\n"),
        }
    }

    /// Returns what the server sends until it ends its output.
    async fn wait_for_end(&mut self) -> String {
        let mut text = String::new();
        let read = timeout(DEADLINE, self.0.read_to_string(&mut text)).await;
        read.unwrap().unwrap();
        text
    }
}

/// Returns the head of a `POST` whose body has `bytes`.
fn head(path: &str, bytes: usize) -> String {
    format!("POST {path} HTTP/1.1\r\nhost: a\r\ncontent-length: {bytes}\r\n\r\n")
}

fn with_header(head: &str, header: &str) -> String {
    head.replacen("\r\n", &format!("\r\n{header}\r\n"), 1)
}

/// Sends a large body that starts with `start`. Unless the response announces the end of the
/// connection, that must serve a further request.
async fn status_for_large_body(endpoint: &str, path: &str, start: &str) -> u16 {
    let mut connection = Connection::open(endpoint).await;
    let body = start.to_owned() + &"a".repeat(LARGE_BYTES);
    let response = connection.exchange(&(head(path, body.len()) + &body)).await;
    if !response.announces_close {
        assert_eq!(connection.exchange(&head("/none", 0)).await.status, 404);
    }
    response.status
}

async fn start_proxy(member: &str) -> Proxy {
    Proxy::start(&mut command("grpc-proxy", &[member.to_owned()], &[])).await
}

/// Regression: the member closed the socket with unread data. That resets the connection, so the
/// client saw a broken pipe in place of the error.
#[tokio::test]
async fn refusal_reaches_a_client_that_is_still_sending() {
    let cluster = Cluster::single().await;
    let member = cluster.members[0].endpoint();
    let proxy = start_proxy(&member).await;
    for (endpoint, path, start, status) in [
        (&member, "/v3/kv/put", r#"{"value":""#, 429),
        (&member, "/v3/watch", r#"{"create_request":{"key":""#, 429),
        (&member, "/v3/kv/put", "x", 400),
        (&member, "/v3/lease/keepalive", "x", 400),
        (&member, "/v2/keys/a", "value=", 413),
        (&member, "/version", "", 405),
        (&member, "/none", "", 404),
        (&proxy.address, "/none", "", 404),
    ] {
        let found = status_for_large_body(endpoint, path, start).await;
        assert_eq!(found, status, "{path} with {start}");
    }
}

#[tokio::test]
async fn refusal_of_large_headers_reaches_the_client() {
    let cluster = Cluster::single().await;
    let member = cluster.members[0].endpoint();
    let proxy = start_proxy(&member).await;
    let value = "a".repeat(LARGE_BYTES);
    let request = format!("GET /version HTTP/1.1\r\nhost: a\r\nx: {value}\r\n\r\n");
    for endpoint in [&member, &proxy.address] {
        let response = Connection::open(endpoint).await.exchange(&request).await;
        assert_eq!((response.status, response.announces_close), (431, true));
    }
}

/// Regression: the connection was closed without notice, so the client's next request failed.
#[tokio::test]
async fn close_is_announced_if_the_rest_of_the_body_is_missing() {
    let cluster = Cluster::single().await;
    let member = cluster.members[0].endpoint();
    let proxy = start_proxy(&member).await;
    for (endpoint, path, status) in [
        (&member, "/v3/kv/put", 400),
        (&member, "/none", 404),
        (&proxy.address, "/none", 404),
    ] {
        let mut connection = Connection::open(endpoint).await;
        let complete = connection.exchange(&(head(path, 1) + "x")).await;
        assert_eq!((complete.status, complete.announces_close), (status, false));
        let partial = connection.exchange(&(head(path, 2) + "x")).await;
        assert_eq!((partial.status, partial.announces_close), (status, true));
    }
}

#[tokio::test]
async fn refused_client_is_not_asked_to_send_its_body() {
    let cluster = Cluster::single().await;
    let member = cluster.members[0].endpoint();
    let proxy = start_proxy(&member).await;
    let request = with_header(&head("/none", LARGE_BYTES), "expect: 100-continue");
    for endpoint in [&member, &proxy.address] {
        let response = Connection::open(endpoint).await.exchange(&request).await;
        assert_eq!((response.status, response.announces_close), (404, true));
    }
}

/// curl sends such requests when it reads the body from a pipe.
#[tokio::test]
async fn connection_stays_open_after_a_chunked_request_that_asked_to_continue() {
    let cluster = Cluster::single().await;
    let mut connection = Connection::open(&cluster.members[0].endpoint()).await;
    let head = with_header(CHUNKED_PUT, "expect: 100-continue");
    assert_eq!(connection.exchange(&head).await.status, 100);
    let body = format!("e\r\n{PUT}\r\n0\r\n\r\n");
    let response = connection.exchange(&body).await;
    assert_eq!((response.status, response.announces_close), (200, false));
}

#[tokio::test]
async fn close_is_announced_after_a_malformed_chunk() {
    let cluster = Cluster::single().await;
    let mut connection = Connection::open(&cluster.members[0].endpoint()).await;
    let response = connection.exchange(&format!("{CHUNKED_PUT}x\r\n")).await;
    assert_eq!((response.status, response.announces_close), (400, true));
}

#[tokio::test]
async fn close_is_announced_in_http_1_0() {
    let cluster = Cluster::single().await;
    let request = with_header(&head("/none", 1), "connection: keep-alive");
    let mut connection = Connection::open(&cluster.members[0].endpoint()).await;
    let response = connection.exchange(&request.replace("1.1", "1.0")).await;
    assert_eq!((response.status, response.announces_close), (404, true));
}

/// Java's client asks for HTTP/2 in this way.
#[tokio::test]
async fn refusal_reaches_a_client_whose_upgrade_is_ignored() {
    let cluster = Cluster::single().await;
    // The body does not end, so the member closes the connection while the client sends.
    let head = with_header(&head("/none", usize::MAX / 4), "upgrade: h2c");
    let mut connection = Connection::open(&cluster.members[0].endpoint()).await;
    assert_eq!(connection.exchange(&head).await.status, 404);
    connection.wait_for_end().await;
    connection.0.write_all(&vec![0; LARGE_BYTES]).await.unwrap();
}

#[tokio::test]
async fn refusal_of_a_waiting_call_reaches_a_client_that_has_stopped_sending() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    // The end of the input must arrive before the response leaves, which is not so each time.
    for path in ["/v3/lock/lock", "/v3/watch"].repeat(10) {
        let mut connection = Connection::open(&endpoint).await;
        let request = head(path, 500_000) + &"x".repeat(500_000);
        connection.0.write_all(request.as_bytes()).await.unwrap();
        connection.0.shutdown().await.unwrap();
        assert!(connection.wait_for_end().await.starts_with("HTTP/1.1 400"));
    }
}

/// Source: etcd 3.7.5, which applies none of these.
#[tokio::test]
async fn request_is_not_applied_if_its_body_is_cut_off() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let requests = [
        head("/v3/kv/put", 500) + PUT,
        format!("{CHUNKED_PUT}e\r\n{PUT}\r\n"),
    ];
    let cut_off = requests.map(async |request| {
        let mut connection = Connection::open(&endpoint).await;
        connection.0.write_all(request.as_bytes()).await.unwrap();
        connection.0.shutdown().await.unwrap();
        let response = connection.wait_for_end().await;
        assert!(response.starts_with("HTTP/1.1 499"), "{response}");
        assert!(response.contains("connection: close"), "{response}");
    });
    join_all(cut_off).await;
    assert_eq!(put(&mut cluster.clients().await, "b", "").await, 2);
}

/// Regression: bytes behind a request hid that its client had left, so that client could get a lock.
#[tokio::test]
async fn waiting_call_ends_with_its_client_despite_bytes_behind_its_request() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let post = |path, body: &str| head(path, body.len()) + body;
    let lock = post("/v3/lock/lock", r#"{"name":"bA=="}"#);
    let mut holder = Connection::open(&endpoint).await;
    assert_eq!(holder.exchange(&lock).await.status, 200);

    let watch = post("/v3/watch", r#"{"create_request":{"key":"Yg=="}}"#);
    let v2_wait = "GET /v2/keys/b?%77ait=true HTTP/1.1\r\nhost: a\r\n\r\n";
    for request in [&lock, &watch, v2_wait] {
        for behind in ["\r\n", &post("/v3/kv/put", PUT)] {
            let mut connection = Connection::open(&endpoint).await;
            let bytes = format!("{request}{behind}");
            connection.0.write_all(bytes.as_bytes()).await.unwrap();
            connection.0.shutdown().await.unwrap();
            connection.wait_for_end().await;
        }
    }
    let clients = &mut cluster.clients().await;
    wait_until("only the holder has a key", async || {
        range_all(clients).await.unwrap().count == 1
    })
    .await;
}

/// The requests of a watch are read in another task than its connection.
#[tokio::test]
async fn watch_ends_with_its_client_despite_bytes_behind_its_last_chunk() {
    let cluster = Cluster::single().await;
    let mut connection = Connection::open(&cluster.members[0].endpoint()).await;
    let head = CHUNKED_PUT.replace("kv/put", "watch");
    let create = r#"{"create_request":{"key":"Yg=="}}"#;
    let request = format!("{head}{:x}\r\n{create}\r\n", create.len());
    assert_eq!(connection.exchange(&request).await.status, 200);
    connection.0.write_all(b"0\r\n\r\n\r\n").await.unwrap();
    connection.0.shutdown().await.unwrap();
    connection.wait_for_end().await;
}

/// The member reads ahead to notice that a client leaves. That must not lose or reorder requests.
#[tokio::test]
async fn pipelined_reads_are_answered_after_the_client_has_stopped_sending() {
    let cluster = Cluster::single().await;
    let mut connection = Connection::open(&cluster.members[0].endpoint()).await;
    let range = head("/v3/kv/range", PUT.len()) + PUT;
    let requests = range.repeat(500);
    connection.0.write_all(requests.as_bytes()).await.unwrap();
    connection.0.shutdown().await.unwrap();
    let responses = connection.wait_for_end().await;
    assert_eq!(responses.matches("HTTP/1.1 200").count(), 500);
}
