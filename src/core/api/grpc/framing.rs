//! How gRPC carries messages and results in HTTP/2. The texts of the errors are those of gRPC for
//! Go.

use bytes::{Buf, Bytes};
use http::{HeaderMap, HeaderValue, Response, header::CONTENT_TYPE};
use http_body::Body;
use http_body_util::BodyExt;
use prost::{DecodeError, Message};
pub(crate) use quorate_listener::body::PREFIX_BYTES;
use quorate_listener::{body::header, grpc::response_body::one_field};
use tonic::{Status, codegen::StdError};

/// Refuses an unknown compression with `Unimplemented`. The router has already taken care of gzip.
pub(super) fn check_encoding(headers: &HeaderMap) -> Result<(), Status> {
    match header(headers, "grpc-encoding").and_then(|encoding| encoding.to_str().ok()) {
        None | Some("" | "identity") => Ok(()),
        Some(encoding) => Err(Status::unimplemented(format!(
            "grpc: Decompressor is not installed for grpc-encoding \"{encoding}\""
        ))),
    }
}

/// Returns the next bytes of a request, or `None` at its end.
pub(super) async fn next_data(
    body: &mut (impl Body<Data = Bytes, Error: Into<StdError>> + Unpin),
) -> Result<Option<Bytes>, Status> {
    match body.frame().await {
        None => Ok(None),
        Some(Ok(frame)) => Ok(frame.into_data().ok()),
        Some(Err(error)) => match error.into().downcast::<Status>() {
            // This server cancelled the request.
            Ok(status) => Err(*status),
            Err(_) => Err(Status::cancelled("context canceled")),
        },
    }
}

/// Returns the length of the message at the start of `data`, as soon as its prefix has arrived.
///
/// # Errors
/// `ResourceExhausted` above `bytes_max`.
pub(super) fn announced_length(data: &[u8], bytes_max: usize) -> Result<Option<usize>, Status> {
    let Some([_is_compressed, length @ ..]) = data.first_chunk::<PREFIX_BYTES>() else {
        return Ok(None);
    };
    let length = u32::from_be_bytes(*length) as usize;
    if length > bytes_max {
        return Err(Status::resource_exhausted(format!(
            "grpc: received message larger than max ({length} vs. {bytes_max})"
        )));
    }
    Ok(Some(length))
}

/// Decodes a complete message with its prefix.
pub(super) fn decode_message<Q: Message + Default>(data: impl Buf) -> Result<Q, Status> {
    decode_with(data, Q::decode)
}

/// Like [`decode_message`], with another decoder.
pub(super) fn decode_with<B: Buf, Q>(
    mut data: B,
    decode: impl FnOnce(B) -> Result<Q, DecodeError>,
) -> Result<Q, Status> {
    let is_compressed = data.get_u8() != 0;
    if is_compressed {
        return Err(Status::internal(
            "grpc: compressed flag set with identity or empty encoding",
        ));
    }
    data.advance(PREFIX_BYTES - 1);
    decode(data)
        .map_err(|error| Status::internal(format!("grpc: error unmarshalling request: {error}")))
}

/// Returns the prefix of a message of this length. Fails above the 2 GiB that Go clients can
/// accept.
pub(crate) fn prefix(length: usize) -> Result<[u8; PREFIX_BYTES], Status> {
    let too_large = |_| {
        Status::resource_exhausted(format!(
            "grpc: trying to send message larger than max ({length} vs. {})",
            i32::MAX
        ))
    };
    let [a, b, c, d] = i32::try_from(length).map_err(too_large)?.to_be_bytes();
    Ok([0, a, b, c, d])
}

/// Builds the HTTP response of a call. After an error it has only headers.
pub(super) fn response_with<B: Default>(body: Result<B, Status>) -> Response<B> {
    let mut response = match body {
        Ok(body) => Response::new(body),
        Err(status) => return status.into_http(),
    };
    *response.headers_mut() = one_field(
        CONTENT_TYPE,
        const { HeaderValue::from_static("application/grpc") },
    );
    response
}
