//! gRPC calls of the load generator, written directly on HTTP/2.
//!
//! A benchmark must cost less than what it measures, and both share one machine. So there is no
//! client library here:
//!
//! - A request is a clone of a prepared head, and one buffer with the length prefix and the encoded
//!   message.
//! - Of the response only `grpc-status` is read.
//! - All calls of a connection share one `h2` connection. What they write in one turn of the
//!   runtime is sent with one system call, as in Go's client.
//!
//! Not supported: compression and retries. After a lost connection its clients stop.

use std::{
    fmt,
    future::{Future, poll_fn},
    io,
    pin::{Pin, pin},
    rc::Rc,
    str::FromStr,
    sync::Arc,
    task::{Poll, ready},
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::{RecvStream, SendStream, client::SendRequest};
use http::{HeaderMap, Request, header};
use prost::Message;
use quorate_core::client_port::ClientStream;
use quorate_net::tls::{ClientTls, connect::Connector};
use quorate_proto::etcdserverpb::AuthenticateResponse;
use tokio::time::{Instant, Sleep};

use super::{failure::Failure, method, token::AuthToken};

/// Length of the prefix of each message: a byte for "not compressed", and the message's length in
/// four bytes.
pub(crate) const PREFIX_BYTES: usize = 5;
/// Longest accepted response. Source: etcd 3.7, `client/v3/options.go`.
const MESSAGE_BYTES_MAX: usize = i32::MAX as usize;

/// A server's address, `host:port`, without its scheme.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    authority: String,
    /// Whether the scheme requires TLS, if there was a scheme.
    tls: Option<bool>,
}

impl FromStr for Endpoint {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (tls, authority) = match text.split_once("://") {
            None => (None, text),
            Some(("http", rest)) => (Some(false), rest),
            Some(("https", rest)) => (Some(true), rest),
            Some((scheme, _)) => bail!(
                "unknown scheme {scheme:?}: give http://HOST:PORT, https://HOST:PORT or HOST:PORT"
            ),
        };
        let authority = authority.trim_end_matches('/');
        let port = authority
            .rsplit_once(':')
            .filter(|(host, _)| !host.is_empty())
            .map(|(_, port)| port.parse::<u16>());
        match port {
            Some(Ok(_)) => Ok(Endpoint {
                authority: authority.to_owned(),
                tls,
            }),
            _ => bail!("{text:?} has no port: give HOST:PORT"),
        }
    }
}

impl Endpoint {
    /// The URL. Without a scheme, TLS is used if it is configured.
    pub(crate) fn url(&self, tls: Option<&Arc<ClientTls>>) -> String {
        let scheme = if self.tls.unwrap_or(tls.is_some()) {
            "https"
        } else {
            "http"
        };
        format!("{scheme}://{}", self.authority)
    }

    /// Whether the scheme requires TLS.
    pub(crate) fn needs_tls(&self) -> bool {
        self.tls == Some(true)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.authority)
    }
}

/// One HTTP/2 connection. A task sends and receives its frames until its last user is dropped.
pub(crate) struct Http2Connection {
    sender: SendRequest<Bytes>,
    endpoint: Endpoint,
    /// The URL with its scheme.
    url: String,
}

impl Http2Connection {
    /// Connects and waits for the response to a ping, so that other protocols are detected here.
    ///
    /// # Errors
    /// With the name of the endpoint: connection refused, unknown host, not HTTP/2, or no response
    /// within `time_limit`.
    pub(crate) async fn connect(
        endpoint: &Endpoint,
        time_limit: Duration,
        tls: Option<&Arc<ClientTls>>,
    ) -> anyhow::Result<Http2Connection> {
        match tokio::time::timeout(time_limit, Http2Connection::handshake(endpoint, tls)).await {
            Ok(link) => link.with_context(|| format!("cannot connect to {endpoint}")),
            Err(_) => Err(anyhow!(
                "cannot connect to {endpoint}: no answer within {time_limit:?}"
            )),
        }
    }

