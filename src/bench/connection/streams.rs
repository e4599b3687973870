//! The two halves of a bidirectional gRPC stream.

use std::future::poll_fn;

use bytes::{Bytes, BytesMut};
use h2::{RecvStream, SendStream};

use crate::{
    connection::{
        failure::Failure,
        framing::split_messages,
        status::{CallError, check_http_status, check_status},
    },
    settings::endpoint::Endpoint,
};

/// Returns the halves of a call whose head has been sent.
pub(crate) fn stream_halves(
    stream: SendStream<Bytes>,
    response: h2::client::ResponseFuture,
    endpoint: &Endpoint,
) -> (Outgoing, Incoming) {
    let outgoing = Outgoing {
        stream,
        endpoint: endpoint.clone(),
    };
    let incoming = Incoming {
        response: Some(response),
        body: None,
        buffer: BytesMut::new(),
        endpoint: endpoint.clone(),
    };
    (outgoing, incoming)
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
            .map_err(|error| CallError::from(error).into_failure(&self.endpoint))
    }
}

/// The receiving half of a stream: whole messages, still encoded.
pub(crate) struct Incoming {
    /// The pending response headers. `None` after they have arrived.
    response: Option<h2::client::ResponseFuture>,
    /// The response body. `None` until headers without an error have arrived.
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
    pub(crate) async fn receive(&mut self, each: &mut dyn FnMut(Bytes)) -> Result<(), Failure> {
        self.receive_piece(each)
            .await
            .map_err(|error| error.into_failure(&self.endpoint))
    }

    async fn receive_piece(&mut self, each: &mut dyn FnMut(Bytes)) -> Result<(), CallError> {
        if let Some(response) = self.response.as_mut() {
            let (head, body) = response.await?.into_parts();
            self.response = None;
            check_http_status(&head)?;
            if head.headers.contains_key("grpc-status") {
                check_status(&head.headers)?;
            }
            self.body = Some(body);
        }
        let body = self
            .body
            .as_mut()
            .ok_or_else(|| Failure::Protocol("the stream has ended".to_owned()))?;
        let Some(chunk) = poll_fn(|cx| body.poll_data(cx)).await else {
            let trailers = poll_fn(|cx| body.poll_trailers(cx)).await?;
            check_status(&trailers.unwrap_or_default())?;
            return Err(Failure::Protocol("the server ended the stream".to_owned()).into());
        };
        let chunk = chunk?;
        body.flow_control().release_capacity(chunk.len())?;
        Ok(split_messages(&mut self.buffer, chunk, each)?)
    }
}
