//! Calls that take or return streams. Each response is sent as soon as it is there, as one line and
//! one HTTP chunk.
//!
//! The status of the HTTP response depends on the first message, so the response begins with it.

use std::{
    future::poll_fn,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use http::{Response, StatusCode, request::Parts};
use http_body::{Body as HttpBody, Frame};
use http_body_util::Full;
use tokio::{
    sync::oneshot,
    time::{Sleep, sleep},
};
use tonic::Status;

use super::{
    JsonGateway,
    errors::stream_error_line,
    metadata,
    requests::{self, JsonMessages},
    responses::GrpcMessages,
    routes::Route,
    streamed, undecodable,
};
use crate::{
    api::grpc::unary::GrpcBody,
    listener::{
        accept::BoxError,
        call_metrics::ResponseBody,
        http::{Body, JSON, complete},
    },
    message_json::{MessageType, Style},
};

impl JsonGateway {
    /// Calls a method that returns a stream.
    pub(super) async fn stream<B>(&self, route: &Route, head: &Parts, body: B) -> Result<Response<Body>, Status>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
    {
        let deadline = metadata::timeout(&head.headers)?.map(|within| Box::pin(sleep(within)));
        let (failed, request_error) = oneshot::channel();
        let response = if route.method.takes_stream {
            let messages = self.json_messages(body, true);
            let requests = RequestStream { messages, kind: route.method.request.clone(), failed: Some(failed) };
            self.call(route, head, requests).await
        } else {
            let request = self.read_request(route, head, body).await?;
            self.call(route, head, Full::new(request)).await
        };
        let mut lines = Lines {
            responses: GrpcMessages::new(response),
            kind: route.method.response.clone(),
            request_error: Some(request_error),
            incomplete: None,
            deadline,
        };
        let Some(first) = poll_fn(|cx| lines.poll_next(cx)).await.transpose()? else {
            return Ok(complete(StatusCode::OK, JSON, Bytes::new()));
        };
        Ok(streamed(LineBody { first: Some(first), rest: Some(lines) }))
    }
}

/// Why the requests of a stream ended.
enum RequestError {
    /// The client must be notified at once.
    Malformed(Status),
    /// The body ended within a JSON object. As in etcd, responses to earlier requests continue.
    Incomplete(Status),
}

/// JSON objects as the body of a gRPC request.
struct RequestStream<B> {
    messages: JsonMessages<B>,
    kind: MessageType,
    /// `None` after an error.
    failed: Option<oneshot::Sender<RequestError>>,
}

impl<B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Unpin> HttpBody for RequestStream<B> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.failed.is_none() {
            return Poll::Ready(None);
        }
        let Some(json) = ready!(self.messages.poll_next(cx)) else { return Poll::Ready(None) };
        let error = match json.map(|json| requests::encode(&self.kind, &json)) {
            Ok(Ok(message)) => return Poll::Ready(Some(Ok(Frame::data(message)))),
            Ok(Err(error)) if error.is_eof() => RequestError::Incomplete(requests::malformed(error)),
            Ok(Err(error)) => RequestError::Malformed(requests::malformed(error)),
            Err(status) => RequestError::Malformed(status),
        };
        if let Some(failed) = self.failed.take() {
            // The receiver is gone if the call has ended.
            let _ = failed.send(error);
        }
        Poll::Ready(None)
    }
}

/// The responses of a stream, each as a line of JSON.
struct Lines {
    responses: GrpcMessages<ResponseBody<GrpcBody>>,
    kind: MessageType,
    /// `None` when there will be no error.
    request_error: Option<oneshot::Receiver<RequestError>>,
    incomplete: Option<Status>,
    /// The end of the time that the client has set.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl Lines {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        if self.deadline.as_mut().is_some_and(|deadline| deadline.as_mut().poll(cx).is_ready()) {
            return Poll::Ready(Some(Err(metadata::deadline_exceeded())));
        }
        if let Some(receiver) = &mut self.request_error
            && let Poll::Ready(error) = Pin::new(receiver).poll(cx)
        {
            self.request_error = None;
            match error {
                Ok(RequestError::Malformed(status)) => return Poll::Ready(Some(Err(status))),
                Ok(RequestError::Incomplete(status)) => self.incomplete = Some(status),
                // All requests have been read.
                Err(_) => {}
            }
        }
        let message = ready!(self.responses.poll_next(cx)?);
        let line = message.map(|message| self.line(message)).or_else(|| self.incomplete.take().map(Err));
        Poll::Ready(line)
    }

    fn line(&self, message: Bytes) -> Result<Bytes, Status> {
        let json = self.kind.decode(message, Style::Gateway).map_err(undecodable)?;
        let mut line = b"{\"result\":".to_vec();
        serde_json::to_writer(&mut line, &json).map_err(undecodable)?;
        line.extend_from_slice(b"}\n");
        Ok(line.into())
    }
}

/// The body of a stream: the first line, which has already arrived, and the rest.
struct LineBody {
    first: Option<Bytes>,
    /// `None` after an error.
    rest: Option<Lines>,
}

impl HttpBody for LineBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Some(first) = self.first.take() {
            return Poll::Ready(Some(Ok(Frame::data(first))));
        }
        let Some(rest) = &mut self.rest else { return Poll::Ready(None) };
        let line = match ready!(rest.poll_next(cx)) {
            Some(Ok(line)) => line,
            Some(Err(status)) => {
                self.rest = None;
                stream_error_line(&status).into()
            }
            None => return Poll::Ready(None),
        };
        Poll::Ready(Some(Ok(Frame::data(line))))
    }
}
