//! Opens an accepted connection: does the TLS handshake, and detects the protocol.

use std::net::SocketAddr;

use futures_util::{FutureExt, future::BoxFuture};
use quorate_net::{
    accept::{Accepted, Offer, RejectionLog, remote_name},
    tls::{
        Stream,
        accept::{HalfOpen, HandshakeError, Handshakes},
    },
};

use super::socket::{ClientStream, Protocol};

/// A connection whose first request has not been handled yet.
pub(crate) struct Opened {
    /// `None` for a Unix socket.
    pub remote: Option<SocketAddr>,
    pub protocol: Protocol,
    pub stream: ClientStream<Stream>,
}

/// Opens a connection. Returns `None` if it is rejected, which is logged, or if the client has
/// closed it, as a port check does.
pub(crate) fn open<'a>(
    accepted: Accepted,
    offer: Offer,
    handshakes: &'a Handshakes,
    half_open: &'a mut HalfOpen,
    rejections: &'a RejectionLog,
) -> BoxFuture<'a, Option<Opened>> {
    let remote = accepted.remote;
    let opening = async move {
        let accepted = accepted.prepare().map_err(|_| HandshakeError::Gone)?;
        let stream = accepted.handshake(handshakes, half_open, offer).await?;
        let detected = half_open.unless_evicted(ClientStream::open(stream)).await;
        let detected = detected.ok_or(HandshakeError::Evicted)?;
        detected.map_err(|_| HandshakeError::Gone)
    };
    // The future of a handshake is large. In a box, it is freed when the connection is open.
    Box::pin(opening.map(move |opened| match opened {
        Ok((protocol, stream)) => Some(Opened {
            remote,
            protocol,
            stream,
        }),
        Err(HandshakeError::Gone) => None,
        Err(error) => {
            rejections.log(&remote_name(remote), &error.to_string());
            None
        }
    }))
}
