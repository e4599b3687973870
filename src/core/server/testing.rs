//! A member without threads, for unit tests.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::{sync::Arc, time::Duration};

use quorate_config::ServerConfig;
use quorate_peer::NoPeers;
use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
};
use quorate_runtime::clock::Clock;
use quorate_state::{
    apply::SharedState,
    auth::{AuthCommand, Author},
};
use quorate_storage::backend::{Backend, Generation};
use quorate_testing::MemoryStore;

use super::{
    admission::{memory::MemoryBudget, parts::AdmissionParts},
    apply::apply_progress::ApplyProgress,
    cluster_clock::ClusterClock,
    consensus::node_handle::NodeHandle,
    disk::{flush_signal::FlushSignal, parts::DiskParts, sweep_progress::SweepProgress},
    handle::{Identity, QuorumParts, ServerHandle, ServerParts},
    leases::clock::LeaseClock,
    metrics::Metrics,
};

/// Returns a member that believes it leads and whose proposals are lost.
pub fn isolated_server() -> ServerHandle {
    isolated_server_with_timeout(Duration::from_millis(20))
}

/// Returns such a member with authentication, whose only user is root.
pub fn isolated_server_with_users() -> ServerHandle {
    let server = isolated_server();
    for command in [
        AuthCommand::UserAdd(AuthUserAddRequest {
            name: "root".into(),
            ..AuthUserAddRequest::default()
        }),
        AuthCommand::UserGrantRole(AuthUserGrantRoleRequest {
            user: "root".into(),
            role: "root".into(),
        }),
        AuthCommand::Enable(AuthEnableRequest {}),
    ] {
        server
            .state
            .auth
            .apply(
                &command,
                &Author::default(),
                1,
                quorate_state::membership::EtcdMode::default(),
                &Generation::default(),
            )
            .unwrap();
    }
    server
}

/// Returns such a member with this request timeout.
pub(crate) fn isolated_server_with_timeout(timeout: Duration) -> ServerHandle {
    isolated_server_with(timeout, Clock::System)
}

/// Returns such a member with this request timeout and clock.
pub fn isolated_server_with(timeout: Duration, clock: Clock) -> ServerHandle {
    ServerHandle::new(isolated_parts(timeout, clock))
}

/// Returns the parts of such a member, for tests that change some of them.
pub fn isolated_parts(timeout: Duration, clock: Clock) -> ServerParts {
    let state = SharedState::load(Arc::new(
        Backend::open(Arc::new(MemoryStore::default())).unwrap(),
    ))
    .unwrap();
    let node = NodeHandle::disconnected();
    let flush = FlushSignal::new(timeout).0;
    let sweep = Arc::new(SweepProgress::new(-1, -1));
    let config = ServerConfig {
        max_request_bytes: 1000,
        max_txn_ops: 1,
        quota_backend_bytes: -1,
        lease_checkpoint: false,
        fixed_request_timeout: Some(timeout),
        election_timeout: timeout,
        ..ServerConfig::default()
    };
    let shares = MemoryBudget::with_limits(1 << 20, 1 << 20).shares.clone();
    let admission = AdmissionParts::without_consensus(shares, &config);
    ServerParts {
        identity: Identity {
            cluster_id: 1,
            member_id: node.status().leader,
        },
        config,
        leases: Arc::new(LeaseClock::new(
            Arc::clone(&state.lessor),
            timeout,
            clock.now(),
        )),
        cluster_clock: Arc::new(ClusterClock::new(clock.clone(), state.clone())),
        state,
        node,
        progress: Arc::new(ApplyProgress::default()),
        on_fault: Arc::new(drop),
        transport: Arc::new(NoPeers),
        auth: Arc::default(),
        admission,
        disk: DiskParts::new(flush, sweep).0,
        quorum: QuorumParts::default(),
        metrics: Arc::new(Metrics::new(&[], false)),
        clock,
    }
}
