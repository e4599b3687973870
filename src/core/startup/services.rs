//! Connects the gRPC services to a running member.

use std::sync::Arc;

use quorate_api::{
    auth::AuthService,
    cluster::ClusterService,
    coordination::{ElectionService, LocalClient, LockService},
    extensions::ExtensionsService,
    grpc::{leader_loss::LeaderLoss, router::GrpcRouter},
    health::{HealthCheck, report_health},
    lease::LeaseService,
    maintenance::MaintenanceService,
    watch::WatchService,
};
use quorate_config::ServerConfig;
use quorate_proto::{
    etcdserverpb::{
        auth_server::AuthServer, cluster_server::ClusterServer,
        maintenance_server::MaintenanceServer,
    },
    storage::storage_server::StorageServer,
    v3electionpb::election_server::ElectionServer,
    v3lockpb::lock_server::LockServer,
};
use tokio::runtime::Handle;
use tonic_health::{pb::health_server::HealthServer, server::HealthReporter};

use super::running_member::RunningMember;

/// Creates all gRPC services. Their background tasks run on `jobs`.
pub(super) fn grpc_router(
    config: &ServerConfig,
    member: &RunningMember,
    jobs: &Handle,
) -> GrpcRouter {
    let server = member.server().clone();
    let bytes_max = server.config.message_bytes_max();
    let reporter = HealthReporter::new();
    jobs.spawn(report_health(reporter.clone(), server.node.cut_off()));
    let (leader_loss, job) = LeaderLoss::new(server.node.cut_off(), server.config.election_timeout);
    jobs.spawn(job);
    let leases = LeaseService::new(server.clone(), Arc::clone(member.outbox()) as _);
    let coordinator = LocalClient::new(server.clone(), leases.clone(), member.watch().clone());
    GrpcRouter {
        server: server.clone(),
        watch: WatchService {
            server: server.clone(),
            hub: member.watch().clone(),
            progress_interval: config.watch_progress_notify_interval,
        },
        lease: leases,
        lock: LockServer::new(LockService::new(coordinator.clone()))
            .max_decoding_message_size(bytes_max),
        election: ElectionServer::new(ElectionService::new(coordinator))
            .max_decoding_message_size(bytes_max),
        cluster: ClusterServer::new(ClusterService::new(
            server.clone(),
            Arc::clone(member.outbox()) as _,
        ))
        .max_decoding_message_size(bytes_max),
        auth: AuthServer::new(AuthService::new(server.clone()))
            .max_decoding_message_size(bytes_max),
        maintenance: MaintenanceServer::new(MaintenanceService::new(server.clone()))
            .max_decoding_message_size(bytes_max),
        storage: StorageServer::new(ExtensionsService::new(
            server.clone(),
            member.watch().clone(),
        ))
        .max_decoding_message_size(bytes_max),
        health: HealthServer::new(HealthCheck::new(reporter)),
        leader_loss,
    }
}