    async fn handshake(
        endpoint: &Endpoint,
        tls: Option<&Arc<ClientTls>>,
    ) -> anyhow::Result<Http2Connection> {
        let url = endpoint.url(tls);
        let stream = Connector::new(&url, tls)?.connect().await?;
        let (sender, mut connection) = quorate_net::http_limits::load_generator()
            .handshake::<_, Bytes>(ClientStream::outgoing(stream))
            .await?;
        let mut pings = connection
            .ping_pong()
            .expect("the ping handle is taken once");
        let mut pong = pin!(pings.ping(h2::Ping::opaque()));
        poll_fn(|cx| {
            if let Poll::Ready(end) = Pin::new(&mut connection).poll(cx) {
                let early =
                    || io::Error::new(io::ErrorKind::UnexpectedEof, "it closed the connection");
                return Poll::Ready(end.map_err(anyhow::Error::from).and(Err(early().into())));
            }
            pong.as_mut()
                .poll(cx)
                .map_ok(|_| ())
                .map_err(anyhow::Error::from)
        })
        .await
        .context("it does not answer as an HTTP/2 server")?;
        // Each call notices a broken connection on its stream, so the task has nothing to report.
        tokio::spawn(async move { connection.await.unwrap_or_default() });
        Ok(Http2Connection {
            sender,
            endpoint: endpoint.clone(),
            url,
        })
    }

    pub(crate) fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Returns a client of the method at `path`. Each call may take `time_limit`.
    pub(crate) fn caller(
        &self,
        path: &str,
        time_limit: Duration,
        token: Option<Rc<AuthToken>>,
    ) -> MethodClient {
        let uri = format!("{}{path}", self.url);
        let request = Request::post(uri)
            .version(http::Version::HTTP_2)
            .header(header::CONTENT_TYPE, "application/grpc")
            .header(header::TE, "trailers")
            .body(())
            .expect("an endpoint that has been connected to is a valid authority");
        MethodClient {
            sender: self.sender.clone(),
            request,
            token,
            time_limit: TimeLimit::new(time_limit),
            endpoint: self.endpoint.clone(),
        }
    }
}

/// Calls one method, one call at a time.
pub(crate) struct MethodClient {
    sender: SendRequest<Bytes>,
    request: Request<()>,
    token: Option<Rc<AuthToken>>,
    time_limit: TimeLimit,
    endpoint: Endpoint,
}

impl MethodClient {
    /// Sends `framed` (see [`frame`]) as the only message and waits for the status. The content of
    /// the response is ignored.
    pub(crate) async fn call(&mut self, framed: Bytes) -> Result<(), Failure> {
        self.exchange(framed, None).await
    }

    /// Like [`MethodClient::call`], but decodes the one message of the response.
    pub(crate) async fn call_for<M: Message + Default>(
        &mut self,
        framed: Bytes,
    ) -> Result<M, Failure> {
        let mut answer = BytesMut::new();
        self.exchange(framed, Some(&mut answer)).await?;
        decode(answer)
    }

    /// Sends the request, and once more with a new token if the server refuses the old one.
    async fn exchange(
        &mut self,
        framed: Bytes,
        mut answer: Option<&mut BytesMut>,
    ) -> Result<(), Failure> {
        let Some(token) = self.token.clone() else {
            return self.send(self.head(), framed, answer).await;
        };
        let used = token.current();
        match self
            .send(self.head(), framed.clone(), answer.as_deref_mut())
            .await
        {
            Err(failure) if AuthToken::is_refused(&failure) => {
                Box::pin(token.renew(used, async |login| self.authenticate(login).await)).await?;
                self.send(self.head(), framed, answer).await
            }
            outcome => outcome,
        }
    }

    /// Sends a login on this client's connection, and returns the token.
    pub(crate) async fn authenticate(&mut self, framed: Bytes) -> Result<String, Failure> {
        let mut head = self.request.clone();
        let mut uri = head.uri().clone().into_parts();
        uri.path_and_query = Some(http::uri::PathAndQuery::from_static(method::AUTHENTICATE));
        *head.uri_mut() =
            http::Uri::from_parts(uri).expect("only the path of a valid URI has changed");
        let mut answer = BytesMut::new();
        self.send(head, framed, Some(&mut answer)).await?;
        Ok(decode::<AuthenticateResponse>(answer)?.token)
    }

    fn head(&self) -> Request<()> {
        let mut head = self.request.clone();
        if let Some(token) = self.token.as_ref().and_then(|token| token.current()) {
            head.headers_mut().insert("token", token);
        }
        head
    }

    async fn send(
        &mut self,
        head: Request<()>,
        framed: Bytes,
        answer: Option<&mut BytesMut>,
    ) -> Result<(), Failure> {
        let MethodClient {
            sender,
            time_limit,
            endpoint,
            ..
        } = self;
        time_limit
            .apply(pin!(exchange(sender, head, framed, answer)))
            .await?
            .map_err(|error| error.into_failure(endpoint))
    }

