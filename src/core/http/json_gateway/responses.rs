//! Reads the responses of services: splits a gRPC body into its messages.

use std::{
    future::poll_fn,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut};
use http::Response;
use http_body::Body;
use tonic::{Code, Status};

use super::{errors::undecodable, requests::PREFIX_BYTES};

/// The response of a unary call, of which the beginning has arrived.
pub(crate) struct UnaryResponse<B> {
    /// Length of the message.
    pub bytes: usize,
    /// The beginning of the message.
    pub first: Bytes,
    pub rest: B,
}

impl<B: Body<Data = Bytes, Error = Status> + Unpin> UnaryResponse<B> {
    /// Waits for the beginning of a response.
    ///
    /// # Errors
    /// The call failed.
    pub(crate) async fn begin(response: Response<B>) -> Result<Self, Status> {
        if let Some(status) = error_in(response.headers()) {
            return Err(status);
        }
        let mut first = Bytes::new();
        let mut rest = response.into_body();
        while first.len() < PREFIX_BYTES {
            let data = poll_fn(|cx| poll_data(&mut rest, cx)).await.transpose()?;
            first = join(
                first,
                data.ok_or_else(|| undecodable("a response has no message"))?,
            );
        }
        // The prefix has the compression flag, and then the length.
        first.advance(1);
        Ok(Self {
            bytes: first.get_u32() as usize,
            first,
            rest,
        })
    }

    /// Waits for the whole message.
    ///
    /// # Errors
    /// The call failed.
    pub(crate) async fn read(mut self) -> Result<Bytes, Status> {
        // Reads to the end, since the status comes after the message.
        while let Some(data) = poll_fn(|cx| poll_data(&mut self.rest, cx))
            .await
            .transpose()?
        {
            self.first = join(self.first, data);
        }
        Ok(self.first)
    }
}

/// Appends data. Copies nothing if there was none before.
pub(crate) fn join(before: Bytes, data: Bytes) -> Bytes {
    if before.is_empty() {
        data
    } else {
        [before, data].concat().into()
    }
}

/// Returns the next data of a response. The last result is an error if the call failed.
pub(crate) fn poll_data<B>(
    body: &mut B,
    cx: &mut Context<'_>,
) -> Poll<Option<Result<Bytes, Status>>>
where
    B: Body<Data = Bytes, Error = Status> + Unpin,
{
    loop {
        let Some(frame) = ready!(Pin::new(&mut *body).poll_frame(cx)?) else {
            return Poll::Ready(None);
        };
        match frame.into_data() {
            Ok(data) if data.is_empty() => {}
            Ok(data) => return Poll::Ready(Some(Ok(data))),
            Err(frame) => {
                if let Some(status) = frame.trailers_ref().and_then(error_in) {
                    return Poll::Ready(Some(Err(status)));
                }
            }
        }
    }
}

/// The messages in the body of a gRPC response. The last one is an error if the call failed.
pub(crate) struct GrpcMessages<B> {
    body: B,
    /// Set if the call failed at once.
    failed: Option<Status>,
    buffer: BytesMut,
}

impl<B: Body<Data = Bytes, Error = Status> + Unpin> GrpcMessages<B> {
    pub(crate) fn new(response: Response<B>) -> Self {
        let failed = error_in(response.headers());
        Self {
            body: response.into_body(),
            failed,
            buffer: BytesMut::new(),
        }
    }

    /// Polls for the next complete message. Returns `None` when the body ends.
    pub(crate) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Status>>> {
        if let Some(status) = self.failed.take() {
            return Poll::Ready(Some(Err(status)));
        }
        loop {
            if let Some(message) = self.take_message() {
                return Poll::Ready(Some(Ok(message)));
            }
            let Some(data) = ready!(poll_data(&mut self.body, cx)?) else {
                return Poll::Ready(None);
            };
            if self.buffer.is_empty() {
                self.buffer = data.into();
            } else {
                self.buffer.extend_from_slice(&data);
            }
        }
    }

    fn take_message(&mut self) -> Option<Bytes> {
        let [_, length @ ..] = *self.buffer.first_chunk::<PREFIX_BYTES>()?;
        let end = PREFIX_BYTES + u32::from_be_bytes(length) as usize;
        if self.buffer.len() < end {
            self.buffer.reserve(end - self.buffer.len());
            return None;
        }
        let mut message = self.buffer.split_to(end).freeze();
        if self.buffer.is_empty() {
            // It would keep the memory of the message for as long as the stream lives.
            self.buffer = BytesMut::new();
        }
        message.advance(PREFIX_BYTES);
        Some(message)
    }
}

fn error_in(headers: &http::HeaderMap) -> Option<Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok)
}
