//! Calls over a WebSocket, mostly for streams in browsers.
//!
//! Each message of the client is a JSON object of the request, and each message of the server a
//! line of the response. Scripts cannot set the header `Authorization`, so the token may also come
//! as the subprotocol (`new WebSocket(url, ["Bearer", token])`) or in the cookie `token`. Source:
//! etcd 3.7, `server/embed/serve.go`.
//!
//! As in etcd, a message is one frame; some clients rely on that. The library only reads. It would
//! copy each frame that it writes to a buffer that never shrinks.

use std::{
    future::poll_fn,
    io, mem,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use http::{
    HeaderMap, HeaderValue, Method, Response, StatusCode,
    header::{
        AUTHORIZATION, CONNECTION, COOKIE, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
        SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
    },
    request::Parts,
};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use quorate_listener::{
    body::BoxError,
    connection::info::ConnectionInfo,
    http::handler::{Body, failure},
    limits::{
        connections::{ConnectionUsage, UnreadData},
        unfinished_requests::{UnfinishedRequest, UnfinishedRequests},
    },
};
use quorate_net::{early_response::linger, http_limits};
use quorate_server::{Charge, Phase};
use tokio::{
    io::{AsyncWriteExt, Join, ReadHalf, Sink, WriteHalf},
    sync::{Mutex, mpsc},
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Error, Message,
        error::{CapacityError, ProtocolError},
        handshake::derive_accept_key,
        protocol::{
            Role,
            frame::{
                FrameHeader,
                coding::{CloseCode, Control, Data, OpCode},
            },
        },
    },
};
use tokio_util::io::InspectReader;

use super::{calls::JsonGateway, requests::too_large, upgrade::lists};

type Reader = WebSocketStream<Join<InspectReader<ReadHalf<TokioIo<Upgraded>>, CountBytes>, Sink>>;
type CountBytes = Box<dyn FnMut(&[u8]) + Send>;
/// Locked while a frame is written.
type Writer = Mutex<WriteHalf<TokioIo<Upgraded>>>;

/// A larger buffer for the messages of the client counts like an unread response.
const FREE_BUFFER_BYTES: usize = 32 * 1024;
/// Bytes of a small frame besides its payload.
const FRAME_HEADER_BYTES: usize = 6;
/// Time for the client to take the last frame, and again to close its side.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);

impl JsonGateway {
    /// Accepts a WebSocket. The call begins when the connection has changed to its protocol.
    pub(super) fn open_websocket(self, mut head: Parts) -> Response<Body> {
        let connection = head.extensions.get::<Arc<ConnectionInfo>>().cloned();
        let upgrade = head.extensions.remove::<OnUpgrade>();
        let (Some(upgrade), Some(connection)) = (upgrade, connection) else {
            return failure(StatusCode::BAD_REQUEST, "WebSockets need HTTP/1.1");
        };
        let is_valid =
            head.method == Method::GET && lists(&head.headers, SEC_WEBSOCKET_VERSION, "13");
        let key = match head.headers.get(SEC_WEBSOCKET_KEY) {
            Some(key) if is_valid => key,
            _ => {
                let text =
                    "a WebSocket needs GET, a Sec-WebSocket-Key, and Sec-WebSocket-Version 13";
                return failure(StatusCode::BAD_REQUEST, text);
            }
        };

        let mut response = Response::builder()
            .status(StatusCode::SWITCHING_PROTOCOLS)
            .header(CONNECTION, "Upgrade")
            .header(UPGRADE, "websocket")
            .header(SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()))
            .body(Body::Left(Default::default()))
            .expect("the headers are valid");
        if let Some(protocol) = head.headers.get(SEC_WEBSOCKET_PROTOCOL)
            && protocol.as_bytes().starts_with(b"Bearer")
        {
            response
                .headers_mut()
                .insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("Bearer"));
        }
        if let Some(token) = token(&head.headers) {
            head.headers.insert(AUTHORIZATION, token);
        }
        head.method = Method::POST;
        let usage = Arc::clone(&connection.usage);
        let remote = Arc::clone(&connection.address);
        connection.after_upgrade.set(async move {
            let Ok(upgraded) = upgrade.await else {
                return;
            };
            let Ok(_call) = usage.begin_call(&head.headers) else {
                return;
            };
            if let Err(error) = self.clone().serve_websocket(upgraded, head, &usage).await {
                self.report_error(&remote, &error);
            }
        });
        response
    }

    /// Logs why a WebSocket failed, with a warning if the client violated the protocol.
    fn report_error(&self, remote: &str, error: &BoxError) {
        match error.downcast_ref() {
            None
            | Some(Error::Io(_) | Error::Protocol(ProtocolError::ResetWithoutClosingHandshake)) => {
                tracing::debug!(%error, "a WebSocket broke");
            }
            Some(violation) => {
                let inner = &self.inner;
                inner
                    .limits
                    .report_violation(&inner.metrics, remote, &violation.to_string());
            }
        }
    }

    /// Runs the call until the client or the response ends.
    async fn serve_websocket(
        self,
        upgraded: Upgraded,
        head: Parts,
        usage: &Arc<ConnectionUsage>,
    ) -> Result<(), BoxError> {
        let (reader, writer) = tokio::io::split(TokioIo::new(upgraded));
        let writer = Mutex::new(writer);
        let unfinished = Arc::clone(&self.inner.limits.unfinished);
        let mut messages = Messages::new(reader, self.inner.json_bytes_max, unfinished).await;
        let (requests, body) = mpsc::channel(1);
        let frames = ReceiverStream::new(body).map(|data| Ok::<_, !>(Frame::data(data)));

        // Each side writes the last frame itself, because the other one may be within a frame.
        let read = async {
            let payload = forward_requests(&mut messages, &requests, &writer, usage).await?;
            close(&writer, usage.count_unread(payload)).await
        };
        let write = async {
            let response = self.answer_call(head, StreamBody::new(frames)).await;
            send_lines(response.into_body(), &writer, usage).await?;
            close(&writer, usage.count_unread(Bytes::new())).await
        };
        let ended = tokio::select! {
            ended = read => ended,
            ended = write => ended,
        };
        // Without this, a client that is still sending would get a reset in place of the last frame.
        let io = messages.into_reader().unsplit(writer.into_inner());
        linger(io, CLOSE_WITHIN).await;
        ended
    }
}

