//! Delivers a response that is complete while the client is still sending.
//!
//! Closing a socket with unread data resets the connection. The client then sees a broken pipe, and
//! not the error that explains the refusal. So a server ends its output first, and discards the
//! input until the client closes too. Source: RFC 9112, section 9.6.
//!
//! hyper does not do that. It also closes a connection without notice if the body of a request was
//! not read, so that the client's next request fails.

use std::time::Duration;

use http::{
    HeaderValue, Response, Version,
    header::{CONNECTION, EXPECT},
    request::Parts,
};
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, copy, sink},
    time::timeout,
};

/// How long a response waits for the rest of its request.
const REST_WITHIN: Duration = Duration::from_millis(250);
/// How long a client of HTTP/1 may continue to send after the last response. nginx has the same.
pub const HTTP1_LINGER: Duration = Duration::from_secs(30);

/// What must be known about a request in order to finish it after its handler has responded.
#[derive(Clone, Copy)]
pub struct RequestEnd {
    version: Version,
    /// Whether the client asks before it sends the body. Reading the body tells it to send.
    expects_continue: bool,
}

impl RequestEnd {
    /// Takes it from the head of a request.
    pub fn of(head: &Parts) -> Self {
        Self {
            version: head.version,
            expects_continue: head.headers.contains_key(EXPECT),
        }
    }

    /// Discards what is left of the body, so that an HTTP/1 connection can serve the next request.
    ///
    /// If the body does not end within 250 ms, `response` announces that the connection closes.
    pub async fn finish<B>(self, body: Incoming, response: &mut Response<B>) {
        let changes_protocol = response.status().is_informational();
        if body.is_end_stream() || self.version == Version::HTTP_2 || changes_protocol {
            return;
        }
        if !self.expects_continue && matches!(timeout(REST_WITHIN, discard(body)).await, Ok(Ok(())))
        {
            return;
        }
        self.announce_close(response);
    }

    /// Tells the client that the connection closes after `response`.
    pub fn announce_close<B>(self, response: &mut Response<B>) {
        // Otherwise hyper would add `keep-alive` for a client of HTTP/1.0.
        *response.version_mut() = self.version;
        let headers = response.headers_mut();
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
}

/// Ends the output of a connection, and discards its input until that ends, for at most `time`.
pub async fn linger(mut io: impl AsyncRead + AsyncWrite + Unpin, time: Duration) {
    let discard = async {
        io.shutdown().await?;
        copy(&mut io, &mut sink()).await
    };
    // The connection is closed either way, so the result is not needed.
    let _ = timeout(time, discard).await;
}

async fn discard(mut body: Incoming) -> hyper::Result<()> {
    while !body.is_end_stream() && body.frame().await.transpose()?.is_some() {}
    Ok(())
}
