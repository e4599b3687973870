//! A member without threads, for unit tests.

use std::{sync::Arc, time::Duration};

use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
};
use quorate_state::{
    apply::SharedState,
    auth::{AuthCommand, Author},
};
use quorate_storage::backend::{Backend, Generation};
use quorate_testing::MemoryStore;

use super::{
    admission::memory::MemoryBudget,
    apply::apply_progress::ApplyProgress,
    consensus::{node_handle::NodeHandle, pending_requests::PendingRequests},
    corruption::compact_hashes::CompactHashes,
    disk::{flush_signal::FlushSignal, sweep_progress::SweepProgress},
    handle::{Identity, RequestLimits, ServerHandle, ServerParts},
    leases::clock::LeaseClock,
    metrics::Metrics,
};
use crate::{peer::NoPeers, runtime::clock::Clock};

/// Returns a member that believes it leads and whose proposals are lost.
pub(crate) fn isolated_server() -> ServerHandle {
    isolated_server_with_timeout(Duration::from_millis(20))
}

/// Returns such a member with authentication, whose only user is root.
pub(crate) fn isolated_server_with_users() -> ServerHandle {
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
pub(crate) fn isolated_server_with(timeout: Duration, clock: Clock) -> ServerHandle {
    ServerHandle::new(isolated_parts(timeout, clock))
}

/// Returns the parts of such a member, for tests that change some of them.
pub(crate) fn isolated_parts(timeout: Duration, clock: Clock) -> ServerParts {
    let state = SharedState::load(Arc::new(
        Backend::open(Arc::new(MemoryStore::default())).unwrap(),
    ))
    .unwrap();
    let node = NodeHandle::disconnected();
    let flush = FlushSignal::new(timeout).0;
    let sweep = Arc::new(SweepProgress::new(-1, -1));
    ServerParts {
        removed: Arc::default(),
        identity: Identity {
            cluster_id: 1,
            member_id: node.status().leader,
        },
        limits: RequestLimits {
            request_bytes_max: 1000,
            txn_ops_max: 1,
            unread_bytes_max: 1 << 20,
            calls_bytes_max: 1 << 20,
            quota_bytes: -1,
            lease_ttl_secs_min: 1,
            lease_checkpoints: false,
            request_timeout: timeout,
            election_timeout: timeout,
            strict_reconfig: true,
            learners_max: 1,
        },
        leases: Arc::new(LeaseClock::new(
            Arc::clone(&state.lessor),
            timeout,
            clock.now(),
        )),
        state,
        node,
        pending_requests: Arc::new(PendingRequests::new(0, timeout)),
        progress: Arc::new(ApplyProgress::default()),
        compact_hashes: Arc::new(CompactHashes::new(Arc::clone(&sweep), flush.clone()).0),
        flush,
        sweep,
        on_fault: Arc::new(drop),
        transport: Arc::new(NoPeers),
        auth: Arc::default(),
        memory: MemoryBudget::new(1 << 20, 1 << 20).account(),
        write_queue: super::admission::write_queue::WriteQueue::default(),
        overdue_index: Arc::default(),
        shared_reads: Default::default(),
        shared_renewals: Default::default(),
        reserved_space: 0.into(),
        quorum_space: None.into(),
        metrics: Arc::new(Metrics::new(&[], false)),
        clock,
    }
}
