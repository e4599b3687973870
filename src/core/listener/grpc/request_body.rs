//! The body of a gRPC request, as the services read it.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::HeaderMap;
use http_body::{Body, Frame};
use http_body_util::Either;
use quorate_net::tls::PeerCertificate;
use quorate_server::metrics::CallKind;
use tonic::{Status, codegen::StdError};

use super::{call_metrics::Call, gzip::Decompressed, message_scanner::MessageScanner};
use crate::{
    body::{CallBody, message_stream},
    connection::info::ConnectionInfo,
    limits::unfinished_requests::UnfinishedRequest,
};

/// The body of a request. Counts messages while they are read, and cancels requests that do not
/// arrive completely (see [`unfinished_requests`](crate::limits::unfinished_requests)).
///
/// If the method takes a single message, the body must end with it. Any further byte ends the call
/// with an error.
pub struct RequestBody {
    inner: CallBody,
    pub connection: Arc<ConnectionInfo>,
    /// How long the client waits for the response, if it has announced that.
    pub timeout: Option<Duration>,
    /// Whether the request came from the client itself, and not through the JSON gateway.
    is_direct: bool,
    /// `None` if nothing is counted.
    tally: Option<Tally>,
    /// The method takes a single message. It is complete at the end of the body.
    is_single: bool,
    /// Bytes of the headers, and of the message that is arriving.
    header_bytes: usize,
    message_bytes: usize,
    /// Set while the request waits for the rest of a message.
    waiting: Option<Box<UnfinishedRequest>>,
}

/// The messages of a request so far.
struct Tally {
    /// The number of the method in the metrics.
    method: usize,
    messages: MessageScanner,
}

impl RequestBody {
    /// Wraps the body of a request. Without a `call`, nothing is counted.
    pub fn new(
        inner: CallBody,
        headers: &HeaderMap,
        call: Option<&Call>,
        connection: &Arc<ConnectionInfo>,
    ) -> Self {
        let kind = call.map(|call| connection.metrics.grpc.methods[call.method].kind);
        Self {
            is_direct: matches!(inner, Either::Left(_)),
            inner,
            connection: Arc::clone(connection),
            timeout: call.and_then(|call| call.timeout),
            tally: call.map(|call| Tally {
                method: call.method,
                messages: MessageScanner::default(),
            }),
            is_single: kind
                .is_none_or(|kind| matches!(kind, CallKind::Unary | CallKind::ServerStream)),
            header_bytes: headers
                .iter()
                .map(|(name, value)| name.as_str().len() + value.len())
                .sum(),
            message_bytes: 0,
            waiting: None,
        }
    }

    /// Returns the certificate that may identify the user. Through the JSON gateway, none does.
    pub fn certificate(&self) -> Option<&PeerCertificate> {
        if self.is_direct {
            self.connection.certificate.as_ref()
        } else {
            None
        }
    }

    /// Decompresses the messages, each to at most `bytes_max`. They are counted as they arrive.
    pub fn decompressed(self, bytes_max: usize) -> Self {
        let connection = Arc::clone(&self.connection);
        let is_direct = self.is_direct;
        let timeout = self.timeout;
        let budget = connection.limits.decompression.clone();
        let inner = message_stream(Decompressed::new(self, bytes_max, budget));
        Self {
            inner,
            connection,
            timeout,
            is_direct,
            tally: None,
            is_single: false,
            header_bytes: 0,
            message_bytes: 0,
            waiting: None,
        }
    }

    /// Counts data that has arrived. Fails if it follows the only message that the method takes.
    fn count_received(&mut self, data: &[u8]) -> Result<(), Status> {
        if let Some(Tally { method, messages }) = &mut self.tally {
            let metrics = &self.connection.metrics;
            metrics.client_received_bytes.inc_by(data.len() as u64);
            metrics.grpc.methods[*method]
                .messages_received
                .inc_by(messages.count(data));
            if self.is_single && messages.has_data_after_first() {
                return Err(Status::internal(
                    "quorate: the method takes one message, but the request has more data",
                ));
            }
        }
        self.message_bytes += data.len();
        Ok(())
    }

    /// Whether the request waits for the rest of a message.
    fn is_incomplete(&self) -> bool {
        self.is_single
            || self
                .tally
                .as_ref()
                .is_some_and(|tally| tally.messages.is_inside())
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = StdError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StdError>>> {
        let this = self.get_mut();
        let frame = match Pin::new(&mut this.inner).poll_frame(cx) {
            Poll::Ready(frame) => frame,
            Poll::Pending if this.is_incomplete() => {
                let waiting = this
                    .waiting
                    .get_or_insert_with(|| Box::new(this.connection.limits.unfinished.add()));
                let cancelled = waiting.poll_cancelled(this.header_bytes + this.message_bytes, cx);
                return cancelled.map(|status| Some(Err(status.into())));
            }
            Poll::Pending => return Poll::Pending,
        };
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            this.count_received(data)?;
        }

        let wait_is_over = this.waiting.is_some() && this.inner.is_end_stream();
        let has_ended = frame.is_none() || wait_is_over;
        if has_ended || !this.is_incomplete() {
            this.message_bytes = 0;
            this.waiting = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }
}
