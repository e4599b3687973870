//! Asks a peer URL about its cluster. A new member does this before it has its own ids.

use std::{net::IpAddr, pin::pin, sync::Arc, time::Duration};

use http::{Request, StatusCode, header::HOST};
use hyper_util::rt::TokioIo;
use quorate_proto::peer::{self as wire, peer_client::PeerClient};

use super::dial::causes;
use crate::http_limits::{self, Windows};
use crate::security::tls::{ClientTls, connect::Connector};

/// Largest response that is accepted. A member takes a few hundred bytes in it.
const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Why there is no response.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub(crate) enum AskError {
    /// A server may be running there nevertheless.
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
    #[error("{0}")]
    Failed(String),
}

/// Asks the server at `url` for its cluster, and whether `member` was removed from it. Pass 0 to
/// ask only for the cluster.
///
/// The call takes at most `limit`, not counting the name lookup.
pub(crate) async fn ask_cluster(
    url: &str,
    member: u64,
    limit: Duration,
    tls: Option<&Arc<ClientTls>>,
    source: Option<IpAddr>,
) -> Result<wire::ClusterAnswer, AskError> {
    let connector = Connector::new(url, tls).map_err(|error| AskError::Failed(error.to_string()))?.with_source(source);
    connector.look_up().await.map_err(|error| AskError::Failed(error.to_string()))?;
    let answer = tokio::time::timeout(limit, ask(connector, member)).await;
    answer.map_err(|_| AskError::TimedOut(limit))?.map_err(AskError::Failed)
}

async fn ask(connector: Connector, member: u64) -> Result<wire::ClusterAnswer, String> {
    let endpoint = http_limits::endpoint(connector.uri(), Windows::PEER);
    let channel = endpoint.connect_with_connector(connector).await.map_err(|error| causes(&error))?;
    let mut client = PeerClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
    let answer = client.cluster_information(wire::ClusterQuery { member_id: member }).await;
    answer.map(tonic::Response::into_inner).map_err(|status| causes(&status))
}

/// Returns whether an etcd answers at `url` within `limit`. Only etcd serves `/raft/probing`.
pub(crate) async fn runs_etcd(url: &str, limit: Duration, tls: Option<&Arc<ClientTls>>, source: Option<IpAddr>) -> bool {
    let probe = async {
        let connector = Connector::new(url, tls).ok()?.with_source(source).with_http_1();
        let stream = TokioIo::new(connector.connect().await.ok()?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.ok()?;
        let request =
            Request::get("/raft/probing").header(HOST, connector.uri().authority()?.as_str()).body(String::new()).ok()?;
        let mut response = pin!(sender.send_request(request));
        // The response may arrive together with the end of the connection.
        tokio::select! {
            response = &mut response => response.ok(),
            _ = connection => response.await.ok(),
        }
    };
    tokio::time::timeout(limit, probe).await.ok().flatten().is_some_and(|response| response.status() == StatusCode::OK)
}
