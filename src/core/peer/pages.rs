//! The HTTP pages of the peer port: `/version` and `/members`. Installers read them to find a cluster.
//!
//! Source: etcd 3.7, `server/etcdserver/api/etcdhttp/peer.go`.

use std::{
    future::{Ready, ready},
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::future::Either;
use http::{HeaderValue, Method, Request, Response, StatusCode, Version, header};
use quorate_proto::peer as wire;
use serde::Serialize;
use tonic::body::Body;
use tower_service::Service;

use super::inbound::Inbound;
use crate::limits::{CLUSTER_VERSION, SERVER_VERSION};

/// Serves the pages, and passes all other HTTP/2 requests to the gRPC service.
#[derive(Clone)]
pub(super) struct WithPages<S> {
    pub grpc: S,
    pub inbound: Arc<dyn Inbound>,
}

/// Returns the body of `/version`. `cluster` is the cluster's version, once it is decided.
pub(crate) fn version_page(cluster: Option<&str>) -> String {
    let storage = if cluster.is_some() { CLUSTER_VERSION } else { "unknown" };
    format!(r#"{{"etcdserver":"{SERVER_VERSION}","etcdcluster":"{}","storage":"{storage}"}}"#, cluster.unwrap_or("not_decided"))
}

impl<S: Service<Request<Body>, Response = Response<Body>>> Service<Request<Body>> for WithPages<S> {
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Either<S::Future, Ready<Result<Response<Body>, S::Error>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.grpc.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let (path, response) = (request.uri().path(), Response::builder());
        let (response, body) = match (path, request.method()) {
            ("/version" | "/members", &Method::GET) => {
                let cluster = self.inbound.cluster(0);
                let version = Some(cluster.cluster_version.as_str()).filter(|version| !version.is_empty());
                let body = if path == "/version" { version_page(version) } else { members_page(&cluster.members) };
                let response = response.header("x-etcd-cluster-id", format!("{:x}", cluster.cluster_id));
                (response.header(header::CONTENT_TYPE, "application/json"), body)
            }
            ("/version" | "/members", _) => {
                (response.status(StatusCode::METHOD_NOT_ALLOWED).header(header::ALLOW, "GET"), "Method Not Allowed\n".to_owned())
            }
            _ if request.version() == Version::HTTP_2 => return Either::Left(self.grpc.call(request)),
            _ => (response.status(StatusCode::NOT_FOUND), "404 page not found\n".to_owned()),
        };
        // The pages are those of etcd, so only this header shows which program answers.
        let response = response.header(header::SERVER, HeaderValue::from_static("quorate"));
        Either::Right(ready(Ok(response.body(Body::new(body)).expect("the headers are valid"))))
    }
}

fn members_page(members: &[wire::ClusterMember]) -> String {
    #[derive(Serialize)]
    struct Listed<'a> {
        id: u64,
        #[serde(rename = "peerURLs")]
        peer_urls: &'a [String],
        #[serde(rename = "isLearner", skip_serializing_if = "std::ops::Not::not")]
        is_learner: bool,
        #[serde(skip_serializing_if = "str::is_empty")]
        name: &'a str,
        #[serde(rename = "clientURLs", skip_serializing_if = "<[_]>::is_empty")]
        client_urls: &'a [String],
    }
    let listed = members.iter().map(|member| {
        let wire::ClusterMember { id, name, peer_urls, client_urls, is_learner } = member;
        Listed { id: *id, peer_urls, is_learner: *is_learner, name, client_urls }
    });
    serde_json::to_string(&listed.collect::<Vec<_>>()).expect("texts and numbers are valid JSON") + "\n"
}