/// Passes the client's messages to the call. Returns the payload of the frame that closes the
/// WebSocket: the client's status code if it gave one, or the refusal of a message that is too large.
///
/// It also reads when the call needs no more requests: to answer pings, and to notice the end.
async fn forward_requests(
    messages: &mut Messages,
    requests: &mpsc::Sender<Bytes>,
    writer: &Writer,
    usage: &Arc<ConnectionUsage>,
) -> Result<Bytes, BoxError> {
    // The library's buffer keeps the size of the largest message.
    let mut buffer_bytes = FREE_BUFFER_BYTES;
    let mut _buffer_charge = None;
    while let Some(message) = poll_fn(|cx| messages.poll_next(cx)).await {
        if let Some(max_size) = message.as_ref().err().and_then(exceeded_size) {
            let reason = too_large(max_size);
            let code = u16::from(CloseCode::Size).to_be_bytes();
            return Ok([&code, reason.message().as_bytes()].concat().into());
        }
        let message = message?;
        if message.len() > buffer_bytes {
            buffer_bytes = message.len();
            _buffer_charge = Some(usage.memory.charge(Phase::Unread, buffer_bytes));
        }
        match message {
            Message::Text(_) | Message::Binary(_) => {
                // The receiver is gone if the call needs no more requests.
                let _ = requests.send(message.into_data()).await;
            }
            Message::Ping(payload) => {
                let pong = final_frame(OpCode::Control(Control::Pong));
                send(writer, pong, vec![usage.count_unread(payload)]).await?;
            }
            Message::Close(Some(reason)) => {
                let code = u16::from(reason.code);
                return Ok(Bytes::copy_from_slice(&code.to_be_bytes()));
            }
            Message::Close(None) => break,
            Message::Pong(_) | Message::Frame(_) => {}
        }
    }
    Ok(Bytes::new())
}

/// Returns the limit in bytes, if the error is about a message above it.
fn exceeded_size(error: &BoxError) -> Option<usize> {
    match error.downcast_ref()? {
        Error::Capacity(CapacityError::MessageTooLong { max_size, .. }) => Some(*max_size),
        _ => None,
    }
}

/// Sends the frame that closes the WebSocket, if the client takes it within [`CLOSE_WITHIN`].
async fn close(writer: &Writer, payload: UnreadData) -> Result<(), BoxError> {
    let frame = final_frame(OpCode::Control(Control::Close));
    if let Ok(sent) = timeout(CLOSE_WITHIN, send(writer, frame, vec![payload])).await {
        sent?;
    }
    Ok(())
}

/// The messages of the client. For unfinished ones, the same limits apply as for all requests.
struct Messages {
    source: Reader,
    /// Bytes that have arrived since the last complete message.
    received: Arc<AtomicUsize>,
    unfinished: Arc<UnfinishedRequests>,
    waiting: Option<UnfinishedRequest>,
}

impl Messages {
    async fn new(
        reader: ReadHalf<TokioIo<Upgraded>>,
        bytes_max: usize,
        unfinished: Arc<UnfinishedRequests>,
    ) -> Self {
        let received = Arc::<AtomicUsize>::default();
        let counter = Arc::clone(&received);
        let count: CountBytes = Box::new(move |data| {
            counter.fetch_add(data.len(), Ordering::Relaxed);
        });
        let read_only = tokio::io::join(InspectReader::new(reader, count), tokio::io::sink());
        let config = http_limits::websocket(bytes_max);
        let source = Reader::from_raw_socket(read_only, Role::Server, Some(config)).await;
        Self {
            source,
            received,
            unfinished,
            waiting: None,
        }
    }

