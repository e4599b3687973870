//! Asks a peer URL about its cluster. A new member does this before it has its own ids.

use std::{net::IpAddr, sync::Arc, time::Duration};

use quorate_config::etcd_releases::{UnsupportedEtcd, check_etcd_release};
use quorate_net::{
    http_limits::{self, Windows},
    tls::{ClientTls, connect::Connector},
};
use quorate_proto::peer::{self as wire, peer_client::PeerClient};

use crate::{etcd::client::HttpPeer, links::dial::causes};

/// Largest response that is accepted. A member takes a few hundred bytes in it.
const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Why there is no response.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum AskError {
    /// A server may be running there nevertheless.
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
    #[error("{0}")]
    Failed(String),
}

/// Asks the server at `url` for its cluster.
///
/// Each of its two requests takes at most `limit`, not counting the name lookup.
///
/// # Errors
/// [`AskError::TimedOut`] if a request takes longer than `limit`. [`AskError::Failed`] if the URL
/// cannot be used or resolved, or the connection or the request fails.
pub async fn ask_cluster(
    url: &str,
    query: wire::ClusterQuery,
    limit: Duration,
    tls: Option<&Arc<ClientTls>>,
    source: Option<IpAddr>,
) -> Result<wire::ClusterAnswer, AskError> {
    let connector = Connector::new(url, tls)
        .map_err(|error| AskError::Failed(error.to_string()))?
        .with_source(source);
    connector
        .look_up()
        .await
        .map_err(|error| AskError::Failed(error.to_string()))?;
    // etcd's peer port fails on HTTP/2, so that is tried second. It reports the errors of both.
    let client = HttpPeer::new(connector.clone());
    let answer = match tokio::time::timeout(limit, client.etcd_versions())
        .await
        .map_err(|_| AskError::TimedOut(limit))?
    {
        Ok(Some(versions)) => tokio::time::timeout(limit, client.cluster(versions)).await,
        _ => tokio::time::timeout(limit, ask(connector, query)).await,
    };
    answer
        .map_err(|_| AskError::TimedOut(limit))?
        .map_err(AskError::Failed)
}

async fn ask(
    connector: Connector,
    query: wire::ClusterQuery,
) -> Result<wire::ClusterAnswer, String> {
    let endpoint = http_limits::endpoint(connector.uri(), Windows::PEER);
    let channel = endpoint
        .connect_with_connector(connector)
        .await
        .map_err(|error| causes(&error))?;
    let mut client = PeerClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
    let answer = client.cluster_information(query).await;
    answer
        .map(tonic::Response::into_inner)
        .map_err(|status| causes(&status))
}

/// Returns why Quorate cannot be a member beside the etcd at `url`, if one answers within `limit`.
pub async fn unsupported_etcd(
    url: &str,
    limit: Duration,
    tls: Option<&Arc<ClientTls>>,
    source: Option<IpAddr>,
) -> Option<UnsupportedEtcd> {
    let client = HttpPeer::new(Connector::new(url, tls).ok()?.with_source(source));
    let versions = tokio::time::timeout(limit, client.etcd_versions())
        .await
        .ok()?
        .ok()??;
    check_etcd_release(&versions.server).err()
}
