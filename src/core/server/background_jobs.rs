//! Background jobs of a running member.
//!
//! On every member, every 250 ms:
//! - end requests that have waited too long;
//! - renew the auth tokens that are in use.
//!
//! On every member, four times per lifetime of a token:
//! - note which log index is applied, to measure the age of tokens.
//!
//! On the leader:
//! - expire leases ([`leases::expiry`](super::leases::expiry)), every 250 ms;
//! - replicate the remaining time of long leases, every 5 minutes;
//! - decide the cluster version.

use std::time::Duration;

use bytes::Bytes;
use quorate_proto::membershippb::ClusterVersionSetRequest;

use super::{
    ServerHandle, Unavailable,
    leases::{
        checkpoints::{clear_outdated_checkpoints, run_lease_checkpoints},
        expiry::run_lease_expiry,
    },
};
use crate::limits;
use quorate_state::{
    apply::Command,
    auth::{AuthCommand, TokenRenewal},
    membership::next_cluster_version,
};

/// How often requests and tokens are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Runs all background jobs. It never returns.
pub async fn run_background_jobs(server: ServerHandle) {
    // Separate tasks, so that a job that waits for its own proposal does not block the others.
    tokio::join!(
        run_request_timeouts(&server),
        run_cluster_version(&server),
        run_lease_expiry(&server),
        run_lease_checkpoints(&server),
        run_renewals(&server),
        run_token_expiry(&server)
    );
}

async fn run_request_timeouts(server: &ServerHandle) {
    let mut ticks = server.clock().ticker(CHECK_INTERVAL);
    loop {
        ticks.tick().await;
        expire_requests(server);
    }
}

async fn run_cluster_version(server: &ServerHandle) {
    let mut ticks = server.clock().ticker(CHECK_INTERVAL);
    loop {
        ticks.tick().await;
        decide_cluster_version(server).await;
    }
}

async fn run_renewals(server: &ServerHandle) {
    let mut ticks = server.clock().ticker(CHECK_INTERVAL);
    loop {
        ticks.tick().await;
        clear_outdated_checkpoints(server).await;
        renew_tokens(server).await;
    }
}

async fn run_token_expiry(server: &ServerHandle) {
    let expiry = &server.auth().token_expiry;
    let mut ticks = server.clock().ticker(expiry.interval());
    loop {
        ticks.tick().await;
        expiry.mark_applied(server.progress().index(), server.clock().now());
    }
}

fn expire_requests(server: &ServerHandle) {
    let status = server.node().status();
    let error = if status.leader == 0 { Unavailable::TimeoutLeaderFail } else { Unavailable::Timeout };
    server.pending_requests().expire(server.clock().now(), || error);
}

/// Sets the cluster version to the lowest version of all members. Only a leader that has applied an
/// entry of its own term does this.
async fn decide_cluster_version(server: &ServerHandle) {
    let status = server.node().status();
    if !server.is_leader() || server.applied_term() != status.term {
        return;
    }
    let next = {
        let members = server.state().members.read();
        if members.downgrade().is_some() {
            return;
        }
        let version_of = |id| {
            if id == server.identity().member_id {
                Some(limits::SERVER_VERSION.to_owned())
            } else {
                server.transport().version_of(id)
            }
        };
        let versions: Vec<_> = members.iter().map(|member| version_of(member.id)).collect();
        next_cluster_version(members.cluster_version(), versions.iter().map(Option::as_deref))
    };
    if let Some(ver) = next {
        let command = Command::ClusterVersion(ClusterVersionSetRequest { ver });
        if let Err(error) = server.propose(command).await {
            tracing::warn!(%error, "cluster version not set yet");
        }
    }
}

/// Renews the tokens that were used at this member. They are valid on all members then.
async fn renew_tokens(server: &ServerHandle) {
    let due = server.auth().token_expiry.take_due();
    if due.is_empty() {
        return;
    }
    let renewal = TokenRenewal { digests: due.iter().map(|digest| Bytes::copy_from_slice(digest)).collect() };
    if let Err(error) = server.propose(Command::Auth(AuthCommand::TokenRenew(renewal))).await {
        // Their next use tries again.
        tracing::warn!(%error, "tokens in use not renewed yet");
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use super::{
        super::{
            ApplyProgress, CompactHashes, FlushSignal, Identity, LeaseClock, PendingRequests, RequestLimits, ResponseBudget,
            ServerParts, SweepProgress, metrics::Metrics,
        },
        *,
    };
    use crate::{clock::Clock, peer::NoPeers, server::consensus::node_handle::NodeHandle};
    use quorate_state::apply::{LeaseExpiry, SharedState};
    use quorate_storage::backend::Backend;
    use quorate_testing::MemoryStore;

    /// A member that believes it leads and whose proposals are lost.
    pub(crate) fn isolated_server() -> ServerHandle {
        isolated_server_with_timeout(Duration::from_millis(20))
    }

    /// The same with this request timeout.
    pub(crate) fn isolated_server_with_timeout(timeout: Duration) -> ServerHandle {
        isolated_server_with(timeout, Clock::System)
    }

    /// The same with this request timeout and clock.
    pub(crate) fn isolated_server_with(timeout: Duration, clock: Clock) -> ServerHandle {
        let state = SharedState::load(Arc::new(Backend::open(Arc::new(MemoryStore::default())).unwrap())).unwrap();
        let node = NodeHandle::disconnected();
        let (flush, sweep) = (FlushSignal::new(timeout).0, Arc::new(SweepProgress::new(-1, -1)));
        ServerHandle::new(ServerParts {
            removed: Arc::default(),
            identity: Identity { cluster_id: 1, member_id: node.status().leader },
            limits: RequestLimits {
                request_bytes_max: 1000,
                txn_ops_max: 1,
                unread_bytes_max: 1000,
                quota_bytes: -1,
                lease_ttl_secs_min: 1,
                lease_checkpoints: true,
                request_timeout: timeout,
                election_timeout: timeout,
                strict_reconfig: true,
                learners_max: 1,
            },
            leases: Arc::new(LeaseClock::new(Arc::clone(&state.lessor), timeout, clock.now())),
            state,
            node,
            pending_requests: Arc::new(PendingRequests::new(0, timeout)),
            progress: Arc::new(ApplyProgress::default()),
            compact_hashes: Arc::new(CompactHashes::new(Arc::clone(&sweep), flush.clone()).0),
            flush,
            sweep,
            on_fault: Box::new(drop),
            transport: Arc::new(NoPeers),
            auth: Arc::default(),
            response_budget: ResponseBudget::new(1000),
            write_admission: Default::default(),
            activity: Default::default(),
            metrics: Arc::new(Metrics::new(&[], false)),
            clock,
        })
    }

    /// Regression: one loop ran all jobs and waited for its own lost proposal. Only that loop could
    /// have ended the wait, so no request timed out any more and no lease expired.
    #[tokio::test]
    async fn lost_background_proposal_does_not_block_request_timeouts() {
        let server = isolated_server();
        let jobs = tokio::spawn(run_background_jobs(server.clone()));
        // The first check proposes the cluster version.
        while server.pending_requests().is_empty() {
            tokio::task::yield_now().await;
        }
        for _ in 0..2 {
            let request = server.propose(Command::LeaseExpire(LeaseExpiry { id: 1, term: 1 }));
            let outcome = tokio::time::timeout(Duration::from_secs(120), request).await.expect("it times out");
            assert_eq!(outcome, Err(Unavailable::TimeoutLeaderFail));
        }
        jobs.abort();
    }
}
