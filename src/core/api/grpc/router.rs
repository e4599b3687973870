//! Passes each gRPC call to its service, which is the first part of the path.

use std::{
    convert::Infallible,
    future::Future,
    task::{Context, Poll},
};

use bytes::Bytes;
use http::{Request, Response};
use http_body::Body as HttpBody;
use quorate_proto::{
    etcdserverpb::{
        auth_server::AuthServer, cluster_server::ClusterServer, lease_server::LeaseServer, maintenance_server::MaintenanceServer,
    },
    migration::migration_server::MigrationServer,
    storage::storage_server::StorageServer,
    v3electionpb::election_server::ElectionServer,
    v3lockpb::lock_server::LockServer,
};
use tonic::{
    Status,
    body::Body,
    codegen::{Service, StdError},
};
use tonic_health::pb::health_server::HealthServer;

use super::{
    error::ApiError,
    leader_loss::{LeaderLoss, requires_leader},
    unary::{GrpcBody, HttpFuture},
};
use crate::{
    api::{
        auth::AuthService,
        cluster::ClusterService,
        coordination::{ElectionService, LockService},
        extensions::ExtensionsService,
        health_check::HealthCheck,
        kv::KvService,
        lease::LeaseService,
        maintenance::MaintenanceService,
        migration::MigrationService,
        reflection::ReflectionService,
        watch::WatchService,
    },
    server::ServerHandle,
};

/// All services of the client port.
#[derive(Clone)]
pub(crate) struct GrpcRouter {
    pub server: ServerHandle,
    pub kv: KvService,
    pub watch: WatchService,
    pub lease: LeaseServer<LeaseService>,
    pub cluster: ClusterServer<ClusterService>,
    pub auth: AuthServer<AuthService>,
    pub maintenance: MaintenanceServer<MaintenanceService>,
    pub migration: MigrationServer<MigrationService>,
    pub storage: StorageServer<ExtensionsService>,
    pub lock: LockServer<LockService>,
    pub election: ElectionServer<ElectionService>,
    pub health: HealthServer<HealthCheck>,
    pub reflection: ReflectionService,
    pub leader_loss: LeaderLoss,
}

impl<B> Service<Request<B>> for GrpcRouter
where
    B: HttpBody<Data = Bytes> + Send + 'static,
    B::Error: Into<StdError> + Send + 'static,
{
    type Response = Response<GrpcBody>;
    type Error = Infallible;
    type Future = HttpFuture;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        // All services are always ready.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> HttpFuture {
        let path = request.uri().path();
        if self.server.is_learner() && !may_serve_as_learner(path) {
            let status = Status::from(ApiError::NotForLearner);
            return by_tonic(async move { Ok(status.into_http()) });
        }
        let service = path.strip_prefix('/').and_then(|path| path.split_once('/')).map_or("", |(service, _)| service);
        let loss = requires_leader(request.headers()).then(|| self.leader_loss.clone());
        let answer = match service {
            "etcdserverpb.KV" => self.kv.call(request),
            "etcdserverpb.Watch" => by_tonic(self.watch.call(request)),
            "etcdserverpb.Lease" => by_tonic(self.lease.call(request)),
            "etcdserverpb.Cluster" => by_tonic(self.cluster.call(request)),
            "etcdserverpb.Auth" => by_tonic(self.auth.call(request)),
            "etcdserverpb.Maintenance" => by_tonic(self.maintenance.call(request)),
            "quorate.migration.Migration" => by_tonic(self.migration.call(request)),
            "quorate.storage.Storage" => by_tonic(self.storage.call(request)),
            "v3lockpb.Lock" => by_tonic(self.lock.call(request)),
            "v3electionpb.Election" => by_tonic(self.election.call(request)),
            "grpc.health.v1.Health" => by_tonic(self.health.call(request)),
            _ if service.starts_with("grpc.reflection.") => by_tonic(self.reflection.call(request)),
            _ => {
                let status = Status::unimplemented(format!("unknown service {service}"));
                by_tonic(async move { Ok(status.into_http()) })
            }
        };
        let Some(loss) = loss else { return answer };
        Box::pin(async move { Ok(loss.end_on_loss(answer.await?)) })
    }
}

/// Whether a learner may serve the method. It serves only its own, possibly outdated data, and its
/// status.
///
/// [`crate::api::kv::range::range`] refuses linearizable ranges on a learner. Source: etcd 3.7.
fn may_serve_as_learner(path: &str) -> bool {
    matches!(path, "/etcdserverpb.KV/Range" | "/etcdserverpb.Maintenance/Status" | "/etcdserverpb.Maintenance/Snapshot")
}

fn by_tonic(answer: impl Future<Output = Result<Response<Body>, Infallible>> + Send + 'static) -> HttpFuture {
    Box::pin(async move { Ok(answer.await?.map(GrpcBody::Tonic)) })
}
