//! Encodes the response of a unary call into a body.

use bytes::BufMut;
use http::Response;
use prost::Message;
use quorate_listener::grpc::response_body::UnaryBody;
use tonic::Status;

use super::framing::{PREFIX_BYTES, prefix, response_with};

/// Builds the HTTP response of a call.
pub(crate) fn respond<A: UnaryResponse>(answer: Result<A, Status>) -> Response<UnaryBody> {
    response_with(answer.and_then(UnaryResponse::into_body))
}

/// A response that can be encoded into a [`UnaryBody`].
pub(crate) trait UnaryResponse: Sized {
    /// Encodes the response.
    ///
    /// # Errors
    /// If the message is too large for gRPC.
    fn into_body(self) -> Result<UnaryBody, Status>;
}

/// A response that is always encoded into one buffer.
pub(crate) trait PlainResponse: Message {}

impl<A: PlainResponse> UnaryResponse for A {
    fn into_body(self) -> Result<UnaryBody, Status> {
        let length = self.encoded_len();
        // prost writes byte by byte, which is several times faster in a vector than in `BytesMut`.
        let mut data = Vec::with_capacity(PREFIX_BYTES + length);
        data.put_slice(&prefix(length)?);
        self.encode_raw(&mut data);
        Ok(UnaryBody::new(data.into(), None))
    }
}

impl UnaryResponse for UnaryBody {
    fn into_body(self) -> Result<UnaryBody, Status> {
        Ok(self)
    }
}
