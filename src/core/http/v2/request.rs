//! Reads the body of a request, and decodes its parts.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::Arc,
    task::{Poll, ready},
};

use bytes::Bytes;
use http::{StatusCode, header::CONTENT_TYPE, request::Parts};
use http_body::Body;
use percent_encoding::percent_decode;
use quorate_listener::{body::Incoming, limits::unfinished_requests::UnfinishedRequests};

use super::error::{Error, Invalid};

/// A form takes up to 3 bytes for each byte of a value.
const FORM_EXPANSION_MAX: usize = 3;

/// A request that has arrived completely.
pub(crate) struct Call {
    pub head: Parts,
    /// The decoded path after that of the service, without a final slash.
    pub path: Bytes,
    pub body: Bytes,
}

/// Reads a whole body. Fails if it is too large, or if [`UnfinishedRequests`] cancels it.
pub(crate) async fn read_body(
    mut body: Incoming,
    request_bytes_max: usize,
    unfinished: &Arc<UnfinishedRequests>,
) -> Result<Bytes, Error> {
    let bytes_max = FORM_EXPANSION_MAX * request_bytes_max;
    let mut buffer = Vec::new();
    let mut waiting = None;
    poll_fn(|cx| {
        while buffer.len() <= bytes_max {
            match Pin::new(&mut body).poll_frame(cx) {
                Poll::Ready(None) => return Poll::Ready(Ok(std::mem::take(&mut buffer).into())),
                Poll::Ready(Some(Ok(frame))) => {
                    buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
                }
                Poll::Ready(Some(Err(_))) => {
                    return Poll::Ready(Err(Invalid::Form.because("the body is incomplete")));
                }
                Poll::Pending => {
                    let status = ready!(
                        waiting
                            .get_or_insert_with(|| unfinished.add())
                            .poll_cancelled(buffer.len(), cx)
                    );
                    return Poll::Ready(Err(Error::new(
                        StatusCode::REQUEST_TIMEOUT,
                        status.message(),
                    )));
                }
            }
        }
        Poll::Ready(Err(Error::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!("the body is larger than {bytes_max} bytes"),
        )))
    })
    .await
}

/// Returns the content type without its parameters.
pub(crate) fn content_type(head: &Parts) -> &str {
    let header = head
        .headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    header
        .and_then(|text| text.split(';').next())
        .unwrap_or_default()
        .trim()
}

/// Decodes `%XX`. Returns `None` if an escape is malformed.
pub(crate) fn unescape(text: &[u8]) -> Option<Vec<u8>> {
    malformed_escape(text)
        .is_none()
        .then(|| percent_decode(text).collect())
}

/// Returns the position of the first `%` without two hexadecimal digits.
pub(crate) fn malformed_escape(text: &[u8]) -> Option<usize> {
    let has_digits = |at: usize| {
        text.get(at + 1..at + 3)
            .is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    (0..text.len()).find(|at| text[*at] == b'%' && !has_digits(*at))
}