    /// Opens a bidirectional stream.
    pub(crate) async fn open(&mut self) -> Result<(Outgoing, Incoming), Failure> {
        let head = self.head();
        let MethodClient {
            sender,
            time_limit,
            endpoint,
            ..
        } = self;
        let opened = async {
            poll_fn(|cx| sender.poll_ready(cx)).await?;
            Ok::<_, CallError>(sender.send_request(head, false)?)
        };
        let (response, stream) = time_limit
            .apply(pin!(opened))
            .await?
            .map_err(|e| e.into_failure(endpoint))?;
        let incoming = Incoming {
            response: Some(response),
            body: None,
            buffer: BytesMut::new(),
            endpoint: endpoint.clone(),
        };
        Ok((
            Outgoing {
                stream,
                endpoint: endpoint.clone(),
            },
            incoming,
        ))
    }
}

fn decode<M: Message + Default>(mut answer: BytesMut) -> Result<M, Failure> {
    if answer.len() < PREFIX_BYTES {
        return Err(Failure::Protocol("no message".to_owned()));
    }
    answer.advance(PREFIX_BYTES);
    M::decode(answer.freeze()).map_err(|e| Failure::Protocol(e.to_string()))
}

/// An error without the name of the endpoint.
enum CallError {
    Http2(h2::Error),
    Failure(Failure),
}

impl CallError {
    fn into_failure(self, endpoint: &Endpoint) -> Failure {
        match self {
            CallError::Failure(failure) => failure,
            CallError::Http2(e) => match e.reason() {
                Some(reason) if e.is_reset() => Failure::Reset(reason),
                _ => Failure::Lost {
                    endpoint: endpoint.to_string(),
                    reason: e.to_string(),
                },
            },
        }
    }
}

impl From<h2::Error> for CallError {
    fn from(e: h2::Error) -> Self {
        CallError::Http2(e)
    }
}

impl From<Failure> for CallError {
    fn from(e: Failure) -> Self {
        CallError::Failure(e)
    }
}

async fn exchange(
    sender: &mut SendRequest<Bytes>,
    head: Request<()>,
    framed: Bytes,
    mut answer: Option<&mut BytesMut>,
) -> Result<(), CallError> {
    poll_fn(|cx| sender.poll_ready(cx)).await?;
    let (response, mut stream) = sender.send_request(head, false)?;
    stream.send_data(framed, true)?;
    let (head, mut body) = response.await?.into_parts();
    accept_head(&head)?;
    if head.headers.contains_key("grpc-status") {
        return Ok(status(&head.headers)?);
    }
    while let Some(chunk) = poll_fn(|cx| body.poll_data(cx)).await {
        let chunk = chunk?;
        body.flow_control().release_capacity(chunk.len())?;
        if let Some(answer) = answer.as_deref_mut() {
            if answer.len() + chunk.len() > MESSAGE_BYTES_MAX {
                return Err(Failure::Protocol(format!(
                    "an answer above {MESSAGE_BYTES_MAX} bytes"
                ))
                .into());
            }
            if answer.is_empty() {
                answer.reserve(framed_length(&chunk).min(MESSAGE_BYTES_MAX));
            }
            answer.extend_from_slice(&chunk);
        }
    }
    let trailers = poll_fn(|cx| body.poll_trailers(cx)).await?;
    Ok(status(&trailers.unwrap_or_default())?)
}

fn accept_head(head: &http::response::Parts) -> Result<(), Failure> {
    if head.status == http::StatusCode::OK {
        Ok(())
    } else {
        Err(Failure::Protocol(format!("HTTP status {}", head.status)))
    }
}

/// Reads `grpc-status` and, unless it is OK, `grpc-message`.
fn status(headers: &HeaderMap) -> Result<(), Failure> {
    let Some(code) = headers.get("grpc-status") else {
        return Err(Failure::Protocol("no grpc-status".to_owned()));
    };
    if code == "0" {
        return Ok(());
    }
    let Some(code) = code.to_str().ok().and_then(|code| code.parse().ok()) else {
        return Err(Failure::Protocol(format!("grpc-status {code:?}")));
    };
    let message = headers
        .get("grpc-message")
        .map(header::HeaderValue::as_bytes)
        .unwrap_or_default();
    Err(Failure::Status {
        code,
        message: percent_encoding::percent_decode(message)
            .decode_utf8_lossy()
            .into_owned(),
    })
}

/// The sending half of a stream. Dropping both halves cancels the stream.
pub(crate) struct Outgoing {
    stream: SendStream<Bytes>,
    endpoint: Endpoint,
}

