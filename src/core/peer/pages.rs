//! The HTTP pages of the peer port: `/version` and `/members`. Installers read them to find a
//! cluster.
//!
//! Source: etcd 3.7, `server/etcdserver/api/etcdhttp/peer.go`.

use std::task::{Context, Poll};

use futures_util::future::{BoxFuture, Either};
use http::{HeaderValue, Method, Request, Response, StatusCode, Version, header};
use quorate_config::limits::{CLUSTER_VERSION, SERVER_VERSION};
use tonic::body::Body;
use tower_service::Service;

use super::{
    etcd::{
        client::{CLUSTER_ID, QUORATE},
        serve::{EtcdService, members_page},
    },
    introduction::RelayedCall,
    routing::relay::relay,
};

/// Serves the pages. Other requests go to the gRPC service in HTTP/2, and else to that for members
/// of etcd. Calls between two other members are relayed.
#[derive(Clone)]
pub(super) struct WithPages<S> {
    pub grpc: S,
    pub etcd: EtcdService,
}

/// Returns the body of `/version`. `cluster` is the cluster's version, once it is decided.
pub fn version_page(cluster: Option<&str>) -> String {
    page_of_version(SERVER_VERSION, cluster)
}

fn page_of_version(server: &str, cluster: Option<&str>) -> String {
    let storage = if cluster.is_some() {
        CLUSTER_VERSION
    } else {
        "unknown"
    };
    format!(
        r#"{{"etcdserver":"{server}","etcdcluster":"{}","storage":"{storage}"}}"#,
        cluster.unwrap_or("not_decided")
    )
}

impl<S: Service<Request<Body>, Response = Response<Body>>> Service<Request<Body>> for WithPages<S> {
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, S::Error>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.grpc.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if request.version() == Version::HTTP_2
            && !matches!(request.uri().path(), "/version" | "/members")
        {
            if let Some(call) = RelayedCall::of(request.headers(), self.etcd.ids)
                && let Some(outbox) = self.etcd.outbox.clone()
            {
                let relaying = async move { Ok(relay(&outbox, call, request).await) };
                return Either::Right(Box::pin(relaying));
            }
            return Either::Left(self.grpc.call(request));
        }
        let etcd = self.etcd.clone();
        Either::Right(Box::pin(async move {
            let mut response = answer(etcd, request).await;
            // The pages are those of etcd, so only this header shows which program answers.
            response
                .headers_mut()
                .insert(QUORATE, HeaderValue::from_static("1"));
            Ok(response)
        }))
    }
}

async fn answer(etcd: EtcdService, request: Request<Body>) -> Response<Body> {
    let path = request.uri().path();
    if path == super::join::PATH
        && let Some(page) = etcd.inbound.join_page()
    {
        return page.answer(request).await;
    }
    let response = Response::builder();
    let (response, body) = match (path, request.method(), etcd.inbound.etcd_cluster()) {
        ("/version" | "/members", &Method::GET, mode) => {
            let cluster = etcd.inbound.cluster(0);
            let version =
                Some(cluster.cluster_version.as_str()).filter(|version| !version.is_empty());
            let server = mode.as_ref().map_or(SERVER_VERSION, |mode| &mode.version);
            let body = if path == "/version" {
                page_of_version(server, version)
            } else {
                members_page(&cluster.members)
            };
            let response = response.header(CLUSTER_ID, format!("{:x}", cluster.cluster_id));
            (
                response.header(header::CONTENT_TYPE, "application/json"),
                body,
            )
        }
        ("/version" | "/members", ..) => (
            response
                .status(StatusCode::METHOD_NOT_ALLOWED)
                .header(header::ALLOW, "GET"),
            "Method Not Allowed\n".to_owned(),
        ),
        (.., Some(mode)) => return etcd.answer(request, mode).await,
        // After 404, a member of etcd would take its clients' leases for expired.
        ("/leases" | "/leases/internal", ..) => (
            response.status(StatusCode::SERVICE_UNAVAILABLE),
            "not in etcd mode\n".to_owned(),
        ),
        _ => (
            response.status(StatusCode::NOT_FOUND),
            "404 page not found\n".to_owned(),
        ),
    };
    response
        .body(Body::new(body))
        .expect("the headers are valid")
}
