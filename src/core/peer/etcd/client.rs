//! Requests to the peer port of a member that may run etcd.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode, Uri, request};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper_util::{
    client::legacy::Client,
    rt::{TokioExecutor, TokioTimer},
};
use quorate_net::tls::connect::Connector;
use quorate_proto::peer as wire;
use quorate_state::membership::Member;
use serde::Deserialize;
use tokio::sync::Semaphore;
use tonic::body::Body;

use crate::{link_limits::RECEIVE_BYTES_MAX, links::dial::causes};

/// The header with the cluster's id in hexadecimal.
pub(crate) const CLUSTER_ID: &str = "x-etcd-cluster-id";
/// The header of Quorate's responses in HTTP/1. A proxy would replace the header `Server`.
pub(crate) const QUORATE: &str = "x-quorate";
/// etcd closes a connection after 5 seconds without a byte.
const IDLE_MAX: Duration = Duration::from_secs(3);
/// Short requests to one member at a time. Each needs a connection; further ones wait.
const REQUESTS_MAX: usize = 32;

/// A client of one peer URL. It keeps its connections for later requests. Cheap to clone.
#[derive(Clone)]
pub(crate) struct HttpPeer {
    client: Client<Connector, Body>,
    uri: Uri,
    turns: Arc<Semaphore>,
}

/// The page `/version` of etcd.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Versions {
    #[serde(rename = "etcdserver")]
    pub server: String,
    #[serde(rename = "etcdcluster")]
    pub cluster: String,
}

impl HttpPeer {
    pub(crate) fn new(connector: Connector) -> Self {
        let mut builder = Client::builder(TokioExecutor::new());
        builder
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_MAX)
            .pool_max_idle_per_host(REQUESTS_MAX);
        Self {
            uri: connector.uri(),
            client: builder.build(connector.with_http_1()),
            turns: Arc::new(Semaphore::new(REQUESTS_MAX)),
        }
    }

    pub(crate) fn request(&self, method: Method, path: &str) -> request::Builder {
        let scheme = self.uri.scheme_str().unwrap_or_default();
        let host = self.uri.authority().map_or("", |host| host.as_str());
        Request::builder()
            .method(method)
            .uri(format!("{scheme}://{host}{path}"))
    }

    /// Sends a request, and returns when the head of its response has arrived.
    pub(super) async fn open(
        &self,
        request: request::Builder,
        body: Body,
    ) -> Result<Response<Incoming>, String> {
        let request = request.body(body).map_err(|error| error.to_string())?;
        self.client
            .request(request)
            .await
            .map_err(|error| causes(&error))
    }

    /// Sends a short request, and reads its whole response.
    pub(crate) async fn call(
        &self,
        request: request::Builder,
        body: Vec<u8>,
    ) -> Result<Response<Bytes>, String> {
        let _turn = self
            .turns
            .acquire()
            .await
            .expect("the semaphore is never closed");
        let (head, body) = self.open(request, full(body)).await?.into_parts();
        let body = Limited::new(body, RECEIVE_BYTES_MAX)
            .collect()
            .await
            .map_err(|error| causes(&*error))?;
        Ok(Response::from_parts(head, body.to_bytes()))
    }

    /// Returns the versions if etcd answers, and `None` if another program does.
    pub(crate) async fn etcd_versions(&self) -> Result<Option<Versions>, String> {
        let page = self
            .call(self.request(Method::GET, "/version"), Vec::new())
            .await?;
        // Quorate serves the same page, but names itself in a header.
        let is_etcd = page.status() == StatusCode::OK && !page.headers().contains_key(QUORATE);
        if !is_etcd {
            return Ok(None);
        }
        Ok(serde_json::from_slice(page.body()).ok())
    }

    /// Whether a member of Quorate answers in HTTP/1.
    pub(crate) async fn is_quorate(&self) -> bool {
        let page = self
            .call(self.request(Method::GET, "/version"), Vec::new())
            .await;
        page.is_ok_and(|page| page.headers().contains_key(QUORATE))
    }

    /// Asks etcd for its cluster. It reports neither its term nor removed members.
    pub(crate) async fn cluster(&self, versions: Versions) -> Result<wire::ClusterAnswer, String> {
        let page = self
            .call(self.request(Method::GET, "/members"), Vec::new())
            .await?;
        let members = Member::list_from_json(page.body()).ok_or_else(|| refusal(&page))?;
        let cluster_id = hex_header(page.headers(), CLUSTER_ID).ok_or_else(|| refusal(&page))?;
        let members = members.into_iter().map(|member| wire::ClusterMember {
            id: member.id,
            name: member.name,
            peer_urls: member.peer_urls,
            client_urls: member.client_urls,
            is_learner: member.is_learner,
            ..wire::ClusterMember::default()
        });
        let cluster_version = if versions.cluster == "not_decided" {
            String::new()
        } else {
            versions.cluster
        };
        Ok(wire::ClusterAnswer {
            cluster_id,
            members: members.collect(),
            cluster_version,
            server_version: versions.server,
            ..Default::default()
        })
    }
}

/// Returns a body that consists of these bytes.
pub(super) fn full(bytes: impl Into<Bytes>) -> Body {
    Body::new(http_body_util::Full::new(bytes.into()))
}

pub(super) fn hex_header(headers: &http::HeaderMap, name: &str) -> Option<u64> {
    u64::from_str_radix(headers.get(name)?.to_str().ok()?, 16).ok()
}

/// Describes a response that reports no success.
pub(super) fn refusal(response: &Response<Bytes>) -> String {
    const QUOTED_BYTES_MAX: usize = 200;
    let body = response.body();
    let text = String::from_utf8_lossy(&body[..body.len().min(QUOTED_BYTES_MAX)]);
    format!("etcd answered {}: {}", response.status(), text.trim())
}
