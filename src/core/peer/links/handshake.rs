//! Tries whether a new connection to a peer would succeed, for `quorate doctor`.

use std::sync::Arc;

use quorate_proto::storage::Handshake;
use tokio::time::timeout;

use super::{
    dial::{DialError, Dialer},
    remote::Peer,
};
use crate::etcd::client::HttpPeer;

/// Connects to the URLs of a peer until one answers.
pub(super) async fn try_handshake(peer: Arc<Peer>) -> Handshake {
    let answered = Handshake {
        member: peer.id,
        ..Handshake::default()
    };
    let mut failure = DialError::NoUrl;
    for url in peer.urls() {
        match request_version(&peer.dialer, url).await {
            Ok(()) => return answered,
            Err(error) => failure = failure.or_next(peer.dialer.find_rejection(error).await),
        }
    }
    Handshake {
        problem: failure.to_string(),
        is_rejected: failure.is_rejection(),
        ..answered
    }
}

/// Requests a page that both Quorate and etcd serve. In TLS 1.3, only a response shows that the
/// server has accepted our certificate.
async fn request_version(dialer: &Dialer, url: String) -> Result<(), DialError> {
    let client = HttpPeer::new(dialer.connector(&url)?);
    match timeout(dialer.attempt_timeout, client.etcd_versions()).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(reason)) => Err(DialError::NoResponse { url, reason }),
        Err(_) => Err(DialError::TimedOut { url }),
    }
}
