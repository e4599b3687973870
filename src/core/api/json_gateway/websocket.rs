//! Calls over a WebSocket, mostly for streams in browsers.
//!
//! Each message of the client is a JSON object of the request, and each message of the server a
//! line of the response. Scripts cannot set the header `Authorization`, so the token may also come
//! as the subprotocol (`new WebSocket(url, ["Bearer", token])`) or in the cookie `token`. Source:
//! etcd 3.7, `server/embed/serve.go`.

use std::{
    convert::Infallible,
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, Bytes};
use futures_util::{
    SinkExt, StreamExt,
    stream::{SplitSink, SplitStream},
};
use http::{
    HeaderMap, HeaderValue, Method, Request, Response, StatusCode,
    header::{AUTHORIZATION, COOKIE, SEC_WEBSOCKET_PROTOCOL, UPGRADE},
    request::Parts,
};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        handshake::server::create_response_with_body,
        protocol::{
            Role, WebSocketConfig,
            frame::{
                Frame as SocketFrame,
                coding::{Data, OpCode},
            },
        },
    },
};
use tokio_util::io::InspectReader;

use super::calls::JsonGateway;
use crate::listener::{
    body::BoxError,
    connection_info::ConnectionInfo,
    connections::ConnectionUsage,
    http::{Body, failure},
    unfinished_requests::{UnfinishedRequest, UnfinishedRequests},
};

type Socket = WebSocketStream<InspectReader<TokioIo<Upgraded>, CountBytes>>;
type CountBytes = Box<dyn FnMut(&[u8]) + Send>;

/// Longer messages are sent in several frames. The library's buffers grow to the largest frame and
/// never shrink.
const FRAME_BYTES_MAX: usize = 32 * 1024;
/// Limit for frames that wait for the client, also answers to pings.
const WRITE_BUFFER_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;
/// Initial size of the buffer for the messages of the client.
const READ_BUFFER_BYTES: usize = 4 * 1024;
/// Bytes of a small frame besides its payload.
const FRAME_HEADER_BYTES: usize = 6;
/// Time for the client to confirm that the WebSocket is closed.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);