impl Outgoing {
    /// Queues one framed message.
    pub(crate) fn send(&mut self, framed: Bytes) -> Result<(), Failure> {
        self.stream
            .send_data(framed, false)
            .map_err(|e| CallError::from(e).into_failure(&self.endpoint))
    }
}

/// The receiving half of a stream: whole messages, still encoded.
pub(crate) struct Incoming {
    response: Option<h2::client::ResponseFuture>,
    body: Option<RecvStream>,
    /// The beginning of an incomplete message.
    buffer: BytesMut,
    endpoint: Endpoint,
}

impl Incoming {
    /// Waits for the next chunk of the stream, and passes each complete message to `each`.
    ///
    /// # Errors
    /// The status that ended the stream. A server never ends such a stream normally.
    pub(crate) async fn receive(&mut self, each: &mut dyn FnMut(&[u8])) -> Result<(), Failure> {
        self.receive_piece(each)
            .await
            .map_err(|e| e.into_failure(&self.endpoint))
    }

    async fn receive_piece(&mut self, each: &mut dyn FnMut(&[u8])) -> Result<(), CallError> {
        if let Some(response) = self.response.as_mut() {
            let (head, body) = response.await?.into_parts();
            self.response = None;
            accept_head(&head)?;
            if head.headers.contains_key("grpc-status") {
                status(&head.headers)?;
            }
            self.body = Some(body);
        }
        let body = self
            .body
            .as_mut()
            .ok_or_else(|| Failure::Protocol("the stream has ended".to_owned()))?;
        let Some(chunk) = poll_fn(|cx| body.poll_data(cx)).await else {
            let trailers = poll_fn(|cx| body.poll_trailers(cx)).await?;
            status(&trailers.unwrap_or_default())?;
            return Err(Failure::Protocol("the server ended the stream".to_owned()).into());
        };
        let chunk = chunk?;
        body.flow_control().release_capacity(chunk.len())?;
        Ok(split(&mut self.buffer, chunk, each)?)
    }
}

/// Passes each complete message in `buffer` followed by `chunk` to `each`. The rest stays in
/// `buffer`.
fn split(buffer: &mut BytesMut, chunk: Bytes, each: &mut dyn FnMut(&[u8])) -> Result<(), Failure> {
    let mut rest = &chunk[..];
    // Only a message that spans chunks is copied.
    while !buffer.is_empty() && !rest.is_empty() {
        buffer.put((&mut rest).take(framed_length(buffer) - buffer.len()));
        if let Some(message) = next_message(&mut &buffer[..])? {
            each(message);
            buffer.clear();
        }
    }
    while let Some(message) = next_message(&mut rest)? {
        each(message);
    }
    buffer.extend_from_slice(rest);
    Ok(())
}

/// Returns the length of the message that `start` begins, with its prefix, as far as it is known.
fn framed_length(start: &[u8]) -> usize {
    PREFIX_BYTES
        + start
            .get(1..PREFIX_BYTES)
            .map_or(0, |mut length| length.get_u32() as usize)
}

fn next_message<'a>(rest: &mut &'a [u8]) -> Result<Option<&'a [u8]>, Failure> {
    let Some((prefix, after)) = rest.split_first_chunk::<PREFIX_BYTES>() else {
        return Ok(None);
    };
    let [compressed, length @ ..] = *prefix;
    let length = u32::from_be_bytes(length) as usize;
    if compressed != 0 || length > MESSAGE_BYTES_MAX {
        return Err(Failure::Protocol(format!(
            "a message of {length} bytes with flag {compressed}"
        )));
    }
    let Some((message, after)) = after.split_at_checked(length) else {
        return Ok(None);
    };
    *rest = after;
    Ok(Some(message))
}

/// Encodes a message with its length prefix.
pub(crate) fn frame(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut framed = Vec::with_capacity(PREFIX_BYTES + length);
    framed.put_u8(0);
    framed.put_u32(
        u32::try_from(length)
            .expect("the sizes of keys and values are checked when the flags are read"),
    );
    message.encode_raw(&mut framed);
    framed.into()
}

/// A time limit for a series of waits that share one timer. Setting a timer for each wait would be
/// slow. So the timer is moved to the end of the current wait only when it expires.
struct TimeLimit {
    limit: Duration,
    timer: Pin<Box<Sleep>>,
}

impl TimeLimit {
    fn new(limit: Duration) -> TimeLimit {
        TimeLimit {
            limit,
            timer: Box::pin(tokio::time::sleep(limit)),
        }
    }