    fn into_reader(self) -> ReadHalf<TokioIo<Upgraded>> {
        let (reader, _sink) = self.source.into_inner().into_inner();
        reader.into_inner()
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Message, BoxError>>> {
        let message = self.source.poll_next_unpin(cx)?;
        let received = self.received.load(Ordering::Relaxed);
        let unfinished_bytes = match &message {
            // A ping may arrive between the parts of another message.
            Poll::Ready(Some(ping)) if ping.is_ping() || ping.is_pong() => {
                received.saturating_sub(FRAME_HEADER_BYTES + ping.len())
            }
            Poll::Ready(_) => 0,
            Poll::Pending => received,
        };
        self.received.store(unfinished_bytes, Ordering::Relaxed);
        if unfinished_bytes == 0 {
            self.waiting = None;
        } else if message.is_pending() {
            let waiting = self.waiting.get_or_insert_with(|| self.unfinished.add());
            return Poll::Ready(Some(Err(ready!(
                waiting.poll_cancelled(unfinished_bytes, cx)
            )
            .into())));
        }
        message.map(|message| message.map(Ok))
    }
}

/// Sends each line of a response as a message. The last line may have no line break.
///
/// A line of a stream comes in one piece, and is always one frame. A large unary response comes in
/// many. They are collected for one frame, unless memory for responses runs short.
async fn send_lines(
    mut body: Body,
    writer: &Writer,
    usage: &Arc<ConnectionUsage>,
) -> Result<(), BoxError> {
    let mut kind = Data::Text;
    // Collected pieces do not count as unread, or the rest of the response would wait for them.
    let mut pieces = Vec::new();
    let unread = |pieces: &mut Vec<(Charge, Bytes)>| -> Vec<_> {
        pieces
            .drain(..)
            .map(|(_, data)| usage.count_unread(data))
            .collect()
    };
    while let Some(frame) = body.frame().await {
        let Ok(mut data) = frame?.into_data() else {
            continue;
        };
        if !pieces.is_empty() && !usage.memory.may_take(Phase::Result, usize::MAX) {
            let frame = FrameHeader {
                is_final: false,
                opcode: OpCode::Data(kind),
                ..FrameHeader::default()
            };
            send(writer, frame, unread(&mut pieces)).await?;
            kind = Data::Continue;
        }
        let ends_line = data.ends_with(b"\n");
        if ends_line {
            data.truncate(data.len() - 1);
        }
        pieces.push((usage.memory.charge(Phase::Result, data.len()), data));
        if ends_line {
            let frame = final_frame(OpCode::Data(kind));
            send(writer, frame, unread(&mut pieces)).await?;
            kind = Data::Text;
        }
    }
    if !pieces.is_empty() {
        send(writer, final_frame(OpCode::Data(kind)), unread(&mut pieces)).await?;
    }
    Ok(())
}

/// Returns the header of a frame that ends its message.
fn final_frame(opcode: OpCode) -> FrameHeader {
    FrameHeader {
        is_final: true,
        opcode,
        ..FrameHeader::default()
    }
}

/// Writes one frame. Each piece counts as unread until it is written to the connection.
async fn send(writer: &Writer, frame: FrameHeader, pieces: Vec<UnreadData>) -> io::Result<()> {
    let mut header = Vec::new();
    let bytes = pieces.iter().map(Buf::remaining).sum::<usize>();
    frame
        .format(bytes as u64, &mut header)
        .map_err(io::Error::other)?;
    let mut header = Bytes::from(header);
    let mut writer = writer.lock().await;
    for piece in pieces {
        // The header is written together with the first piece.
        writer
            .write_all_buf(&mut mem::take(&mut header).chain(piece))
            .await?;
    }
    writer.flush().await
}

/// The token that a script has passed, as a value of `Authorization`.
fn token(headers: &HeaderMap) -> Option<HeaderValue> {
    let mut cookies = headers
        .get_all(COOKIE)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(';'));
    let cookie = cookies.find_map(|cookie| cookie.trim().strip_prefix("token="));
    let protocol = || {
        headers
            .get(SEC_WEBSOCKET_PROTOCOL)?
            .to_str()
            .ok()?
            .split_once("Bearer,")
            .map(|(_, token)| token.trim())
    };
    HeaderValue::try_from(format!("Bearer {}", cookie.or_else(protocol)?)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_taken_from_the_cookie_or_the_subprotocol() {
        let token = |headers: &[(&'static str, &str)]| {
            let headers = headers
                .iter()
                .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
                .collect();
            token(&headers).map(|token| token.to_str().unwrap().to_owned())
        };
        let protocol = ("sec-websocket-protocol", "Bearer, a.1");
        let cookie = ("cookie", "x=y; token=b.2");
        assert_eq!(token(&[protocol]).as_deref(), Some("Bearer a.1"));
        assert_eq!(token(&[protocol, cookie]).as_deref(), Some("Bearer b.2"));
        assert_eq!(
            token(&[("sec-websocket-protocol", "chat"), ("cookie", "mytoken=c")]),
            None
        );
    }
}