/// Whether a request asks for a WebSocket.
pub(crate) fn is_requested(headers: &HeaderMap) -> bool {
    headers.get(UPGRADE).is_some_and(|protocol| protocol.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

impl JsonGateway {
    /// Accepts a WebSocket. The call begins when the connection has changed to its protocol.
    pub(super) fn open_websocket(self, mut head: Parts) -> Response<Body> {
        let connection = head.extensions.get::<Arc<ConnectionInfo>>().cloned();
        let (Some(upgrade), Some(connection)) = (head.extensions.remove::<OnUpgrade>(), connection) else {
            return failure(StatusCode::BAD_REQUEST, "WebSockets need HTTP/1.1");
        };
        let request = Request::from_parts(head, ());
        let mut response = match create_response_with_body(&request, || Body::Left(Default::default())) {
            Ok(response) => response,
            Err(error) => return failure(StatusCode::BAD_REQUEST, &error.to_string()),
        };
        let (mut head, ()) = request.into_parts();
        if let Some(protocol) = head.headers.get(SEC_WEBSOCKET_PROTOCOL)
            && protocol.as_bytes().starts_with(b"Bearer")
        {
            response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("Bearer"));
        }
        if let Some(token) = token(&head.headers) {
            head.headers.insert(AUTHORIZATION, token);
        }
        head.method = Method::POST;
        let usage = Arc::clone(&connection.usage);
        connection.after_upgrade.set(async move {
            if let (Ok(upgraded), Some(_call)) = (upgrade.await, usage.begin_call())
                && let Err(error) = self.serve_websocket(upgraded, head, &usage).await
            {
                tracing::debug!(%error, "a WebSocket broke");
            }
        });
        response
    }

    async fn serve_websocket(self, upgraded: Upgraded, head: Parts, usage: &Arc<ConnectionUsage>) -> Result<(), BoxError> {
        let bytes_max = Some(self.inner.json_bytes_max);
        let config = WebSocketConfig::default()
            .max_message_size(bytes_max)
            .max_frame_size(bytes_max)
            .read_buffer_size(READ_BUFFER_BYTES)
            .write_buffer_size(0)
            .max_write_buffer_size(WRITE_BUFFER_BYTES_MAX);
        let received = Arc::<AtomicUsize>::default();
        let counter = Arc::clone(&received);
        let count: CountBytes = Box::new(move |data| _ = counter.fetch_add(data.len(), Ordering::Relaxed));
        let connection = InspectReader::new(TokioIo::new(upgraded), count);
        let socket = Socket::from_raw_socket(connection, Role::Server, Some(config)).await;
        let (mut sink, source) = socket.split();
        let unfinished = Arc::clone(&self.inner.limits.unfinished);
        let mut messages = Messages { source, received, unfinished, waiting: None };
        let (requests, body) = mpsc::channel(1);
        let body = StreamBody::new(ReceiverStream::new(body).map(|data| Ok::<_, Infallible>(Frame::data(data))));
        let read = async {
            // The buffer keeps the size of the largest message. It counts like an unread response.
            let (mut buffer_bytes, mut _buffer) = (FRAME_BYTES_MAX, None);
            // Also reads when the call needs no more requests: to answer pings, and to notice the
            // end.
            while let Some(message) = poll_fn(|cx| messages.poll_next(cx)).await.transpose()? {
                if message.len() > buffer_bytes {
                    buffer_bytes = message.len();
                    _buffer = Some(usage.charge(buffer_bytes));
                }
                if message.is_text() || message.is_binary() {
                    // The receiver is gone if the call needs no more requests.
                    let _ = requests.send(message.into_data()).await;
                }
            }
            Ok(())
        };
        let write = async {
            let response = self.answer_call(head, body).await;
            send_lines(response.into_body(), &mut sink, usage).await
        };
        tokio::select! {
            ended = read => ended,
            ended = write => {
                ended?;
                Ok(timeout(CLOSE_WITHIN, sink.close()).await.unwrap_or(Ok(()))?)
            }
        }
    }
}

/// The messages of the client. For unfinished ones, the same limits apply as for all requests.
struct Messages {
    source: SplitStream<Socket>,
    /// Bytes that have arrived since the last complete message.
    received: Arc<AtomicUsize>,
    unfinished: Arc<UnfinishedRequests>,
    waiting: Option<UnfinishedRequest>,
}

impl Messages {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Message, BoxError>>> {
        let message = self.source.poll_next_unpin(cx)?;
        let received = self.received.load(Ordering::Relaxed);
        let left = match &message {
            // A ping may arrive between the parts of another message.
            Poll::Ready(Some(ping)) if ping.is_ping() || ping.is_pong() => {
                received.saturating_sub(FRAME_HEADER_BYTES + ping.len())
            }
            Poll::Ready(_) => 0,
            Poll::Pending => received,
        };
        self.received.store(left, Ordering::Relaxed);
        if left == 0 {
            self.waiting = None;
        } else if message.is_pending() {
            let waiting = self.waiting.get_or_insert_with(|| self.unfinished.add());
            return Poll::Ready(Some(Err(ready!(waiting.poll_cancelled(left, cx)).into())));
        }
        message.map(|message| message.map(Ok))
    }
}

/// Sends each line of a response as a message, and the pieces of a long line as separate frames. The
/// last line may have no line break.
async fn send_lines(mut body: Body, sink: &mut SplitSink<Socket, Message>, usage: &Arc<ConnectionUsage>) -> Result<(), BoxError> {
    let mut kind = Data::Text;
    // The newest piece, if its line may continue.
    let mut held: Option<Bytes> = None;
    while let Some(frame) = body.frame().await {
        let Ok(mut data) = frame?.into_data() else { continue };
        if let Some(piece) = held.take() {
            send(piece, kind, false, sink, usage).await?;
            kind = Data::Continue;
        }
        if data.ends_with(b"\n") {
            data.truncate(data.len() - 1);
            send(data, kind, true, sink, usage).await?;
            kind = Data::Text;
        } else {
            held = Some(data);
        }
    }
    match held {
        Some(piece) => send(piece, kind, true, sink, usage).await,
        None => Ok(()),
    }
}

/// Sends a piece of a message. It counts as unread until it is written to the connection.
async fn send(
    mut data: Bytes,
    mut kind: Data,
    is_last: bool,
    sink: &mut SplitSink<Socket, Message>,
    usage: &Arc<ConnectionUsage>,
) -> Result<(), BoxError> {
    let mut unread = usage.count_unread(data.clone());
    loop {
        let bytes = data.len().min(FRAME_BYTES_MAX);
        let frame = SocketFrame::message(data.split_to(bytes), OpCode::Data(kind), is_last && data.is_empty());
        sink.send(Message::Frame(frame)).await?;
        unread.advance(bytes);
        if data.is_empty() {
            return Ok(());
        }
        kind = Data::Continue;
    }
}

/// The token that a script has passed, as a value of `Authorization`.
fn token(headers: &HeaderMap) -> Option<HeaderValue> {
    let mut cookies = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(';'));
    let cookie = cookies.find_map(|cookie| cookie.trim().strip_prefix("token="));
    let protocol = || headers.get(SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()?.split_once("Bearer,").map(|(_, token)| token.trim());
    HeaderValue::try_from(format!("Bearer {}", cookie.or_else(protocol)?)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_taken_from_the_cookie_or_the_subprotocol() {
        let token = |headers: &[(&'static str, &str)]| {
            let headers = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            token(&headers).map(|token| token.to_str().unwrap().to_owned())
        };
        let (protocol, cookie) = (("sec-websocket-protocol", "Bearer, a.1"), ("cookie", "x=y; token=b.2"));
        assert_eq!(token(&[protocol]).as_deref(), Some("Bearer a.1"));
        assert_eq!(token(&[protocol, cookie]).as_deref(), Some("Bearer b.2"));
        assert_eq!(token(&[("sec-websocket-protocol", "chat"), ("cookie", "mytoken=c")]), None);
    }
}
