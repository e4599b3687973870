//! A response may be complete before its request is. The client gets it all the same, and learns
//! whether the connection stays open.

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
    time::timeout,
};

use crate::common::{
    Cluster, DEADLINE,
    proxy::{Proxy, command},
};

/// More than the buffers of both sockets hold.
const LARGE_BYTES: usize = 32 << 20;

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
            let mut body = vec![0; length.unwrap().parse().unwrap()];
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
}

/// Returns the head of a `POST` whose body has `bytes`.
fn head(path: &str, bytes: usize) -> String {
    format!("POST {path} HTTP/1.1\r\nhost: a\r\ncontent-length: {bytes}\r\n\r\n")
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