    /// Awaits `wait` within the limit. The caller pins it, because moving a future copies its
    /// state.
    async fn apply<T>(
        &mut self,
        mut wait: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, Failure> {
        let deadline = Instant::now() + self.limit;
        poll_fn(|cx| {
            if let Poll::Ready(done) = wait.as_mut().poll(cx) {
                return Poll::Ready(Ok(done));
            }
            loop {
                ready!(self.timer.as_mut().poll(cx));
                if Instant::now() >= deadline {
                    return Poll::Ready(Err(Failure::Timeout(self.limit)));
                }
                self.timer.as_mut().reset(deadline);
            }
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(text: &str) -> String {
        text.parse::<Endpoint>().unwrap_err().to_string()
    }

    #[test]
    fn an_endpoint_is_a_host_and_a_port_with_or_without_a_scheme() {
        assert_eq!(
            "http://127.0.0.1:2379/"
                .parse::<Endpoint>()
                .unwrap()
                .to_string(),
            "127.0.0.1:2379"
        );
        assert_eq!(
            "[::1]:2379".parse::<Endpoint>().unwrap().to_string(),
            "[::1]:2379"
        );
        assert_eq!(
            refused("localhost"),
            "\"localhost\" has no port: give HOST:PORT"
        );
        assert!("https://a:1".parse::<Endpoint>().unwrap().needs_tls());
        assert_eq!(
            refused("unix://a:1"),
            "unknown scheme \"unix\": give http://HOST:PORT, https://HOST:PORT or HOST:PORT"
        );
    }

    #[test]
    fn messages_are_reassembled_from_any_pieces() {
        let stream = [
            &[0, 0, 0, 0, 2][..],
            b"ab",
            &[0, 0, 0, 0, 0],
            &[0, 0, 0, 0, 3],
            b"cde",
        ]
        .concat();
        for piece_bytes in 1..=stream.len() {
            let mut seen = Vec::new();
            let mut buffer = BytesMut::new();
            for piece in stream.chunks(piece_bytes) {
                split(&mut buffer, Bytes::copy_from_slice(piece), &mut |m| {
                    seen.push(m.to_vec())
                })
                .unwrap();
            }
            assert_eq!(
                seen,
                [b"ab".to_vec(), vec![], b"cde".to_vec()],
                "in pieces of {piece_bytes}"
            );
            assert!(buffer.is_empty());
        }
    }

    #[test]
    fn compressed_or_too_long_message_is_refused() {
        for prefix in [[1, 0, 0, 0, 2], [0, 255, 0, 0, 0]] {
            let end = split(
                &mut BytesMut::new(),
                Bytes::copy_from_slice(&prefix),
                &mut |_| panic!("no message"),
            );
            assert!(matches!(end, Err(Failure::Protocol(_))));
        }
    }

    #[test]
    fn a_status_is_read_with_its_message_unescaped() {
        let mut headers = HeaderMap::new();
        assert!(matches!(status(&headers), Err(Failure::Protocol(_))));
        headers.insert("grpc-status", "0".parse().unwrap());
        assert_eq!(status(&headers), Ok(()));
        headers.insert("grpc-status", "8".parse().unwrap());
        headers.insert("grpc-message", "etcdserver: too%20many".parse().unwrap());
        assert_eq!(
            status(&headers).unwrap_err().to_string(),
            "RESOURCE_EXHAUSTED: etcdserver: too many"
        );
    }

    #[tokio::test]
    async fn every_wait_gets_the_full_time_limit() {
        let limit = Duration::from_millis(200);
        let mut time_limit = TimeLimit::new(limit);
        for _ in 0..4 {
            assert!(
                time_limit
                    .apply(pin!(tokio::time::sleep(limit / 3)))
                    .await
                    .is_ok()
            );
        }
        let began = Instant::now();
        assert_eq!(
            time_limit.apply(pin!(std::future::pending::<()>())).await,
            Err(Failure::Timeout(limit))
        );
        assert!(began.elapsed() >= limit);
    }

    #[test]
    fn no_server_response_panics() {
        use quorate_proto::etcdserverpb::PutRequest;
        let good = [
            frame(&PutRequest {
                key: "a".into(),
                ..Default::default()
            }),
            frame(&PutRequest::default()),
        ]
        .concat();
        quorate_testing::mangle::never_panics(&[good], |bytes| {
            let mut rest = bytes;
            let mut read = 0;
            while let Ok(Some(message)) = next_message(&mut rest) {
                read += PREFIX_BYTES + message.len();
            }
            assert_eq!(read + rest.len(), bytes.len());
        });
    }
}
